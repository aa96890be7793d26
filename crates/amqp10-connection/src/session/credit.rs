//! The credit of a link on which the client sends (part 2, section 2.6.7).
//!
//! Credit counts messages, whatever their size, and is never taken back: clients that compute with unsigned numbers take
//! a lowered credit for a huge one. So a link gets about a fixed number of bytes at a time, judged by its messages so far.

use crate::numbers::window_left;

/// The credit before the size of a link's messages is known.
const CREDIT_FIRST: u32 = 128;
/// The number of messages after which it is known.
const SAMPLES: u8 = 8;
/// Enough for a gigabit link over a commit's latency of some 30 ms. Unit: bytes.
const CREDIT_BYTES: u64 = 4 * 1024 * 1024;
const CREDIT_MIN: u32 = 4;
const CREDIT_MAX: u32 = 8192;

#[derive(Debug)]
pub(super) struct Credit {
    pub(super) delivery_count: u32,
    pub(super) left: u32,
    /// A moving average over some eight messages. Unit: bytes.
    message_bytes: Option<u64>,
    /// Counts the messages, up to [`SAMPLES`].
    samples: u8,
}

impl Credit {
    pub(super) fn new(delivery_count: u32) -> Self {
        Credit { delivery_count, left: 0, message_bytes: None, samples: 0 }
    }

    /// Counts a delivery that begins. Returns whether there was credit for it.
    #[inline]
    pub(super) fn take(&mut self) -> bool {
        let Some(left) = self.left.checked_sub(1) else { return false };
        (self.left, self.delivery_count) = (left, self.delivery_count.wrapping_add(1));
        true
    }

    #[inline]
    pub(super) fn note_size(&mut self, bytes: u64) {
        self.message_bytes = Some(self.message_bytes.map_or(bytes, |average| (average * 7 + bytes) / 8));
        self.samples = (self.samples + 1).min(SAMPLES);
    }

    /// Follows a sender that has advanced its delivery count without sending.
    pub(super) fn advance_to(&mut self, delivery_count: u32) {
        self.left = window_left(delivery_count, self.delivery_count, self.left);
        self.delivery_count = delivery_count;
    }

    /// Raises the credit if half of it is used. Returns whether it has.
    #[inline]
    pub(super) fn renew(&mut self) -> bool {
        let by_size = |bytes: u64| u32::try_from(CREDIT_BYTES / bytes.max(1)).unwrap_or(u32::MAX);
        let known = self.message_bytes.filter(|_| self.samples == SAMPLES);
        let full = known.map_or(CREDIT_FIRST, by_size).clamp(CREDIT_MIN, CREDIT_MAX);
        let is_due = self.left <= full / 2;
        if is_due {
            self.left = full;
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of each message after which credit was renewed, with the new credit.
    fn renewals(message_bytes: u64, messages: u32) -> Vec<(u32, u32)> {
        let mut credit = Credit::new(u32::MAX);
        let renewal = |number| {
            if number > 0 {
                assert!(credit.take());
                credit.note_size(message_bytes);
            }
            credit.renew().then_some((number, credit.left))
        };
        (0..=messages).filter_map(renewal).collect()
    }

    #[test]
    fn credit_follows_the_size_of_messages() {
        assert_eq!(renewals(0, 5000), [(0, 128), (8, 8192), (4104, 8192)]);
        assert_eq!(renewals(1024, 3000), [(0, 128), (8, 4096), (2056, 4096)]);
        assert_eq!(renewals(16 << 20, 128), [(0, 128), (126, 4), (128, 4)]);
    }
}
