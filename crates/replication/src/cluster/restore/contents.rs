//! Decodes the groups of an archive, and checks that each has the messages that its state refers to.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::Read,
};

use archive::{Item, Manifest, Reader};
use capabilities::{DataFormat, Level};
use queue::{Command, OfflineMachine};
use replication_core::queues::settings::{create_command, restart_commands};
use types::{Blob, GroupId, QueueId, Timestamp};

use super::Error;

/// The number of generations by which a restore goes on. Each forced recovery of the old cluster after the backup takes one.
const RESTORE_STEP: u64 = 8;

/// An archive whose shard groups are yet to be read.
#[derive(Debug)]
pub struct Contents<R> {
    reader: Reader<R>,
    /// The metadata at the cut.
    pub metadata: metadata::Machine,
    without_body: BTreeMap<QueueId, u64>,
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
    /// The queues and streams, [without sessions](OfflineMachine::leave_cluster).
    State(Box<OfflineMachine>),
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
        Ok(Contents { reader, metadata, without_body: BTreeMap::new() })
    }

    /// Returns the archive's description.
    pub fn manifest(&self) -> &Manifest {
        self.reader.manifest()
    }

    /// Returns the number of messages that each queue has lost so far, because a partial round lacks their bodies.
    pub fn without_body(&self) -> &BTreeMap<QueueId, u64> {
        &self.without_body
    }

    /// Returns the generation of the restored cluster. The old one has given out numbers that the archive lacks.
    pub(super) fn generation(&self) -> u64 {
        let of_round = self.manifest().origin.as_ref().map_or(0, |origin| origin.generation);
        self.metadata.cluster().generation.max(of_round).saturating_add(RESTORE_STEP)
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
            let (queues, lacking) = self.read_shard(group, now, take)?;
            committed.extend(queues.known_commits());
            waiting.push((group, queues, lacking));
            // A later group may have the decision of a prepared transaction.
            let is_ready =
                |(_, queues, _): &mut (_, OfflineMachine, _)| group.0 == last || queues.prepared().is_empty();
            for (group, mut queues, lacking) in waiting.extract_if(.., is_ready) {
                queues.end_transactions(|id| committed.contains(&id));
                queues.leave_cluster(now);
                if !lacking.is_empty() {
                    let drops = drop_commands(&queues, &lacking, &mut self.without_body);
                    queues.apply(drops, now);
                }
                totals.messages += queues.live_messages();
                totals.overdue += queues.overdue_messages();
                take(group, Part::State(Box::new(queues)))?;
            }
        }
        Ok(Totals { bytes: self.reader.position(), ..totals })
    }

    /// Passes on the blobs of the next group, and returns its state with the entries whose blobs a partial round lacks.
    fn read_shard(
        &mut self,
        group: GroupId,
        now: Timestamp,
        take: &mut dyn FnMut(GroupId, Part) -> Result<(), Error>,
    ) -> Result<(OfflineMachine, BTreeSet<u64>), Error> {
        let (mut segments, mut item) = (Vec::new(), self.reader.next_item()?);
        while let Some(Item::Segment(key, segment)) = item {
            segments.push((key, segment));
            item = self.reader.next_item()?;
        }
        let (is_round, is_left_out) = (self.manifest().origin.is_some(), self.manifest().left_out.contains(&group.0));
        let queues = if is_left_out && segments.is_empty() {
            queue::Machine::new()
        } else {
            queue::Machine::restore(segments).map_err(|why| unreadable(group, why))?
        };
        let mut lacking = BTreeSet::new();
        for wanted in queues.live_indexes() {
            let blob = match item {
                Some(Item::Blob(index, blob)) if index == wanted => Blob::from_bytes(blob).ok(),
                _ if is_round => {
                    lacking.insert(wanted);
                    continue;
                }
                _ => None,
            };
            let blob = blob.ok_or_else(|| unreadable(group, format!("the messages of entry {wanted} are missing")))?;
            take(group, Part::Blob { index: wanted, blob, end: self.reader.position() })?;
            item = self.reader.next_item()?;
        }
        if item != Some(Item::End) {
            return Err(unreadable(group, "it has an unknown layout"));
        }
        let mut queues = take_offline(queues, group, &self.metadata);
        if is_left_out {
            // The other groups remember the numbers that its queues had reached.
            let commands = restart_commands(&self.metadata, group, self.generation(), now);
            queues.apply(commands, now);
        }
        self.skip_offsets(group, &mut queues);
        Ok((queues, lacking))
    }

    /// Moves the streams beyond the offsets that the old cluster gave out after the backup (ADR 0065).
    fn skip_offsets(&self, group: GroupId, queues: &mut OfflineMachine) {
        let mut commands = Vec::from_iter(queues.command_to_follow(DataFormat::PREVIOUS));
        // A stream that was just declared may not be in its group yet.
        let is_new = |queue: &&metadata::Queue| queue.is_stream() && queues.stream_state(queue.id).is_none();
        let new = self.metadata.queues_in_group(group).filter(is_new);
        commands.extend(new.map(|stream| create_command(&self.metadata, stream.id)));
        queues.apply(commands, queues.time());
        queues.skip_offsets(self.generation());
    }
}

/// Returns the commands that drop the messages of these entries, and counts those by queue.
pub(in crate::cluster) fn drop_commands(
    queues: &OfflineMachine,
    entries: &BTreeSet<u64>,
    counts: &mut BTreeMap<QueueId, u64>,
) -> Vec<Command> {
    let mut lost = BTreeMap::<QueueId, BTreeSet<u64>>::new();
    queues.for_each_reference_by_queue(|queue, reference| {
        if entries.contains(&reference.index) {
            lost.entry(queue).or_default().insert(reference.index);
            *counts.entry(queue).or_default() += u64::from(reference.count);
        }
    });
    lost.into_iter().map(|(queue, entries)| Command::DropLost { queue, entries: Vec::from_iter(entries) }).collect()
}

/// Finishes what a group's machine has begun. The metadata decides an interrupted move.
pub(in crate::cluster) fn take_offline(
    queues: queue::Machine,
    group: GroupId,
    metadata: &metadata::Machine,
) -> OfflineMachine {
    OfflineMachine::new(queues, |queue| metadata.queue_by_id(queue).is_some_and(|queue| queue.group == group))
}

pub(super) fn unreadable(group: GroupId, why: impl ToString) -> Error {
    Error::Unreadable { group, why: why.to_string() }
}
