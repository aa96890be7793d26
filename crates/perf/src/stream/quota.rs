//! Tells the publisher of either protocol how many messages it may have sent.

use std::{cell::Cell, time::Duration};

use tokio::time::{Instant, sleep};

/// Most unconfirmed messages, and most that are sent at once: the defaults of `perf run`.
const WINDOW: u64 = 1000;
pub(super) const BATCH_MAX: u16 = 250;

/// The messages that a publisher has to get confirmed, and its most in a second.
#[derive(Debug)]
pub(super) struct Quota<'a> {
    count: u32,
    rate: Option<u32>,
    begin: Instant,
    pub(super) confirmed: &'a Cell<u32>,
}

impl<'a> Quota<'a> {
    pub(super) fn from_now(count: u32, rate: Option<u32>, confirmed: &'a Cell<u32>) -> Self {
        Quota { count, rate, begin: Instant::now(), confirmed }
    }

    /// Waits until more messages may be sent than are confirmed, and returns their number. `None`: all are confirmed.
    pub(super) async fn allowed(&self) -> Option<u64> {
        let confirmed = Some(self.confirmed.get()).filter(|confirmed| *confirmed < self.count).map(u64::from)?;
        loop {
            let elapsed_ms = u64::try_from(self.begin.elapsed().as_millis()).unwrap_or(u64::MAX);
            let due = self.rate.map_or(u64::MAX, |rate| elapsed_ms.saturating_mul(rate.into()) / 1000);
            if due > confirmed {
                return Some((confirmed + WINDOW).min(self.count.into()).min(due));
            }
            sleep(Duration::from_millis(1)).await;
        }
    }
}
