//! Implements [`Groups`], through which the broker submits commands and reads queues.

use std::time::Duration;

use bytes::Bytes;
use queue::Command;
use types::{Blob, ConsumerKey, GroupId, MessageRef, NodeId, QueueId, SessionId};

use super::{Host, looks::Request};
use crate::{
    api::{AckOrder, Answer, BoxFuture, Groups, Pace, StoredEntries, StreamBatches, StreamPage},
    peers::liveness::Verdict,
    queues::chores::system_chunk,
};

#[deny(clippy::missing_trait_methods)]
impl Groups for Host {
    fn submit(&self, group: GroupId, session: SessionId, token: u64, commands: Vec<Command>, blob: Blob) {
        let is_silent = self.is_silent_memory(group);
        if is_silent && let Some(replies) = self.abandon_subscribers(group, &commands) {
            return self.sessions.replied(session, group, token, replies);
        }
        let looked = if blob.slot_count() > 0 {
            Err(Request { group, session, token, commands })
        } else {
            self.look(Request { group, session, token, commands })
        };
        if let Err(Request { commands, .. }) = looked {
            self.router.submit(group, session, token, commands, blob);
        }
        if is_silent || group.local_node().is_some_and(|node| !self.is_node_up(node)) {
            self.memories.look();
        }
    }

    fn submit_acks(&self, group: GroupId, session: SessionId, token: u64, commands: Vec<Command>, order: AckOrder) {
        if group.local_node().is_some() {
            self.submit(group, session, token, commands, Blob::default());
        } else {
            self.router.submit_acks(group, session, token, commands, order);
        }
    }

    fn is_leader(&self, group: GroupId) -> bool {
        self.shards.read().get(&group).is_some_and(|group| group.is_leader())
    }

    fn is_preferred_leader(&self, group: GroupId) -> bool {
        self.is_leader(group) && self.members.preferred(group) == Some(self.node)
    }

    fn group_of(&self, address: GroupId, queue: QueueId) -> GroupId {
        self.router.group_of(address, queue)
    }

    fn submit_as_leader(&self, group: GroupId, term: u64, session: SessionId, token: u64, command: Command) {
        if group.local_node().is_some() {
            self.submit(group, session, token, vec![command], Blob::default());
        } else if let Some(group) = self.shards.read().get(&group) {
            group.batcher.push_in_term(term, system_chunk(vec![command]));
        }
    }

    fn is_available(&self, group: GroupId) -> bool {
        self.members.has_majority(group, |node| self.is_node_up(node))
    }

    fn lacks_majority(&self, group: GroupId) -> bool {
        let is_left = |node: NodeId| node == self.node || !self.liveness.is_lost(node);
        self.members.has_majority(group, |_| true) && !self.members.has_majority(group, is_left)
    }

    fn message_rate(&self, group: GroupId) -> Option<u64> {
        self.rates.lock().get(&group).copied()
    }

    fn leader_name(&self, group: GroupId) -> Option<String> {
        self.leader(group).map(|node| self.members.name(node))
    }

    fn replica_names(&self, group: GroupId) -> Vec<String> {
        let voters = self.members.cluster().placements.remove(&group).map(|placement| placement.voters);
        voters.into_iter().flatten().chain(group.local_node()).map(|node| self.members.name(node)).collect()
    }

    fn shards(&self) -> Vec<GroupId> {
        (1..=self.shard_count()).map(GroupId).collect()
    }

    fn read_stream(&self, group: GroupId, queue: QueueId, start: queue::StreamStart) -> BoxFuture<StreamPage> {
        let batches = self.shared().read_batches(group, (queue, start));
        Box::pin(async { batches.await.page })
    }

    fn read_stream_or_gap(&self, group: GroupId, queue: QueueId, start: queue::StreamStart) -> BoxFuture<StreamPage> {
        let host = self.shared();
        Box::pin(async move { host.read_or_gap(group, (queue, start)).await.page })
    }

    fn read_stream_batches(
        &self,
        group: GroupId,
        queue: QueueId,
        start: queue::StreamStart,
    ) -> BoxFuture<StreamBatches> {
        Box::pin(self.shared().read_batches(group, (queue, start)))
    }

    fn query_stream(&self, group: GroupId, stream: QueueId, query: stream::Query) -> BoxFuture<stream::Answer> {
        Box::pin(self.shared().query(group, stream, query))
    }

    fn local_stream_state(&self, group: GroupId, stream: QueueId) -> Option<stream::StreamState> {
        let group = self.group_of(group, stream);
        let group = self.shards.read().get(&group).cloned()?;
        let machine = group.machine.lock();
        machine.queues().stream_state(stream)
    }

