//! Checks that a remote stream is the one in which a shovel's stored offset counts (ADR 0065).
//!
//! AMQP does not identify a stream. So the shovel reads the last message that it has forwarded once more, and compares it.
//! A shorter stream answers that with silence, as does a slow one, and may then grow up to that offset. So the shovel looks
//! where the stream ends: first if its length allows it to be shorter, and otherwise after a silence.

use std::{cmp::Ordering, time::Duration};

use tokio::time::Instant;
use types::FieldValue;

use super::Link;
use crate::{store::Progress, tables};

/// The time after which a stream that is subscribed to is taken to have nothing more.
const SILENCE: Duration = Duration::from_secs(3);
/// The messages of a stream's last batch come closer to each other than this.
const BATCH_GAP: Duration = Duration::from_secs(1);

/// The way in which the next subscription finds its place.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Approach {
    #[default]
    AtOffset,
    FromEnd,
    /// The stream is known to reach beyond the offset.
    AtOffsetPatiently,
    /// The stream is another one.
    FromStart,
}

/// The check of one subscription.
#[derive(Debug)]
pub(super) struct Check {
    approach: Approach,
    /// The offset and the hash of the last message that was forwarded. Records of data format 3 have no hash.
    offset: u64,
    hash: Option<u64>,
    deadline: Option<Instant>,
    /// Set once a message before that offset has come.
    has_earlier: bool,
}

/// The meaning of a delivery during a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// It is not forwarded, and the check goes on.
    Undecided,
    /// It is the last message that was forwarded.
    Same,
    Resubscribe(Approach),
}

/// Has a stream read from its first message.
pub(super) fn rewind(link: &Link, progress: &mut Progress) {
    tracing::warn!(
        vhost = link.id.vhost,
        link = link.id.to_string(),
        offset = progress.next_offset,
        "the shovel's stream may have been replaced, it is read from its start and messages may arrive twice"
    );
    progress.next_offset = Some(0);
    progress.stream = None;
}

impl Check {
    /// `length` is the number of messages that the stream reports. It may be low because of retention, or late.
    pub(super) fn new(approach: Approach, offset: u64, hash: Option<u64>, length: u64) -> Self {
        let may_be_shorter = approach == Approach::AtOffset && length <= offset;
        let approach = if may_be_shorter { Approach::FromEnd } else { approach };
        Check { approach, offset, hash, deadline: None, has_earlier: false }
    }

    /// Returns the value of `x-stream-offset`.
    pub(super) fn start(&self) -> FieldValue {
        if self.approach == Approach::FromEnd {
            tables::text("last")
        } else {
            FieldValue::I64(self.offset.cast_signed())
        }
    }

    pub(super) fn subscribed(&mut self, now: Instant) {
        if matches!(self.approach, Approach::AtOffset | Approach::FromEnd) {
            self.deadline = Some(now + SILENCE);
        }
    }

    pub(super) fn delivered(&mut self, offset: u64, hash: u64, now: Instant) -> Verdict {
        let is_from_end = self.approach == Approach::FromEnd;
        let is_late = self.deadline.is_some_and(|deadline| deadline <= now);
        match offset.cmp(&self.offset) {
            // The stream had ended before the offset, and has grown since.
            _ if is_from_end && is_late && (self.has_earlier || offset < self.offset) => {
                Verdict::Resubscribe(Approach::FromStart)
            }
            Ordering::Equal if self.hash.is_none_or(|known| known == hash) => Verdict::Same,
            Ordering::Less if is_from_end => {
                // The message may be later in this batch.
                self.deadline = Some(now + BATCH_GAP);
                self.has_earlier = true;
                Verdict::Undecided
            }
            Ordering::Greater if is_from_end => Verdict::Resubscribe(Approach::AtOffsetPatiently),
            // If retention has dropped the message, that repeats nothing.
            Ordering::Less | Ordering::Equal | Ordering::Greater => Verdict::Resubscribe(Approach::FromStart),
        }
    }

    /// Returns the next approach if the message has not come in time.
    pub(super) fn overdue(&self, now: Instant) -> Option<Approach> {
        self.deadline.filter(|deadline| *deadline <= now)?;
        if self.approach == Approach::FromEnd {
            self.has_earlier.then_some(Approach::FromStart)
        } else {
            Some(Approach::FromEnd)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_message_lets_the_shovel_continue() {
        let first =
            |offset, hash| Check::new(Approach::AtOffset, 9, Some(1), 10).delivered(offset, hash, Instant::now());
        let anew = Verdict::Resubscribe(Approach::FromStart);
        assert_eq!([first(9, 1), first(9, 2), first(3, 1), first(50, 2)], [Verdict::Same, anew, anew, anew]);
        assert_eq!(Check::new(Approach::AtOffset, 9, None, 10).delivered(9, 2, Instant::now()), Verdict::Same);
    }

    #[test]
    fn silence_alone_never_repeats_a_stream_but_an_earlier_end_does() {
        let (now, later) = (Instant::now(), Instant::now() + 2 * SILENCE);
        let mut checks = [Approach::AtOffset, Approach::AtOffsetPatiently, Approach::FromEnd]
            .map(|way| Check::new(way, 9, Some(1), 10));
        checks.iter_mut().for_each(|check| check.subscribed(now));
        assert_eq!(checks.each_ref().map(|check| check.overdue(later)), [Some(Approach::FromEnd), None, None]);
        let [.., from_end] = &mut checks;
        assert_eq!(from_end.delivered(4, 1, now), Verdict::Undecided);
        assert_eq!([now, later].map(|at| from_end.overdue(at)), [None, Some(Approach::FromStart)]);
        assert_eq!(from_end.delivered(20, 1, now), Verdict::Resubscribe(Approach::AtOffsetPatiently));
    }

    #[test]
    fn a_shorter_stream_that_grows_up_to_an_equal_message_is_another_one() {
        let (now, anew) = (Instant::now(), Verdict::Resubscribe(Approach::FromStart));
        let short = || {
            let mut check = Check::new(Approach::AtOffset, 9, Some(1), 4);
            assert_eq!(check.start().as_str(), Some("last"));
            check.subscribed(now);
            check
        };
        let mut check = short();
        assert_eq!(check.delivered(3, 1, now), Verdict::Undecided);
        assert_eq!(check.delivered(9, 1, now + BATCH_GAP), anew);
        assert_eq!(short().delivered(0, 1, now + SILENCE), anew, "it was empty");

        let mut check = short();
        assert_eq!([8, 9].map(|offset| check.delivered(offset, 1, now)), [Verdict::Undecided, Verdict::Same]);
        assert_eq!(short().delivered(9, 1, now + SILENCE), Verdict::Same, "it is slow, and has dropped old messages");
    }
}
