//! The outcome of a log entry, as data: replies, deliveries, cancelled consumers, dead letters, ended queues, dead
//! entries.
//!
//! Every replica computes the same outcome. Only the leader acts on it, but for the dead entries, whose blobs every
//! replica may delete.

use std::collections::{BTreeMap, BTreeSet};

use types::{ConsumerKey, MessageRef, QueueId, SeqRange, SessionId, ShortStr, Timestamp};

use crate::Producer;

/// Everything that has to be done outside of the machine after an entry was applied.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    /// The reply to each chunk of the entry, in order.
    pub replies: Vec<ChunkReply>,
    /// Messages to send to consumers.
    pub deliveries: Vec<Delivery>,
    /// Consumers that ended although their session did not cancel them.
    pub cancelled: Vec<Cancelled>,
    /// Dead messages to forward to dead letter exchanges. A new leader sends them again, so whoever takes them passes
    /// over those that it has.
    pub dead_letters: Vec<DeadLetters>,
    /// The numbers of messages that died in queues without a dead letter exchange, and so are gone.
    pub dropped: BTreeMap<(QueueId, DeathReason), u64>,
    /// The number of messages that queues have dropped as duplicates.
    pub duplicates: u64,
    /// Queues that the machine has ended by itself; they have to be removed from metadata.
    pub ended: Vec<QueueEnded>,
    /// Indexes of log entries whose blob no queue needs any more.
    pub dead: Vec<u64>,
    /// Queues that have a [job](crate::Machine::label_job) for the leader.
    pub unlabelled: BTreeSet<QueueId>,
}

/// The answers to one chunk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChunkReply {
    /// The chunk's producer.
    pub producer: Producer,
    /// The chunk's number.
    pub seq: u64,
    /// The chunk's session.
    pub session: SessionId,
    /// What became of the chunk.
    pub result: ChunkResult,
}

/// What became of a chunk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChunkResult {
    /// The chunk was applied; a reply for each of its commands, in order.
    Applied(Vec<Reply>),
    /// The chunk had been applied before (it is a retry); its replies are not known any more.
    Duplicate,
    /// An earlier chunk is missing, so this one was not applied: send again from the first that was not answered.
    Gap {
        /// The chunk number that the machine expects next.
        expected: u64,
    },
    /// The incarnation that sent the chunk is over, so the chunk was not applied.
    Fenced,
    /// A queue has left or entered the group, and the producer did not know. No chunk of an older epoch is applied any more.
    Outdated {
        /// The number of the producer's first chunk that was not applied.
        expected: u64,
        /// The group's epoch.
        epoch: u64,
    },
}

