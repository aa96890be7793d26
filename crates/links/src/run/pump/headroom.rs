//! Keeps a shovel from overflowing a destination queue that has a length limit.
//!
//! The shovel asks for the queue's length while it has nothing in flight, and then fills half of the room. The other half
//! is for the queue's own publishers. AMQP does not report a queue's bytes, so under a byte limit it counts those that
//! it has sent since the queue was last empty.

use crate::spec::LengthLimit;

#[derive(Debug, Default)]
pub(super) struct Headroom {
    /// The number of messages that may be sent until the next answer.
    messages: u64,
    /// The bytes that may be sent until the queue is empty again.
    bytes: u64,
    /// Set if the queue was empty and nothing was sent since. Then one message passes, whatever its size.
    is_empty: bool,
    is_asking: bool,
    /// Set from an answer until a message is sent.
    is_answer_unused: bool,
    is_full: bool,
    /// The last answer: true if it left any room.
    had_room: Option<bool>,
}

impl Headroom {
    /// Returns whether a message of this size may be sent.
    pub(super) fn admits(&mut self, bytes: u64) -> bool {
        if self.is_asking {
            return false;
        }
        let fits = self.is_empty || (self.messages > 0 && bytes <= self.bytes);
        self.is_full = !fits && self.is_answer_unused;
        fits
    }

    /// Returns whether the queue had room at the last answer; `None` before the first.
    pub(super) fn had_room(&self) -> Option<bool> {
        self.had_room
    }

    pub(super) fn sent(&mut self, bytes: u64) {
        self.messages = self.messages.saturating_sub(1);
        self.bytes = self.bytes.saturating_sub(bytes);
        self.is_empty = false;
        self.is_answer_unused = false;
    }

    /// Returns whether the last answer has left no room for the next message.
    pub(super) fn is_full(&self) -> bool {
        self.is_full
    }

    /// Gives up the room, which others may have filled. Returns whether the length is to be requested now.
    pub(super) fn ask(&mut self, in_flight: usize) -> bool {
        if self.is_asking {
            return false;
        }
        self.messages = 0;
        self.is_empty = false;
        self.is_answer_unused = false;
        self.is_asking = in_flight == 0;
        self.is_asking
    }

    pub(super) fn answered(&mut self, limit: LengthLimit, length: u64) {
        self.messages = limit.messages.unwrap_or(u64::MAX).saturating_sub(length).div_ceil(2);
        self.is_empty = length == 0;
        if self.is_empty || limit.bytes.is_none() {
            self.bytes = limit.bytes.unwrap_or(u64::MAX);
        }
        self.is_asking = false;
        self.is_answer_unused = true;
        self.had_room = Some(self.is_empty || (self.messages > 0 && self.bytes > 0));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the length at which a queue without consumers gets no more messages of 10 bytes.
    fn filled(limit: LengthLimit, mut length: u64) -> u64 {
        let mut headroom = Headroom::default();
        while !headroom.is_full() {
            assert!(headroom.ask(0) && !headroom.admits(10));
            headroom.answered(limit, length);
            while headroom.admits(10) {
                headroom.sent(10);
                length += 1;
            }
        }
        length
    }

    #[test]
    fn a_queue_is_filled_to_its_limit_and_no_further() {
        let limit = LengthLimit { messages: Some(7), bytes: None };
        assert_eq!([0, 3, 9].map(|length| filled(limit, length)), [7, 7, 9]);
    }

    #[test]
    fn messages_of_unknown_size_leave_no_room_under_a_byte_limit() {
        let limit = LengthLimit { messages: None, bytes: Some(55) };
        assert_eq!([0, 1].map(|length| filled(limit, length)), [5, 1]);
    }
}
