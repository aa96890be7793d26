//! The names of the files of rounds, and the plain files that say what the packed ones have.

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    io::{self, BufReader, Read},
};

use bytes::{Bytes, BytesMut};

use super::{Error, Folder, Gap, Keep, Summary};
use crate::{
    Chain, INDEX, Manifest, Origin, Reader, Runs,
    origin::of_groups,
    packing::SUFFIXES,
    runs::{length_of, list, number, put_list, put_numbers},
    write::frame,
};

/// A file, by the number of the round that wrote it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Name(pub u64, pub Kind);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Round,
    List,
    State(u32),
    Blobs(u32),
}

/// The size and the CRC-32 of a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Check {
    pub bytes: u64,
    crc: u32,
}

/// The content of `N.round`.
#[derive(Clone, Debug)]
pub(super) struct Round {
    pub number: u64,
    /// Without its origin.
    pub manifest: Manifest,
    pub origin: Origin,
    /// That of all its packed files.
    pub suffix: &'static str,
    /// Stands for the recipients of those files.
    pub recipients: u64,
    /// The sum of the ids of the lists that it needs, by which those of another directory are noticed.
    pub lists_sum: u64,
    /// The follower's rule, which a later one takes over unless it is given another.
    pub keep: Keep,
    pub groups: Vec<Group>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Group {
    /// The round that has its state; `None` if it has been left out since the last full copy.
    pub state_in: Option<u64>,
    /// The time of the last cut in which it took part.
    pub time_ms: u64,
    /// The number of live blobs that no file has.
    pub lacking: u64,
    pub state: Check,
    pub live: Runs,
    /// The rounds that have its live blobs.
    pub blobs_in: Runs,
}

/// The content of `N.list`.
#[derive(Clone, Debug, Default)]
pub(super) struct List {
    /// That of the round.
    pub id: u64,
    /// That of the list's own file.
    pub check: Check,
    /// One for each group.
    pub groups: Vec<Blobs>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Blobs {
    pub check: Check,
    /// The index and the size of each, ascending.
    pub sizes: Vec<(u64, u64)>,
}

/// Lists by the numbers of their rounds.
pub(super) type Lists = BTreeMap<u64, List>;

/// A live blob, and the round whose file has it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Located {
    pub index: u64,
    pub round: u64,
    pub bytes: u64,
}

impl Name {
    pub(super) fn text(self, suffix: &str) -> String {
        match self {
            Name(number, Kind::Round) => format!("{number:010}.round"),
            Name(number, Kind::List) => format!("{number:010}.list"),
            Name(number, Kind::State(group)) => format!("{number:010}-{group}.state{suffix}"),
            Name(number, Kind::Blobs(group)) => format!("{number:010}-{group}.blobs{suffix}"),
        }
    }

    /// Accepts only what [`Name::text`] returns, so that no other file is ever deleted.
    fn parse(text: &str) -> Option<Name> {
        let (stem, ending) = text.split_once('.')?;
        let (number, group) = stem.split_once('-').unwrap_or((stem, "0"));
        let (number, group) =
            (number.parse().ok().filter(|number| (1..1 << 62).contains(number))?, group.parse().ok()?);
        let kind = match ending.split('.').next()? {
            "round" => Kind::Round,
            "list" => Kind::List,
            "state" => Kind::State(group),
            "blobs" => Kind::Blobs(group),
            _ => return None,
        };
        Some(Name(number, kind)).filter(|name| SUFFIXES.iter().any(|suffix| name.text(suffix) == text))
    }

    /// Returns the files of rounds, each with its whole name.
    pub(super) fn all(folder: &dyn Folder) -> io::Result<BTreeMap<Name, String>> {
        Ok(folder.names()?.into_iter().filter_map(|text| Some((Name::parse(&text)?, text))).collect())
    }
}

pub(super) fn open(folder: &dyn Folder, name: &str) -> Result<Box<dyn Read>, Error> {
    folder.open(name).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => Error::Missing(name.to_owned()),
        kind => io::Error::new(kind, format!("cannot open {name}: {error}")).into(),
    })
}