/// The answer to one command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// The command was carried out, and there is nothing to report.
    Done,
    /// The answer to `Enqueue` when some messages are not in all of their queues. Slots are those of the chunk,
    /// ascending, not overlapping.
    NotTaken {
        /// Messages that a full queue rejected.
        rejected: Vec<SlotRange>,
        /// Messages for a queue that does not exist (any more).
        missing: Vec<SlotRange>,
    },
    /// The answer to an `Enqueue` of at-least-once dead letters: the queues that are full or missing, with the slots that
    /// they have not taken. A queue may come several times.
    Undelivered(Vec<(QueueId, SlotRange)>),
    /// The answer to `DeleteQueue`.
    Deleted {
        /// Number of ready messages that were deleted with the queue.
        messages: u64,
    },
    /// The answer to `Detach`.
    Detached {
        /// Consumers that the queue still has.
        consumers: u32,
        /// Whether the queue ended because this was its last consumer.
        queue_ended: bool,
    },
    /// The answer to `Get` when there was a message.
    Got(Got),
    /// The answer to `Get` when there was none.
    Empty,
    /// The answer to `Peek` and `PeekHeld`.
    Peeked(Peeked),
    /// The answer to `Purge`.
    Purged {
        /// Number of dropped messages.
        messages: u64,
    },
    /// The answer to `Inspect`.
    Depth {
        /// Number of ready messages.
        messages: u64,
        /// Number of attached consumers.
        consumers: u32,
    },
    /// The answer to [`stream::Command::Subscribe`].
    Subscribed {
        /// The offset that the stream's next message gets.
        next_offset: u64,
    },
    /// The answer to `StopDeliveries`.
    Stopped {
        /// The last delivery number that the consumer was given. For a stream, that of its last message.
        last_seq: u64,
        /// Number of ready messages.
        ready: u64,
        /// Set if the queue may have more for the consumer when its leader has labelled them.
        is_labelling: bool,
        /// Set if it may have more when it has finished a large command. Unlike labelling, that always ends.
        is_catching_up: bool,
    },
    /// The answer to `Locate`: runs of consecutive positions, in the order of delivery. They end before the first message
    /// that the consumer does not hold.
    Positions(Vec<SeqRange>),
    /// The answer to [`Move::Stage`](crate::Move::Stage): where the first of its records is stored.
    Staged(MessageRef),
    /// The answer to [`KeyedCommand::Claim`](crate::KeyedCommand::Claim).
    Claimed {
        /// The session that the client id had.
        earlier: crate::Earlier,
        /// The notes of the session, by name.
        notes: Vec<(ShortStr, bytes::Bytes)>,
    },
    /// The answer to a step of a commit in which a queue cannot take part.
    RolledBack {
        /// The queue.
        queue: QueueId,
        /// The reason.
        cause: crate::RollbackCause,
    },
    /// The answer to [`TransactionStep::Finish`](crate::TransactionStep::Finish) when it has used up its budget, and to
    /// a `Get` or `Take` that has to be repeated.
    Unfinished,
    /// The answer to a `Get` while the queue finishes a large command. It has to be repeated, however often that takes.
    CatchingUp,
    /// The answer to [`KeyedCommand::List`](crate::KeyedCommand::List).
    Clients(Box<crate::ClientPage>),
    /// The command was refused and changed nothing.
    Refused(Refusal),
}

impl Reply {
    /// Returns whether a client must not see this reply, but repeat its command: it would show a large command half done.
    pub fn is_half_done(&self) -> bool {
        matches!(self, Reply::CatchingUp | Reply::Peeked(Peeked { is_half_done: true, .. }))
    }

    /// Combines the replies to two parts of one command.
    #[must_use]
    pub fn merge(self, other: Reply) -> Reply {
        match (self, other) {
            (
                Reply::NotTaken { rejected, missing },
                Reply::NotTaken { rejected: also_rejected, missing: also_missing },
            ) => Reply::NotTaken {
                rejected: SlotRange::merged([rejected, also_rejected].concat()),
                missing: SlotRange::merged([missing, also_missing].concat()),
            },
            (Reply::Undelivered(some), Reply::Undelivered(more)) => Reply::Undelivered([some, more].concat()),
            (Reply::Done, reply) | (reply, _) => reply,
        }
    }
}

/// A message that `Get` has fetched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Got {
    /// The message's delivery number under the session's consumer zero.
    pub seq: u64,
    /// Where the message's record lies.
    pub message: MessageRef,
    /// Whether the message was delivered before.
    pub redelivered: bool,
    /// Number of earlier deliveries of the message that failed.
    pub delivery_count: u32,
    /// Ready messages left in the queue.
    pub remaining: u64,
    /// What is left of the message's time to live, if that has begun. Unit: milliseconds.
    pub ttl_ms: Option<u64>,
}

/// Messages that `Peek` has found.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Peeked {
    /// Where the records of the messages lie, in the order in which the messages came to the queue.
    pub messages: Vec<MessageRef>,
    /// The position from which the next `Peek` goes on; `None` when there are no more messages.
    pub next: Option<u64>,
    /// The key from which the next [scan](crate::KeyedCommand::Scan) goes on; `None` after the last.
    pub next_key: Option<ShortStr>,
    /// The number of messages for each pattern that a scan has reached. `next_key` belongs to the last of those.
    pub counts: Vec<u32>,
    /// For `Find`, the place of each message.
    pub places: Vec<crate::Place>,
    /// The place from which the next `Find` goes on; `None` after the last.
    pub next_place: Option<crate::Place>,
    /// Set if a large command is half done, so that the page may lack messages or have expired ones.
    pub is_half_done: bool,
}

