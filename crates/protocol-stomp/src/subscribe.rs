//! SUBSCRIBE, UNSUBSCRIBE, and the subscriptions of temporary queues.

use broker_core::request::{self, Binding, Call, Cancel, DeclareQueue, DeleteQueue, Prefetch, Subscribe};
use stomp_codec::Frame;
use types::{FieldTable, FieldValue, ShortStr};

use crate::{
    StompConnection,
    acks::AckMode,
    destination::{Kind, TEMP_QUEUE},
    error::Error,
    headers::{self, Argument, FLAG, INTEGER, TEXT},
    queues,
};

/// The start of the consumer tag of a subscription with an id, as in RabbitMQ.
pub(crate) const ID_TAG: &[u8] = b"T_";
/// The same for one that has only a destination.
const DESTINATION_TAG: &[u8] = b"Q_";

const ARGUMENTS: [Argument; 5] = [
    ("x-priority", INTEGER),
    ("x-sender-identity", TEXT),
    ("x-stream-offset", ("be first, last, next, offset=NUMBER, timestamp=SECONDS or an age such as 1h", stream_offset)),
    ("x-stream-filter", ("be at most 256 values with commas between them", stream_filter)),
    ("x-stream-match-unfiltered", FLAG),
];

#[derive(Debug, Default)]
pub(crate) struct Subscription {
    pub(crate) mode: AckMode,
    pub(crate) has_plain_slash: bool,
    /// `None` until the broker has named a temporary queue.
    pub(crate) queue: Option<ShortStr>,
    is_of_topic: bool,
    /// Set if no other subscription can want the messages that its selector does not match.
    has_own_queue: bool,
}

impl StompConnection {
    pub(crate) fn on_subscribe(&mut self, frame: &Frame) -> Result<(), Error> {
        let (destination, tag) = (self.destination(frame)?, tag_of(frame)?);
        if self.wire.subscriptions.contains_key(&tag) {
            return Err(Error::new(
                "Duplicated subscription identifier",
                format!("the subscription '{tag}' exists already"),
            ));
        }
        let mode = headers::parsed(frame, "ack", "be auto, client or client-individual", ack_mode)?.unwrap_or_default();
        let count = headers::parsed(frame, "prefetch-count", "be a number from 0 to 65535", headers::number)?;
        let is_bound = matches!(destination.kind, Kind::Topic | Kind::Exchange);
        let queue = if is_bound { queues::of_subscription(frame, &destination)? } else { destination.key.clone() };
        if is_bound {
            self.call(Call::DeclareQueue(queues::declaration(frame, destination.kind, queue.clone())?));
        } else if destination.kind == Kind::Queue {
            self.declared.invalidate(&queue);
            self.declared.declare(frame, &queue)?.into_iter().for_each(|one| self.call(Call::DeclareQueue(one)));
        }
        self.call(Call::SetPrefetch(Prefetch { count: count.unwrap_or(0), is_shared: false }));
        let mut arguments = headers::arguments(frame, &ARGUMENTS)?;
        if let Some(selector) = frame.header("selector") {
            arguments.push(ShortStr::from_static("x-selector"), FieldValue::LongStr(selector.to_vec().into()));
        }
        let subscription = Subscription {
            mode,
            has_own_queue: is_bound && frame.header("x-queue-name").is_none(),
            has_plain_slash: destination.has_plain_slash,
            queue: Some(queue.clone()),
            is_of_topic: destination.kind == Kind::Topic,
        };
        // The consumer comes first, so that an auto-delete queue is deleted if its binding is refused.
        self.consume(tag, subscription, arguments);
        if is_bound {
            self.call(Call::Bind(Binding {
                source: destination.exchange,
                destination: request::Destination::Queue(queue),
                routing_key: destination.key,
                arguments: FieldTable::default(),
                no_wait: false,
            }));
        }
        Ok(())
    }

    pub(crate) fn on_unsubscribe(&mut self, frame: &Frame) -> Result<(), Error> {
        let consumer_tag = tag_of(frame)?;
        let deleted = match self.wire.subscriptions.get(&consumer_tag) {
            _ if !queues::is_durable(frame)? => None,
            Some(subscription) => subscription.queue.clone().filter(|_| subscription.is_of_topic),
            None => {
                let destination = self.destination(frame)?;
                (destination.kind == Kind::Topic).then(|| queues::of_subscription(frame, &destination)).transpose()?
            }
        };
        self.call(Call::Cancel(Cancel { consumer_tag, no_wait: false }));
        if let Some(queue) = deleted {
            self.call(Call::DeleteQueue(DeleteQueue { queue, ..DeleteQueue::default() }));
        }
        Ok(())
    }

    /// Returns the queue behind a `/temp-queue/` destination, or begins to create it.
    pub(crate) fn temp_queue(&mut self, destination: &ShortStr) -> Result<Option<ShortStr>, Error> {
        let tag = tag(ID_TAG, "reply-to", destination.as_bytes())?;
        if let Some(subscription) = self.wire.subscriptions.get_mut(&tag) {
            return Ok(Some(subscription.queue.get_or_insert_with(|| self.last_declared.clone()).clone()));
        }
        self.call(Call::DeclareQueue(DeclareQueue { exclusive: true, auto_delete: true, ..DeclareQueue::default() }));
        self.consume(tag, Subscription::default(), FieldTable::default());
        Ok(None)
    }

    fn consume(&mut self, tag: ShortStr, subscription: Subscription, arguments: FieldTable) {
        self.call(Call::Subscribe(Subscribe {
            queue: subscription.queue.clone().unwrap_or_default(),
            consumer_tag: tag.clone(),
            no_ack: subscription.mode == AckMode::Auto,
            is_of_topic: subscription.has_own_queue,
            has_text_headers: true,
            arguments,
            ..Subscribe::default()
        }));
        self.wire.subscriptions.insert(tag, subscription);
    }
}

fn tag_of(frame: &Frame) -> Result<ShortStr, Error> {
    match (frame.header("id"), frame.header("destination")) {
        (Some(id), _) if id.starts_with(TEMP_QUEUE.as_bytes()) => {
            Err(Error::header("id", "not begin with /temp-queue/"))
        }
        (Some(id), _) => tag(ID_TAG, "id", id),
        (None, Some(destination)) => tag(DESTINATION_TAG, "destination", destination),
        (None, None) => Err(headers::missing(frame, "id")),
    }
}

fn tag(prefix: &[u8], header: &str, value: &[u8]) -> Result<ShortStr, Error> {
    ShortStr::from_bytes([prefix, value].concat().into()).map_err(|_| Error::header(header, "have at most 253 bytes"))
}

fn ack_mode(text: &str) -> Option<AckMode> {
    match text {
        "auto" => Some(AckMode::Auto),
        "client" => Some(AckMode::Cumulative),
        "client-individual" => Some(AckMode::Individual),
        _ => None,
    }
}

fn stream_offset(text: &str) -> Option<FieldValue> {
    match text.split_once('=') {
        Some(("offset", offset)) => headers::number(offset).map(FieldValue::I64),
        Some(("timestamp", seconds)) => headers::number(seconds).map(FieldValue::Timestamp),
        Some(_) => None,
        None => TEXT.1(text),
    }
}

fn stream_filter(text: &str) -> Option<FieldValue> {
    let mut values = text.split(',');
    let first: Vec<FieldValue> = values.by_ref().take(256).map(TEXT.1).collect::<Option<_>>()?;
    values.next().is_none().then_some(FieldValue::Array(first))
}
