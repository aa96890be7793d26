//! Decodes the groups of an archive, and checks that each has the messages that its state refers to.

use std::{collections::BTreeSet, io::Read};

use archive::{Item, Manifest, Reader};
use capabilities::{Capability, Level};
use queue::{At, Chunk, Outcome};
use replication_core::queues::settings::{create_command, restart_commands};
use types::{Blob, GroupId, Timestamp};

use super::Error;

/// An archive whose shard groups are yet to be read.
#[derive(Debug)]
pub struct Contents<R> {
    reader: Reader<R>,
    /// The metadata at the cut.
    pub metadata: metadata::Machine,
}

/// A part of a shard group. Its blobs come before its state, and other groups may come in between.
#[derive(Debug)]
pub enum Part {
    /// The messages of a log entry.
    Blob {
        /// The entry's index.
        index: u64,
        /// The messages.
        blob: Blob,
        /// The position in the archive at which they end.
        end: u64,
    },
    /// The queues and streams, [without sessions](queue::Machine::leave_cluster).
    State(Box<queue::Machine>),
}

/// The totals of an archive.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Totals {
    /// The size of the archive.
    pub bytes: u64,
    /// The messages in queues and streams. One that is in several counts in each.
    pub messages: u64,
    /// The messages whose time is over.
    pub overdue: u64,
}

impl<R: Read> Contents<R> {
    /// Reads the manifest and the metadata.
    ///
    /// # Errors
    /// When they are damaged, or of a later version.
    pub fn open(source: R) -> Result<Self, Error> {
        let (mut reader, mut segments) = (Reader::open(source)?, Vec::new());
        loop {
            match reader.next_item()? {
                Some(Item::Segment(key, segment)) => segments.push((key, segment)),
                Some(Item::End) if reader.manifest().shards > 0 => break,
                _ => return Err(unreadable(GroupId::META, "it has an unknown layout")),
            }
        }
        let metadata = proto::metadata::decode_snapshot(segments).map_err(|why| unreadable(GroupId::META, why))?;
        if !Level::OWN.includes(metadata.level_in_use()) {
            return Err(unreadable(GroupId::META, "it uses unknown features"));
        }
        Ok(Contents { reader, metadata })
    }

    /// Returns the archive's description.
    pub fn manifest(&self) -> &Manifest {
        self.reader.manifest()
    }

    /// Returns whether the old cluster has given out numbers that the archive lacks, and that must not come again.
    pub(super) fn begins_generation(&self) -> bool {
        !self.manifest().left_out.is_empty() || self.manifest().origin.is_some()
    }

    /// Returns the generation of the restored cluster.
    pub(super) fn generation(&self) -> u64 {
        let of_rounds = self.manifest().origin.as_ref().map_or(0, |origin| origin.generation);
        self.metadata.cluster().generation.max(of_rounds).saturating_add(self.begins_generation().into())
    }

    /// Reads the rest of the archive. Only its success shows that the parts are whole.
    ///
    /// # Errors
    /// When the archive is damaged, truncated or of a later version, or `take` fails.
    pub fn read_shards(
        &mut self,
        now: Timestamp,
        take: &mut dyn FnMut(GroupId, Part) -> Result<(), Error>,
    ) -> Result<Totals, Error> {
        let mut totals = Totals::default();
        let mut committed = BTreeSet::new();
        let mut waiting = Vec::new();
        let last = self.manifest().shards;
        for group in (1..=last).map(GroupId) {
            let queues = self.read_shard(group, now, take)?;
            committed.extend(queues.known_commits());
            waiting.push((group, queues));
            // A later group may have the decision of a prepared transaction.
            let is_ready = |(_, queues): &mut (_, queue::Machine)| group.0 == last || queues.prepared().is_empty();
            for (group, mut queues) in waiting.extract_if(.., is_ready) {
                queues.end_transactions(|id| committed.contains(&id));
                queues.leave_cluster(now);
                totals.messages += queues.live_messages();
                totals.overdue += queues.overdue_messages();
                take(group, Part::State(Box::new(queues)))?;
            }
        }
        Ok(Totals { bytes: self.reader.position(), ..totals })
    }

    /// Passes on the blobs of the next group, and returns its state.
    fn read_shard(
        &mut self,
        group: GroupId,
        now: Timestamp,
        take: &mut dyn FnMut(GroupId, Part) -> Result<(), Error>,
    ) -> Result<queue::Machine, Error> {
        let (mut segments, mut item) = (Vec::new(), self.reader.next_item()?);
        while let Some(Item::Segment(key, segment)) = item {
            segments.push((key, segment));
            item = self.reader.next_item()?;
        }
        let mut queues = queue::Machine::restore(segments).map_err(|why| unreadable(group, why))?;
        for wanted in queues.live_indexes() {
            let blob = match item {
                Some(Item::Blob(index, blob)) if index == wanted => Blob::from_bytes(blob).ok(),
                _ => None,
            };
            let blob = blob.ok_or_else(|| unreadable(group, format!("the messages of entry {wanted} are missing")))?;
            take(group, Part::Blob { index: wanted, blob, end: self.reader.position() })?;
            item = self.reader.next_item()?;
        }
        if item != Some(Item::End) {
            return Err(unreadable(group, "it has an unknown layout"));
        }
        queues.end_move(|queue| self.metadata.queue_by_id(queue).is_some_and(|queue| queue.group == group));
        if self.manifest().left_out.contains(&group.0) {
            // The other groups remember the numbers that its queues had reached.
            let commands = restart_commands(&self.metadata, group, self.generation(), now);
            let at = At { index: queues.next_index(), proposed_at: now };
            queues.apply_entry(at, &[Chunk { commands, ..Chunk::default() }], &mut Outcome::default());
        }
        if self.manifest().origin.is_some() {
            self.skip_offsets(group, &mut queues);
        }
        Ok(queues)
    }

    /// Moves the streams beyond the offsets that the old site gave out after the round (ADR 0080).
    fn skip_offsets(&self, group: GroupId, queues: &mut queue::Machine) {
        let mut commands = Vec::from_iter(queues.command_to_follow(Capability::PartialRestore.format()));
        // A stream that was just declared may not be in its group yet.
        let is_new = |queue: &&metadata::Queue| queue.is_stream() && queues.stream_state(queue.id).is_none();
        let new = self.metadata.queues_in_group(group).filter(is_new);
        commands.extend(new.map(|stream| create_command(&self.metadata, stream.id)));
        let at = At { index: queues.next_index(), proposed_at: queues.time() };
        queues.apply_entry(at, &[Chunk { commands, ..Chunk::default() }], &mut Outcome::default());
        queues.skip_offsets(self.generation());
    }
}

pub(super) fn unreadable(group: GroupId, why: impl ToString) -> Error {
    Error::Unreadable { group, why: why.to_string() }
}
