//! The book of what clients saw: what was published, what was heard of it, who holds what. Each fact is checked by the
//! invariants that it concerns.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    str::FromStr,
    time::Duration,
};

use crate::{
    invariants::{
        acked_never_returns, annotations_are_kept, confirmed_is_kept,
        declared_is_there::{self, Told},
        fifo::Fifo,
        no_phantom, one_holder, redelivery_is_flagged,
    },
    message_groups::key_of,
};

/// A queue as clients know it. When it is declared anew after a delete, it is another one, with the next generation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct QueueKey {
    pub(crate) name: String,
    pub(crate) generation: u32,
}

/// The identity of a message: its queue, its publisher (one channel of one connection), and its number there.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct MessageId {
    pub(crate) queue: QueueKey,
    pub(crate) publisher: u64,
    pub(crate) seq: u64,
}

impl fmt::Display for MessageId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{}/{}", self.queue.name, self.queue.generation, self.publisher, self.seq)
    }
}

/// A body that no client has written.
#[derive(Debug)]
pub(crate) struct Foreign;

impl FromStr for MessageId {
    type Err = Foreign;

    fn from_str(text: &str) -> Result<Self, Foreign> {
        let mut parts = text.split('/');
        let mut next = || parts.next().ok_or(Foreign);
        let name = next()?.to_owned();
        let generation = next()?.parse().map_err(|_| Foreign)?;
        let publisher = next()?.parse().map_err(|_| Foreign)?;
        let seq = next()?.parse().map_err(|_| Foreign)?;
        Ok(MessageId { queue: QueueKey { name, generation }, publisher, seq })
    }
}

/// One consumer of one connection, or what one connection has fetched.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ConsumerId {
    pub(crate) node: usize,
    pub(crate) number: u64,
}

/// A delivery that a client has heard and not settled.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Hold {
    pub(crate) by: ConsumerId,
    pub(crate) since: Duration,
}

/// The facts about one message.
#[derive(Clone, Debug, Default)]
pub(crate) struct Message {
    pub(crate) confirmed: bool,
    /// Whether `basic.return` has come for the message: it is in no queue. (A nack leaves open what became of it.)
    pub(crate) returned: bool,
    /// How often a client has heard the message.
    pub(crate) deliveries: u32,
    /// Whether a client has sent an ack.
    pub(crate) ack_sent: bool,
    /// Whether an ack is known to be committed.
    pub(crate) acked: bool,
    pub(crate) hold: Option<Hold>,
    /// The last value that a consumer has given the message's annotation; zero if none has.
    pub(crate) annotation_sent: u32,
    /// The highest such value that is known to be committed.
    pub(crate) annotation_committed: u32,
}

/// The book.
#[derive(Debug, Default)]
pub(crate) struct Oracle {
    pub(crate) messages: BTreeMap<MessageId, Message>,
    /// The last answer about each queue that comes and goes.
    told: BTreeMap<String, Told>,
    /// Queues for which `queue.delete` was sent: they may be there or not.
    deleting: BTreeSet<QueueKey>,
    /// Queues for which `queue.delete-ok` has come, with the last number that was given before: consumers with a
    /// greater one came later.
    deleted: BTreeMap<QueueKey, u64>,
    fifo: Fifo,
    numbers: u64,
}

/// The result of a check; the error says which invariant is broken, and how.
pub(crate) type Verdict = Result<(), String>;

impl Oracle {
    /// Gives a new number to a publisher or consumer.
    pub(crate) fn number(&mut self) -> u64 {
        self.numbers += 1;
        self.numbers
    }

    /// Notes that a message is sent.
    pub(crate) fn attempted(&mut self, id: MessageId) {
        self.messages.insert(id, Message::default());
    }

    /// Notes that `basic.ack` has come for a message.
    pub(crate) fn confirmed(&mut self, id: &MessageId) {
        if let Some(message) = self.messages.get_mut(id) {
            message.confirmed = !message.returned;
        }
    }

    /// Notes that `basic.return` has come for a message.
    pub(crate) fn unroutable(&mut self, id: &MessageId) {
        if let Some(message) = self.messages.get_mut(id) {
            message.returned = true;
        }
    }

