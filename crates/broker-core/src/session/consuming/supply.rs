//! What a consumer's queue has given it and did not send yet: large messages come in parts, for which the session asks
//! as it has room.
//!
//! A prefetch says how many messages a client may hold, not how large they are. The queue's leader keeps them until
//! they are asked for, so that a slow client costs this node a few megabytes, and never all that its prefetch allows.

use std::time::Duration;

use bytes::Bytes;
use queue::Command;
use replication::Pace;
use tokio::time::Instant;
use types::SeqRange;

use super::{
    super::{declaring::Place, endpoint::Endpoint, shared::Shared},
    Consuming,
    consumer::Consumer,
};

/// What may wait for a client to read before its queue is told to pause. More than a consumer with a usual prefetch of
/// messages of a few kilobytes ever has here. Unit: bytes.
const PAUSE_ABOVE: usize = 8 * 1024 * 1024;
/// So little must wait before more is asked for. Unit: bytes.
const ASK_BELOW: usize = PAUSE_ABOVE / 2;
/// What may wait while the node is short of memory, though always one message. Unit: bytes.
const SHORT_BYTES: usize = 128 * 1024;
/// A client that takes this much in that time keeps its read-ahead even then, or it would all be sent many times over.
const FAST_BYTES: usize = 2 * 1024 * 1024;
const FAST_TIME: Duration = Duration::from_millis(500);
/// After this, a gap that is still there is asked for again.
const GAP_PATIENCE: Duration = Duration::from_secs(1);
/// Greater than all sequence numbers that come.
const LAST: u64 = u64::MAX - 1;

/// What is known of messages that a consumer was given and that are not here, or not sent.
#[derive(Debug, Default)]
pub(crate) struct Supply {
    /// What waits here. Unit: bytes.
    bytes: usize,
    /// Whether the leader has more and waits until it is asked.
    has_more: bool,
    /// It was asked, and has not answered.
    is_asked: bool,
    /// Since when deliveries come behind a gap, or when that last made it ask again.
    gap_at: Option<Instant>,
    /// While memory is short: what was sent since when, in bytes, and whether that was much the last time.
    taken: usize,
    measured_since: Option<Instant>,
    is_fast: bool,
}

impl Supply {
    /// Returns the size of the messages that wait. Unit: bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Counts a message that waits.
    pub(crate) fn add(&mut self, bytes: usize) {
        self.bytes += bytes;
    }

    /// Counts a message no more that was sent.
    pub(crate) fn remove(&mut self, bytes: usize) {
        self.bytes -= bytes;
        self.taken = self.taken.saturating_add(bytes);
    }

    /// Returns whether the client takes its messages slowly.
    fn is_slow(&mut self, now: Instant) -> bool {
        let is_recent = self.measured_since.is_some_and(|since| now < since + FAST_TIME);
        if !is_recent || self.taken >= FAST_BYTES {
            self.is_fast = is_recent;
            self.measured_since = Some(now);
            self.taken = 0;
        }
        !self.is_fast
    }

    /// Takes from a delivery whether the leader has more. Returns whether it has to be told to pause.
    pub(crate) fn came(&mut self, has_more: bool) -> bool {
        self.gap_at = None;
        if std::mem::take(&mut self.is_asked) {
            self.has_more = false;
        }
        let is_too_much = !has_more && self.bytes > PAUSE_ABOVE;
        self.has_more |= has_more || is_too_much;
        is_too_much
    }

    /// Notes a delivery that lies behind missing ones. All that were on their way follow, so it is no answer to a recent question.
    pub(crate) fn came_behind_gap(&mut self, now: Instant) {
        self.has_more = true;
        if now >= *self.gap_at.get_or_insert(now) + GAP_PATIENCE {
            self.gap_at = Some(now);
            self.is_asked = false;
        }
    }

    /// Returns whether it is time to ask the leader for more, once for each part.
    pub(crate) fn asks(&mut self, is_short: bool) -> bool {
        let asks = self.has_more && !self.is_asked && self.bytes < if is_short { 1 } else { ASK_BELOW };
        self.is_asked |= asks;
        asks
    }
}

impl Consuming {
    /// Asks for a consumer's next messages when there is room for them.
    pub(crate) fn ask_for_more(&mut self, shared: &Shared, endpoint: &Endpoint, number: u32) {
        let key = endpoint.key(number);
        let Some(consumer) = self.consumers.get_mut(number) else { return };
        let is_short = shared.client.services.pressure().is_short() && consumer.supply.is_slow(Instant::now());
        if is_short {
            let dropped = consumer.drop_read_ahead();
            self.waiting -= dropped;
            if dropped > 0 {
                shared.client.services.groups().pace(consumer.group, key, consumer.queue, Pace::Pause);
            }
        }
        consumer.charge_waiting();
        consumer.read_on(shared, endpoint, number);
        if consumer.supply.asks(is_short) {
            let (group, next) = (consumer.group, consumer.last_seq + 1);
            shared.client.services.groups().pace(group, key, consumer.queue, Pace::From(next));
        }
    }

