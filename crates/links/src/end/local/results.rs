//! Turns the results of a local session into the events of an end.

use std::collections::VecDeque;

use broker_core::{
    ClientEvent, Failure, FlowResponse, OUTPUT_HIGH, Protocol, Response, SessionStats,
    request::{ForwardId, Publish, RequestKind, Settled, SettledList},
};
use bytes::Bytes;
use message::{Format, Stored};
use types::{QueueId, SeqRange, ShortStr};

use crate::end::{Delivery, Error, Event, Events, Outcome};

/// The size of the deliveries that the link has not taken yet, at which the session pauses. Unit: bytes.
const WAITING_BYTES_MAX: usize = 4 * 1024 * 1024;

/// The source by which a queue's messages are identified at their destination.
#[derive(Clone, Copy, Debug)]
pub(super) struct Identity {
    pub(super) queue: QueueId,
    pub(super) source: u64,
    pub(super) is_stream: bool,
}

#[derive(Debug, Default)]
pub(super) struct Results {
    pub(super) events: Events,
    pub(super) error: Option<Error>,
    pub(super) login_step: Option<ClientEvent>,
    /// The number of calls that are not answered.
    pub(super) calls: usize,
    pub(super) has_room: bool,
    pub(super) identity: Option<Identity>,
    pub(super) is_publisher: bool,
    pub(super) unconfirmed: u64,
    /// The deliveries that are not settled. The last has the tag `last_tag`.
    held: VecDeque<Settled>,
    last_tag: u64,
    /// The deliveries whose positions are not known yet.
    unlocated: VecDeque<(Settled, Delivery)>,
    /// The number of those for which the queue was asked.
    locating: u64,
    waiting_bytes: usize,
}

impl Results {
    pub(super) fn move_events(&mut self, events: &mut Events) {
        for event in self.events.drain(..) {
            if let Event::Delivery(delivery) = &event {
                self.waiting_bytes -= delivery.bytes();
            }
            events.push_back(event);
        }
    }

    /// Returns the deliveries whose positions are to be asked for now.
    pub(super) fn next_to_locate(&mut self) -> Option<Settled> {
        if self.locating > 0 || self.error.is_some() {
            return None;
        }
        let first = *runs(self.unlocated.iter().map(|(held, _)| *held)).first()?;
        self.locating = first.range.count();
        Some(first)
    }

    /// Removes the deliveries up to a tag, for the caller to settle them.
    pub(super) fn release(&mut self, up_to: u64) -> SettledList {
        let kept = usize::try_from(self.last_tag.saturating_sub(up_to)).unwrap_or(usize::MAX);
        runs(self.held.drain(..self.held.len().saturating_sub(kept)))
    }

    /// Drops the deliveries that wait for their positions, because they are requeued.
    pub(super) fn forget_unlocated(&mut self) {
        for (_, delivery) in self.unlocated.drain(..) {
            self.waiting_bytes -= delivery.bytes();
        }
    }

    fn located(&mut self, positions: &[SeqRange]) {
        let expected = std::mem::take(&mut self.locating);
        if self.unlocated.is_empty() {
            return;
        }
        if positions.iter().map(|run| run.count()).sum::<u64>() != expected {
            return self.end(Error::lost("the queue has taken its messages back"));
        }
        for position in positions.iter().flat_map(|run| run.first..=run.last) {
            let id = self.identity.map(|identity| ForwardId { source: identity.source, position });
            self.events
                .extend(self.unlocated.pop_front().map(|(_, delivery)| Event::Delivery(Delivery { id, ..delivery })));
        }
    }

    fn end(&mut self, error: Error) {
        self.error.get_or_insert(error);
    }

    fn settle_publishes(&mut self, numbers: SeqRange, outcome: Outcome) {
        self.unconfirmed = self.unconfirmed.saturating_sub(numbers.count());
        self.events.push_back(Event::Confirm(numbers.first..=numbers.last, outcome));
    }
}

/// Joins consecutive deliveries.
fn runs(deliveries: impl Iterator<Item = Settled>) -> SettledList {
    let mut runs = SettledList::new();
    for next in deliveries {
        match runs.last_mut() {
            Some(run) if run.consumer == next.consumer && run.range.last + 1 == next.range.first => {
                run.range.last = next.range.last
            }
            _ => runs.push(next),
        }
    }
    runs
}

