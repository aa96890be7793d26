//! Takes the core's results, and encodes packets for the client.

use std::collections::VecDeque;

use broker_core::{
    ClientEvent, Delivery, Failure, FlowResponse, Output, Protocol, Response, SessionStats,
    request::{Publish, RequestKind},
};
use bytes::Bytes;
use message::Format;
use mqtt_codec::{Error, Packet, Properties, Property, Reason, Version, properties::Value};
use types::{SeqRange, ShortStr};

use crate::errors;

/// The weight of a waiting delivery, beside its content. Unit: bytes.
const DELIVERY_BYTES: usize = 256;
/// Room for all but the reason string and the reason codes of a packet. Unit: bytes.
const PACKET_BYTES: usize = 16;

/// A result of the core other than a delivery.
#[derive(Debug)]
pub(crate) enum Event {
    Client(ClientEvent),
    Response(Response),
    Confirm(SeqRange, bool),
    /// No queue takes the publish with this number. Its confirm follows.
    Unroutable(u64),
    Refused(Option<u64>, Error),
    /// The connection has to end.
    Fatal(Error),
}

#[derive(Debug, Default)]
pub(crate) struct Wire {
    pub(crate) version: Version,
    /// The largest packet that the client takes, if it has a limit. Unit: bytes.
    pub(crate) packet_bytes_max: Option<usize>,
    /// Set if the client wants reason strings only in CONNACK and DISCONNECT.
    pub(crate) is_terse: bool,
    pub(crate) output: Output,
    pub(crate) events: VecDeque<Event>,
    pub(crate) stats: SessionStats,
    /// Each with the name of its queue.
    deliveries: VecDeque<(ShortStr, Delivery)>,
    delivery_bytes: usize,
}

impl Wire {
    pub(crate) fn send(&mut self, packet: &Packet) {
        packet.encode(self.version, self.output.buffer());
    }

    pub(crate) fn fits(&self, bytes: usize) -> bool {
        bytes <= self.packet_bytes_max.unwrap_or(Packet::BYTES_MAX)
    }

    /// Returns the reason string of a packet with that many reason codes, if it fits.
    pub(crate) fn explain(&self, error: Option<&Error>, codes: usize) -> Properties {
        let text = error
            .map(|error| error.text.replace(char::is_control, " "))
            .filter(|text| self.fits(PACKET_BYTES + codes + text.len()));
        text.map(|text| (Property::ReasonString, Value::Bytes(text.into()))).into_iter().collect()
    }

    pub(crate) fn next_delivery(&mut self) -> Option<(ShortStr, Delivery)> {
        self.deliveries.pop_front().inspect(|(_, delivery)| self.delivery_bytes -= weight(delivery))
    }

    /// Returns the number of results that wait.
    pub(crate) fn waiting(&self) -> usize {
        self.events.len() + self.deliveries.len()
    }

    pub(crate) fn trim(&mut self) {
        self.output.trim();
        self.events.shrink_to_fit();
        self.deliveries.shrink_to_fit();
    }

    fn end(&mut self, reason: Reason, text: String) {
        self.events.push_back(Event::Fatal(Error::new(reason, text)));
    }
}

impl Protocol for Wire {
    const FORMAT: Format = Format::Mqtt;

    fn client_event(&mut self, event: ClientEvent) {
        self.events.push_back(Event::Client(event));
    }

    fn respond(&mut self, _: u16, response: Response) {
        self.events.push_back(match response {
            Response::Flow(FlowResponse::Refused { confirm_seq, failure }) => {
                Event::Refused(confirm_seq, errors::of_failure(&failure))
            }
            response => Event::Response(response),
        });
    }

    fn deliver(&mut self, _: u16, queue: &ShortStr, delivery: Delivery) {
        self.delivery_bytes += weight(&delivery);
        self.deliveries.push_back((queue.clone(), delivery));
    }

    fn fetched(&mut self, _: u16, _: Delivery, _: Bytes, _: u64) {}

    fn confirm(&mut self, _: u16, numbers: SeqRange, is_accepted: bool) {
        self.events.push_back(Event::Confirm(numbers, is_accepted));
    }

    fn return_message(&mut self, _: u16, publish: &Publish) {
        self.events.extend(publish.confirm_seq.map(Event::Unroutable));
    }

    fn consumer_ended(&mut self, _: u16, queue: &ShortStr) {
        self.end(
            Reason::ADMINISTRATIVE_ACTION,
            format!("queue '{queue}' was deleted, or the user may no longer read it"),
        );
    }

    fn consumer_timed_out(&mut self, _: u16, queue: &ShortStr, timeout_ms: u64) {
        self.end(
            Reason::IMPLEMENTATION_SPECIFIC_ERROR,
            format!("a message of queue '{queue}' was not acknowledged within {timeout_ms} ms"),
        );
    }

    fn taken_over(&mut self, _: u16) {
        self.end(Reason::SESSION_TAKEN_OVER, "another connection has the same client id".to_owned());
    }

    fn fail(&mut self, _: u16, failure: &Failure, _: Option<RequestKind>) {
        self.events.push_back(Event::Fatal(errors::of_failure(failure)));
    }

    fn drained(&mut self, _: u16) {}

    fn released(&mut self) {}

    fn unsent_bytes(&self) -> usize {
        self.output.bytes() + self.delivery_bytes
    }

    fn stats(&self, _: u16) -> Option<SessionStats> {
        Some(self.stats)
    }
}

fn weight(delivery: &Delivery) -> usize {
    DELIVERY_BYTES + delivery.message.properties.len() + delivery.message.body.len()
}
