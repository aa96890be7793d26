//! The commands of the queue machine: everything that may change a queue, as it stands in the Raft log.
//!
//! A command names consumers and delivery numbers, never AMQP delivery tags; it names messages by slot of the chunk
//! that carries it, never by bytes.

use std::num::NonZeroU64;

use capabilities::DataFormat;
use types::{ConsumerKey, NodeId, QueueId, SeqRange, SessionId, Timestamp};

use crate::QueueConfig;

/// One incarnation of a node, which numbers the chunks that it sends to a group. A retry after a change of leader
/// carries the same number, so the machine applies the chunk once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Producer {
    /// The node. Zero means a command of the group's own leader, which is not numbered (its `seq` is zero).
    pub node: NodeId,
    /// Grows with each incarnation of the node.
    pub boot: u64,
}

/// The commands that one session sends to one group at once: the unit of batching, of retry and of replies.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Chunk {
    /// The node incarnation that numbers this chunk.
    pub producer: Producer,
    /// The chunk's number: consecutive per producer and group, from 1.
    pub seq: u64,
    /// The session (AMQP channel) on whose behalf the commands are.
    pub session: SessionId,
    /// The commands, in the order in which the client sent them.
    pub commands: Vec<Command>,
    /// How many records the chunk's blob holds.
    pub slots: u32,
    /// The group's [epoch](crate::Machine::epoch) as the producer knew it when it chose this group for the commands.
    pub epoch: u64,
}

