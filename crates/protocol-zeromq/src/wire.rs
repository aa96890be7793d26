//! Takes the core's results, and encodes messages for the client.

use std::collections::VecDeque;

use broker_core::{
    ClientEvent, Delivery, Failure, FlowResponse, Output, Protocol, Response, SessionStats,
    request::{Publish, RequestKind},
};
use bytes::Bytes;
use message::{Format, multipart::FRAMES_MAX};
use types::{SeqRange, ShortStr};
use zmtp_codec::{Entropy, Limits, Mechanisms, Server, frame::Kind};

use crate::{
    Config,
    end::{Cause, End},
    publish::Outcome,
};

/// A result of the core other than a delivery.
#[derive(Debug)]
pub(crate) enum CoreEvent {
    Client(ClientEvent),
    Response(Response),
    Outcome(Outcome),
    End(End),
}

#[derive(Debug)]
pub(crate) struct Wire {
    pub(crate) server: Server,
    pub(crate) output: Output,
    pub(crate) events: VecDeque<CoreEvent>,
    pub(crate) stats: SessionStats,
    deliveries: VecDeque<Delivery>,
    delivery_bytes: usize,
}

impl Wire {
    pub(crate) fn new(config: &Config) -> Self {
        let limits = Limits { bytes: config.message_bytes_max.try_into().unwrap_or(usize::MAX), frames: FRAMES_MAX };
        let entropy: Entropy = rand::fill;
        let curve = config.curve_key.clone().map(|key| (key, entropy));
        let mut output = Output::default();
        Wire {
            server: Server::new(limits, Mechanisms { allows_plain: config.allows_plain, curve }, output.buffer()),
            output,
            events: VecDeque::new(),
            stats: SessionStats::default(),
            deliveries: VecDeque::new(),
            delivery_bytes: 0,
        }
    }

    pub(crate) fn send(&mut self, frames: impl IntoIterator<Item = Bytes>) {
        let mut frames = frames.into_iter().peekable();
        while let Some(body) = frames.next() {
            let kind = if frames.peek().is_some() { Kind::More } else { Kind::Last };
            let rest = self.server.begin_frame(kind, body, self.output.buffer());
            self.output.put_body(rest);
        }
    }

    pub(crate) fn next_delivery(&mut self) -> Option<Delivery> {
        self.deliveries.pop_front().inspect(|delivery| self.delivery_bytes -= weight(delivery))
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
}

impl Protocol for Wire {
    const FORMAT: Format = Format::Amqp091;

    fn client_event(&mut self, event: ClientEvent) {
        self.events.push_back(CoreEvent::Client(event));
    }

    fn respond(&mut self, _: u16, response: Response) {
        self.events.push_back(match response {
            Response::Flow(FlowResponse::Refused { confirm_seq: Some(number), failure }) => {
                CoreEvent::Outcome(Outcome::Refused(number, failure))
            }
            response => CoreEvent::Response(response),
        });
    }

    fn deliver(&mut self, _: u16, _: &ShortStr, delivery: Delivery) {
        self.delivery_bytes += weight(&delivery);
        self.deliveries.push_back(delivery);
    }

    fn fetched(&mut self, _: u16, _: Delivery, _: Bytes, _: u64) {}

    fn confirm(&mut self, _: u16, numbers: SeqRange, is_accepted: bool) {
        self.events.push_back(CoreEvent::Outcome(Outcome::Confirmed(numbers, is_accepted)));
    }

    fn return_message(&mut self, _: u16, publish: &Publish) {
        self.events.extend(publish.confirm_seq.map(|number| CoreEvent::Outcome(Outcome::Unroutable(number))));
    }

    fn consumer_ended(&mut self, _: u16, queue: &ShortStr) {
        let text = format!("queue '{queue}' was deleted, or the user may no longer read it");
        self.events.push_back(CoreEvent::End(Cause::Temporary.with(text)));
    }

    fn consumer_timed_out(&mut self, _: u16, queue: &ShortStr, timeout_ms: u64) {
        let text = format!("the client did not take a message of queue '{queue}' within {timeout_ms} ms");
        self.events.push_back(CoreEvent::End(Cause::Temporary.with(text)));
    }

    fn fail(&mut self, _: u16, failure: &Failure, _: Option<RequestKind>) {
        self.events.push_back(CoreEvent::End(failure.into()));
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
    size_of::<Delivery>() + delivery.message.properties.len() + delivery.message.body.len()
}