    /// Checks and notes a delivery. `was_calm` tells whether a holder's node was undisturbed since a point in time.
    pub(crate) fn delivered(
        &mut self,
        body: &str,
        redelivered: bool,
        to: ConsumerId,
        now: Duration,
        was_calm: impl Fn(ConsumerId, Duration) -> bool,
    ) -> Result<MessageId, String> {
        let id: MessageId = body.parse().map_err(|_| format!("a body that nobody has written: {body:?}"))?;
        let message = no_phantom::check(&mut self.messages, &self.deleted, &id, to)?;
        redelivery_is_flagged::check(&id, message, redelivered)?;
        acked_never_returns::check(&id, message)?;
        one_holder::check(&id, message, to, was_calm)?;
        // Groups overtake each other.
        if !redelivered && key_of(&id).is_none() {
            self.fifo.first_delivery(&id, to)?;
        }
        message.deliveries += 1;
        message.hold = Some(Hold { by: to, since: now });
        Ok(id)
    }

    /// Notes that the holder sends an ack.
    pub(crate) fn ack_sent(&mut self, id: &MessageId, by: ConsumerId) {
        if let Some(message) = self.messages.get_mut(id) {
            message.ack_sent = true;
            message.hold.take_if(|hold| hold.by == by);
        }
    }

    /// Notes that an ack is committed.
    pub(crate) fn ack_committed(&mut self, id: &MessageId) {
        if let Some(message) = self.messages.get_mut(id) {
            message.acked = true;
        }
    }

    /// Notes that the holder gives a message back.
    pub(crate) fn requeued(&mut self, id: &MessageId, by: ConsumerId) {
        if let Some(message) = self.messages.get_mut(id) {
            message.hold.take_if(|hold| hold.by == by);
        }
    }

    /// Returns the next value for a message's annotation, with which its holder gives it back.
    pub(crate) fn annotate(&mut self, id: &MessageId) -> u32 {
        let Some(message) = self.messages.get_mut(id) else { return 0 };
        message.annotation_sent += 1;
        message.annotation_sent
    }

    /// Notes that the outcome with this annotation is committed.
    pub(crate) fn annotation_committed(&mut self, id: &MessageId, value: u32) {
        if let Some(message) = self.messages.get_mut(id) {
            message.annotation_committed = message.annotation_committed.max(value);
        }
    }

    /// Checks the annotation of a delivery; zero stands for none.
    pub(crate) fn annotated(&self, id: &MessageId, value: u32) -> Verdict {
        self.messages.get(id).map_or(Ok(()), |message| annotations_are_kept::check(id, message, value))
    }

    /// Notes that a consumer, its channel or its connection is over: it holds nothing any more.
    pub(crate) fn gone(&mut self, consumer: ConsumerId) {
        for message in self.messages.values_mut() {
            message.hold.take_if(|hold| hold.by == consumer);
        }
    }

    /// Notes that a node's process is over, and its clients with it.
    pub(crate) fn node_gone(&mut self, node: usize) {
        for message in self.messages.values_mut() {
            message.hold.take_if(|hold| hold.by.node == node);
        }
    }

    /// Notes that `queue.declare` is sent.
    pub(crate) fn declaring(&mut self, queue: &QueueKey) {
        self.told.insert(queue.name.clone(), Told::Nothing);
    }

    /// Notes that `queue.declare-ok` has come.
    pub(crate) fn declared(&mut self, queue: &QueueKey) {
        self.told.insert(queue.name.clone(), Told::There);
    }

    /// Notes that `queue.delete` is sent.
    pub(crate) fn deleting(&mut self, queue: &QueueKey) {
        self.told.insert(queue.name.clone(), Told::Nothing);
        self.deleting.insert(queue.clone());
    }

    /// Notes that `queue.delete-ok` has come.
    pub(crate) fn deleted(&mut self, queue: &QueueKey) {
        self.told.insert(queue.name.clone(), Told::Gone);
        self.deleted.insert(queue.clone(), self.numbers);
    }

    /// Checks a node's metadata when all is quiet. `has` tells whether the node knows the queue of a name.
    pub(crate) fn known_queues(&self, has: impl Fn(&str) -> bool) -> Vec<String> {
        declared_is_there::check(&self.told, has)
    }

    /// Checks, when all queues are drained, that what was confirmed was taken.
    pub(crate) fn drained(&self) -> Vec<String> {
        confirmed_is_kept::check(&self.messages, &self.deleting)
    }

    /// Returns how many messages were sent and confirmed, and how many deliveries were heard.
    pub(crate) fn counts(&self) -> (usize, usize, u64) {
        let confirmed = self.messages.values().filter(|message| message.confirmed).count();
        let heard = self.messages.values().map(|message| u64::from(message.deliveries)).sum();
        (self.messages.len(), confirmed, heard)
    }
}
