//! What a machine tells about itself: depths and counters of queues, their consumers, and the nodes that it knows.

pub(crate) mod memory;

use types::{ConsumerKey, MessageRef, NodeId, QueueId, Timestamp};

use crate::{ConsumerOptions, Machine, QueueConfig};

/// What a stored message counts beside its body, so that empty ones fill a quota too. Unit: bytes.
pub const STORED_OVERHEAD: u64 = 64;

/// The names of what a quota of stored bytes counts.
pub const STORED_PARTS: [&str; 5] =
    ["messages", "deduplication_keys", "groups_and_selectors", "sessions", "transactions"];

/// The size of each of [`STORED_PARTS`]. Unit: bytes.
pub type StoredParts = [u64; STORED_PARTS.len()];

/// A queue's depth and counters. Counters start when the queue is created.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QueueStats {
    /// Number of ready messages, which wait for a consumer.
    pub ready: u64,
    /// Sum of the body sizes of the ready messages. Unit: bytes.
    pub ready_bytes: u64,
    /// Number of messages that consumers hold.
    pub unacked: u64,
    /// Sum of the body sizes of the held messages. Unit: bytes.
    pub unacked_bytes: u64,
    /// Number of messages that may not be delivered yet: published with a delay, or waiting for another try.
    pub delayed: u64,
    /// Sum of the body sizes of the delayed messages. Unit: bytes.
    pub delayed_bytes: u64,
    /// Number of attached consumers.
    pub consumers: u32,
    /// Messages that ever came in, without rejected ones.
    pub enqueued: u64,
    /// Deliveries ever made, `basic.get` included.
    pub delivered: u64,
    /// Messages ever settled, those settled as they were delivered included.
    pub settled: u64,
    /// Times that a message came back from a consumer, whatever became of it then.
    pub returned: u64,
    /// Messages ever discarded.
    pub discarded: u64,
    /// Messages ever purged.
    pub purged: u64,
    /// Messages that died since their time to live was over.
    pub expired: u64,
    /// Messages that the full queue dropped to make room.
    pub dropped: u64,
    /// Messages that died since too many of their deliveries failed.
    pub given_up: u64,
    /// Messages that the full queue did not take.
    pub rejected: u64,
    /// Messages that were dropped as duplicates. They are not counted as enqueued.
    pub duplicates: u64,
    /// Messages that were dropped since the queue had no consumer. They are not counted as enqueued.
    pub offline: u64,
    /// Number of keys that the queue remembers.
    pub deduplication_keys: u64,
    /// The queue's dead letters.
    pub dead_letters: DeadLetterStats,
    /// Number of client ids that have a connection.
    pub connected_sessions: u64,
    /// Number of client ids whose session outlives its connection. One that has expired counts for ten more seconds.
    pub offline_sessions: u64,
}

impl QueueStats {
    /// Returns the number of messages that a queue has accepted, whether it has stored them or not.
    pub fn published(&self) -> u64 {
        self.enqueued + self.duplicates + self.offline
    }

    /// Returns the number of messages that it still has. Dead letters are not among them.
    pub fn held(&self) -> u64 {
        self.ready + self.unacked + self.delayed
    }

    /// Returns the number of accepted messages that have left it unconsumed.
    pub fn unconsumed(&self) -> u64 {
        self.discarded + self.expired + self.dropped + self.given_up + self.purged + self.duplicates + self.offline
    }
}

/// Numbers of a queue's dead letters. Counters start when the queue is created.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DeadLetterStats {
    /// Dead letters that have not reached all their target queues, with the parked messages.
    pub waiting: u64,
    /// Sum of the body sizes of the waiting dead letters. Unit: bytes.
    pub waiting_bytes: u64,
    /// Those of the waiting dead letters that have nowhere to go.
    pub parked: u64,
    /// Dead letters ever made because a consumer discarded the message.
    pub rejected: u64,
    /// Dead letters ever made because the message's time to live was over.
    pub expired: u64,
    /// Dead letters ever made because the queue was full.
    pub max_length: u64,
    /// Dead letters ever made because too many deliveries failed.
    pub delivery_limit: u64,
    /// Dead letters that are done with: they reached all their target queues, had none, or were taken by an operator.
    pub settled: u64,
    /// Dead letters that were purged, or were parked beyond the limit of a queue with `drop-head`.
    pub dropped: u64,
}

