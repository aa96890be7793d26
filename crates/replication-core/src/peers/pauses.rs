//! Counts the times that this node has stood still, as when its process or its machine was stopped.
//!
//! Whatever runs first after a pause has to know of it, so a reader does not wait for the task that keeps the count.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// A timer that is so late shows a pause. With the timer's own interval, it is less than the second for which a declaration waits
/// for a slow node.
const PAUSE_MIN: Duration = Duration::from_millis(700);

/// The pauses of a node.
#[derive(Debug, Default)]
pub struct Pauses(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    count: u32,
    /// When the watching task is to run next.
    due: Option<Instant>,
}

impl Pauses {
    /// Returns their number, which wraps around.
    pub fn count(&self) -> u32 {
        self.0.lock().count_now()
    }

    /// Notes that the watching task has run, and when it is to run again.
    pub(super) fn expect(&self, due: Instant) {
        let mut state = self.0.lock();
        state.count = state.count_now();
        state.due = Some(due);
    }
}

impl State {
    fn count_now(&self) -> u32 {
        self.count.wrapping_add(self.due.is_some_and(|due| due.elapsed() >= PAUSE_MIN).into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_pause_counts_once_and_before_the_task_has_run() {
        let pauses = Pauses::default();
        for (late_ms, count) in [(699, 0), (5000, 1), (0, 1), (700, 2)] {
            pauses.expect(Instant::now());
            tokio::time::advance(Duration::from_millis(late_ms)).await;
            assert_eq!(pauses.count(), count);
        }
    }
}
