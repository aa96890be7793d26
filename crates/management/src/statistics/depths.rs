//! How many messages the queues of a group have, summed up where all queues are looked at anyway.

use std::collections::{BTreeMap, BTreeSet};

use metadata::Machine;
use queue::QueueStats;
use types::{GroupId, QueueId};

use super::{Levels, memory::QueueMemory};

/// How many messages a queue has, or several together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Depth {
    pub(crate) ready: u64,
    pub(crate) ready_bytes: u64,
    pub(crate) unacked: u64,
    pub(crate) unacked_bytes: u64,
    pub(crate) parked: u64,
    /// The messages in all states.
    pub(crate) total: u64,
    pub(crate) total_bytes: u64,
    pub(crate) consumers: u64,
    /// Messages that outlive a restart.
    pub(crate) persistent: u64,
    pub(crate) persistent_bytes: u64,
    /// The part of `ready` that streams retain, whether or not it has been read. Only sums have it.
    pub(crate) in_streams: u64,
    pub(crate) in_streams_bytes: u64,
    /// The age of the oldest message in queues that have consumers. Only sums have it. Unit: seconds.
    pub(crate) oldest_age: u64,
}

/// The sums of a node's replicas.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Depths {
    groups: BTreeMap<GroupId, Depth>,
    /// Queues that no client can name.
    hidden: BTreeSet<QueueId>,
    /// The memory of all replicas, hidden ones included.
    pub(crate) memory: QueueMemory,
}

impl Depth {
    /// Makes the figures of one queue.
    pub(crate) fn of(group: GroupId, stats: &QueueStats) -> Self {
        let is_persistent = u64::from(group.local_node().is_none());
        let levels = Levels::from(stats);
        let total = levels.messages().total();
        Depth {
            ready: stats.ready,
            ready_bytes: stats.ready_bytes,
            unacked: stats.unacked,
            unacked_bytes: stats.unacked_bytes,
            parked: stats.dead_letters.parked,
            consumers: stats.consumers.into(),
            total,
            total_bytes: levels.bytes(),
            persistent: total * is_persistent,
            persistent_bytes: levels.bytes() * is_persistent,
            ..Depth::default()
        }
    }

    fn add(&mut self, other: &Depth) {
        self.ready += other.ready;
        self.ready_bytes += other.ready_bytes;
        self.unacked += other.unacked;
        self.unacked_bytes += other.unacked_bytes;
        self.parked += other.parked;
        self.total += other.total;
        self.total_bytes += other.total_bytes;
        self.consumers += other.consumers;
        self.persistent += other.persistent;
        self.persistent_bytes += other.persistent_bytes;
        self.in_streams += other.in_streams;
        self.in_streams_bytes += other.in_streams_bytes;
        self.oldest_age = self.oldest_age.max(other.oldest_age);
    }
}

impl Depths {
    /// Makes sums to which all queues are to be added, but for those that no client can name.
    pub(crate) fn new(machine: &Machine) -> Self {
        Depths { hidden: hidden(machine).collect(), ..Depths::default() }
    }

    /// Adds a queue.
    pub(crate) fn add(&mut self, group: GroupId, queue: QueueId, stats: &QueueStats) {
        if !self.hidden.contains(&queue) {
            self.groups.entry(group).or_default().add(&Depth::of(group, stats));
        }
    }

    /// Notes that the ready messages of a queue that was added are those of a stream.
    pub(crate) fn mark_stream(&mut self, group: GroupId, queue: QueueId, messages: u64, bytes: u64) {
        if !self.hidden.contains(&queue) {
            let sum = self.groups.entry(group).or_default();
            sum.in_streams += messages;
            sum.in_streams_bytes += bytes;
        }
    }

    /// Notes the age of a queue's oldest message. Without consumers, as in a queue of dead letters, messages are meant to wait.
    pub(crate) fn note_age(&mut self, group: GroupId, levels: &Levels) {
        if let Some(age) = levels.head_age().filter(|_| levels.consumers > 0) {
            let sum = self.groups.entry(group).or_default();
            sum.oldest_age = sum.oldest_age.max(age);
        }
    }

    /// Returns the sum of some groups.
    pub(crate) fn of_groups(&self, groups: &BTreeSet<GroupId>) -> Depth {
        let mut sum = Depth::default();
        self.groups.iter().filter(|(group, _)| groups.contains(group)).for_each(|(_, depth)| sum.add(depth));
        sum
    }
}

/// Returns the queues that no client can name: those that keep the history of an exchange.
pub(crate) fn hidden(machine: &Machine) -> impl Iterator<Item = QueueId> {
    machine.vhosts().flat_map(|vhost| machine.exchanges(vhost.name.as_bytes())).filter_map(|exchange| exchange.history)
}

#[cfg(test)]
mod tests {
    use types::NodeId;

    use super::*;

    #[test]
    fn the_oldest_age_is_that_of_queues_with_consumers() {
        const DAY_S: u64 = 86_400;
        let mut depths = Depths::default();
        for (group, consumers, days) in [(1, 1, 3), (1, 1, 1), (2, 1, 2), (2, 0, 9)] {
            let head_arrival = Some(replication::clock::now().0 - days * DAY_S * 1000);
            depths.note_age(GroupId(group), &Levels { ready: 1, consumers, head_arrival, ..Levels::default() });
        }
        assert_eq!(depths.of_groups(&BTreeSet::from([GroupId(1), GroupId(2)])).oldest_age / DAY_S, 3);
    }

    #[test]
    fn the_total_has_the_messages_of_every_state() {
        let dead_letters = queue::DeadLetterStats { waiting: 8, waiting_bytes: 80, ..Default::default() };
        let counts = QueueStats { ready: 1, unacked: 2, delayed: 4, dead_letters, ..Default::default() };
        let stats = QueueStats { ready_bytes: 10, unacked_bytes: 20, delayed_bytes: 40, ..counts };
        let depth = Depth::of(GroupId(1), &stats);
        assert_eq!((depth.total, depth.total_bytes), (15, 150));
        let shown = Levels::from(&stats).messages().shown_in(api_documents::MessageCounts::default());
        assert_eq!((shown.messages, shown.messages_ready), (Some(15), Some(1)));
    }

    #[test]
    fn groups_are_summed_up_apart_and_only_replicated_messages_outlive_a_restart() {
        let stats =
            QueueStats { ready: 2, ready_bytes: 20, unacked: 1, unacked_bytes: 5, consumers: 1, ..Default::default() };
        let (shard, other, local) = (GroupId(1), GroupId(2), GroupId::local(NodeId(3)));
        let mut depths = Depths::default();
        for group in [shard, shard, other, local] {
            depths.add(group, QueueId(7), &stats);
        }
        depths.mark_stream(shard, QueueId(7), 2, 20);
        depths.mark_stream(other, QueueId(7), 2, 20);
        let led = depths.of_groups(&BTreeSet::from([shard, local]));
        assert_eq!((led.in_streams, led.in_streams_bytes), (2, 20));
        assert_eq!((led.ready, led.unacked_bytes, led.consumers), (6, 15, 3));
        assert_eq!((led.persistent, led.persistent_bytes), (6, 50));
        assert_eq!(depths.of_groups(&BTreeSet::new()), Depth::default());
    }
}
