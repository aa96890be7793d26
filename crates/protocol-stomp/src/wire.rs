//! Takes the core's results.

use std::collections::{BTreeMap, VecDeque};

use broker_core::{
    ClientEvent, Delivery, Failure, FlowResponse, OUTPUT_HIGH, Protocol, Response, SessionStats,
    request::{Publish, RequestKind},
};
use bytes::Bytes;
use message::Format;
use types::{SeqRange, ShortStr};

use crate::{acks::Deliveries, error::Error, subscribe::Subscription, writer::Writer};

/// A result of the core other than a delivery.
#[derive(Debug)]
pub(crate) enum Event {
    Client(ClientEvent),
    Response(Response),
    Confirmed(SeqRange),
    /// The queue of the message with this number does not exist. Its confirm follows.
    MissingQueue(Option<u64>, ShortStr),
    Refused(Option<u64>, Error),
    /// A request of the current frame has ended the session.
    Failed(Error),
    /// The connection has to end for another reason.
    Fatal(Error),
}

#[derive(Debug)]
pub(crate) struct Wire {
    pub(crate) writer: Writer,
    pub(crate) events: VecDeque<Event>,
    /// By consumer tag.
    pub(crate) subscriptions: BTreeMap<ShortStr, Subscription>,
    pub(crate) deliveries: Deliveries,
    pub(crate) topic_exchange: ShortStr,
    pub(crate) pauses_deliveries: bool,
    pub(crate) stats: SessionStats,
}

impl Wire {
    pub(crate) fn new(topic_exchange: ShortStr) -> Self {
        Wire {
            writer: Writer::default(),
            events: VecDeque::new(),
            subscriptions: BTreeMap::new(),
            deliveries: Deliveries::new(),
            topic_exchange,
            pauses_deliveries: false,
            stats: SessionStats::default(),
        }
    }

    fn cancel(&mut self, tag: &ShortStr, reason: &str) {
        let text = format!("the subscription '{tag}' has ended: {reason}");
        self.events.push_back(Event::Fatal(Error::new("Server cancelled subscription", text)));
    }
}

impl Protocol for Wire {
    const FORMAT: Format = Format::Amqp091;

    fn client_event(&mut self, event: ClientEvent) {
        self.events.push_back(Event::Client(event));
    }

    fn respond(&mut self, _: u16, response: Response) {
        self.events.push_back(match response {
            Response::Flow(FlowResponse::Refused { confirm_seq, failure }) => {
                Event::Refused(confirm_seq, Error::from(&failure))
            }
            response => Event::Response(response),
        });
    }

    fn deliver(&mut self, _: u16, tag: &ShortStr, delivery: Delivery) {
        if let Err(error) = self.send_message(tag, delivery) {
            self.events.push_back(Event::Fatal(error));
        }
    }

    fn fetched(&mut self, _: u16, _: Delivery, _: Bytes, _: u64) {}

    fn confirm(&mut self, _: u16, numbers: SeqRange, is_accepted: bool) {
        self.events.push_back(if is_accepted {
            Event::Confirmed(numbers)
        } else {
            let text = "a queue is full or has no majority, and has not confirmed the message";
            Event::Refused(Some(numbers.first), Error::new("Message refused", text))
        });
    }

    fn return_message(&mut self, _: u16, publish: &Publish) {
        self.events.push_back(Event::MissingQueue(publish.confirm_seq, publish.routing_key.clone()));
    }

    fn consumer_ended(&mut self, _: u16, tag: &ShortStr) {
        self.cancel(tag, "its queue was deleted, or the user may no longer read it");
    }

    fn consumer_timed_out(&mut self, _: u16, tag: &ShortStr, timeout_ms: u64) {
        self.cancel(tag, &format!("a message was not acknowledged within {timeout_ms} ms"));
    }

    fn fail(&mut self, _: u16, failure: &Failure, request: Option<RequestKind>) {
        self.events.push_back(if request.is_some() {
            Event::Failed(failure.into())
        } else {
            Event::Fatal(failure.into())
        });
    }

    fn drained(&mut self, _: u16) {}

    fn released(&mut self) {}

    fn unsent_bytes(&self) -> usize {
        if self.pauses_deliveries { OUTPUT_HIGH } else { self.writer.bytes() }
    }

    fn stats(&self, _: u16) -> Option<SessionStats> {
        Some(SessionStats { unacknowledged: self.deliveries.unacknowledged(), ..self.stats })
    }
}
