//! Writes the files of a round as it comes.

use std::{
    collections::BTreeSet,
    io::{self, Read, Write},
    mem,
};

use bytes::BytesMut;

use super::{Follower, Packing};
use crate::{
    GroupWriter, Item, Manifest, Mark, Origin, Reader,
    packing::Layers,
    rounds::{
        Error, Summary,
        index::{Blobs, Check, Group, Kind, List, Name, Round, locate},
    },
    runs::length_of,
};

/// Describes a round that is stored.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Stored {
    /// The round.
    pub summary: Summary,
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
    /// The group and the index of each blob that the cluster could not read.
    unreadable: BTreeSet<(u32, u64)>,
}

/// Notes the checksum of all that is written.
struct Checking<'a>(&'a mut dyn Write, Check);

impl Follower {
    /// Stores the round that was asked for with the current [`Follower::base`]. After a failure, ask for another.
    ///
    /// # Errors
    /// When the round breaks off, a file that it needs is gone, the disk fails, or another follower has taken over. After
    /// [`Error::Incomplete`] the next round is a full copy.
    pub fn store(&mut self, source: &mut dyn Read) -> Result<Stored, Error> {
        let stored = self.store_round(source);
        match stored {
            Ok(_) => self.needs_full_copy = false,
            Err(Error::Incomplete(_)) => self.needs_full_copy = true,
            Err(_) => {}
        }
        stored
    }

    fn store_round(&mut self, source: &mut dyn Read) -> Result<Stored, Error> {
        let mut incoming = Incoming { reader: Reader::open(source)?, item: None, unreadable: BTreeSet::new() };
        let mut manifest = incoming.reader.manifest().clone();
        let is_round = |origin: &Origin| length_of(&origin.marks) == u64::from(manifest.shards) + 1;
        let origin = manifest.origin.take().filter(|origin| is_round(origin) && !manifest.left_out.contains(&0));
        let mut origin = origin.ok_or(crate::Error::Damaged(0))?;
        self.remove_unfinished()?;
        let number = self.next_number;
        self.next_number += 1;
        let (mut groups, mut list) = (Vec::new(), List { id: manifest.id, ..List::default() });
        for (at, mark) in (0..).zip(&mut origin.marks) {
            let mut blobs = Blobs::default();
            incoming.advance()?;
            groups.push(if manifest.left_out.contains(&at) {
                self.older_group(at, mark)
            } else {
                Group { time_ms: manifest.time_ms, ..self.store_group(number, at, &mut incoming, &mut blobs)? }
            });
            if incoming.item != Some(Item::End) {
                return Err(Error::Incomplete(at));
            }
            list.groups.push(blobs);
        }
        let blob_bytes = list.groups.iter().flat_map(|blobs| &blobs.sizes).map(|(_, bytes)| bytes).sum();
        if blob_bytes > 0 {
            list.check = self.write_plain(Name(number, Kind::List), &list.encode())?;
            self.lists.insert(number, list);
        }
        let is_of_other_cluster = self.rounds.last().is_some_and(|last| last.origin.cluster_id != origin.cluster_id);
        let (suffix, recipients, keep) = (self.packing.suffix, self.packing.fingerprint(), self.keep.clone());
        let round = Round { number, manifest, origin, suffix, recipients, lists_sum: 0, keep, groups };
        let summary = self.complete(round, &incoming.unreadable)?;
        Ok(Stored { summary, blob_bytes, bytes: incoming.reader.position(), is_of_other_cluster })
    }

    /// Deletes the files of rounds that have failed since the last one, which might otherwise fill the disk.
    fn remove_unfinished(&self) -> Result<(), Error> {
        let names = Name::all(&*self.folder)?;
        let last = names.keys().rfind(|name| name.1 == Kind::Round).map_or(0, |name| name.0);
        // A sync tool, too, can bring the rounds of another follower.
        if last >= self.next_number {
            return Err(Error::OtherFollower);
        }
        let last = self.rounds.last().map_or(last, |own| own.number.max(last));
        names.range(Name(last + 1, Kind::Round)..).try_for_each(|(_, text)| self.folder.remove(text))
    }

    /// Returns a group as the last round has it, unless its state is damaged.
    fn earlier_group(&self, at: u32) -> Option<Group> {
        let group = self.last()?.group(at)?;
        self.has(group.state_file(at)?).then(|| group.clone())
    }

    /// Returns what stands in for a group that is left out. The cluster repeats its earlier mark if that is of its history.
    fn older_group(&self, at: u32, mark: &mut Mark) -> Group {
        let earlier_mark = self.last().and_then(|last| last.origin.marks.get(usize::try_from(at).ok()?));
        let group = self.earlier_group(at).filter(|_| earlier_mark == Some(mark) && *mark != Mark::default());
        if group.is_none() {
            *mark = Mark::default();
        }
        group.unwrap_or_default()
    }

    /// Reads up to the end of a group.
    fn store_group(
        &self,
        number: u64,
        at: u32,
        incoming: &mut Incoming<'_>,
        blobs: &mut Blobs,
    ) -> Result<Group, Error> {
        if incoming.item == Some(Item::End) {
            return self.earlier_group(at).ok_or(Error::Incomplete(at));
        }
        let mut group = Group { state_in: Some(number), ..Group::default() };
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
            let (sizes, mut unreadable) = (&mut blobs.sizes, Vec::new());
            blobs.check = self.write_packed(Name(number, Kind::Blobs(at)), incoming, &mut |item, writer, out| {
                let Item::Blob(index, blob) = item else { return false };
                let is_in_order = group.live.contains(*index) && sizes.last().is_none_or(|last| last.0 < *index);
                if blob.is_empty() {
                    unreadable.push((at, *index));
                } else if is_in_order {
                    writer.blob(*index, blob, out);
                    sizes.push((*index, length_of(blob)));
                }
                is_in_order
            })?;
            incoming.unreadable.extend(unreadable);
        }
        Ok(group)
    }

    /// Finds the files of a round's blobs, and writes its index.
    fn complete(&mut self, mut round: Round, unreadable: &BTreeSet<(u32, u64)>) -> Result<Summary, Error> {
        for (at, group) in (0..).zip(&mut round.groups) {
            let is_usable = |number| number == round.number || self.has(Name(number, Kind::Blobs(at)));
            let found = locate(&self.lists, at, &group.live, is_usable);
            let lacking = group.live.without(found.iter().map(|blob| blob.index));
            let is_explained = lacking.numbers().all(|index| unreadable.contains(&(at, index)));
            if !is_explained && !round.manifest.left_out.contains(&at) {
                return Err(Error::Incomplete(at));
            }
            group.lacking = lacking.count();
            group.blobs_in = BTreeSet::from_iter(found.iter().map(|blob| blob.round)).into_iter().collect();
        }
        round.lists_sum = round.sum_of(&self.lists);
        self.folder.sync()?;
        // A file may have been deleted while the round came.
        let names = Name::all(&*self.folder)?;
        if let Some(name) = round.files(&self.lists).into_keys().find(|name| !names.contains_key(name)) {
            return Err(Error::Missing(name.text(round.suffix)));
        }
        self.write_plain(Name(round.number, Kind::Round), &round.encode())?;
        self.lists.retain(|number, _| round.needs(Name(*number, Kind::List)));
        self.damaged.clear();
        let summary = round.summary();
        self.push(round);
        self.folder.sync()?;
        Ok(summary)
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