/// One command to the queue machine. A stream takes these too; those that move messages to consumers change nothing there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// Creates a queue; changes nothing when the queue exists. Reply: [`Reply::Done`](crate::Reply::Done), or a refusal
    /// `NoSuchQueue` when the machine has ended a queue with this id before (ids are used once).
    CreateQueue {
        /// The queue's id, given by the metadata machine.
        queue: QueueId,
        /// The queue's settings.
        config: QueueConfig,
    },
    /// Replaces a queue's settings. They hold for messages that come in from now on, and also for what is in the queue
    /// where that makes a difference (its length, its own time to live). Reply: `Done`, or a refusal `NoSuchQueue`.
    ConfigureQueue {
        /// The queue.
        queue: QueueId,
        /// All settings, not only the changed ones.
        config: QueueConfig,
    },
    /// Deletes a queue with its messages, and cancels its consumers. Reply: `Deleted`, or a refusal `InUse`,
    /// `NotEmpty`, `NoSuchQueue`.
    DeleteQueue {
        /// The queue.
        queue: QueueId,
        /// Refuse when the queue has consumers.
        if_unused: bool,
        /// Refuse when the queue has messages, apart from those that this session holds.
        if_empty: bool,
    },
    /// Adds published messages to queues. Reply: `Done`, or `NotTaken` when a queue rejected some or does not exist.
    Enqueue(Enqueue),
    /// Adds a consumer to a queue; changes nothing when the consumer is there already. Reply: `Done`, or a refusal
    /// `NoSuchQueue`, `ExclusiveUse`. A stream replies with `Depth`, whose `messages` is its next offset.
    Attach {
        /// The queue.
        queue: QueueId,
        /// The consumer's number in the session; not zero.
        number: u32,
        /// The consumer's limits, priority and modes.
        options: ConsumerOptions,
    },
    /// Stops deliveries to a consumer (`basic.cancel`); it keeps the messages that it holds until they are settled.
    /// Reply: `Detached`.
    Detach {
        /// The queue.
        queue: QueueId,
        /// The consumer's number in the session.
        number: u32,
    },
    /// Lets a consumer that has no prefetch limit, or that is `no_ack`, be sent deliveries up to a number. Never lowers
    /// that number. Reply: `Done`.
    Credit {
        /// The queue.
        queue: QueueId,
        /// The consumer's number in the session.
        number: u32,
        /// The highest delivery number that may be sent, inclusive.
        up_to: u64,
    },
    /// Settles messages that a consumer holds (`basic.ack`): they leave the queue. Numbers that the consumer does not
    /// hold are passed over. Reply: `Done`; in a queue that has moved, a refusal `NoSuchConsumer` if it holds none of them.
    Settle {
        /// The queue.
        queue: QueueId,
        /// The consumer's number in the session.
        number: u32,
        /// Delivery numbers of the messages.
        ranges: Vec<SeqRange>,
    },
    /// Returns messages that a consumer holds to their original place in the queue, marked redelivered. A message dies
    /// instead when its time to live is over or too many of its deliveries failed, and waits first where the queue has
    /// a [`DelayedRetry`](crate::DelayedRetry). Reply: `Done`.
    Return {
        /// The queue.
        queue: QueueId,
        /// The consumer's number in the session.
        number: u32,
        /// Delivery numbers of the messages.
        ranges: Vec<SeqRange>,
        /// Whether the delivery counts as failed (`basic.reject`, a lost session) or not (`basic.nack`).
        failed: bool,
    },
    /// Discards messages that a consumer holds (`basic.reject` or `basic.nack` with `requeue=false`): they die. Reply:
    /// `Done`.
    Discard {
        /// The queue.
        queue: QueueId,
        /// The consumer's number in the session.
        number: u32,
        /// Delivery numbers of the messages.
        ranges: Vec<SeqRange>,
    },
    /// Fetches one message (`basic.get`). Reply: `Got`, `Empty`, or a refusal `NoSuchQueue`, `SingleActiveConsumer`.
    /// `Unfinished` replaces `Empty` while messages wait to be put into their groups, and `CatchingUp` during a large command.
    Get {
        /// The queue.
        queue: QueueId,
        /// Whether the message is settled as it is fetched.
        no_ack: bool,
    },
    /// Drops all messages that no consumer holds, and the waiting dead letters. Reply: `Purged`, or a refusal `NoSuchQueue`.
    Purge {
        /// The queue.
        queue: QueueId,
    },
    /// Asks how many ready messages and consumers a queue has; changes nothing. Reply: `Depth`, or a refusal
    /// `NoSuchQueue`.
    Inspect {
        /// The queue.
        queue: QueueId,
    },
    /// Finds ready messages, in the order in which they came, and leaves them as they are: at least one if there is
    /// any, and no more than [`PEEKED_MAX`](crate::PEEKED_MAX). Reply: `Peeked`, or a refusal `NoSuchQueue`.
    Peek {
        /// The queue.
        queue: QueueId,
        /// The position in the queue from which on to look; zero for the first message.
        from: u64,
        /// Ends the search before the bodies of the found messages exceed this sum. Unit: bytes.
        bytes_max: u64,
    },
    /// Ends the session: removes its consumers, and returns the messages that they hold as failed deliveries. Reply:
    /// `Done`.
    CloseSession,
    /// Declares incarnations of a node over, up to `boot`. Closes their sessions (those whose `serial` is at most
    /// `sessions_up_to`), and refuses their chunks from now on. Reply: `Done`.
    NodeDown {
        /// The node.
        node: NodeId,
        /// The last incarnation that is over.
        boot: u64,
        /// The greatest serial of the sessions that are over.
        sessions_up_to: u64,
    },
    /// Does what is due because time has passed (expiry, delays, timeouts), but only a bounded part of it: the rest is
    /// due again at once. Reply: `Done`.
    Tick,
    /// Starts a queue's time to expire anew: the queue is in use although it has no consumers, since a client declared
    /// it again. Reply: `Done`.
    Touch {
        /// The queue.
        queue: QueueId,
    },
    /// Removes dead letters that have reached all their target queues, or that have none. Proposed by the group's
    /// leader. Reply: `Done`.
    SettleDead {
        /// The queue in which the messages died.
        queue: QueueId,
        /// Numbers of the dead letters.
        ranges: Vec<SeqRange>,
    },
    /// Puts back dead letters that could not be delivered: after a pause they get new numbers, behind all that wait.
    /// Proposed by the group's leader. Reply: `Done`.
    RetryDead {
        /// The queue in which the messages died.
        queue: QueueId,
        /// Numbers of the dead letters.
        ranges: Vec<SeqRange>,
    },
    /// Parks dead letters that have nowhere to go. Proposed by the group's leader, from data format 6 on. Reply: `Done`.
    ParkDead {
        /// The queue in which the messages died.
        queue: QueueId,
        /// Numbers of the dead letters.
        ranges: Vec<SeqRange>,
        /// Why they could not be delivered.
        cause: crate::ParkCause,
    },
    /// Has a queue's parked messages sent to its dead letter exchange again, until a target queue refuses one. Proposed by the
    /// group's leader, from data format 6 on. Reply: `Done`.
    TryParked {
        /// The queue.
        queue: QueueId,
    },
    /// Drops the tombstones of queues that metadata has forgotten: nobody will ask for these queues again. Proposed by
    /// the group's leader. Reply: `Done`.
    Forget {
        /// The queues. Ids without a tombstone are passed over.
        queues: Vec<QueueId>,
    },
    /// Switches the group to data format 3: its streams move to the stream machine. Changes nothing after the switch.
    /// Proposed by the group's leader once the cluster has adopted that format. Reply: `Done`.
    AdoptStreamFormat,
    /// A command of the stream machine. It switches the group first, as `AdoptStreamFormat` does. Reply: that of the
    /// stream machine, with `NoSuchQueue` for a stream that does not exist.
    Stream(stream::Command),
    /// Gives a consumer what its credit allows now, and then takes the rest of its credit away. The messages that it
    /// holds above a delivery number return to the queue at once, marked redelivered but not failed. Reply: `Stopped`, or
    /// a refusal `NoSuchQueue`.
    StopDeliveries {
        /// The queue.
        queue: QueueId,
        /// The consumer's number in the session.
        number: u32,
        /// The highest delivery number that the consumer keeps.
        keep_up_to: u64,
    },
    /// Finds a message that a consumer holds; changes nothing. Reply: `Peeked`, without a message if it is not held.
    PeekHeld {
        /// The queue.
        queue: QueueId,
        /// The consumer's number in the session.
        number: u32,
        /// The message's delivery number.
        seq: u64,
    },
    /// Gives a message that a consumer holds a new record with the same body. It keeps its place, its counts and its
    /// time to live. Changes nothing if it is not held. Reply: `Done`.
    Replace {
        /// The queue.
        queue: QueueId,
        /// The consumer's number in the session.
        number: u32,
        /// The message's delivery number.
        seq: u64,
        /// The slot of the new record, in the chunk's blob.
        slot: u32,
        /// By how much the message's size grows, for a quota that counts its properties. From data format 4 on.
        added_bytes: u32,
        /// When the message is due if it is returned, instead of the queue's retry delay. From data format 6 on.
        retry_at: Option<Timestamp>,
    },
    /// Finds the positions of messages that a consumer holds; changes nothing. A message keeps its position while it is
    /// in the queue, and no other message of the queue ever gets it. Reply: `Positions`.
    Locate {
        /// The queue.
        queue: QueueId,
        /// The consumer's number in the session.
        number: u32,
        /// Delivery numbers of the messages.
        range: SeqRange,
    },
    /// Does as `Enqueue`, but skips the messages that the group has taken from the same source before.
    EnqueueOnce(Enqueue, Box<Provenance>),
    /// A step in moving a queue or stream between groups. It switches the group first, as `AdoptStreamFormat` does.
    Move(crate::Move),
    /// Acts on a queue's keyed state for an attached consumer. It switches the group first, as `AdoptStreamFormat` does.
    Keyed {
        /// The queue.
        queue: QueueId,
        /// The consumer's number in the session.
        number: u32,
        /// The request.
        command: Box<crate::KeyedCommand>,
    },
    /// Has the queue end once it has no consumers, but not before a time has passed after the end of this one. It switches the
    /// group first. Reply: `Done`, or a refusal `NoSuchQueue`, `NoSuchConsumer`.
    Lease {
        /// The queue.
        queue: QueueId,
        /// The consumer's number in the session.
        number: u32,
        /// The time. Unit: milliseconds.
        ms: u64,
        /// Set to close all other sessions in the queue, and to forget their leases.
        evicts: bool,
        /// Names the lease, which replaces an earlier one of that name. Ignored before data format 4.
        holder: Option<u64>,
    },
    /// Takes messages from a consumer because no replica has their bodies. They are delayed without a due time, and their
    /// deliveries do not count as failed. It needs data format 4, as all further commands do. Reply: `Done`.
    Withhold {
        /// The queue.
        queue: QueueId,
        /// The consumer's number in the session.
        number: u32,
        /// Delivery numbers of the messages.
        ranges: Vec<SeqRange>,
    },
    /// Withholds the ready messages of some log entries, and their dead letters that are not in flight. Proposed by the
    /// group's leader. Reply: `Done`.
    WithholdEntries {
        /// The queue.
        queue: QueueId,
        /// The indexes of the log entries, ascending.
        entries: Vec<u64>,
    },
    /// Returns withheld messages to their places in the queue. Proposed by the group's leader. Reply: `Done`.
    ReleaseWithheld {
        /// The queue.
        queue: QueueId,
        /// The indexes of the log entries with these messages, ascending.
        entries: Vec<u64>,
    },
    /// Drops all that a queue or stream has of some log entries, except what consumers hold. It makes no dead letters. Reply:
    /// `Purged`, or a refusal `NoSuchQueue`.
    DropLost {
        /// The queue or stream.
        queue: QueueId,
        /// The indexes of the log entries, ascending.
        entries: Vec<u64>,
    },
    /// Says that no client is to blame for the deliveries that fail in the rest of this chunk, as when their node is lost.
    /// None of them dies of the delivery limit, and from data format 5 on they are not counted. Reply: `Done`.
    NodeLoss,
    /// Begins to keep the state of data format 4: which deduplication rows concern each queue. Reply: `Done`.
    AdoptFormat4,
    /// Continues from a state that may lack committed entries, after a forced recovery. From data format 4 on. Reply: `Done`.
    Restart(Box<crate::Restart>),
    /// Does as `Credit`, unless the consumer competes with another. From data format 4 on. Reply: `Done`.
    Reserve {
        /// The queue.
        queue: QueueId,
        /// The consumer's number in the session.
        number: u32,
        /// The highest delivery number that may be sent, inclusive.
        up_to: u64,
    },
    /// Takes back a consumer's credit and messages above a delivery number, which its client was not sent. They return at
    /// once, and are marked redelivered only if a competing consumer may have had later ones. From data format 4 on. Reply:
    /// `Stopped`.
    Recall {
        /// The queue.
        queue: QueueId,
        /// The consumer's number in the session.
        number: u32,
        /// The highest delivery number that the consumer keeps.
        keep_up_to: u64,
    },
    /// A step of an atomic commit. From data format 4 on.
    Transaction(Box<crate::TransactionStep>),
    /// Does as `Return`, but the messages wait for other consumers. In a queue with a dead letter exchange it does as
    /// `Discard`. From data format 4 on. Reply: `Done`.
    Decline {
        /// The queue.
        queue: QueueId,
        /// The consumer's number in the session.
        number: u32,
        /// Delivery numbers of the messages.
        ranges: Vec<SeqRange>,
        /// Set if the delivery counts towards the delivery limit.
        failed: bool,
    },
    /// Tells the exclusive consumer of another session that it is [contested](crate::CancelReason::Contested). Data format 4
    /// cancels it instead, and returns its messages. Reply: `Done`.
    Evict {
        /// The queue.
        queue: QueueId,
    },
    /// Ends a named lease early. From data format 4 on. Reply: `Done`.
    RevokeLease {
        /// The queue.
        queue: QueueId,
        /// The name of the lease.
        holder: u64,
    },
    /// Does as `Attach` in a queue, for a consumer that gets only some messages. It is refused with `TooManyNames` beyond
    /// [`COLUMNS_MAX`](crate::COLUMNS_MAX). From data format 4 on.
    AttachSelective {
        /// The queue.
        queue: QueueId,
        /// The consumer's number in the session; not zero.
        number: u32,
        /// The consumer's limits, priority and modes.
        options: ConsumerOptions,
        /// The messages that it gets.
        selector: Box<crate::Selector>,
    },
    /// Enters the result of a [job](crate::Machine::label_job) in a queue's index. From data format 4 on. Reply: `Done`.
    Label {
        /// The queue.
        queue: QueueId,
        /// The result.
        labels: Box<crate::Labels>,
    },
    /// Finds a page of ready and delayed messages; changes nothing. From data format 4 on. Reply: `Peeked`, with places.
    Find {
        /// The queue.
        queue: QueueId,
        /// The start of the page.
        from: crate::Place,
    },
    /// Fetches a message as `Get` does, but by its place, and from a paused queue too. A delayed one that is returned waits again.
    /// From data format 4 on. Reply: `Got`; `Empty` if it has left; `Unfinished` if it lies deep, and this has to be repeated.
    Take {
        /// The queue.
        queue: QueueId,
        /// As `Find` has given it.
        place: crate::Place,
    },
    /// Switches the group to a data format from 5 on. Reply: `Done`.
    AdoptFormat(DataFormat),
    /// Says that the group may have been unavailable since its last entry, so that this time does not count as unused.
    /// It comes first in its entry. From data format 5 on. Reply: `Done`.
    Resume,
    /// Says that clocks disagree. Lifetimes that begin in the rest of this entry count from the later one. From data
    /// format 5 on. Reply: `Done`.
    DoubtClock {
        /// The latest that the true time may be.
        latest: Timestamp,
    },
    /// Forgets the deduplication keys of a queue. From data format 5 on. Reply: `Done`.
    ForgetKeys {
        /// The queue.
        queue: QueueId,
    },
}

