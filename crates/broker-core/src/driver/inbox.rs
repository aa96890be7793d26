//! Keeps the results of a session until its protocol takes them.

use std::{collections::VecDeque, marker::PhantomData};

use bytes::Bytes;
use message::Format;
use types::{SeqRange, ShortStr};

use super::SingleSession;
use crate::{
    ClientEvent, Delivery, Failure, FlowResponse, Protocol, Response, SessionStats,
    request::{Publish, RequestKind},
};

/// The weight of a waiting delivery, beside its content. Unit: bytes.
const DELIVERY_BYTES: usize = 256;

/// A result of the session other than a delivery. [`Protocol`] describes each.
#[derive(Debug)]
pub enum Event {
    /// An event of the client itself.
    Client(ClientEvent),
    /// The response to a call.
    Response(Response),
    /// The numbers of publishes, and whether they were accepted.
    Confirmed(SeqRange, bool),
    /// No queue takes the publish with this number and routing key. Its confirm follows.
    Returned(Option<u64>, ShortStr),
    /// The publish with this number was refused.
    Refused(Option<u64>, Failure),
    /// The consumer with this tag has lost its queue.
    ConsumerEnded(ShortStr),
    /// The consumer with this tag has held a delivery for more than these milliseconds.
    ConsumerTimedOut(ShortStr, u64),
    /// Another session has claimed the client id.
    TakenOver,
    /// Another session waits for the client id.
    Contested,
    /// The session has ended, because of this request if there is one.
    Failed(Failure, Option<RequestKind>),
}

/// The events and deliveries of a session.
#[derive(Debug)]
pub struct Inbox<P> {
    pub(super) stats: SessionStats,
    /// The size of the protocol's output after its last step. Unit: bytes.
    pub(super) output_bytes: usize,
    events: VecDeque<Event>,
    deliveries: VecDeque<(ShortStr, Delivery)>,
    delivery_bytes: usize,
    protocol: PhantomData<fn() -> P>,
}

impl<P> Inbox<P> {
    pub(super) fn new() -> Self {
        Inbox {
            stats: SessionStats::default(),
            output_bytes: 0,
            events: VecDeque::new(),
            deliveries: VecDeque::new(),
            delivery_bytes: 0,
            protocol: PhantomData,
        }
    }

    /// Returns whether an event waits.
    pub fn has_events(&self) -> bool {
        !self.events.is_empty()
    }

    /// Takes the oldest event.
    pub fn next_event(&mut self) -> Option<Event> {
        self.events.pop_front()
    }

    /// Takes the oldest delivery, with the tag of its consumer.
    pub fn next_delivery(&mut self) -> Option<(ShortStr, Delivery)> {
        let (tag, delivery) = self.deliveries.pop_front()?;
        self.delivery_bytes -= weight(&delivery);
        self.output_bytes += weight(&delivery);
        Some((tag, delivery))
    }

    pub(super) fn delivery_count(&self) -> usize {
        self.deliveries.len()
    }

    pub(super) fn trim(&mut self) {
        self.events.shrink_to_fit();
        self.deliveries.shrink_to_fit();
    }
}

impl<P: SingleSession> Protocol for Inbox<P> {
    const FORMAT: Format = P::FORMAT;

    fn client_event(&mut self, event: ClientEvent) {
        self.events.push_back(Event::Client(event));
    }

    fn respond(&mut self, _: u16, response: Response) {
        self.events.push_back(match response {
            Response::Flow(FlowResponse::Refused { confirm_seq, failure }) => Event::Refused(confirm_seq, failure),
            response => Event::Response(response),
        });
    }

    fn deliver(&mut self, _: u16, tag: &ShortStr, delivery: Delivery) {
        self.delivery_bytes += weight(&delivery);
        self.deliveries.push_back((tag.clone(), delivery));
    }

    fn fetched(&mut self, _: u16, _: Delivery, _: Bytes, _: u64) {}

    fn confirm(&mut self, _: u16, numbers: SeqRange, is_accepted: bool) {
        self.events.push_back(Event::Confirmed(numbers, is_accepted));
    }

    fn return_message(&mut self, _: u16, publish: &Publish) {
        self.events.push_back(Event::Returned(publish.confirm_seq, publish.routing_key.clone()));
    }

    fn consumer_ended(&mut self, _: u16, tag: &ShortStr) {
        self.events.push_back(Event::ConsumerEnded(tag.clone()));
    }

    fn consumer_timed_out(&mut self, _: u16, tag: &ShortStr, timeout_ms: u64) {
        self.events.push_back(Event::ConsumerTimedOut(tag.clone(), timeout_ms));
    }

    fn taken_over(&mut self, _: u16) {
        self.events.push_back(Event::TakenOver);
    }

    fn contested(&mut self, _: u16) {
        self.events.push_back(Event::Contested);
    }

    fn fail(&mut self, _: u16, failure: &Failure, request: Option<RequestKind>) {
        self.events.push_back(Event::Failed(failure.clone(), request));
    }

    fn drained(&mut self, _: u16) {}

    fn released(&mut self) {}

    fn unsent_bytes(&self) -> usize {
        self.output_bytes + self.delivery_bytes
    }

    fn stats(&self, _: u16) -> Option<SessionStats> {
        Some(self.stats)
    }
}

fn weight(delivery: &Delivery) -> usize {
    DELIVERY_BYTES + delivery.message.properties.len() + delivery.message.body.len()
}
