//! Measures how much a lack of CPU time delays this node's heartbeats, so that timeouts can allow for it (ADR 0052).
//!
//! A heartbeat passes through several tasks, and each waits for all others that are ready. Under a CPU limit, a few clients with
//! large messages make that longer than an election timeout. A round trip shows it only after the election.

use std::{collections::VecDeque, time::Duration};

use parking_lot::Mutex;
use tokio::{task::yield_now, time::Instant};

use super::{Peers, health::Health};
use crate::{
    clock::millis,
    metrics,
    rounds::{self, Rounds},
};

/// The largest allowance. It is less than the time after which a peer loses its sessions.
pub(crate) const ALLOWANCE_MAX: Duration = Duration::from_secs(5);
/// An allowance is kept for this long, since load comes in bursts.
const KEPT_FOR: Duration = Duration::from_secs(5);
/// A timer that is less late than this shows that tasks do not wait.
const LATE_MIN: Duration = Duration::from_millis(5);
/// About the number of times that a heartbeat waits for the scheduler.
const HOPS: usize = 8;
/// One hop counts for at most this long. A longer one may be a pause of the process, which says nothing about the next heartbeat.
const HOP_MAX: Duration = Duration::from_millis(500);
/// The ordinary timeouts cover this much for all hops.
const COVERED: Duration = Duration::from_millis(100);
/// The allowance is this many times the rest, since the delay may still be rising.
const MARGIN: u32 = 4;
/// With this allowance a failover can take longer than the manual says.
const LOGGED_MIN: Duration = Duration::from_secs(1);

/// The allowances that were needed recently, each with its time. They descend: a sample replaces all that are not higher.
#[derive(Debug, Default)]
pub(crate) struct Starvation(Mutex<VecDeque<(Duration, Instant)>>);

impl Starvation {
    /// Returns the time by which timeouts have to be extended; zero on a node with enough CPU time.
    pub(crate) fn allowance(&self) -> Duration {
        let samples = self.0.lock();
        let highest = samples.iter().find(|(_, at)| at.elapsed() < KEPT_FOR);
        highest.map_or(Duration::ZERO, |(allowance, _)| *allowance)
    }

    /// Notes how long the hops have taken so far. Returns whether that raises the allowance.
    fn note(&self, waited: Duration) -> bool {
        let needed = (waited.saturating_sub(COVERED) * MARGIN).min(ALLOWANCE_MAX);
        let rises = needed > self.allowance();
        let mut samples = self.0.lock();
        samples.retain(|(allowance, at)| *allowance > needed && at.elapsed() < KEPT_FOR);
        if !needed.is_zero() {
            samples.push_back((needed, Instant::now()));
        }
        rises
    }
}

/// Measures the thread on which it runs, until the future is dropped. Peers hear of a rise at once.
pub(crate) async fn watch(health: &Health, peers: &Peers, rounds: Rounds) {
    let mut is_logged = false;
    loop {
        let due = rounds.after(Instant::now(), rounds::SHORT);
        health.pauses.expect(due);
        tokio::time::sleep_until(due).await;
        if due.elapsed() >= LATE_MIN {
            measure(&health.starvation, || health.tell(peers)).await;
        }
        let allowance = health.starvation.allowance();
        metrics::cpu_allowance(millis(allowance));
        if allowance >= LOGGED_MIN && !is_logged {
            tracing::warn!(
                extension_ms = millis(allowance),
                "this node lacks CPU time, extending election timeouts, give it more CPU or less load"
            );
            is_logged = true;
        } else if allowance.is_zero() {
            is_logged = false;
        }
    }
}

async fn measure(starvation: &Starvation, report: impl Fn()) {
    let mut waited = Duration::ZERO;
    for _ in 0..HOPS {
        let start = Instant::now();
        yield_now().await;
        waited += start.elapsed().min(HOP_MAX);
        if starvation.note(waited) {
            report();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{cell::Cell, pin::pin};

    use futures_util::FutureExt;

    use super::*;

    /// Measures hops that take so many milliseconds. Returns the allowance in milliseconds, and the number of reports.
    async fn measured(starvation: &Starvation, hops: [u64; HOPS]) -> (u128, u32) {
        let reports = Cell::new(0);
        let mut measuring = pin!(measure(starvation, || reports.set(reports.get() + 1)));
        for hop in hops {
            assert!(measuring.as_mut().now_or_never().is_none());
            tokio::time::advance(Duration::from_millis(hop)).await;
        }
        measuring.await;
        (starvation.allowance().as_millis(), reports.get())
    }

    #[tokio::test(start_paused = true)]
    async fn the_allowance_follows_slow_hops_but_hardly_a_pause() {
        let fresh = async |hops| measured(&Starvation::default(), hops).await;
        assert_eq!(fresh([12; HOPS]).await, (0, 0));
        assert_eq!(fresh([100; HOPS]).await, (2800, 7));
        assert_eq!(fresh([400; HOPS]).await, (5000, 4));
        assert_eq!(fresh([0, 0, 0, 0, 0, 0, 0, 60_000]).await, (1600, 1));
    }

    #[tokio::test(start_paused = true)]
    async fn an_allowance_is_the_highest_of_the_last_seconds() {
        let starvation = Starvation::default();
        measured(&starvation, [100; HOPS]).await;
        assert_eq!(measured(&starvation, [1; HOPS]).await, (2800, 0));
        tokio::time::advance(KEPT_FOR / 2).await;
        measured(&starvation, [50; HOPS]).await;
        tokio::time::advance(KEPT_FOR / 2).await;
        assert_eq!(starvation.allowance().as_millis(), 1200);
        tokio::time::advance(KEPT_FOR / 2).await;
        assert_eq!(starvation.allowance(), Duration::ZERO);
    }
}