/// Identifies the messages of a [`Command::EnqueueOnce`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Provenance {
    /// Stands for the queue or stream that they come from.
    pub source: u64,
    /// Stands for the virtual host that they go to; zero if it is unknown. Ignored before data format 4.
    pub tenant: u64,
    /// The position of each message in that source, from the first slot on. They may come in any order.
    pub positions: Vec<u64>,
}

/// A batch of published messages, and the queues that each of them goes to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Enqueue {
    /// Slot of the first message, in the chunk's blob.
    pub first_slot: u32,
    /// The size of each message's body, from `first_slot` on: what queues count against their limits and in their
    /// figures. Unit: bytes.
    pub sizes: Vec<u32>,
    /// Which messages go to which queue. The runs of each queue are in publishing order. A message for several queues
    /// is in several runs.
    pub runs: Vec<EnqueueRun>,
    /// Set when the messages are dead letters of another queue: those that the group has taken in before are passed
    /// over.
    pub source: Option<DeadLetterSource>,
}

/// Messages in consecutive slots that go to one queue with the same options.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EnqueueRun {
    /// The queue.
    pub queue: QueueId,
    /// Slot of the first message, in the chunk's blob.
    pub first_slot: u32,
    /// Number of messages; not zero.
    pub count: u32,
    /// What the messages' properties ask of the queue.
    pub options: EnqueueOptions,
}