impl Check {
    pub(super) fn of(bytes: &[u8]) -> Check {
        Check { bytes: length_of(bytes), crc: crc32fast::hash(bytes) }
    }

    pub(super) fn add(&mut self, bytes: &[u8]) {
        *self = Check { bytes: self.bytes + length_of(bytes), crc: Chain(self.crc).with(bytes).0 };
    }

    fn encode(self, out: &mut Vec<u8>) {
        put_numbers([self.bytes, self.crc.into()], out);
    }

    fn decode(bytes: &mut Bytes) -> Option<Check> {
        Some(Check { bytes: number(bytes)?, crc: number(bytes)?.try_into().ok()? })
    }
}

impl Round {
    pub(super) fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        let suffix = (0..).zip(SUFFIXES).find_map(|(at, suffix)| (suffix == self.suffix).then_some(at));
        put_numbers([self.number, suffix.expect("it is one of them"), self.recipients, self.lists_sum], &mut out);
        self.keep.encode(&mut out);
        put_list(&self.groups, &mut out, |group, out| {
            put_numbers([group.state_in.unwrap_or(0), group.time_ms, group.lacking], out);
            group.state.encode(out);
            group.live.encode(out);
            group.blobs_in.encode(out);
        });
        plain_file(&self.summary().manifest, &out)
    }

    pub(super) fn read(folder: &dyn Folder, own: u64) -> Result<Round, Error> {
        read_plain(folder, Name(own, Kind::Round), |mut manifest, bytes| {
            let round = Round {
                number: number(bytes).filter(|number| *number == own)?,
                suffix: SUFFIXES.get(usize::try_from(number(bytes)?).ok()?)?,
                recipients: number(bytes)?,
                lists_sum: number(bytes)?,
                keep: Keep::decode(bytes)?,
                groups: of_groups(bytes, |bytes| {
                    Some(Group {
                        state_in: Some(number(bytes)?).filter(|round| *round > 0),
                        time_ms: number(bytes)?,
                        lacking: number(bytes)?,
                        state: Check::decode(bytes)?,
                        live: Runs::decode(bytes)?,
                        blobs_in: Runs::decode(bytes)?,
                    })
                })?,
                origin: manifest.origin.take()?,
                manifest,
            };
            let counts = [length_of(&round.groups), length_of(&round.origin.marks)];
            (counts == [u64::from(round.manifest.shards) + 1; 2]).then_some(round)
        })
    }

    pub(super) fn summary(&self) -> Summary {
        let manifest = Manifest { origin: Some(self.origin.clone()), ..self.manifest.clone() };
        Summary { number: self.number, manifest, gaps: self.gaps() }
    }

    pub(super) fn gaps(&self) -> Vec<Gap> {
        let mut gaps = Vec::new();
        for (at, group) in (0..).zip(&self.groups) {
            if group.state_in.is_none() {
                gaps.push(Gap::Absent(at));
            } else if self.manifest.left_out.contains(&at) {
                let age_s = self.manifest.time_ms.saturating_sub(group.time_ms).div_ceil(1000);
                gaps.push(Gap::Older { group: at, age_s });
            }
            if group.lacking > 0 {
                gaps.push(Gap::Bodies(at));
            }
        }
        gaps
    }

    pub(super) fn group(&self, group: u32) -> Option<&Group> {
        self.groups.get(usize::try_from(group).ok()?)
    }

    pub(super) fn needs(&self, Name(number, kind): Name) -> bool {
        match kind {
            Kind::Round => number == self.number,
            Kind::List => self.groups.iter().any(|group| group.blobs_in.contains(number)),
            Kind::State(group) => self.group(group).is_some_and(|group| group.state_in == Some(number)),
            Kind::Blobs(group) => self.group(group).is_some_and(|group| group.blobs_in.contains(number)),
        }
    }

    /// Returns the files that it needs besides its own, as far as these lists name them.
    pub(super) fn files(&self, lists: &Lists) -> BTreeMap<Name, Check> {
        let states = (0..).zip(&self.groups).filter_map(|(at, group)| Some((group.state_file(at)?, group.state)));
        let others = lists.iter().flat_map(|(number, list)| {
            let blobs = (0..).zip(&list.groups).map(|(at, blobs)| (Name(*number, Kind::Blobs(at)), blobs.check));
            blobs.chain([(Name(*number, Kind::List), list.check)])
        });
        states.chain(others.filter(|(name, _)| self.needs(*name))).collect()
    }

    pub(super) fn sum_of(&self, lists: &Lists) -> u64 {
        let needed = lists.iter().filter(|(number, _)| self.needs(Name(**number, Kind::List)));
        needed.fold(0, |sum, (_, list)| sum.wrapping_add(list.id))
    }
}

