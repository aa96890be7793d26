//! "Where is my message?": the way of a message that nobody publishes, with the reasons, for people.
//!
//! The routing table decides, as it does for messages that are published; metadata tells which binding or policy it was.

mod graph;
mod near;
mod notes;
mod refusal;

use std::fmt;

use bytes::Bytes;
use message::{BasicProperties, View};
use metadata::{ExchangeKind, Machine, Queue, QueueType};
use routing::{QueueRef, Table};
use types::{FieldTable, ShortStr};

use self::graph::Graph;
use super::options::MessageOptions;

/// Most [steps](Table::route_part) for each of: finding the way, explaining it, and finding near misses. Some tens of
/// milliseconds' worth, since nothing can be declared meanwhile.
const STEPS_MAX: usize = 2_000_000;

/// A message whose way is asked for.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Inquiry {
    /// The virtual host.
    pub vhost: ShortStr,
    /// The exchange that it would be published to; empty: the default exchange.
    pub exchange: ShortStr,
    /// The routing key.
    pub routing_key: ShortStr,
    /// The headers; `CC` and `BCC` are further routing keys.
    pub headers: FieldTable,
    /// The property `message-id`.
    pub message_id: Option<ShortStr>,
    /// The property `correlation-id`.
    pub correlation_id: Option<ShortStr>,
    /// The property `timestamp`. Unit: seconds since the Unix epoch.
    pub timestamp: Option<u64>,
    /// The property `expiration`: digits that tell milliseconds.
    pub expiration: Option<ShortStr>,
    /// The property `user-id`.
    pub user_id: Option<ShortStr>,
    /// Who would publish it; `None`: somebody who may.
    pub user: Option<ShortStr>,
}

/// How full a queue is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Fullness {
    /// Number of ready messages.
    pub ready: u64,
    /// Sum of the sizes of their bodies. Unit: bytes.
    pub ready_bytes: u64,
    /// Number of consumers.
    pub consumers: u32,
}

/// The way of a message, as a graph of exchanges and queues.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct Way {
    /// Why the broker refuses the message, if it does: AMQP's reply code, and the text.
    pub refusal: Option<(u16, String)>,
    /// The exchanges and queues; the first is the exchange that the message is published to.
    pub places: Vec<Place>,
    /// How the message gets from one to the next.
    pub legs: Vec<Leg>,
    /// Bindings that do not match, the nearest first.
    pub near: Vec<NearBinding>,
    /// How many queues get the message, also those that are not among the places.
    pub queue_count: usize,
    /// Whether there is more than is shown.
    pub is_cut: bool,
}

/// An exchange or a queue that a message comes to.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Place {
    /// What it is.
    pub kind: PlaceKind,
    /// Its name.
    pub name: ShortStr,
    /// How many steps it is away from the first.
    pub level: usize,
    /// Whether the message comes here only when it dies in a queue.
    pub is_after_death: bool,
    /// Whether the message stays, if this is a queue.
    pub keeps: bool,
    /// Name of the policy that applies.
    pub policy: Option<ShortStr>,
    /// Name of the operator policy that applies.
    pub operator_policy: Option<ShortStr>,
    /// What is to be known about the message here.
    pub notes: Vec<Note>,
}

/// What a place is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PlaceKind {
    /// An exchange of that type.
    Exchange(ExchangeKind),
    /// An exchange that does not exist.
    MissingExchange,
    /// A queue of that type.
    Queue(QueueType),
    /// A stream.
    Stream,
}

/// Something to be known about a message at a place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    /// How bad it is for the message.
    pub weight: Weight,
    /// A word for programs.
    pub code: &'static str,
    /// A sentence without its period.
    pub text: String,
}

/// How bad something is for a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Weight {
    /// Not at all.
    Info,
    /// The message may get lost.
    Warning,
    /// The message does not go on from here, or does not stay.
    Error,
}

/// A step of a message from one place to another.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Leg {
    /// Where it starts, as a place in [`Way::places`].
    pub from: usize,
    /// Where it ends.
    pub to: usize,
    /// What leads there.
    pub kind: LegKind,
    /// Routing key and arguments of the binding, if one is known to lead there.
    pub binding: Option<(ShortStr, FieldTable)>,
    /// Why the message goes there.
    pub why: String,
}

/// What leads a message from one place to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LegKind {
    /// A binding.
    Binding,
    /// The default exchange, which finds queues by their names.
    Default,
    /// The alternate exchange.
    Alternate,
    /// The queue's dead letter exchange.
    DeadLetter,
}