/// What a message's properties ask of the queue; nothing by default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct EnqueueOptions {
    /// The message's own time to live (`expiration`), counted from the entry's proposal or from the end of the
    /// message's delay. Unit: milliseconds.
    pub ttl_ms: Option<u64>,
    /// The message's `priority` as the publisher set it; the queue limits it.
    pub priority: Option<u8>,
    /// How long the queue holds the message back before it may deliver it.
    pub delay: Delay,
    /// The key by which a queue that deduplicates recognises the message. From data format 4 on.
    pub key: Option<DeduplicationKey>,
    /// Set for a message that was published at MQTT's QoS 0, outside of a transaction. See [`Offline`](crate::Offline).
    pub is_qos0: bool,
    /// Set if a full queue refuses the message even with [`Overflow::DropHead`](crate::Overflow). From data format 6 on.
    pub needs_room: bool,
}

/// A hash of 128 bits that is equal for a message and its duplicates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct DeduplicationKey(NonZeroU64, u64);

impl DeduplicationKey {
    /// Returns the key with these bits. A first half of zero stands for no key.
    pub fn from_halves([high, low]: [u64; 2]) -> Option<Self> {
        NonZeroU64::new(high).map(|high| DeduplicationKey(high, low))
    }

    /// Returns its bits.
    pub fn halves(self) -> [u64; 2] {
        [self.0.get(), self.1]
    }
}