impl Group {
    /// Returns the file with the state of this group, whose number is `at`.
    pub(super) fn state_file(&self, at: u32) -> Option<Name> {
        Some(Name(self.state_in?, Kind::State(at)))
    }
}

impl List {
    pub(super) fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        put_list(&self.groups, &mut out, |blobs, out| {
            let mut next = 0;
            blobs.check.encode(out);
            put_list(&blobs.sizes, out, |(index, size), out| {
                put_numbers([index - next, *size], out);
                next = index + 1;
            });
        });
        plain_file(&Manifest { id: self.id, origin: Some(Origin::default()), ..Manifest::default() }, &out)
    }

    pub(super) fn read(folder: &dyn Folder, own: u64) -> Result<List, Error> {
        read_plain(folder, Name(own, Kind::List), |manifest, bytes| {
            let groups = of_groups(bytes, |bytes| {
                let (check, mut next) = (Check::decode(bytes)?, 0_u64);
                let sizes = list(bytes, |bytes| {
                    next = next.checked_add(number(bytes)?)?.checked_add(1)?;
                    Some((next - 1, u32::try_from(number(bytes)?).ok()?.into()))
                })?;
                Some(Blobs { check, sizes })
            })?;
            let list = List { id: manifest.id, check: Check::default(), groups };
            Some(List { check: Check::of(&list.encode()), ..list })
        })
    }

    pub(super) fn sizes(&self, group: u32) -> &[(u64, u64)] {
        usize::try_from(group).ok().and_then(|at| self.groups.get(at)).map_or(&[], |blobs| &blobs.sizes)
    }
}

/// Returns the live blobs of a group that the usable files have, ascending. Of several copies it takes the newest.
pub(super) fn locate(lists: &Lists, group: u32, live: &Runs, is_usable: impl Fn(u64) -> bool) -> Vec<Located> {
    let mut found = Vec::new();
    for (round, list) in lists.iter().filter(|(round, _)| is_usable(**round)) {
        let sizes = list.sizes(group).iter().filter(|(index, _)| live.contains(*index));
        found.extend(sizes.map(|&(index, bytes)| Located { index, round: *round, bytes }));
    }
    found.sort_by_key(|blob| (blob.index, Reverse(blob.round)));
    found.dedup_by_key(|blob| blob.index);
    found
}

fn plain_file(manifest: &Manifest, payload: &[u8]) -> Bytes {
    let mut out = BytesMut::from(manifest.encode());
    frame(&mut Chain::of_group(manifest.id, 0), INDEX, 0, payload, &mut out);
    out.freeze()
}

fn read_plain<T>(
    folder: &dyn Folder,
    name: Name,
    decode: impl FnOnce(Manifest, &mut Bytes) -> Option<T>,
) -> Result<T, Error> {
    let name = name.text("");
    let read = Reader::open(BufReader::new(open(folder, &name)?))
        .and_then(|mut reader| Ok((reader.frame()?, reader.manifest().clone())));
    match read {
        Ok(((INDEX, _, mut payload), manifest)) => decode(manifest, &mut payload).ok_or(Error::Damaged(name)),
        Err(error @ crate::Error::Version(_)) => Err(error.into()),
        Err(crate::Error::Io(error)) => Err(Error::Unreadable(name, error)),
        _ => Err(Error::Damaged(name)),
    }
}
