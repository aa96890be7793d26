//! Rebuilds the queues of one shard group from a log that may have gaps.

use std::collections::BTreeSet;

use queue::{At, Chunk, Command, Outcome, QueueConfig};
use replication_core::queues::{
    settings::{queue_config, restart_commands},
    shard::decode,
    trim::LiveSlots,
};
use types::{Blob, GroupId, Timestamp};

use super::{Report, Source};
use crate::cluster::restore::drop_commands;

/// The state of a shard group, as far as the store has it.
pub(super) struct Shard {
    pub group: GroupId,
    pub queues: queue::Machine,
    has_gap: bool,
}

impl Shard {
    pub(super) fn replay(
        source: Source<'_>,
        group: GroupId,
        metadata: &metadata::Machine,
        report: &mut Report,
    ) -> Self {
        // Without its checkpoint, the log begins with a gap.
        let checkpoint = source.checkpoint(group).ok().flatten();
        let restored = checkpoint.and_then(|(segments, next)| Some((queue::Machine::restore(segments).ok()?, next)));
        let (queues, mut next) = restored.unwrap_or_else(|| (queue::Machine::new(), 0));
        let mut shard = Shard { group, queues, has_gap: false };
        for (index, batch) in source.entries(group, next, report) {
            let Ok(decoded) = batch.as_ref().map(decode).transpose() else { continue };
            let (proposed_at, chunks) = decoded.unwrap_or_else(|| (shard.queues.time(), Vec::new()));
            if index > next {
                report.gaps.push((group, next..index));
                shard.bridge_gap(next, proposed_at, metadata);
            }
            let chunks = if shard.has_gap { chunks.into_iter().map(without_consumers).collect() } else { chunks };
            shard.queues.apply_entry(At { index, proposed_at }, &chunks, &mut Outcome::default());
            next = index + 1;
        }
        if next == 0 && metadata.queue_count_in_group(group) > 0 {
            report.absent.push(group);
        }
        shard
    }

    /// Takes the place of the entries in a gap. Deliveries are numbered, so a later acknowledgement could hit the wrong message:
    /// from here on nothing is consumed, and so no length limit may apply either.
    fn bridge_gap(&mut self, index: u64, now: Timestamp, metadata: &metadata::Machine) {
        let mut commands = restart_commands(metadata, self.group, metadata.cluster().generation, now);
        for queue in metadata.queues_in_group(self.group).filter(|queue| !queue.is_stream()) {
            let config = QueueConfig {
                max_length: None,
                max_length_bytes: None,
                expires_ms: None,
                ..queue_config(metadata, queue.id)
            };
            commands.push(Command::ConfigureQueue { queue: queue.id, config });
        }
        self.has_gap = true;
        self.apply(At { index, proposed_at: now }, commands);
    }

    /// Brings the queues in line with the metadata, and drops the messages that cannot be read.
    pub(super) fn finish(
        &mut self,
        source: Source<'_>,
        metadata: &metadata::Machine,
        generation: u64,
        report: &mut Report,
    ) {
        let mut commands = Vec::new();
        for queue in self.queues.queues().filter(|queue| *queue >= metadata.next_queue_id()) {
            report.without_queue +=
                self.queues.stats(queue).map_or(0, |stats| stats.ready + stats.unacked + stats.delayed);
            commands.push(Command::DeleteQueue { queue, if_unused: false, if_empty: false });
        }
        commands.extend(restart_commands(metadata, self.group, generation, self.queues.time()));
        self.apply(self.next_entry(), commands);
        // A restored cluster gives out those ids again.
        let forgotten = self.queues.ended().filter(|queue| *queue >= metadata.next_queue_id()).collect();
        let mut commands = drop_commands(&self.queues, &self.unreadable(source), &mut report.without_body);
        commands.push(Command::Forget { queues: forgotten });
        self.apply(self.next_entry(), commands);
    }

    /// Returns the entries of which a record is needed and cannot be read.
    fn unreadable(&self, source: Source<'_>) -> BTreeSet<u64> {
        let live = self.queues.live_indexes();
        let (needed, _) = LiveSlots::find(&self.queues, live.iter().copied());
        let read = |index| Blob::from_bytes(source.store.read_blob(self.group, index).ok()??).ok();
        let is_unreadable = |(index, needed): &(u64, LiveSlots)| read(*index).is_none_or(|blob| !needed.are_in(&blob));
        live.into_iter().zip(needed).filter(is_unreadable).map(|(index, _)| index).collect()
    }

    fn next_entry(&self) -> At {
        At { index: self.queues.next_index(), proposed_at: self.queues.time() }
    }

    fn apply(&mut self, at: At, commands: Vec<Command>) {
        self.queues.apply_entry(at, &[Chunk { commands, ..Chunk::default() }], &mut Outcome::default());
    }
}

/// Returns a chunk after a gap. It has no number, since those before it are missing.
fn without_consumers(Chunk { session, mut commands, slots, .. }: Chunk) -> Chunk {
    commands.retain(|command| {
        !matches!(
            command,
            Command::Attach { .. }
                | Command::AttachSelective { .. }
                | Command::Get { .. }
                | Command::Take { .. }
                | Command::ConfigureQueue { .. }
        )
    });
    Chunk { session, commands, slots, ..Chunk::default() }
}