/// Why a command was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The queue does not exist (any more).
    NoSuchQueue,
    /// The queue has an exclusive consumer, or an exclusive one was asked for while the queue has others.
    ExclusiveUse,
    /// `if_unused` was set, and the queue has consumers.
    InUse,
    /// `if_empty` was set, and the queue has messages.
    NotEmpty,
    /// `Get` is refused since the queue has a single active consumer, which alone gets its messages.
    SingleActiveConsumer,
    /// A stream has no room for another stored offset or publishing id, or keyed state for a client id or note.
    TooManyNames,
    /// A stream has no such stored offset or publishing id.
    NoSuchEntry,
    /// A command for a stream contradicts itself or its chunk.
    Malformed,
    /// The attempt to move a queue has ended, or a later one has begun.
    Superseded,
    /// The times of two groups differ so much that a queue's deadlines would change if it moved between them.
    TimesDiffer,
    /// The queue has no such consumer.
    NoSuchConsumer,
    /// The transaction has not committed, and never will.
    Aborted,
    /// The queues of a commit with one phase are not in one group any more.
    SeveralGroups,
}

/// Consecutive slots of a chunk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SlotRange {
    /// The first slot.
    pub first: u32,
    /// Number of slots; not zero.
    pub count: u32,
}

impl SlotRange {
    /// Sorts the ranges, and joins those that touch or overlap.
    #[must_use]
    pub fn merged(mut ranges: Vec<SlotRange>) -> Vec<SlotRange> {
        ranges.sort_unstable_by_key(|range| range.first);
        let mut merged: Vec<SlotRange> = Vec::new();
        for range in ranges {
            match merged.last_mut() {
                Some(last) if range.first <= last.first + last.count => {
                    last.count = last.count.max(range.first + range.count - last.first);
                }
                Some(_) | None => merged.push(range),
            }
        }
        merged
    }
}

/// Messages to send to one consumer, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delivery {
    /// The consumer that receives these messages.
    pub consumer: ConsumerKey,
    /// The queue that the messages come from.
    pub queue: QueueId,
    /// Delivery number of the first message; those of the others follow without gap. Numbers start at 1 for each
    /// consumer.
    pub first_seq: u64,
    /// Whether the consumer holds the messages until it settles them. If not, they are settled already, and are not
    /// sent again after a loss.
    pub is_held: bool,
    /// The messages. Empty in a reissue to a `no_ack` consumer, which only tells the consumer's session the next
    /// delivery number.
    pub messages: Vec<Delivered>,
}

/// One message of a delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Delivered {
    /// Where the message's record lies.
    pub message: MessageRef,
    /// Size of the body. Unit: bytes.
    pub size: u32,
    /// Whether the message was delivered before.
    pub redelivered: bool,
    /// Number of earlier deliveries of the message that failed.
    pub delivery_count: u32,
    /// Set if the broker has interrupted an earlier delivery, which `delivery_count` leaves out.
    pub is_interrupted: bool,
}

/// A consumer that ended although its session did not cancel it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cancelled {
    /// The consumer.
    pub consumer: ConsumerKey,
    /// The consumer's queue.
    pub queue: QueueId,
    /// Why the consumer ended.
    pub reason: CancelReason,
}

/// Why a consumer ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CancelReason {
    /// The consumer's queue is gone.
    #[default]
    QueueGone,
    /// Another consumer has claimed its client id, or has evicted it from the queue.
    TakenOver,
    /// The consumer held a message for too long. The messages that it held have returned to the queue.
    Timeout {
        /// The longest time that the consumer may hold a message. Unit: milliseconds.
        after_ms: u64,
    },
    /// The queue took the consumer's node for dead while it moved. The messages that the consumer held have returned.
    SessionLost {
        /// The queue, which the number of the consumer of `basic.get` does not tell.
        queue: QueueId,
    },
    /// Another consumer waits for its client id or its subscription. This one has not ended yet, and its protocol decides when it does.
    Contested,
    /// An operator has disconnected its client id.
    Disconnected,
}

