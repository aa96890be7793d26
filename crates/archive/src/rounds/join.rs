//! Finds the last round whose files are whole, and joins them to one archive.

use std::{
    collections::BTreeMap,
    io::{self, Read},
    rc::Rc,
};

use bytes::{Buf, Bytes, BytesMut};

use super::{
    Error, Folder,
    index::{Check, Kind, List, Lists, Located, Name, Round, locate, open},
    scrub::Scrub,
};
use crate::{
    GroupWriter, Item, Manifest, Origin, Reader,
    packing::{Identity, unpack},
    runs::length_of,
};

/// The most files that are open at once. Each may hold some MiB.
const OPEN_MAX: usize = 32;

/// A round whose files have matched their checksums. Clones share it.
#[derive(Clone, Debug)]
pub struct Whole(Rc<Chosen>);

#[derive(Debug)]
struct Chosen {
    folder: Box<dyn Folder>,
    identities: Vec<Identity>,
    round: Round,
    lists: Lists,
    manifest: Manifest,
}

type File = Reader<Box<dyn Read>>;

/// The archive of a round, which is made while it is read.
struct Joined {
    chosen: Rc<Chosen>,
    /// The next group.
    next: u32,
    group: Option<JoinedGroup>,
    unread: BytesMut,
}

struct JoinedGroup {
    number: u32,
    writer: GroupWriter,
    /// Until its end is read.
    state: Option<File>,
    blobs: std::vec::IntoIter<Located>,
    /// The last index that is needed of each round's file.
    ends: BTreeMap<u64, u64>,
    open: BTreeMap<u64, File>,
}

/// Returns the number of each round, ascending, with its manifest or the damage of its index. No other file is checked.
///
/// # Errors
/// When the directory cannot be read.
pub fn list(folder: &dyn Folder) -> io::Result<Vec<(u64, Result<Manifest, Error>)>> {
    let numbers = Name::all(folder)?.into_keys().filter(|name| name.1 == Kind::Round).map(|name| name.0);
    Ok(numbers.map(|number| (number, Round::read(folder, number).map(|round| round.manifest))).collect())
}

impl Whole {
    /// Chooses the last whole round that was taken at or before a time, in milliseconds since 1970. `report` gets the
    /// number and the damage of each round that is passed over.
    ///
    /// # Errors
    /// When there is none, the directory cannot be read, or a later version has written it.
    pub fn choose(
        folder: Box<dyn Folder>,
        identities: Vec<Identity>,
        at_ms: Option<u64>,
        report: &mut dyn FnMut(u64, Error),
    ) -> Result<Whole, Error> {
        let names = Name::all(&*folder)?;
        let last = names.last_key_value().ok_or(Error::Empty)?.0.0;
        if at_ms.is_none() && !names.contains_key(&Name(last, Kind::Round)) {
            report(last, Error::Missing(Name(last, Kind::Round).text("")));
        }
        let (mut lists, mut checked, mut generation) = (Lists::new(), BTreeMap::new(), 0);
        for Name(number, _) in names.into_keys().rev().filter(|name| name.1 == Kind::Round) {
            let round = Round::read(&*folder, number).and_then(|round| {
                // Later rounds count too: their generations have given out offsets.
                generation = round.origin.generation.max(generation);
                if at_ms.is_some_and(|at_ms| round.manifest.time_ms > at_ms) {
                    return Ok(None);
                }
                check(&*folder, &round, &mut lists, &mut checked).map(|()| Some(round))
            });
            match round {
                Ok(Some(round)) => {
                    let origin = Some(Origin { generation, ..round.origin.clone() });
                    let manifest = Manifest { origin, ..round.manifest.clone() };
                    return Ok(Whole(Rc::new(Chosen { folder, identities, round, lists, manifest })));
                }
                Ok(None) => {}
                Err(error) if error.is_damage() => report(number, error),
                Err(error) => return Err(error),
            }
        }
        Err(Error::NoWholeRound)
    }

    /// Returns its number in the directory.
    pub fn number(&self) -> u64 {
        self.0.round.number
    }

    /// Returns its description. The generation is the highest of this round and the later ones.
    pub fn manifest(&self) -> &Manifest {
        &self.0.manifest
    }

