//! The pauses that keep long work from filling a Raft thread (ADR 0081).

use std::{cell::Cell, time::Duration};

use tokio::time::{Instant, sleep, sleep_until};

/// The bounds of a rest.
const REST_MIN: Duration = Duration::from_millis(1);
const REST_MAX: Duration = Duration::from_millis(50);
/// After a longer entry its group rests. Another group's entry needs dozens of polls, and after a mere yield each of them
/// could wait for one more such entry.
const LONG_ENTRY: Duration = Duration::from_millis(5);
/// After long entries of this sum all groups of the thread rest. One message to many queues gives each of them such an entry at once.
const LONG_ENTRIES: Duration = Duration::from_millis(15);

thread_local! {
    /// The time of this thread's long entries since its last rest.
    static WORKED: Cell<Duration> = const { Cell::new(Duration::ZERO) };
    /// The end of this thread's rest, while there is one.
    static RESTS_UNTIL: Cell<Option<Instant>> = const { Cell::new(None) };
}

/// Waits for the end of the thread's rest.
pub(super) async fn before_entry() {
    while let Some(until) = RESTS_UNTIL.get() {
        if until <= Instant::now() {
            RESTS_UNTIL.set(None);
            return;
        }
        sleep_until(until).await;
    }
}

/// Rests for as long as a step of an entry has taken, so that a node with few cores goes on serving.
pub(super) async fn after_step(taken: Duration) {
    sleep(taken.clamp(REST_MIN, REST_MAX)).await;
}

/// Rests for a quarter of the time that a long entry has taken.
pub(super) async fn after_entry(taken: Duration) {
    if taken <= LONG_ENTRY {
        return;
    }
    WORKED.set(WORKED.get() + taken);
    if WORKED.get() >= LONG_ENTRIES {
        RESTS_UNTIL.set(Some(Instant::now() + REST_MAX.min(WORKED.take() / 4)));
        // The group's own rest comes after that, so that the other groups apply their entries first.
        before_entry().await;
    }
    after_step(taken / 4).await;
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_long_entries_of_several_groups_make_all_of_them_rest() {
        let (start, long) = (Instant::now(), Duration::from_millis(8));
        for _ in 0..10 {
            assert!(after_entry(LONG_ENTRY).now_or_never().is_some());
        }
        assert!(after_entry(long).now_or_never().is_none());
        assert!(before_entry().now_or_never().is_some(), "one long entry delays only its own group");
        assert!(after_entry(long).now_or_never().is_none());
        before_entry().await;
        assert_eq!(start.elapsed(), long / 2);
        assert!(before_entry().now_or_never().is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn other_groups_go_on_before_the_one_that_has_caused_the_rest() {
        let start = Instant::now();
        let heavy = after_entry(Duration::from_millis(20)).map(|()| start.elapsed().as_millis());
        let other = before_entry().map(|()| start.elapsed().as_millis());
        assert_eq!(tokio::join!(heavy, other), (10, 5));
    }
}
