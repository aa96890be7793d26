//! The pauses that keep long work from filling a Raft thread (ADR 0081).

use std::{cell::Cell, time::Duration};

use tokio::time::{Instant, sleep, sleep_until};

use crate::raft_types::Batch;

/// The bounds of a rest.
const REST_MIN: Duration = Duration::from_millis(1);
const REST_MAX: Duration = Duration::from_millis(50);
/// After a longer entry its group rests. Another group's entry needs dozens of polls, and after a mere yield each of them
/// could wait for one more such entry.
const LONG_ENTRY: Duration = Duration::from_millis(2);
/// After long entries of this sum all groups of the thread rest. One message to many queues gives each of them such an entry at once.
const LONG_ENTRIES: Duration = Duration::from_millis(8);
/// The longest time for which an entry lets those of other groups go first.
const GIVES_WAY_MAX: Duration = Duration::from_millis(250);
/// The largest commands of an entry that [waits for no rest](is_small_publish). Unit: bytes.
const SMALL_HEAD_BYTES: usize = 1024;

thread_local! {
    /// The time of this thread's long entries since its last rest.
    static WORKED: Cell<Duration> = const { Cell::new(Duration::ZERO) };
    /// The end of this thread's rest, while there is one.
    static RESTS_UNTIL: Cell<Option<Instant>> = const { Cell::new(None) };
}

/// The rest of one group.
#[derive(Debug, Default)]
pub(super) struct Rest {
    until: Option<Instant>,
}

impl Rest {
    /// Notes how long an entry has taken, and returns whether that was long. Then the group rests for a quarter of that time.
    pub(super) fn after_entry(&mut self, taken: Duration) -> bool {
        if taken <= LONG_ENTRY {
            return false;
        }
        let mut begin = Instant::now();
        WORKED.set(WORKED.get() + taken);
        if WORKED.get() >= LONG_ENTRIES {
            // The group's own rest comes after the thread's, so that the other groups apply their entries first.
            begin += REST_MAX.min(WORKED.take() / 4);
            RESTS_UNTIL.set(Some(begin));
        }
        self.until = Some(begin + (taken / 4).clamp(REST_MIN, REST_MAX));
        true
    }

    /// Waits for the end of the group's rest and of the thread's. A group goes first if its entry holds up a later one.
    pub(super) async fn wait(&mut self, holds_up_another: impl Fn() -> bool) {
        if let Some(until) = self.until.take() {
            sleep_until(until).await;
        }
        let mut since = None;
        while let Some(until) = RESTS_UNTIL.get() {
            let now = Instant::now();
            let goes_first = holds_up_another() || now >= *since.get_or_insert(now) + GIVES_WAY_MAX;
            if now < until {
                sleep_until(until).await;
            } else if !goes_first && now < until + REST_MIN {
                sleep_until(until + REST_MIN).await;
            } else {
                RESTS_UNTIL.set(None);
            }
        }
    }
}

/// Returns whether an entry has messages and few commands. Rests are for the sake of such entries, so they wait for none.
pub(super) fn is_small_publish(batch: &Batch) -> bool {
    batch.blob.slot_count() > 0 && batch.head.len() <= SMALL_HEAD_BYTES
}

/// Rests for as long as a step of an entry has taken, so that a node with few cores goes on serving.
pub(super) async fn after_step(taken: Duration) {
    sleep(taken.clamp(REST_MIN, REST_MAX)).await;
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    const LONG: Duration = Duration::from_millis(20);

    /// Returns for how many milliseconds a group waits.
    async fn waited_ms(rest: &mut Rest, holds_up_another: bool) -> u128 {
        let start = Instant::now();
        rest.wait(|| holds_up_another).await;
        start.elapsed().as_millis()
    }

    #[tokio::test(start_paused = true)]
    async fn the_long_entries_of_several_groups_make_all_of_them_rest() {
        for _ in 0..10 {
            assert!(!Rest::default().after_entry(LONG_ENTRY));
        }
        assert!(Rest::default().after_entry(LONG_ENTRIES / 2));
        assert!(Rest::default().wait(|| false).now_or_never().is_some(), "one long entry delays only its own group");
        assert!(Rest::default().after_entry(LONG_ENTRIES / 2));
        assert_eq!(waited_ms(&mut Rest::default(), true).await, LONG_ENTRIES.as_millis() / 4);
        assert!(Rest::default().wait(|| false).now_or_never().is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn other_groups_go_on_before_the_one_that_has_caused_the_rest() {
        let (mut heavy, mut other) = (Rest::default(), Rest::default());
        heavy.after_entry(LONG);
        assert_eq!(tokio::join!(waited_ms(&mut heavy, true), waited_ms(&mut other, false)), (10, 6));
    }

    #[tokio::test(start_paused = true)]
    async fn an_entry_gives_way_to_those_that_hold_up_others_but_not_for_ever() {
        Rest::default().after_entry(LONG);
        let busy = async {
            for _ in 0..100 {
                Rest::default().wait(|| true).await;
                Rest::default().after_entry(LONG);
            }
        };
        let mut single = Rest::default();
        let (waited_ms, ()) = tokio::join!(biased; waited_ms(&mut single, false), busy);
        assert_eq!(waited_ms, GIVES_WAY_MAX.as_millis());
    }
}