    fn stored_entries(&self, group: GroupId, from: u64) -> BoxFuture<Result<StoredEntries, String>> {
        self.read_stored(group, from)
    }

    fn replica_count(&self, group: GroupId) -> Option<usize> {
        self.members.replica_count(group)
    }

    fn label_job(&self, group: GroupId, queue: QueueId) -> BoxFuture<Option<(queue::LabelJob, Answer)>> {
        let pending = if group == GroupId::local(self.node) {
            self.local_effects.label_job(&self.local_machine.lock(), queue)
        } else {
            let shard = self.shards.read().get(&group).cloned();
            shard.and_then(|shard| shard.machine.lock().label_job(queue))
        };
        Box::pin(async move {
            let (job, records) = pending?;
            Some((job, records.await.ok()?))
        })
    }

    fn member_ids(&self) -> Vec<NodeId> {
        self.members.nodes()
    }

    fn has_peers(&self) -> bool {
        self.members.nodes().len() > 1
    }

    fn is_node_up(&self, node: NodeId) -> bool {
        node == self.node || self.liveness.is_up(node)
    }

    fn has_lost_memory(&self, node: NodeId) -> bool {
        !self.is_node_up(node)
            && (self.liveness.verdict(node, self.config.timers.peer_grace) == Verdict::Gone
                || !self.members.nodes().contains(&node))
    }

    fn pace(&self, group: GroupId, consumer: ConsumerKey, queue: QueueId, pace: Pace) {
        self.report_pace(self.group_of(group, queue), consumer, queue, pace);
    }

    fn active_consumer(&self, group: GroupId, queue: QueueId) -> Option<ConsumerKey> {
        self.read_replica(self.group_of(group, queue), |machine| {
            machine.consumers(queue).find(|there| there.active).map(|there| there.key)
        })
    }

    fn stored_bytes(&self, group: GroupId, after: Option<QueueId>) -> Vec<(QueueId, u64)> {
        self.sizes(group, after).iter().map(|size| (size.queue, size.stored.iter().sum())).collect()
    }

    fn sizes(&self, group: GroupId, after: Option<QueueId>) -> Vec<crate::api::QueueSize> {
        /// The number of queues for which the machine is locked at once.
        const PAGE: usize = 1024;
        let page = self.read_replica(group, |machine| {
            let size = |queue| crate::api::QueueSize {
                queue,
                stored: machine.stored_parts(queue),
                memory: machine.memory(queue).unwrap_or(0),
            };
            Some(machine.queues_after(after).take(PAGE).map(size).collect())
        });
        page.unwrap_or_default()
    }

    fn head_arrival(&self, group: GroupId, queue: QueueId) -> Option<types::Timestamp> {
        self.read_replica(group, |machine| machine.head_arrival(queue))
    }

    fn head_message(&self, group: GroupId, queue: QueueId) -> Option<MessageRef> {
        self.read_replica(group, |machine| machine.head_message(queue))
    }

    fn queue_progress(&self, group: GroupId, queue: QueueId) -> Option<queue::Progress> {
        self.read_replica(group, |machine| machine.progress(queue))
    }

    fn is_unreadable(&self, group: GroupId, message: MessageRef) -> bool {
        let group = self.shards.read().get(&group).cloned();
        group.is_some_and(|group| group.bodies.known_fault(message.index).is_some())
    }

    fn read_message(&self, group: GroupId, message: MessageRef) -> BoxFuture<Option<Bytes>> {
        self.read_record(group, message)
    }

    fn backlog_of_pollers(&self, group: GroupId, queue: QueueId, within: Duration) -> Option<u64> {
        let now = crate::clock::now();
        self.read_replica(self.group_of(group, queue), |machine| {
            let age = Duration::from_millis(now.0.saturating_sub(machine.polled_at(queue)?.0));
            (age <= within).then_some(machine.stats(queue)?.ready)
        })
    }

    fn backlog_of_consumers(&self, group: GroupId, queue: QueueId) -> Option<u64> {
        self.read_replica(self.group_of(group, queue), |machine| {
            machine.consumers(queue).find(|there| there.active && there.options.priority >= 0)?;
            Some(machine.stats(queue)?.ready)
        })
    }
}

impl Host {
    fn read_replica<T>(&self, group: GroupId, read: impl FnOnce(&queue::Machine) -> Option<T>) -> Option<T> {
        if group == GroupId::local(self.node) {
            return read(&self.local_machine.lock());
        }
        let group = self.shards.read().get(&group).cloned()?;
        let machine = group.machine.lock();
        read(machine.queues())
    }
}
