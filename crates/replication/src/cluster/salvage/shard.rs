//! Rebuilds the queues of one shard group from a log that may have gaps.

use std::collections::BTreeSet;

use queue::{At, Chunk, Command, Machine, OfflineMachine, Outcome, QueueConfig};
use replication_core::queues::{
    settings::{queue_config, restart_commands},
    shard::decode,
    trim::LiveSlots,
};
use types::{Blob, GroupId, Timestamp};

use super::{Report, Source};
use crate::cluster::restore::{drop_commands, take_offline};

/// The state of a shard group, as far as the store has it.
pub(super) struct Shard {
    pub group: GroupId,
    pub queues: OfflineMachine,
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
        let restored = checkpoint.and_then(|(segments, next)| Some((Machine::restore(segments).ok()?, next)));
        let (mut queues, mut next) = restored.unwrap_or_else(|| (Machine::new(), 0));
        let mut has_gap = false;
        for (index, batch) in source.entries(group, next, report) {
            let Ok(decoded) = batch.as_ref().map(decode).transpose() else { continue };
            let (proposed_at, chunks) = decoded.unwrap_or_else(|| (queues.time(), Vec::new()));
            if index > next {
                report.gaps.push((group, next..index));
                let bridge = Chunk { commands: bridge_commands(metadata, group, proposed_at), ..Chunk::default() };
                queues.apply_entry(At { index: next, proposed_at }, &[bridge], &mut Outcome::default());
                has_gap = true;
            }
            let chunks = if has_gap { chunks.into_iter().map(without_consumers).collect() } else { chunks };
            queues.apply_entry(At { index, proposed_at }, &chunks, &mut Outcome::default());
            next = index + 1;
        }
        if next == 0 && metadata.queue_count_in_group(group) > 0 {
            report.absent.push(group);
        }
        Shard { group, queues: take_offline(queues, group, metadata) }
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
        self.queues.apply(commands, self.queues.time());
        // A restored cluster gives out those ids again.
        let forgotten = self.queues.ended().filter(|queue| *queue >= metadata.next_queue_id()).collect();
        let mut commands = drop_commands(&self.queues, &self.unreadable(source), &mut report.without_body);
        commands.push(Command::Forget { queues: forgotten });
        self.queues.apply(commands, self.queues.time());
    }

    /// Returns the entries of which a record is needed and cannot be read.
    fn unreadable(&self, source: Source<'_>) -> BTreeSet<u64> {
        let live = self.queues.live_indexes();
        let (needed, _) = LiveSlots::find(&self.queues, live.iter().copied());
        let read = |index| Blob::from_bytes(source.store.read_blob(self.group, index).ok()??).ok();
        let is_unreadable = |(index, needed): &(u64, LiveSlots)| read(*index).is_none_or(|blob| !needed.are_in(&blob));
        live.into_iter().zip(needed).filter(is_unreadable).map(|(index, _)| index).collect()
    }
}

/// Returns the commands that take the place of the entries in a gap. Deliveries are numbered, so a later acknowledgement could hit
/// the wrong message: from here on nothing is consumed, and so no length limit may apply either.
fn bridge_commands(metadata: &metadata::Machine, group: GroupId, now: Timestamp) -> Vec<Command> {
    let mut commands = restart_commands(metadata, group, metadata.cluster().generation, now);
    for queue in metadata.queues_in_group(group).filter(|queue| !queue.is_stream()) {
        let config = QueueConfig {
            max_length: None,
            max_length_bytes: None,
            expires_ms: None,
            ..queue_config(metadata, queue.id)
        };
        commands.push(Command::ConfigureQueue { queue: queue.id, config });
    }
    commands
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
