//! Lets [`Replication`] stand for its [`Host`](replication_core::host::Host) as [`Groups`].

use std::time::Duration;

use bytes::Bytes;
use queue::{Command, StreamStart};
use replication_core::api::{AckOrder, Answer, BoxFuture, Groups, Pace, StoredEntries, StreamBatches, StreamPage};
use types::{Blob, ConsumerKey, GroupId, MessageRef, NodeId, QueueId, SessionId, Timestamp};

use super::Replication;

macro_rules! forward {
    ($(fn $name:ident($($argument:ident: $kind:ty),*) $(-> $result:ty)?;)*) => {$(
        fn $name(&self, $($argument: $kind),*) $(-> $result)? {
            Groups::$name(&*self.0.host, $($argument),*)
        }
    )*};
}

#[deny(clippy::missing_trait_methods)]
impl Groups for Replication {
    forward! {
        fn submit(group: GroupId, session: SessionId, token: u64, commands: Vec<Command>, blob: Blob);
        fn submit_acks(group: GroupId, session: SessionId, token: u64, commands: Vec<Command>, order: AckOrder);
        fn is_leader(group: GroupId) -> bool;
        fn is_preferred_leader(group: GroupId) -> bool;
        fn group_of(address: GroupId, queue: QueueId) -> GroupId;
        fn submit_as_leader(group: GroupId, term: u64, session: SessionId, token: u64, command: Command);
        fn is_available(group: GroupId) -> bool;
        fn lacks_majority(group: GroupId) -> bool;
        fn message_rate(group: GroupId) -> Option<u64>;
        fn leader_name(group: GroupId) -> Option<String>;
        fn replica_names(group: GroupId) -> Vec<String>;
        fn shards() -> Vec<GroupId>;
        fn read_stream(group: GroupId, queue: QueueId, start: StreamStart) -> BoxFuture<StreamPage>;
        fn read_stream_or_gap(group: GroupId, queue: QueueId, start: StreamStart) -> BoxFuture<StreamPage>;
        fn read_stream_batches(group: GroupId, queue: QueueId, start: StreamStart) -> BoxFuture<StreamBatches>;
        fn query_stream(group: GroupId, stream: QueueId, query: stream::Query) -> BoxFuture<stream::Answer>;
        fn local_stream_state(group: GroupId, stream: QueueId) -> Option<stream::StreamState>;
        fn stored_entries(group: GroupId, from: u64) -> BoxFuture<Result<StoredEntries, String>>;
        fn replica_count(group: GroupId) -> Option<usize>;
        fn label_job(group: GroupId, queue: QueueId) -> BoxFuture<Option<(queue::LabelJob, Answer)>>;
        fn member_ids() -> Vec<NodeId>;
        fn has_peers() -> bool;
        fn is_node_up(node: NodeId) -> bool;
        fn has_lost_memory(node: NodeId) -> bool;
        fn pace(group: GroupId, consumer: ConsumerKey, queue: QueueId, pace: Pace);
        fn active_consumer(group: GroupId, queue: QueueId) -> Option<ConsumerKey>;
        fn sizes(group: GroupId, after: Option<QueueId>) -> Vec<crate::QueueSize>;
        fn stored_bytes(group: GroupId, after: Option<QueueId>) -> Vec<(QueueId, u64)>;
        fn head_arrival(group: GroupId, queue: QueueId) -> Option<Timestamp>;
        fn head_message(group: GroupId, queue: QueueId) -> Option<MessageRef>;
        fn queue_progress(group: GroupId, queue: QueueId) -> Option<queue::Progress>;
        fn is_unreadable(group: GroupId, message: MessageRef) -> bool;
        fn read_message(group: GroupId, message: MessageRef) -> BoxFuture<Option<Bytes>>;
        fn backlog_of_pollers(group: GroupId, queue: QueueId, within: Duration) -> Option<u64>;
        fn backlog_of_consumers(group: GroupId, queue: QueueId) -> Option<u64>;
    }
}
