//! Parts of a node with deliberate bugs, which test the simulation itself.

use std::{collections::BTreeSet, ops::Range, sync::Arc, time::Duration};

use broker_core::Broker;
use bytes::Bytes;
use queue::{Command, KeyedCommand, LabelJob, Reply};
use replication::{
    AckOrder, AlarmKind, Answer, BoxFuture, ChunkReplies, DeadLetterBatch, Groups, Pace, Replication, SessionDelivery,
    Sessions, StoredEntries, StreamBatches, StreamPage,
};
use storage::{Change, Checkpoint, Completion, Error, GroupState, LogRecord, LogStore, sim::SimStore};
use types::{Blob, ConsumerKey, GroupId, MessageRef, NodeId, QueueId, SessionId, Timestamp};

use crate::injected_bug::InjectedBug;

/// Returns the node's store, with the bug if it is one of the store.
pub(crate) fn store(bug: Option<InjectedBug>, store: &Arc<SimStore>) -> Arc<dyn LogStore> {
    match bug {
        Some(bug @ (InjectedBug::VoteNotPersisted | InjectedBug::GcAheadOfAck)) => {
            Arc::new(BuggyStore { bug, store: Arc::clone(store) })
        }
        _ => store.clone(),
    }
}

/// Returns the receiver for what the node's groups send to sessions, with the bug if it is one of that.
pub(crate) fn sessions(bug: Option<InjectedBug>, broker: &Arc<Broker>) -> Arc<dyn Sessions> {
    match bug {
        Some(InjectedBug::RedeliveredDropped) => Arc::new(BuggySessions(Arc::clone(broker))),
        _ => broker.clone(),
    }
}

/// Returns the receiver for what the node's sessions send to groups, with the bug if it is one of that.
pub(crate) fn groups(bug: Option<InjectedBug>, replication: &Replication, broker: &Arc<Broker>) -> Arc<dyn Groups> {
    match bug {
        Some(
            bug @ (InjectedBug::ConfirmBeforeCommit
            | InjectedBug::FanoutTargetDropped
            | InjectedBug::PacketIdsNotStored
            | InjectedBug::GroupLabelDropped),
        ) => Arc::new(BuggyGroups { bug, replication: replication.clone(), broker: Arc::downgrade(broker) }),
        _ => Arc::new(replication.clone()),
    }
}

/// A store that drops what it should write, or deletes what it should keep.
#[derive(Debug)]
struct BuggyStore {
    bug: InjectedBug,
    store: Arc<SimStore>,
}

impl LogStore for BuggyStore {
    fn queue_change(&self, change: Change) {
        self.store.queue_change(change);
    }

    fn save_vote(&self, group: GroupId, vote: Bytes, done: Completion) {
        match self.bug {
            InjectedBug::VoteNotPersisted => self.store.barrier(done),
            _ => self.store.save_vote(group, vote, done),
        }
    }

    fn delete_blobs(&self, group: GroupId, mut indexes: Vec<u64>) {
        if self.bug == InjectedBug::GcAheadOfAck {
            let ahead: Vec<u64> = indexes.iter().map(|index| index + 1).collect();
            indexes.extend(ahead);
        }
        self.store.delete_blobs(group, indexes);
    }

    fn recover(&self, group: GroupId) -> Result<GroupState, Error> {
        self.store.recover(group)
    }

    fn read_heads(&self, group: GroupId, range: Range<u64>, max_bytes: usize) -> Result<Vec<LogRecord>, Error> {
        self.store.read_heads(group, range, max_bytes)
    }

    fn read_log(&self, group: GroupId, range: Range<u64>, max_bytes: usize) -> Result<Vec<LogRecord>, Error> {
        self.store.read_log(group, range, max_bytes)
    }

    fn read_blob(&self, group: GroupId, index: u64) -> Result<Option<Bytes>, Error> {
        self.store.read_blob(group, index)
    }

    fn view_blobs(&self) -> Option<storage::BlobView> {
        self.store.view_blobs()
    }

    fn read_checkpoint(&self, group: GroupId) -> Result<Option<Checkpoint>, Error> {
        self.store.read_checkpoint(group)
    }

    fn read_node_value(&self, name: &str) -> Result<Option<Bytes>, Error> {
        self.store.read_node_value(name)
    }

    fn format(&self) -> capabilities::DataFormat {
        self.store.format()
    }

    fn raise_format(&self, format: capabilities::DataFormat) -> Result<(), Error> {
        self.store.raise_format(format)
    }

    fn write_node_value(&self, name: &str, value: Bytes) -> Result<(), Error> {
        self.store.write_node_value(name, value)
    }

    fn fail(&self, error: Error) {
        self.store.fail(error);
    }

    fn is_in_memory(&self) -> bool {
        self.store.is_in_memory()
    }