impl Protocol for Results {
    const FORMAT: Format = Format::Amqp091;
    const ALSO_TAKES_AMQP10: bool = true;

    fn client_event(&mut self, event: ClientEvent) {
        match event {
            ClientEvent::LoggedIn | ClientEvent::Opened => self.login_step = Some(event),
            ClientEvent::LoginRefused => {
                self.end(Error::lost("the user who started the link cannot log in; start it as another user"))
            }
            ClientEvent::OpenRefused(failure) => self.end(Error::lost(failure)),
            ClientEvent::ForceClose(reason) => self.end(Error::Lost(reason)),
            ClientEvent::Blocked(reason) => self.events.push_back(Event::Blocked(Some(reason.to_string()))),
            ClientEvent::Unblocked => self.events.push_back(Event::Blocked(None)),
            _ => {}
        }
    }

    fn respond(&mut self, _: u16, response: Response) {
        self.calls = self.calls.saturating_sub(usize::from(!matches!(response, Response::Flow(_))));
        match response {
            Response::Flow(FlowResponse::Refused { confirm_seq: Some(number), failure }) => {
                self.settle_publishes(SeqRange::one(number), Outcome::Refused(failure.to_string()));
            }
            Response::Positions(positions) => self.located(&positions),
            Response::QueueDeclared { messages, consumers, .. } => {
                self.events.push_back(Event::Depth { messages, consumers })
            }
            Response::Subscribed(_) => self.events.push_back(Event::Subscribed),
            Response::Flow(_) | Response::Cancelled(_) | Response::Done(RequestKind::SetPrefetch) => {}
            _ => self.events.push_back(Event::Done),
        }
    }

    fn deliver(&mut self, _: u16, _: &ShortStr, delivery: broker_core::Delivery) {
        let broker_core::Delivery { consumer, queue, seq, redelivered, format, message, .. } = delivery;
        let held = Settled { consumer, queue, range: SeqRange::one(seq) };
        self.held.push_back(held);
        self.last_tag += 1;
        let stored = Stored::new(format, message);
        let delivery =
            Delivery { tag: self.last_tag, stored, is_redelivered: redelivered, id: None, is_too_large: false };
        self.waiting_bytes += delivery.bytes();
        match self.identity {
            Some(identity) if identity.queue != queue => self.end(Error::lost("the queue was replaced")),
            Some(identity) if !identity.is_stream => self.unlocated.push_back((held, delivery)),
            identity => {
                let id = identity.map(|identity| ForwardId { source: identity.source, position: seq });
                self.events.push_back(Event::Delivery(Delivery { id, ..delivery }));
            }
        }
    }

    fn confirm(&mut self, _: u16, numbers: SeqRange, is_accepted: bool) {
        self.settle_publishes(numbers, if is_accepted { Outcome::Accepted } else { Outcome::Rejected });
    }

    fn return_message(&mut self, _: u16, publish: &Publish) {
        self.events.extend(publish.confirm_seq.map(|number| Event::Confirm(number..=number, Outcome::Unroutable)));
    }

    fn consumer_ended(&mut self, _: u16, _: &ShortStr) {
        self.end(Error::lost("the queue was deleted, or the link's user may not read it any more"));
    }

    fn consumer_timed_out(&mut self, _: u16, _: &ShortStr, timeout_ms: u64) {
        self.end(Error::Lost(format!("a message was not forwarded within the x-consumer-timeout of {timeout_ms} ms")));
    }

    fn fail(&mut self, _: u16, failure: &Failure, _: Option<RequestKind>) {
        self.end(Error::of_code(failure.kind.code(), failure.to_string()));
    }

    fn unsent_bytes(&self) -> usize {
        if self.has_room && self.waiting_bytes < WAITING_BYTES_MAX { 0 } else { OUTPUT_HIGH }
    }

    fn stats(&self, _: u16) -> Option<SessionStats> {
        let unacknowledged = self.held.len().try_into().ok()?;
        Some(SessionStats {
            unacknowledged,
            unconfirmed: self.unconfirmed,
            confirm: self.is_publisher,
            ..SessionStats::default()
        })
    }

    // A link fetches nothing, does not drain, and has no exclusive queues.
    fn fetched(&mut self, _: u16, _: broker_core::Delivery, _: Bytes, _: u64) {}
    fn drained(&mut self, _: u16) {}
    fn released(&mut self) {}
}