/// A consumer of a queue, or a session's `basic.get`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConsumerInfo {
    /// The consumer's session and number.
    pub key: ConsumerKey,
    /// What the consumer asked for.
    pub options: ConsumerOptions,
    /// Whether the consumer gets messages: false once it is cancelled, and always for `basic.get`.
    pub attached: bool,
    /// Whether the consumer is attached and may be the one to get messages: where the queue has a single active
    /// consumer, only that one is.
    pub active: bool,
    /// Number of messages that the consumer holds.
    pub held: u64,
}

/// A node that has sessions in this group or numbers chunks for it, with what
/// [`Command::NodeDown`](crate::Command::NodeDown) has to name when the node is over.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodePresence {
    /// The node.
    pub node: NodeId,
    /// The node's incarnation whose chunks are accepted; `None` if it sent none, or was declared over since.
    pub boot: Option<u64>,
    /// The least serial of the node's sessions that have consumers, hold messages or have fetched some in this group.
    pub session_serial_min: Option<u64>,
    /// The greatest serial of the node's sessions that have consumers, hold messages or have fetched some in this
    /// group.
    pub session_serial_max: Option<u64>,
}

impl Machine {
    /// The settings that are in force for a queue; `None` when it does not exist, or is a stream of data format 3.
    pub fn config(&self, queue: QueueId) -> Option<&QueueConfig> {
        self.queues.get(&queue).map(|state| &*state.config)
    }

    /// The size that counts against quotas: the bodies of a queue's messages in all states, [`STORED_OVERHEAD`] for each
    /// of them and for each deduplication key and indexed value, twice that for each backlog of a group, and the sessions of
    /// client ids. Unit: bytes.
    pub fn stored_bytes(&self, queue: QueueId) -> u64 {
        self.stored_parts(queue).iter().sum()
    }

    /// The same, by [`STORED_PARTS`].
    pub fn stored_parts(&self, queue: QueueId) -> StoredParts {
        let stats = self.stats(queue).unwrap_or_default();
        let messages = stats.ready + stats.unacked + stats.delayed + stats.dead_letters.waiting;
        let bodies = stats.ready_bytes + stats.unacked_bytes + stats.delayed_bytes + stats.dead_letters.waiting_bytes;
        let keyed = self.queues.get(&queue).and_then(|state| state.keyed.as_ref());
        let sessions = keyed.map_or(0, |keyed| keyed.clients.weight());
        let index = self.queues.get(&queue).and_then(|state| state.index.as_ref());
        let match_keys = index.map_or(0, |index| index.match_keys.len());
        let backlogs = index.map_or(0, |index| crate::number::count(index.group_backlogs.len()));
        [
            bodies + messages * STORED_OVERHEAD,
            stats.deduplication_keys * STORED_OVERHEAD,
            (match_keys + 2 * backlogs) * STORED_OVERHEAD,
            crate::number::count(sessions),
            self.prepared_bytes(queue),
        ]
    }

    /// The oldest message of a queue that is ready or unacknowledged. Only each consumer's earliest delivery is looked at.
    pub fn head_message(&self, queue: QueueId) -> Option<MessageRef> {
        Some(self.queues.get(&queue)?.oldest()?.message())
    }

    /// The time at which that message first became ready: too early by at most a second, or by a 32nd of its age. `None` if
    /// there is none, or it came before data format 4. Takes time in the number of consumers.
    pub fn head_arrival(&self, queue: QueueId) -> Option<Timestamp> {
        let state = self.queues.get(&queue).filter(|state| !state.is_empty())?;
        state.arrival_of(state.oldest()?.position)
    }

    /// The messages that the leader is to label next, if a queue has any.
    pub fn label_job(&self, queue: QueueId) -> Option<crate::LabelJob> {
        self.queues.get(&queue)?.label_job()
    }

    /// The time of the last `basic.get` that this replica has applied to a queue; zero without one.
    pub fn polled_at(&self, queue: QueueId) -> Option<Timestamp> {
        self.queues.get(&queue).map(|state| state.polled_at)
    }

    /// The ids of the queues after this one, ascending; `None` for all queues.
    pub fn queues_after(&self, queue: Option<QueueId>) -> impl Iterator<Item = QueueId> + '_ {
        let mut queues = self.queues.keys_after(queue).peekable();
        let mut streams = self.streams.ids_after(queue).peekable();
        std::iter::from_fn(move || {
            let next_stream = streams.peek().copied();
            queues.next_if(|id| next_stream.is_none_or(|stream| *id < stream)).or_else(|| streams.next())
        })
    }
}