/// When a message may be delivered at the earliest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Delay {
    /// The message may be delivered at once.
    #[default]
    None,
    /// The message may be delivered this long after the entry was proposed (`x-delay`). Unit: milliseconds.
    For(u64),
    /// The message may be delivered from this time on (`x-opt-delivery-time`).
    Until(Timestamp),
}

impl Delay {
    /// Returns when a message that comes now may be delivered.
    pub(crate) fn due(self, now: Timestamp) -> Timestamp {
        match self {
            Delay::None => now,
            Delay::For(delay_ms) => now.plus_ms(delay_ms),
            Delay::Until(due) => due,
        }
    }
}

/// The queue whose dead letters an [`Enqueue`] brings, and their numbers. A new leader may send them again, so a group
/// skips the numbers up to the greatest that came, except for those that it knows it has not taken.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeadLetterSource {
    /// The queue in which the messages died; it may be in another group.
    pub queue: QueueId,
    /// The dead letter number of each message, ascending, from `first_slot` on.
    pub numbers: Vec<u64>,
    /// The source's [`DeadLetters::in_flight`](crate::DeadLetters::in_flight); empty before data format 3. The group still
    /// takes these numbers when they come after greater ones. If there are any, `Undelivered` replaces the reply `NotTaken`.
    pub in_flight: Vec<SeqRange>,
}