    /// Drops the messages that wait for all consumers, as far as their queues can send them again.
    pub(crate) fn drop_all_read_ahead(&mut self, shared: &Shared, endpoint: &Endpoint) {
        let waiting = self.consumers.iter().filter(|(_, consumer)| consumer.waiting.len() > 1);
        for number in waiting.map(|(number, _)| number).collect::<Vec<_>>() {
            self.ask_for_more(shared, endpoint, number);
        }
    }
}

impl Consumer {
    /// Drops the last messages that wait, so that they are asked for again. Returns their number.
    fn drop_read_ahead(&mut self) -> usize {
        let before = self.waiting.len();
        // A gap is a message that was settled here, which must not be awaited again.
        while self.is_held()
            && self.stop.is_none()
            && self.supply.bytes > SHORT_BYTES
            && self.waiting.len() > 1
            && self.waiting.back().is_some_and(|last| last.seq == self.last_seq)
            && let Some(last) = self.waiting.pop_back()
        {
            self.supply.bytes -= last.message.record.len();
            self.supply.has_more = true;
            // A leader with nothing to send does not answer.
            self.supply.is_asked = false;
            self.last_seq -= 1;
        }
        let dropped = before - self.waiting.len();
        if dropped > 0 {
            // The records of one entry share its memory.
            self.waiting.iter_mut().for_each(|kept| kept.message.record = Bytes::copy_from_slice(&kept.message.record));
        }
        dropped
    }

    /// Counts the messages that wait against the client.
    pub(crate) fn charge_waiting(&mut self) {
        self.waiting_charge.set(self.supply.bytes());
    }

    /// Returns its queue.
    pub(crate) fn place(&self) -> Place {
        Place { queue: self.queue, group: self.group }
    }

    /// Has the queue keep a message whose body is lost, so that the next one takes its place.
    pub(crate) fn withhold(&mut self, shared: &mut Shared, endpoint: &mut Endpoint, number: u32, seq: u64) {
        withhold(shared, endpoint, self.place(), number, seq);
        if let Some(credit) = &mut self.credit {
            credit.passed(seq);
        }
    }
}

/// Has a queue keep a message whose body is lost.
pub(crate) fn withhold(shared: &mut Shared, endpoint: &mut Endpoint, place: Place, number: u32, seq: u64) {
    let command = Command::Withhold { queue: place.queue, number, ranges: vec![SeqRange::one(seq)] };
    endpoint.chunk(shared, place.group).push(command);
}

/// Gives back to its queue what a consumer that ends was given after `last_seq`, the last that it was sent. The session
/// cannot know whether there is anything, and what is left at its end would count as failed deliveries.
pub(crate) fn give_back_unsent(shared: &mut Shared, endpoint: &mut Endpoint, place: Place, number: u32, last_seq: u64) {
    endpoint.chunk(shared, place.group).push(Command::Recall { queue: place.queue, number, keep_up_to: last_seq });
}

/// Returns the messages from one on that come too late for their consumer: those of a delivery, or all.
pub(crate) fn late(first: u64, count: u64, has_more: bool) -> SeqRange {
    SeqRange { first, last: if has_more { LAST } else { first.saturating_add(count).saturating_sub(1) } }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn more_is_asked_for_once_when_there_is_room() {
        let mut supply = Supply::default();
        assert!(!supply.asks(false), "the leader sends by itself");
        supply.add(ASK_BELOW);
        assert!(!supply.came(true), "it waits already");
        assert!(!supply.asks(false));
        supply.remove(1);
        assert!(supply.asks(false) && !supply.asks(false));
        assert!(!supply.came(true) && supply.asks(false), "that was not all");
        assert!(!supply.came(false) && !supply.asks(false));
    }

    #[test]
    fn a_gap_is_asked_for_once_however_many_deliveries_lie_behind_it() {
        let (mut supply, start) = (Supply::default(), Instant::now());
        let mut asks_after = |ms| {
            supply.came_behind_gap(start + Duration::from_millis(ms));
            supply.asks(false)
        };
        assert_eq!([0, 1, 999, 1000, 1001].map(&mut asks_after), [true, false, false, true, false]);
        assert!(!supply.came(false) && !supply.asks(false), "the answer has closed it");
    }

    #[test]
    fn a_leader_that_sends_to_a_client_that_does_not_read_is_told_to_pause() {
        let mut supply = Supply::default();
        supply.add(PAUSE_ABOVE);
        assert!(!supply.came(false));
        supply.add(1);
        assert!(supply.came(false) && supply.came(false), "a new leader has not heard it");
        assert!(!supply.asks(false));
        supply.remove(PAUSE_ABOVE);
        assert!(supply.asks(false));
    }
}