/// Messages that died in one queue, to be forwarded to its dead letter exchange.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeadLetters {
    /// The queue in which the messages died.
    pub queue: QueueId,
    /// The dead letters, by ascending number. A batch without any says that the queue has parked messages to try.
    pub messages: Vec<DeadLetter>,
    /// Set unless the queue's strategy is at-most-once: the numbers of these letters, and of all earlier ones that are neither
    /// settled nor put back, ascending.
    pub in_flight: Option<Vec<SeqRange>>,
}

/// A dead message, to be forwarded to a dead letter exchange.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeadLetter {
    /// The letter's number among the queue's dead letters: from 1, ascending, not always by one.
    pub number: u64,
    /// Where the message's record lies.
    pub message: MessageRef,
    /// Why the message died.
    pub reason: DeathReason,
    /// When the message died.
    pub died_at: Timestamp,
    /// Number of the message's deliveries that had failed.
    pub delivery_count: u32,
    /// Set if the message is parked, and this is another try.
    pub parked: Option<ParkCause>,
}

/// Why a dead message is parked in its queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ParkCause {
    /// The queue names no dead letter exchange.
    NoExchange,
    /// The exchange is missing, or leads to no queue that may have the message.
    Unroutable,
    /// No target queue has taken it.
    Refused,
    /// Some target queues have taken it, and others have not.
    PartlyRefused,
    /// Some target queues have taken it, and nobody knows which any more.
    PartlyDelivered,
}

impl ParkCause {
    /// All causes, by their numbers.
    pub const ALL: [Self; 5] =
        [Self::NoExchange, Self::Unroutable, Self::Refused, Self::PartlyRefused, Self::PartlyDelivered];

    /// Returns the number under which the cause is stored.
    pub fn number(self) -> u32 {
        match self {
            Self::NoExchange => 0,
            Self::Unroutable => 1,
            Self::Refused => 2,
            Self::PartlyRefused => 3,
            Self::PartlyDelivered => 4,
        }
    }

    /// Undoes [`ParkCause::number`].
    pub fn from_number(number: u64) -> Option<Self> {
        Self::ALL.into_iter().find(|cause| u64::from(cause.number()) == number)
    }

    /// Returns whether the cause can go away without a change of the topology.
    pub fn is_refusal(self) -> bool {
        matches!(self, Self::Refused | Self::PartlyRefused)
    }

    /// Returns the name that the management API has for it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::NoExchange => "no_exchange",
            Self::Unroutable => "unroutable",
            Self::Refused => "refused",
            Self::PartlyRefused => "partly_refused",
            Self::PartlyDelivered => "partly_delivered",
        }
    }
}

/// Why a message died, in the words of `x-death`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DeathReason {
    /// A consumer discarded the message.
    Rejected,
    /// The message's time to live was over.
    Expired,
    /// The queue was full.
    MaxLength,
    /// Too many deliveries of the message failed.
    DeliveryLimit,
    /// The message is the will of a client that is gone. The broker gives this reason to the letters of a state queue, which
    /// has no others. They are stored with the number of `Expired`, as data format 3 has them.
    Will,
}

impl DeathReason {
    /// The reasons for which the messages of ordinary queues die.
    pub const ALL: [DeathReason; 4] =
        [DeathReason::Rejected, DeathReason::Expired, DeathReason::MaxLength, DeathReason::DeliveryLimit];

    /// RabbitMQ's word for the reason, as it stands in `x-death` headers.
    pub fn as_str(self) -> &'static str {
        match self {
            DeathReason::Rejected => "rejected",
            DeathReason::Expired => "expired",
            DeathReason::MaxLength => "maxlen",
            DeathReason::DeliveryLimit => "delivery_limit",
            DeathReason::Will => "will",
        }
    }
}

/// A queue that the machine has ended by itself, not by a `DeleteQueue`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueueEnded {
    /// The queue.
    pub queue: QueueId,
    /// Why the queue ended.
    pub reason: EndReason,
}

/// Why the machine has ended a queue by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EndReason {
    /// The queue was not used for as long as it may live unused.
    Expired,
    /// The last consumer of an auto-delete queue is gone.
    LastConsumer,
}
