//! The results of sessions, and the trait through which a protocol gets them.

use bytes::Bytes;
use message::Format;
use types::{FieldTable, MessageRecord, QueueId, SeqRange, ShortStr};

use super::request::{Publish, RequestKind};
use crate::{client::ClientEvent, failure::Failure};

/// The protocol's side of a [`Connection`](super::Connection): it numbers and encodes what the sessions have for the
/// client. A session is named by its `channel`, the number with which the protocol has opened it.
///
/// The sessions are generic over this trait, so that no call per message is dynamic.
pub trait Protocol {
    /// The format in which it takes messages. Those that are stored in another are converted for it.
    const FORMAT: Format;

    /// Set if its consumers also take messages of AMQP 1.0 as they are stored, unless they ask for a view of senders.
    const ALSO_TAKES_AMQP10: bool = false;

    /// Takes an event of the client itself.
    fn client_event(&mut self, event: ClientEvent);

    /// Takes the response to the session's oldest request that waits for one.
    fn respond(&mut self, channel: u16, response: Response);

    /// Takes a message for the consumer with that tag.
    fn deliver(&mut self, channel: u16, consumer_tag: &ShortStr, delivery: Delivery);

    /// Takes the message that answers a [`Call::Get`](super::request::Call::Get), with the stamp that names its
    /// sender. `remaining` more are ready in the queue.
    fn fetched(&mut self, channel: u16, delivery: Delivery, stamp: Bytes, remaining: u64);

    /// Takes the outcome of the publishes with these numbers. If they are not accepted, a queue has refused them, or
    /// it is unknown whether all their queues have them.
    fn confirm(&mut self, channel: u16, numbers: SeqRange, is_accepted: bool);

    /// Takes back a mandatory message that no queue has taken. Its confirm follows.
    fn return_message(&mut self, channel: u16, publish: &Publish);

    /// Reports that a consumer has ended because its queue is deleted, or the client may not read it any more.
    fn consumer_ended(&mut self, channel: u16, consumer_tag: &ShortStr);

    /// Reports that a consumer has ended because it held a delivery for longer than `timeout_ms`.
    fn consumer_timed_out(&mut self, channel: u16, consumer_tag: &ShortStr, timeout_ms: u64);

    /// Reports that another session has claimed this one's client id, or has evicted one of its consumers. The session's
    /// failure or the consumer's end follows.
    fn taken_over(&mut self, _channel: u16) {}

    /// Says that another session waits for its client id or its exclusive consumer. Nothing has ended yet.
    fn contested(&mut self, _channel: u16) {}

    /// Reports that a consumer is about to end because the node with its queue in memory is down.
    fn queue_lost(&mut self, _channel: u16) {}

    /// Reports a failure, with the request that has caused it, if one has. The session takes no further requests, and
    /// has to be closed.
    fn fail(&mut self, channel: u16, failure: &Failure, request: Option<RequestKind>);

    /// Answers a [`Request::Drain`](super::request::Request::Drain). May be repeated until the session is closed.
    fn drained(&mut self, channel: u16);

    /// Reports, after [`Connection::close`](super::Connection::close), that the client's exclusive queues are deleted.
    fn released(&mut self);

    /// Returns how much output waits for the client. Deliveries pause at [`OUTPUT_HIGH`](super::OUTPUT_HIGH). Unit:
    /// bytes.
    fn unsent_bytes(&self) -> usize;

    /// Returns how many deliveries a session takes now. It is asked only for consumers with
    /// [explicit credit](super::request::Subscribe::explicit_credit).
    fn delivery_room(&self, _channel: u16) -> u32 {
        u32::MAX
    }

    /// Returns what the protocol knows of a session, for operators; `None` if it is closed.
    fn stats(&self, channel: u16) -> Option<SessionStats>;
}

