//! Stores rounds, says what the next one need not bring, and deletes what no kept round needs.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, Read, Write},
    mem,
};

use bytes::BytesMut;

use super::{
    Error, Folder, Keep,
    index::{Blobs, Check, Group, Kind, List, Lists, Located, Name, Round, locate},
    scrub::Scrub,
};
use crate::{
    Base, GroupWriter, Item, Manifest, Origin, Reader, Runs,
    origin::WANTED_RUNS_MAX,
    packing::{KeyError, Layers, Recipient},
    runs::length_of,
};

/// The live blobs of a file are fetched again once they are at most one part in so many of it. All that is ever fetched
/// again is thus at most a fifth of what is new: 1/6 + 1/36 + ….
const SPARSE: u64 = 6;
/// How much of the stored files is checked before each round. Unit: bytes.
const SCRUB_BYTES: u64 = 32 * 1024 * 1024;

/// The layers of all packed files.
#[derive(Debug)]
pub struct Packing {
    is_compressed: bool,
    recipients: Vec<Recipient>,
    suffix: &'static str,
}

/// The only writer of a directory of rounds.
#[derive(Debug)]
pub struct Follower {
    folder: Box<dyn Folder>,
    packing: Packing,
    /// Ascending. Only the last one has its live blobs.
    rounds: Vec<Round>,
    /// Those that the last round needs, unless they are damaged.
    lists: Lists,
    /// The files of the last round that cannot be used again.
    damaged: BTreeSet<Name>,
    next_number: u64,
    /// The file that was checked last, and its reader if that is unfinished.
    scrub: Option<(Name, Option<Scrub>)>,
}

/// Describes a round that is stored.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Stored {
    /// Its number in the directory.
    pub number: u64,
    /// Its description.
    pub manifest: Manifest,
    /// The size of the blobs that came with it.
    pub blob_bytes: u64,
    /// The size of all that came.
    pub bytes: u64,
    /// Set if the round before it is of another cluster.
    pub is_of_other_cluster: bool,
}

/// A round that is being read, and its next item.
struct Incoming<'a> {
    reader: Reader<&'a mut dyn Read>,
    item: Option<Item>,
}

/// Notes the checksum of all that is written.
struct Checking<'a>(&'a mut dyn Write, Check);

impl Packing {
    /// Chooses the layers, as [`Layers::new`] does.
    ///
    /// # Errors
    /// When the recipients are too many, or cannot be combined.
    pub fn new(is_compressed: bool, recipients: Vec<Recipient>) -> Result<Self, KeyError> {
        Ok(Packing { suffix: Layers::new(is_compressed, &recipients)?.suffix(), is_compressed, recipients })
    }

    fn fingerprint(&self) -> u64 {
        self.recipients.iter().map(|recipient| u64::from(recipient.fingerprint())).sum()
    }
}

impl Follower {
    /// Reads the indexes, and checks all files of the last round. `report` gets each damage, which the next round repairs.
    ///
    /// # Errors
    /// When the disk fails, or a later version has written the directory.
    pub fn open(folder: Box<dyn Folder>, packing: Packing, report: &mut dyn FnMut(Error)) -> Result<Self, Error> {
        let names = Name::all(&*folder)?;
        let mut this = Follower {
            folder,
            packing,
            rounds: Vec::new(),
            lists: Lists::new(),
            damaged: BTreeSet::new(),
            next_number: names.last_key_value().map_or(1, |(name, _)| name.0 + 1),
            scrub: None,
        };
        for name in names.keys().filter(|name| name.1 == Kind::Round) {
            unless_damaged(Round::read(&*this.folder, name.0), report)?.into_iter().for_each(|round| this.push(round));
        }
        let Some(last) = this.rounds.last() else { return Ok(this) };
        for name in names.keys().filter(|name| name.1 == Kind::List && last.needs(**name)) {
            this.lists.extend(unless_damaged(List::read(&*this.folder, name.0), report)?.map(|list| (name.0, list)));
        }
        if last.sum_of(&this.lists) != last.lists_sum {
            // One of the others may be foreign, and nothing tells which.
            report(Error::Damaged(format!("a list of round {}", last.number)));
            this.lists.clear();
        }
        this.check(u64::MAX, report)?;
        Ok(this)
    }