/// What a consumer asked for when it was attached.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ConsumerOptions {
    /// Whether messages are settled as they are delivered.
    pub no_ack: bool,
    /// Whether the consumer demands to be the queue's only one.
    pub exclusive: bool,
    /// Most messages that the consumer may hold at once. Zero means no limit: then `initial_credit` and
    /// [`Command::Credit`] bound its deliveries, as they do with `no_ack`, where a consumer holds nothing.
    pub prefetch: u32,
    /// The highest delivery number that may be sent before the first [`Command::Credit`].
    pub initial_credit: u64,
    /// The consumer's priority (`x-priority`): those with a higher one get messages first, as long as they have
    /// capacity.
    pub priority: i64,
    /// How long the consumer may hold a message before it is cancelled; `None` for ever. Unit: milliseconds.
    pub timeout_ms: Option<u64>,
}

impl Command {
    /// Returns the queues and streams on which the command acts for a session. One may come several times.
    pub fn queues(&self) -> impl Iterator<Item = QueueId> + '_ {
        let (one, runs): (_, &[EnqueueRun]) = match self {
            Command::Enqueue(enqueue) | Command::EnqueueOnce(enqueue, _) => (None, &enqueue.runs),
            Command::CreateQueue { queue, .. }
            | Command::ConfigureQueue { queue, .. }
            | Command::DeleteQueue { queue, .. }
            | Command::Attach { queue, .. }
            | Command::Detach { queue, .. }
            | Command::Credit { queue, .. }
            | Command::Reserve { queue, .. }
            | Command::Recall { queue, .. }
            | Command::Settle { queue, .. }
            | Command::Return { queue, .. }
            | Command::Discard { queue, .. }
            | Command::Get { queue, .. }
            | Command::Peek { queue, .. }
            | Command::SettleDead { queue, .. }
            | Command::RetryDead { queue, .. }
            | Command::ParkDead { queue, .. }
            | Command::TryParked { queue }
            | Command::StopDeliveries { queue, .. }
            | Command::PeekHeld { queue, .. }
            | Command::Replace { queue, .. }
            | Command::Locate { queue, .. }
            | Command::Keyed { queue, .. }
            | Command::Lease { queue, .. }
            | Command::Withhold { queue, .. }
            | Command::WithholdEntries { queue, .. }
            | Command::ReleaseWithheld { queue, .. }
            | Command::DropLost { queue, .. }
            | Command::Decline { queue, .. }
            | Command::Evict { queue }
            | Command::AttachSelective { queue, .. }
            | Command::Label { queue, .. }
            | Command::Find { queue, .. }
            | Command::Take { queue, .. }
            | Command::RevokeLease { queue, .. }
            | Command::Purge { queue }
            | Command::Inspect { queue }
            | Command::ForgetKeys { queue }
            | Command::Touch { queue } => (Some(*queue), &[]),
            Command::Stream(command) => (Some(command.stream()), &[]),
            Command::Move(step) => (step.queue_of_session(), &[]),
            Command::CloseSession
            | Command::NodeDown { .. }
            | Command::NodeLoss
            | Command::AdoptFormat4
            | Command::AdoptFormat(_)
            | Command::Resume
            | Command::DoubtClock { .. }
            | Command::Restart(_)
            | Command::Tick
            | Command::Transaction(_)
            | Command::Forget { .. }
            | Command::AdoptStreamFormat => (None, &[]),
        };
        let of_step = if let Command::Transaction(step) = self { step.queues().collect() } else { Vec::new() };
        one.into_iter().chain(runs.iter().map(|run| run.queue)).chain(of_step)
    }
}

impl Enqueue {
    /// Divides the runs by a key of their queues. Each part has all messages.
    pub fn split_by<K: Ord>(&self, key: impl Fn(QueueId) -> K) -> impl Iterator<Item = (K, Enqueue)> {
        let mut parts = std::collections::BTreeMap::<K, Vec<EnqueueRun>>::new();
        self.runs.iter().for_each(|run| parts.entry(key(run.queue)).or_default().push(*run));
        parts.into_iter().map(|(key, runs)| {
            (key, Enqueue { first_slot: self.first_slot, sizes: self.sizes.clone(), runs, source: self.source.clone() })
        })
    }
}

impl Chunk {
    /// The key of this session's consumer with that number.
    pub fn consumer(&self, number: u32) -> ConsumerKey {
        ConsumerKey { session: self.session, number }
    }
}