    /// Returns its archive, which has all states and blobs.
    pub fn read(&self) -> Box<dyn Read> {
        Box::new(Joined { chosen: Rc::clone(&self.0), next: 0, group: None, unread: self.0.manifest.encode().into() })
    }
}

/// `checked` remembers whether files were whole, since rounds share most of them.
fn check(
    folder: &dyn Folder,
    round: &Round,
    lists: &mut Lists,
    checked: &mut BTreeMap<Name, (Check, bool)>,
) -> Result<(), Error> {
    for (at, group) in (0..).zip(&round.groups) {
        for number in group.blobs_in.numbers() {
            if let std::collections::btree_map::Entry::Vacant(place) = lists.entry(number) {
                place.insert(List::read(folder, number)?);
            }
        }
        if length_of(&locate(lists, at, &group.live, |number| group.blobs_in.contains(number))) != group.live.count() {
            return Err(Error::Incomplete(at));
        }
    }
    if round.sum_of(lists) != round.lists_sum {
        return Err(Error::Damaged("one of its lists".to_owned()));
    }
    for (name, wanted) in round.files(lists) {
        let text = name.text(round.suffix);
        match checked.get(&name).filter(|(check, _)| *check == wanted) {
            Some((_, true)) => {}
            Some((_, false)) => return Err(Error::Damaged(text)),
            None => {
                let mut budget = u64::MAX;
                let result = Scrub::open(folder, text, wanted)?.advance(&mut budget);
                checked.insert(name, (wanted, result.is_ok()));
                result?;
            }
        }
    }
    Ok(())
}

impl Chosen {
    fn open(&self, name: Name) -> Result<File, Error> {
        Ok(Reader::open(unpack(open(&*self.folder, &name.text(self.round.suffix))?, &self.identities)?)?)
    }
}

impl Joined {
    /// Appends the next frame, if there is one. Returns `false` at the archive's end.
    fn advance(&mut self) -> Result<bool, Error> {
        let (chosen, out) = (&*self.chosen, &mut self.unread);
        let Some(group) = &mut self.group else {
            let Some(stored) = chosen.round.group(self.next) else { return Ok(false) };
            let blobs = locate(&chosen.lists, self.next, &stored.live, |number| stored.blobs_in.contains(number));
            self.group = Some(JoinedGroup {
                number: self.next,
                writer: GroupWriter::new(chosen.manifest.id, self.next),
                state: Some(chosen.open(Name(stored.state_in, Kind::State(self.next)))?),
                ends: blobs.iter().map(|blob| (blob.round, blob.index)).collect(),
                blobs: blobs.into_iter(),
                open: BTreeMap::new(),
            });
            self.next += 1;
            return Ok(true);
        };
        if let Some(state) = &mut group.state {
            match state.next_item()? {
                Some(Item::Segment(key, segment)) => group.writer.segment(key, &segment, out),
                Some(Item::End) => group.state = None,
                _ => return Err(Error::Incomplete(group.number)),
            }
        } else if let Some(located) = group.blobs.next() {
            let blob = group.read(chosen, located)?;
            group.writer.blob(located.index, &blob, out);
        } else {
            group.writer.end(out);
            self.group = None;
        }
        Ok(true)
    }
}

impl JoinedGroup {
    fn read(&mut self, chosen: &Chosen, Located { index, round, .. }: Located) -> Result<Bytes, Error> {
        let mut file =
            self.open.remove(&round).map_or_else(|| chosen.open(Name(round, Kind::Blobs(self.number))), Ok)?;
        let blob = loop {
            match file.next_item()? {
                Some(Item::Blob(found, blob)) if found == index => break blob,
                Some(Item::Blob(..)) => {}
                _ => return Err(Error::Incomplete(self.number)),
            }
        };
        if self.ends[&round] > index {
            if self.open.len() == OPEN_MAX {
                // The newest file is needed last, as a rule. It is then read from its start again.
                self.open.pop_last();
            }
            self.open.insert(round, file);
        }
        Ok(blob)
    }
}

impl Read for Joined {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.unread.is_empty() && self.advance().map_err(io::Error::other)? {}
        let count = buffer.len().min(self.unread.len());
        self.unread.copy_to_slice(&mut buffer[..count]);
        Ok(count)
    }
}