    /// Looks for missing files, and checks the next part of the others. `report` gets each damage.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn scrub(&mut self, report: &mut dyn FnMut(Error)) -> Result<(), Error> {
        self.check(SCRUB_BYTES, report)
    }

    /// Returns what the next round need not bring.
    pub fn base(&self) -> Base {
        let Some(last) = self.last() else { return Base::default() };
        let fetched =
            self.lists.get(&last.number).into_iter().flat_map(|list| &list.groups).flat_map(|blobs| &blobs.sizes);
        // This spreads the rest of a large file over many rounds, and leaves an idle cluster alone.
        let mut budget = fetched.map(|(_, bytes)| bytes).sum::<u64>() / SPARSE;
        let wanted = (0..).zip(&last.groups).map(|(at, group)| {
            let mut held = locate(&self.lists, at, &group.live, |round| self.has(Name(round, Kind::Blobs(at))));
            self.give_up_sparse(at, &mut held, &mut budget);
            let wanted = group.live.without(held.iter().map(|blob| blob.index));
            let has_state = self.has(Name(group.state_in, Kind::State(at)));
            if has_state { wanted } else { wanted.with_zero() }.widened_to(WANTED_RUNS_MAX)
        });
        Base { origin: last.origin.clone(), wanted: wanted.collect() }
    }

    /// Stores the round that was asked for with the current [`Follower::base`]. After a failure, ask for another.
    ///
    /// # Errors
    /// When the round does not come whole, or the disk fails.
    pub fn store(&mut self, source: &mut dyn Read) -> Result<Stored, Error> {
        let mut incoming = Incoming { reader: Reader::open(source)?, item: None };
        let mut manifest = incoming.reader.manifest().clone();
        let is_round = |origin: &Origin| length_of(&origin.marks) == u64::from(manifest.shards) + 1;
        let origin = manifest.origin.take().filter(is_round).ok_or(crate::Error::Damaged(0))?;
        self.remove_unfinished()?;
        let number = self.next_number;
        self.next_number += 1;
        let (mut groups, mut list) = (Vec::new(), List { id: manifest.id, ..List::default() });
        for at in 0..=manifest.shards {
            let (group, blobs) = self.store_group(number, at, &mut incoming)?;
            groups.push(group);
            list.groups.push(blobs);
        }
        let stored = Stored {
            number,
            manifest: incoming.reader.manifest().clone(),
            blob_bytes: list.groups.iter().flat_map(|blobs| &blobs.sizes).map(|(_, bytes)| bytes).sum(),
            bytes: incoming.reader.position(),
            is_of_other_cluster: self.rounds.last().is_some_and(|last| last.origin.cluster_id != origin.cluster_id),
        };
        if list.groups.iter().any(|blobs| !blobs.sizes.is_empty()) {
            list.check = self.write_plain(Name(number, Kind::List), &list.encode())?;
            self.lists.insert(number, list);
        }
        let (suffix, recipients) = (self.packing.suffix, self.packing.fingerprint());
        self.complete(Round { number, manifest, origin, suffix, recipients, lists_sum: 0, groups })?;
        Ok(stored)
    }

    /// Deletes the rounds that the rule does not keep, and the files that only they need.
    ///
    /// The last round of a cluster that another has replaced stays, since the other may be an empty one.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn prune(&mut self, keep: &Keep) -> Result<(), Error> {
        let mut stays = keep.choose(&Vec::from_iter(self.rounds.iter().map(|round| round.manifest.time_ms)));
        for (stays, pair) in stays.iter_mut().zip(self.rounds.windows(2)) {
            *stays |= pair[0].origin.cluster_id != pair[1].origin.cluster_id;
        }
        self.rounds = mem::take(&mut self.rounds)
            .into_iter()
            .zip(stays)
            .filter_map(|(round, stays)| stays.then_some(round))
            .collect();
        let mut names = Name::all(&*self.folder)?;
        names.retain(|name, _| !self.rounds.iter().rev().any(|round| round.needs(*name)));
        let (rounds, others): (Vec<_>, Vec<_>) = names.into_iter().partition(|(name, _)| name.1 == Kind::Round);
        rounds.iter().try_for_each(|(_, text)| self.folder.remove(text))?;
        self.folder.sync()?;
        Ok(others.iter().try_for_each(|(_, text)| self.folder.remove(text))?)
    }

    /// Returns the round on which the next builds. After a change of keys there is none, so one key opens a whole round.
    fn last(&self) -> Option<&Round> {
        self.rounds
            .last()
            .filter(|last| (last.suffix, last.recipients) == (self.packing.suffix, self.packing.fingerprint()))
    }

    /// Returns whether the next round may use a file of an earlier one.
    fn has(&self, name: Name) -> bool {
        self.last().is_some_and(|last| last.needs(name))
            && !self.damaged.contains(&name)
            && (matches!(name.1, Kind::State(_)) || !self.damaged.contains(&Name(name.0, Kind::List)))
    }

    fn push(&mut self, round: Round) {
        self.rounds
            .last_mut()
            .into_iter()
            .flat_map(|last| &mut last.groups)
            .for_each(|group| group.live = Runs::default());
        self.rounds.push(round);
    }

    /// Takes blobs out of `held` whose files are mostly dead, as far as the budget of bytes allows.
    fn give_up_sparse(&self, group: u32, held: &mut Vec<Located>, budget: &mut u64) {
        let mut live = BTreeMap::<u64, u64>::new();
        held.iter().for_each(|blob| *live.entry(blob.round).or_default() += blob.bytes);
        live.retain(|round, live| {
            *live <= self.lists[round].sizes(group).iter().map(|(_, bytes)| bytes).sum::<u64>() / SPARSE
        });
        let mut count = 0;
        held.retain(|blob| {
            let stays = *budget == 0 || count == WANTED_RUNS_MAX / 2 || !live.contains_key(&blob.round);
            if !stays {
                (*budget, count) = (budget.saturating_sub(blob.bytes), count + 1);
            }
            stays
        });
    }

    fn check(&mut self, mut budget: u64, report: &mut dyn FnMut(Error)) -> Result<(), Error> {
        let Some(last) = self.rounds.last() else { return Ok(()) };
        let (names, mut files) = (Name::all(&*self.folder)?, last.files(&self.lists));
        files.retain(|name, _| {
            if !names.contains_key(name) && self.damaged.insert(*name) {
                report(Error::Missing(name.text(last.suffix)));
            }
            !self.damaged.contains(name)
        });
        let (from, mut unfinished) = self.scrub.take().unwrap_or((Name(0, Kind::Round), None));
        for (name, wanted) in files.range(from..) {
            let begun = unfinished.take().filter(|_| *name == from);
            let scrub = begun.map_or_else(|| Scrub::open(&*self.folder, name.text(last.suffix), *wanted), Ok);
            match unless_damaged(scrub.and_then(|mut scrub| Ok((scrub.advance(&mut budget)?, scrub))), report)? {
                None => drop(self.damaged.insert(*name)),
                Some((true, _)) => {}
                Some((false, scrub)) => {
                    self.scrub = Some((*name, Some(scrub)));
                    break;
                }
            }
        }
        Ok(())
    }

    /// Deletes the files of rounds that have failed since the last one, which might otherwise fill the disk.
    fn remove_unfinished(&self) -> io::Result<()> {
        let names = Name::all(&*self.folder)?;
        let last = names.keys().rfind(|name| name.1 == Kind::Round).map_or(0, |name| name.0);
        names.range(Name(last + 1, Kind::Round)..).try_for_each(|(_, text)| self.folder.remove(text))
    }

    fn store_group(&self, number: u64, at: u32, incoming: &mut Incoming<'_>) -> Result<(Group, Blobs), Error> {
        let (mut group, mut blobs) = (Group { state_in: number, ..Group::default() }, Blobs::default());
        incoming.advance()?;
        if incoming.item == Some(Item::End) {
            let earlier = self.last().and_then(|last| last.group(at));
            let earlier = earlier.filter(|group| self.has(Name(group.state_in, Kind::State(at))));
            return Ok((earlier.ok_or(Error::Incomplete(at))?.clone(), blobs));
        }
        group.state = self.write_packed(Name(number, Kind::State(at)), incoming, &mut |item, writer, out| {
            let Item::Segment(key, segment) = item else { return false };
            writer.segment(*key, segment, out);
            true
        })?;
        if let Some(Item::Live(live)) = &mut incoming.item {
            group.live = mem::take(live);
            incoming.advance()?;
        }
        if matches!(incoming.item, Some(Item::Blob(..))) {
            let (live, sizes) = (&group.live, &mut blobs.sizes);
            blobs.check =
                self.write_packed(Name(number, Kind::Blobs(at)), incoming, &mut |item, writer, out| match item {
                    Item::Blob(index, blob)
                        if live.contains(*index) && sizes.last().is_none_or(|last| last.0 < *index) =>
                    {
                        writer.blob(*index, blob, out);
                        sizes.push((*index, length_of(blob)));
                        true
                    }
                    _ => false,
                })?;
        }
        if incoming.item == Some(Item::End) { Ok((group, blobs)) } else { Err(Error::Incomplete(at)) }
    }

    /// Finds the files of a round's blobs, and writes its index.
    fn complete(&mut self, mut round: Round) -> Result<(), Error> {
        for (at, group) in (0..).zip(&mut round.groups) {
            let is_usable = |number| number == round.number || self.has(Name(number, Kind::Blobs(at)));
            let found = locate(&self.lists, at, &group.live, is_usable);
            if length_of(&found) != group.live.count() {
                return Err(Error::Incomplete(at));
            }
            group.blobs_in = BTreeSet::from_iter(found.iter().map(|blob| blob.round)).into_iter().collect();
        }
        round.lists_sum = round.sum_of(&self.lists);
        self.folder.sync()?;
        self.write_plain(Name(round.number, Kind::Round), &round.encode())?;
        self.lists.retain(|number, _| round.needs(Name(*number, Kind::List)));
        self.damaged.clear();
        self.push(round);
        Ok(self.folder.sync()?)
    }

    fn write_plain(&self, name: Name, content: &[u8]) -> Result<Check, Error> {
        self.folder.create(&name.text(""), &mut |out| Ok(out.write_all(content)?))?;
        Ok(Check::of(content))
    }

    /// Writes the next items into a file, for as long as `take` encodes them.
    fn write_packed(
        &self,
        name: Name,
        incoming: &mut Incoming<'_>,
        take: &mut dyn FnMut(&Item, &mut GroupWriter, &mut BytesMut) -> bool,
    ) -> Result<Check, Error> {
        let (Packing { is_compressed, recipients, suffix }, mut check) = (&self.packing, Check::default());
        let manifest =
            Manifest { id: incoming.reader.manifest().id, origin: Some(Origin::default()), ..Manifest::default() };
        self.folder.create(&name.text(suffix), &mut |file| {
            let mut file = Checking(file, Check::default());
            let mut packer = Layers::new(*is_compressed, recipients).map_err(io::Error::other)?.write_to(&mut file)?;
            let (mut writer, mut out) = (GroupWriter::new(manifest.id, 0), BytesMut::from(manifest.encode()));
            while incoming.item.as_ref().is_some_and(|item| take(item, &mut writer, &mut out)) {
                packer.write(&out)?;
                out.clear();
                incoming.advance()?;
            }
            writer.end(&mut out);
            packer.write(&out)?;
            packer.finish()?;
            check = file.1;
            Ok(())
        })?;
        Ok(check)
    }
}

fn unless_damaged<T>(result: Result<T, Error>, report: &mut dyn FnMut(Error)) -> Result<Option<T>, Error> {
    match result {
        Err(error) if error.is_damage() => {
            report(error);
            Ok(None)
        }
        other => other.map(Some),
    }
}

impl Incoming<'_> {
    fn advance(&mut self) -> Result<(), crate::Error> {
        self.item = self.reader.next_item()?;
        Ok(())
    }
}

impl Write for Checking<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // The header of age fails on a short write.
        self.0.write_all(bytes)?;
        self.1.add(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}
