//! The changes that a back end has announced and may not have stored yet.
//!
//! Keystone sends `identity.user.updated` before it revokes the user's tokens, and announces nothing when it has. So an
//! answer that a recent notification concerns is checked again, at intervals that grow with the notification's age.

use std::{collections::VecDeque, time::Duration};

use tokio::time::Instant;

/// The time within which an announced change is stored or has failed: twice the minute after which database locks and
/// HTTP requests usually time out.
const WINDOW: Duration = Duration::from_secs(120);
const INTERVAL_MIN: Duration = Duration::from_secs(1);
/// The interval is the notification's age divided by this, which makes about 50 checks in the window.
const AGE_DIVISOR: u32 = 16;
/// Most answers that one change has checked so often. With more, the interval doubles each time, which makes 8 checks.
const FREQUENT_MAX: usize = 64;
/// Most changes that are kept apart. Older ones are merged into one that concerns every answer.
const CHANGES_MAX: usize = 256;

type Concerns<V> = Box<dyn Fn(&V) -> bool + Send>;

/// The changes of the last [`WINDOW`], the oldest first.
pub(super) struct Changes<V>(VecDeque<Change<V>>);

struct Change<V> {
    announced_at: Instant,
    concerns: Concerns<V>,
    concerns_many: bool,
}

impl<V> Changes<V> {
    pub(super) fn new() -> Self {
        Changes(VecDeque::new())
    }

    /// Records a change that concerns `count` cached answers.
    pub(super) fn add(&mut self, now: Instant, count: usize, concerns: Concerns<V>) {
        self.0.retain(|change| now - change.announced_at < WINDOW);
        self.0.push_back(Change { announced_at: now, concerns, concerns_many: count > FREQUENT_MAX });
        if self.0.len() > CHANGES_MAX {
            self.0.pop_front();
            self.0[0] =
                Change { announced_at: self.0[0].announced_at, concerns: Box::new(|_| true), concerns_many: true };
        }
    }

    /// Returns the longest time for which this answer may be cached; `None` if no recent change concerns it.
    pub(super) fn limit(&self, now: Instant, answer: &V) -> Option<Duration> {
        let intervals = self.0.iter().filter_map(|change| {
            let age = now - change.announced_at;
            let interval = if change.concerns_many { age } else { age / AGE_DIVISOR };
            (age < WINDOW && (change.concerns)(answer)).then_some(interval.max(INTERVAL_MIN))
        });
        intervals.min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_causes_a_bounded_number_of_checks_for_each_answer() {
        for (count, expected) in [(1, 50), (FREQUENT_MAX + 1, 8)] {
            let (mut changes, mut now, mut checks) = (Changes::new(), Instant::now(), 0);
            changes.add(now, count, Box::new(|answer| *answer == 1));
            assert_eq!(changes.limit(now, &2), None);
            while let Some(limit) = changes.limit(now, &1) {
                (now, checks) = (now + limit, checks + 1);
            }
            assert_eq!(checks, expected);
        }
    }

    #[test]
    fn a_flood_of_notifications_takes_bounded_memory_and_hides_no_change() {
        let (mut changes, now) = (Changes::new(), Instant::now());
        for id in 0..10 * CHANGES_MAX {
            changes.add(now, 1, Box::new(move |answer| *answer == id));
        }
        assert_eq!((changes.0.len(), changes.limit(now, &0)), (CHANGES_MAX, Some(INTERVAL_MIN)));
    }
}