/// A binding that does not match the message.
#[derive(Clone, Debug, PartialEq)]
pub struct NearBinding {
    /// Name of the exchange that it starts from.
    pub source: ShortStr,
    /// Name of the queue or exchange that it leads to.
    pub destination: ShortStr,
    /// Whether that is a queue.
    pub leads_to_queue: bool,
    /// Its routing key.
    pub routing_key: ShortStr,
    /// Its arguments.
    pub arguments: FieldTable,
    /// What keeps it from matching.
    pub differs: String,
}

/// What becomes of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// The broker refuses it.
    Refused,
    /// No queue gets it.
    Unroutable,
    /// Queues get it, and none keeps it.
    Lost,
    /// At least one queue keeps it.
    Queued,
}

/// What is asked of the node that answers.
#[derive(Clone, Copy)]
pub(crate) struct Here<'a> {
    /// Whether a queue lives on this node.
    pub(crate) is_local: &'a dyn Fn(QueueRef) -> bool,
    /// How full a queue is, if that is known here.
    pub(crate) fullness: &'a dyn Fn(&Queue) -> Option<Fullness>,
    pub(crate) random: u64,
    /// Whether bindings that do not match are looked for, too.
    pub(crate) wants_near: bool,
    /// Of the user's name in routing keys.
    pub(crate) spelling: auth::Spelling,
}

impl fmt::Debug for Here<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Here").field("random", &self.random).finish_non_exhaustive()
    }
}

impl Inquiry {
    /// The message's properties, as a client would send them.
    fn properties(&self) -> Bytes {
        let Inquiry { headers, message_id, correlation_id, timestamp, expiration, user_id, .. } = self.clone();
        let headers = (!headers.0.is_empty()).then_some(headers);
        let some = BasicProperties { headers, message_id, correlation_id, timestamp, ..BasicProperties::default() };
        BasicProperties { expiration, user_id, ..some }.to_bytes()
    }
}

impl Way {
    /// Returns what becomes of the message.
    pub fn fate(&self) -> Fate {
        let queues = || self.places.iter().filter(|place| place.is_destination());
        match self.queue_count {
            _ if self.refusal.is_some() => Fate::Refused,
            0 => Fate::Unroutable,
            count if count > queues().count() || queues().any(|queue| queue.keeps) => Fate::Queued,
            _ => Fate::Lost,
        }
    }

    /// Says in one sentence what becomes of the message.
    pub fn summary(&self) -> String {
        let count = match self.queue_count {
            1 => "1 queue".to_owned(),
            count => format!("{count} queues"),
        };
        let losing = self.places.iter().filter(|place| place.is_destination() && !place.keeps).count();
        match self.fate() {
            Fate::Refused => self.refusal.as_ref().map_or_else(String::new, |(_, text)| text.clone()),
            Fate::Unroutable if self.is_cut => {
                "the route is too long to trace, and its first part reaches no queue: use fewer keys, or start from a later exchange"
                    .to_owned()
            }
            Fate::Unroutable => {
                let errors =
                    self.places.iter().flat_map(|place| &place.notes).filter(|note| note.weight == Weight::Error);
                let why = errors.last().map_or_else(String::new, |note| format!(": {}", note.text));
                format!("no queue gets the message{why}")
            }
            Fate::Lost => format!("the message is routed to {count}, but none can keep it"),
            Fate::Queued if losing > 0 => format!("the message is routed to {count}, of which {losing} cannot keep it"),
            Fate::Queued => format!("the message is routed to {count}"),
        }
    }
}

impl Place {
    /// Returns whether this is a queue or stream that the message comes to without dying before.
    pub fn is_destination(&self) -> bool {
        matches!(self.kind, PlaceKind::Queue(_) | PlaceKind::Stream) && !self.is_after_death
    }
}

/// Finds the way of a message; `None` when there is no such virtual host.
pub(crate) fn find(machine: &Machine, table: &Table, inquiry: &Inquiry, here: Here<'_>) -> Option<Way> {
    machine.vhost(inquiry.vhost.as_bytes())?;
    let properties = inquiry.properties();
    let options = MessageOptions::read(View::amqp091(&properties), None);
    let mut graph = Graph::new(machine, table, &inquiry.vhost, &properties, here);
    let first = graph.start(&inquiry.exchange);
    let guarded = |options| refusal::of_origin(machine, table, inquiry, &properties, options);
    match refusal::of(machine, inquiry, options, here.spelling).and_then(guarded) {
        Ok(options) => graph.follow(first, inquiry, options),
        Err((note, refusal)) => graph.refuse(first, note, refusal),
    }
    Some(graph.finish())
}

#[cfg(test)]
mod tests;
