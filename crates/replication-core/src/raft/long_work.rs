//! Measures the longest piece of work on each Raft thread. It delays the heartbeats of all groups of that thread.

use std::{cell::Cell, collections::BTreeMap, thread, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;
use types::GroupId;

use crate::metrics;

/// Shorter pieces are not worth a lock.
const MEASURED_FROM: Duration = Duration::from_micros(500);
/// A longer piece is logged. Elections begin at 300 ms.
const LOGGED_ABOVE: Duration = Duration::from_millis(100);
/// The metric covers between one and two such windows.
const WINDOW: Duration = Duration::from_secs(60);

/// The longest pieces of the current window and of the one before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Longest {
    since: Instant,
    current: Duration,
    earlier: Duration,
}

/// By the name of the thread.
static LONGEST: Mutex<BTreeMap<String, Longest>> = Mutex::new(BTreeMap::new());

thread_local! {
    /// Set once the thread is in [`LONGEST`]. Its series must exist even if all its work is short.
    static IS_LISTED: Cell<bool> = const { Cell::new(false) };
}

impl Longest {
    fn with(self, now: Instant, taken: Duration) -> Self {
        if now < self.since + WINDOW {
            return Longest { current: self.current.max(taken), ..self };
        }
        Longest { since: now, current: taken, earlier: self.current }
    }
}

/// Notes that a piece of work has ended. `describe` names it, and is called only for a long one.
pub(crate) fn ended(begun: Instant, group: GroupId, describe: impl FnOnce() -> String) {
    let now = Instant::now();
    let taken = now - begun;
    if taken > LOGGED_ABOVE {
        tracing::warn!(group_id = %group, work = describe(), ms = taken.as_millis(), "one piece of work has held up a Raft thread");
    }
    if !IS_LISTED.replace(true) || taken >= MEASURED_FROM {
        let mut all = LONGEST.lock();
        let first = Longest { since: now, current: taken, earlier: Duration::ZERO };
        let longest = all.entry(thread::current().name().unwrap_or_default().to_owned()).or_insert(first);
        *longest = longest.with(now, taken);
    }
}

/// Updates the metric.
pub(crate) fn publish() {
    for (thread, longest) in LONGEST.lock().iter_mut() {
        *longest = longest.with(Instant::now(), Duration::ZERO);
        metrics::longest_work(thread, longest.current.max(longest.earlier));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_piece_is_remembered_for_one_more_window() {
        let (start, long, short) = (Instant::now(), Duration::from_millis(70), Duration::from_millis(1));
        let first = Longest { since: start, current: long, earlier: Duration::ZERO }.with(start, short);
        assert_eq!(first.current, long);
        let second = first.with(start + WINDOW, short);
        assert_eq!((second.earlier, second.current), (long, short));
        assert_eq!(second.with(start + 2 * WINDOW, short).earlier, short);
    }
}