    fn queued_bytes(&self) -> usize {
        self.store.queued_bytes()
    }

    fn stalled_ms(&self) -> u64 {
        self.store.stalled_ms()
    }
}

/// Hides from sessions that a message was delivered before.
struct BuggySessions(Arc<Broker>);

#[deny(clippy::missing_trait_methods)]
impl Sessions for BuggySessions {
    fn replied(&self, session: SessionId, group: GroupId, token: u64, replies: ChunkReplies) {
        self.0.replied(session, group, token, replies);
    }

    fn deliver(&self, mut delivery: SessionDelivery) {
        delivery.messages.iter_mut().for_each(|message| message.redelivered = false);
        self.0.deliver(delivery);
    }

    fn cancelled(&self, cancelled: queue::Cancelled) {
        self.0.cancelled(cancelled);
    }

    fn dead_letters(&self, group: GroupId, letters: DeadLetterBatch) {
        self.0.dead_letters(group, letters);
    }

    fn connection_key(&self, session: SessionId) -> Option<usize> {
        self.0.connection_key(session)
    }

    fn labels_wanted(&self, group: GroupId, queue: QueueId) {
        self.0.labels_wanted(group, queue);
    }

    fn queues_ended(&self, group: GroupId, queues: Vec<queue::QueueEnded>) {
        self.0.queues_ended(group, queues);
    }

    fn alarms_changed(&self, alarms: Vec<(NodeId, AlarmKind)>) {
        self.0.alarms_changed(alarms);
    }

    fn sessions_lost(&self, group: GroupId) {
        self.0.sessions_lost(group);
    }

    fn some_sessions_lost(&self, address: GroupId, sessions: &[SessionId]) {
        self.0.some_sessions_lost(address, sessions);
    }

    fn has_metadata_lease(&self) -> bool {
        self.0.has_metadata_lease()
    }

    fn purged_late(&self, queue: QueueId, messages: u64) {
        self.0.purged_late(queue, messages);
    }

    fn messages_dropped(&self, queue: QueueId, reason: queue::DeathReason, count: u64) {
        self.0.messages_dropped(queue, reason, count);
    }
}

/// Answers publishes before anything was done with them, or leaves out a part of a command.
struct BuggyGroups {
    bug: InjectedBug,
    replication: Replication,
    broker: std::sync::Weak<Broker>,
}

#[deny(clippy::missing_trait_methods)]
impl Groups for BuggyGroups {
    fn submit(&self, group: GroupId, session: SessionId, token: u64, mut commands: Vec<Command>, blob: Blob) {
        if self.bug == InjectedBug::FanoutTargetDropped {
            commands.iter_mut().for_each(drop_last_target);
            return self.replication.submit(group, session, token, commands, blob);
        }
        if self.bug == InjectedBug::PacketIdsNotStored {
            commands.iter_mut().for_each(drop_notes);
            return self.replication.submit(group, session, token, commands, blob);
        }
        if self.bug == InjectedBug::GroupLabelDropped {
            commands.iter_mut().for_each(drop_last_group);
            return self.replication.submit(group, session, token, commands, blob);
        }
        let are_publishes = commands.iter().all(|command| matches!(command, Command::Enqueue(_)));
        let answers = commands.iter().map(|_| Answer::Reply(Reply::Done)).collect();
        self.replication.submit(group, session, token, commands, blob);
        if let Some(broker) = self.broker.upgrade().filter(|_| are_publishes) {
            broker.replied(session, group, token, ChunkReplies::Applied(answers));
        }
    }

    fn submit_acks(&self, group: GroupId, session: SessionId, token: u64, commands: Vec<Command>, order: AckOrder) {
        self.replication.submit_acks(group, session, token, commands, order);
    }

    fn is_leader(&self, group: GroupId) -> bool {
        self.replication.is_leader(group)
    }

    fn is_preferred_leader(&self, group: GroupId) -> bool {
        self.replication.is_preferred_leader(group)
    }

    fn group_of(&self, address: GroupId, queue: QueueId) -> GroupId {
        self.replication.group_of(address, queue)
    }

    fn submit_as_leader(&self, group: GroupId, term: u64, session: SessionId, token: u64, command: Command) {
        self.replication.submit_as_leader(group, term, session, token, command);
    }

    fn is_available(&self, group: GroupId) -> bool {
        self.replication.is_available(group)
    }

    fn lacks_majority(&self, group: GroupId) -> bool {
        self.replication.lacks_majority(group)
    }

    fn message_rate(&self, group: GroupId) -> Option<u64> {
        self.replication.message_rate(group)
    }

    fn leader_name(&self, group: GroupId) -> Option<String> {
        self.replication.leader_name(group)
    }

    fn replica_names(&self, group: GroupId) -> Vec<String> {
        self.replication.replica_names(group)
    }