/// The response to a request that has succeeded.
#[derive(Clone, Debug, PartialEq)]
pub enum Response {
    /// A request without a result is done.
    Done(RequestKind),
    /// The queue exists.
    QueueDeclared {
        /// Its name.
        queue: ShortStr,
        /// Its ready messages.
        messages: u64,
        /// Its consumers.
        consumers: u32,
    },
    /// The queue is deleted, with this number of messages.
    QueueDeleted(u64),
    /// This number of messages was purged.
    Purged(u64),
    /// The consumer with this tag has begun.
    Subscribed(ShortStr),
    /// The consumer with this tag has ended.
    Cancelled(ShortStr),
    /// The queue has no message to fetch.
    Empty,
    /// The queue that was looked for, if it exists.
    Queue(Option<Box<QueueDescription>>),
    /// The arguments of each binding that was found.
    Bindings(Vec<FieldTable>),
    /// A page of a queue, in the [format of the protocol](Protocol::FORMAT).
    Page {
        /// Its messages.
        messages: Vec<MessageRecord>,
        /// The position of the next page, if there is one.
        next: Option<u64>,
    },
    /// Runs of consecutive positions, in the order of delivery. They end before the first message that is not held.
    Positions(Vec<SeqRange>),
    /// News for a session that [serves a link](super::Connection::open_link_session). It answers no call, and may come
    /// between the responses.
    Flow(FlowResponse),
    /// The result of a [`Call::State`](super::request::Call::State).
    State(super::request::StateResponse),
    /// A call has failed in a session that [survives that](super::Connection::open_tolerant_session).
    Failed(Failure),
}

/// The answers to credit and to publishes, which are no calls.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FlowResponse {
    /// The consumer has been sent all that there is, and its credit is used up. Has the number of the
    /// [drain](super::request::Credit::drain).
    Drained(u32),
    /// The number of messages that wait for the consumer; `None` for a stream.
    Available(Option<u64>),
    /// A message was not published. The session goes on.
    Refused {
        /// The number by which it was to be confirmed.
        confirm_seq: Option<u64>,
        /// The reason.
        failure: Failure,
    },
}

/// The settings and the place of a queue or a stream.
#[derive(Clone, Debug, PartialEq)]
pub struct QueueDescription {
    /// Its name.
    pub name: ShortStr,
    /// Its virtual host.
    pub vhost: ShortStr,
    /// Its type as it was declared, such as `quorum`.
    pub kind: &'static str,
    /// Set for a stream.
    pub is_stream: bool,
    /// Set if it outlives restarts.
    pub durable: bool,
    /// Set if it belongs to one connection.
    pub exclusive: bool,
    /// Set if it is deleted with its last consumer.
    pub auto_delete: bool,
    /// Its arguments.
    pub arguments: FieldTable,
    /// The name of the node that leads it, if that is known.
    pub leader: Option<String>,
    /// The names of the nodes that store it.
    pub replicas: Vec<String>,
}

/// A message for the client. It is [settled](super::request::Settled) by `consumer`, `queue` and `seq`.
#[derive(Clone, Debug)]
pub struct Delivery {
    /// The consumer's number in the session; zero for a fetched message.
    pub consumer: u32,
    /// The queue that holds the message.
    pub queue: QueueId,
    /// The delivery number.
    pub seq: u64,
    /// Set if the client does not settle it.
    pub no_ack: bool,
    /// Set if it was delivered before.
    pub redelivered: bool,
    /// The number of its deliveries that have failed.
    pub delivery_count: u32,
    /// The message's format: [that of the protocol](Protocol::FORMAT), or [AMQP 1.0](Protocol::ALSO_TAKES_AMQP10).
    pub format: Format,
    /// The message.
    pub message: MessageRecord,
    /// For a consumer in the format of MQTT, which has no such field, the routing keys in `CC`. Otherwise empty.
    pub more_keys: Box<[Bytes]>,
}

/// The modes of a session, and how many of its deliveries and publishes are open.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SessionStats {
    /// The deliveries that the client has not settled.
    pub unacknowledged: u64,
    /// The publishes that are to be confirmed and are not.
    pub unconfirmed: u64,
    /// Set if publishes are confirmed.
    pub confirm: bool,
    /// Set if the session is transactional.
    pub transactional: bool,
    /// The deliveries that the client has settled in a transaction that is not committed.
    pub uncommitted_acks: u64,
}
