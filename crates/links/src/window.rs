//! The messages that a link has received and not yet acknowledged: which is sent next, and which may be acknowledged.
//! No IO and no clock.

use std::{collections::VecDeque, fmt::Write, ops::RangeInclusive};

use routing::Properties;
use types::ShortStr;

use crate::end::{Delivery, Outcome};

/// The most messages that wait for their confirms.
const IN_FLIGHT_MAX: usize = 4096;

#[derive(Debug)]
pub(crate) struct Window {
    entries: VecDeque<Entry>,
    /// The number of entries that have left the front. An entry's index counts them too.
    removed: usize,
    /// No entry before this index waits to be sent.
    next: usize,
    /// The index of each publish from the number `first_publish` on, until it has an outcome.
    publishes: VecDeque<Option<usize>>,
    first_publish: u64,
    in_flight: usize,
    /// Falls to one when a message is not taken, and grows with each that is.
    in_flight_max: usize,
    /// The entries before this index are sent one by one, to find the one for which the destination closed its channel.
    suspects_end: usize,
    is_paused: bool,
    obstacle: Option<Obstacle>,
    bytes: usize,
}

#[derive(Debug)]
struct Entry {
    delivery: Delivery,
    /// Its offset, if it comes from a stream.
    offset: Option<u64>,
    /// Unset when the connection on which it came is lost.
    is_held: bool,
    state: State,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Waiting,
    Sent { is_returned: bool },
    Confirmed,
    Skipped,
}

/// The message that the destination has not taken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Obstacle {
    index: usize,
    pub(crate) outcome: Outcome,
    /// Identifies the message to an operator.
    pub(crate) message: String,
}

/// The messages that have left the front of the window.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Done {
    /// The tag up to which the source may be acknowledged.
    pub(crate) tag: Option<u64>,
    pub(crate) last_offset: Option<u64>,
    pub(crate) forwarded: u64,
    /// The number of those that the source will not deliver again.
    pub(crate) consumed: u64,
}