    fn shards(&self) -> Vec<GroupId> {
        self.replication.shards()
    }

    fn is_node_up(&self, node: NodeId) -> bool {
        self.replication.is_node_up(node)
    }

    fn has_lost_memory(&self, node: NodeId) -> bool {
        self.replication.has_lost_memory(node)
    }

    fn replica_count(&self, group: GroupId) -> Option<usize> {
        self.replication.replica_count(group)
    }

    fn label_job(&self, group: GroupId, queue: QueueId) -> BoxFuture<Option<(LabelJob, Answer)>> {
        self.replication.label_job(group, queue)
    }

    fn member_ids(&self) -> Vec<NodeId> {
        self.replication.member_ids()
    }

    fn has_peers(&self) -> bool {
        self.replication.has_peers()
    }

    fn pace(&self, group: GroupId, consumer: ConsumerKey, queue: QueueId, pace: Pace) {
        self.replication.pace(group, consumer, queue, pace);
    }

    fn active_consumer(&self, group: GroupId, queue: QueueId) -> Option<ConsumerKey> {
        self.replication.active_consumer(group, queue)
    }

    fn backlog_of_consumers(&self, group: GroupId, queue: QueueId) -> Option<u64> {
        self.replication.backlog_of_consumers(group, queue)
    }

    fn backlog_of_pollers(&self, group: GroupId, queue: QueueId, within: Duration) -> Option<u64> {
        self.replication.backlog_of_pollers(group, queue, within)
    }

    fn head_message(&self, group: GroupId, queue: QueueId) -> Option<MessageRef> {
        self.replication.head_message(group, queue)
    }

    fn head_arrival(&self, group: GroupId, queue: QueueId) -> Option<Timestamp> {
        self.replication.head_arrival(group, queue)
    }

    fn read_message(&self, group: GroupId, message: MessageRef) -> BoxFuture<Option<Bytes>> {
        self.replication.read_message(group, message)
    }

    fn sizes(&self, group: GroupId, after: Option<QueueId>) -> Vec<replication::QueueSize> {
        self.replication.sizes(group, after)
    }

    fn queue_progress(&self, group: GroupId, queue: QueueId) -> Option<queue::Progress> {
        self.replication.queue_progress(group, queue)
    }

    fn is_unreadable(&self, group: GroupId, message: MessageRef) -> bool {
        self.replication.is_unreadable(group, message)
    }

    fn stored_bytes(&self, group: GroupId, after: Option<QueueId>) -> Vec<(QueueId, u64)> {
        self.replication.stored_bytes(group, after)
    }

    fn read_stream(&self, group: GroupId, queue: QueueId, start: queue::StreamStart) -> BoxFuture<StreamPage> {
        self.replication.read_stream(group, queue, start)
    }

    fn read_stream_or_gap(&self, group: GroupId, queue: QueueId, start: queue::StreamStart) -> BoxFuture<StreamPage> {
        self.replication.read_stream_or_gap(group, queue, start)
    }

    fn read_stream_batches(
        &self,
        group: GroupId,
        queue: QueueId,
        start: queue::StreamStart,
    ) -> BoxFuture<StreamBatches> {
        self.replication.read_stream_batches(group, queue, start)
    }

    fn query_stream(&self, group: GroupId, stream: QueueId, query: stream::Query) -> BoxFuture<stream::Answer> {
        self.replication.query_stream(group, stream, query)
    }

    fn local_stream_state(&self, group: GroupId, stream: QueueId) -> Option<stream::StreamState> {
        self.replication.local_stream_state(group, stream)
    }

    fn stored_entries(&self, group: GroupId, from: u64) -> BoxFuture<Result<StoredEntries, String>> {
        self.replication.stored_entries(group, from)
    }
}

/// Removes the group from the last of a command's labels, if it has several.
fn drop_last_group(command: &mut Command) {
    if let Command::Label { labels, .. } = command
        && let [_, .., last] = labels.messages.as_mut_slice()
    {
        last.group = 0;
    }
}

/// Removes the changes to an MQTT session's state from a command.
fn drop_notes(command: &mut Command) {
    if let Command::Keyed { command, .. } = command
        && let KeyedCommand::Update { notes, .. } = &mut **command
    {
        notes.clear();
    }
}

/// Removes the last queue from a command that publishes to many queues, as only the fan-out clients do.
fn drop_last_target(command: &mut Command) {
    const QUEUES_WITHOUT_FANOUT_MAX: usize = 6;
    let Command::Enqueue(enqueue) = command else { return };
    let queues: BTreeSet<QueueId> = enqueue.runs.iter().map(|run| run.queue).collect();
    if queues.len() > QUEUES_WITHOUT_FANOUT_MAX {
        enqueue.runs.retain(|run| Some(&run.queue) != queues.last());
    }
}