impl Window {
    pub(crate) fn new() -> Self {
        Window {
            entries: VecDeque::new(),
            removed: 0,
            next: 0,
            publishes: VecDeque::new(),
            first_publish: 1,
            in_flight: 0,
            in_flight_max: IN_FLIGHT_MAX,
            suspects_end: 0,
            is_paused: false,
            obstacle: None,
            bytes: 0,
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Returns the memory of its messages. Unit: bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn in_flight(&self) -> usize {
        self.in_flight
    }

    pub(crate) fn obstacle(&self) -> Option<&Obstacle> {
        self.obstacle.as_ref()
    }

    /// Returns whether nothing more happens until [`Window::retry`].
    pub(crate) fn awaits_retry(&self) -> bool {
        self.is_paused && self.in_flight == 0
    }

    pub(crate) fn retry(&mut self) {
        self.is_paused = false;
    }

    pub(crate) fn push(&mut self, delivery: Delivery, offset: Option<u64>, is_skipped: bool) {
        self.bytes += delivery.bytes();
        let state = if is_skipped { State::Skipped } else { State::Waiting };
        self.entries.push_back(Entry { delivery, offset, is_held: true, state });
    }

    /// Returns the size of the next message's body. Unit: bytes.
    pub(crate) fn next_body_bytes(&self) -> Option<u64> {
        let mut rest = self.entries.iter().skip(self.next.saturating_sub(self.removed));
        let next = rest.find(|entry| entry.state == State::Waiting)?;
        next.delivery.stored.message.body.len().try_into().ok()
    }

    /// Returns the next message, which the caller has to publish.
    pub(crate) fn next_to_send(&mut self) -> Option<&Delivery> {
        self.next = self.next.max(self.removed);
        while self.entries.get(self.next - self.removed)?.state != State::Waiting {
            self.next += 1;
        }
        let (index, at) = (self.next, self.next - self.removed);
        // The message behind the last suspect must not be in flight with it.
        let is_alone = self.suspects_end > 0 && index <= self.suspects_end;
        if self.is_paused || self.in_flight >= if is_alone { 1 } else { self.in_flight_max } {
            return None;
        }
        if self.entries[at].delivery.is_too_large {
            self.hold(index, Outcome::Refused("it is larger than limits.message_bytes_max".to_owned()));
            return None;
        }
        self.in_flight += 1;
        self.publishes.push_back(Some(index));
        self.entries[at].state = State::Sent { is_returned: false };
        Some(&self.entries[at].delivery)
    }

    /// Notes a returned message. AMQP 0-9-1 does not say which one it is, so all with that route are sent again.
    pub(crate) fn returned(&mut self, exchange: &ShortStr, routing_key: &ShortStr) {
        let mut mark = |is_meant: &dyn Fn(&types::MessageRecord) -> bool| {
            let mut is_found = false;
            for index in self.publishes.iter().flatten() {
                let entry = &mut self.entries[index - self.removed];
                if is_meant(&entry.delivery.stored.message) {
                    (entry.state, is_found) = (State::Sent { is_returned: true }, true);
                }
            }
            is_found
        };
        if !mark(&|message| message.routing_key == *routing_key && message.exchange == *exchange) {
            mark(&|_| true);
        }
    }

    pub(crate) fn confirmed(&mut self, numbers: &RangeInclusive<u64>, outcome: &Outcome) {
        let place = |number: u64| usize::try_from(number.saturating_sub(self.first_publish)).unwrap_or(usize::MAX);
        for at in place(*numbers.start())..place(numbers.end().saturating_add(1)).min(self.publishes.len()) {
            let Some(index) = self.publishes[at].take() else { continue };
            self.in_flight -= 1;
            let entry = &mut self.entries[index - self.removed];
            match (outcome, entry.state) {
                (Outcome::Accepted, State::Sent { is_returned: true }) => self.hold(index, Outcome::Unroutable),
                (Outcome::Accepted, _) => {
                    entry.state = State::Confirmed;
                    self.obstacle.take_if(|obstacle| obstacle.index == index);
                    self.in_flight_max = (self.in_flight_max + usize::from(!self.is_paused)).min(IN_FLIGHT_MAX);
                }
                (outcome, _) => self.hold(index, outcome.clone()),
            }
        }
        while self.publishes.front() == Some(&None) {
            self.publishes.pop_front();
            self.first_publish += 1;
        }
    }

    /// Has all that was in flight sent again, to a new end. `refusal` is set if one of those messages may be the cause.
    pub(crate) fn destination_lost(&mut self, refusal: Option<&str>) {
        for index in std::mem::take(&mut self.publishes).into_iter().flatten() {
            self.entries[index - self.removed].state = State::Waiting;
            match refusal {
                Some(why) if self.in_flight == 1 => self.hold(index, Outcome::Refused(why.to_owned())),
                Some(_) => self.suspects_end = self.suspects_end.max(index + 1),
                None => {}
            }
        }
        (self.next, self.first_publish, self.in_flight, self.is_paused) = (self.removed, 1, 0, false);
    }

    /// Has [`Window::source_lost`] drop the obstacle too.
    pub(crate) fn forget_obstacle(&mut self) {
        self.obstacle = None;
    }

    /// Drops the waiting messages that a queue will deliver again. The obstacle stays, since the link subscribes again
    /// only with an empty window: each new delivery would count towards the queue's delivery limit.
    pub(crate) fn source_lost(&mut self) {
        let obstacle = self.obstacle.as_ref().map(|obstacle| obstacle.index);
        for (index, entry) in (self.removed..).zip(&mut self.entries) {
            entry.is_held = false;
            if entry.state == State::Waiting && entry.offset.is_none() && obstacle != Some(index) {
                entry.state = State::Skipped;
            }
        }
    }

    /// Removes the messages at the front that need nothing more.
    pub(crate) fn take_done(&mut self) -> Done {
        let mut done = Done::default();
        let count =
            self.entries.iter().take_while(|entry| matches!(entry.state, State::Confirmed | State::Skipped)).count();
        self.removed += count;
        for Entry { delivery, offset, is_held, state } in self.entries.drain(..count) {
            self.bytes -= delivery.bytes();
            done.tag = is_held.then_some(delivery.tag);
            done.last_offset = offset.or(done.last_offset);
            done.forwarded += u64::from(state == State::Confirmed);
            done.consumed += u64::from(is_held || offset.is_some());
        }
        done
    }

    /// Frees the memory that only a busy link needs.
    pub(crate) fn trim(&mut self) {
        if self.is_empty() {
            (self.entries, self.publishes) = Default::default();
        }
    }

    fn hold(&mut self, index: usize, outcome: Outcome) {
        let entry = &mut self.entries[index - self.removed];
        entry.state = State::Waiting;
        (self.next, self.in_flight_max, self.is_paused) = (self.next.min(index), 1, true);
        if self.obstacle.as_ref().is_none_or(|obstacle| index <= obstacle.index) {
            self.obstacle = Some(Obstacle { index, outcome, message: entry.describe() });
        }
    }
}

impl Entry {
    fn describe(&self) -> String {
        let (stored, mut text) = (&self.delivery.stored, "the message with ".to_owned());
        let id = stored.view().message_id().map(|id| format!("message-id '{id}', "));
        text.extend(id.into_iter().chain(self.offset.map(|offset| format!("offset {offset}, "))));
        write!(text, "exchange '{}' and routing key '{}'", stored.message.exchange, stored.message.routing_key).ok();
        text
    }
}

#[cfg(test)]
mod tests;
