//! Estimates of how long this node's syncs and its round trips to other nodes take. Raft's timeouts are extended by them, so
//! that slow disks and links delay a group but do not keep it from electing a leader.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;
use types::NodeId;

/// Longest sync that counts as slow. A disk that takes longer hangs, and no timeout is extended for that.
pub(crate) const SYNC_MAX: Duration = Duration::from_secs(10);
/// Longest round trip that timeouts are extended by. A link does not connect over a much slower path.
pub(crate) const ROUND_TRIP_MAX: Duration = Duration::from_millis(750);
/// An estimate expires when it gets no sample for this long.
const VALID_FOR: Duration = Duration::from_secs(30);

/// An estimate of a delay. It follows a longer sample at once, and a shorter one by half of the difference.
#[derive(Debug, Default)]
pub(crate) struct Estimate(Mutex<Option<(Duration, Instant)>>);

impl Estimate {
    /// Adds a sample.
    pub(crate) fn note(&self, sample: Duration) {
        let (mut estimate, now) = (self.0.lock(), Instant::now());
        *estimate = Some((sample.max((valid(*estimate, now) + sample) / 2), now));
    }

    /// Returns the estimate; zero without a recent sample.
    pub(crate) fn read(&self) -> Duration {
        valid(*self.0.lock(), Instant::now())
    }
}

fn valid(estimate: Option<(Duration, Instant)>, now: Instant) -> Duration {
    estimate.filter(|(_, at)| now.duration_since(*at) < VALID_FOR).map_or(Duration::ZERO, |(delay, _)| delay)
}

/// A route may change, so the shortest round trip is measured anew after this time.
const DISTANCE_VALID_FOR: Duration = Duration::from_secs(60);

/// The delays that this node has measured.
#[derive(Debug, Default)]
pub(crate) struct Delays {
    /// The time from queueing a write until it is durable. That includes the wait for a sync that was in flight.
    pub(crate) sync: Arc<Estimate>,
    round_trips: Mutex<BTreeMap<NodeId, Estimate>>,
    /// The shortest recent round trip to each peer, and when it was measured. Unlike the estimate, it does not grow with the load.
    distances: Mutex<BTreeMap<NodeId, (Duration, Instant)>>,
}

impl Delays {
    /// Notes how long a peer took to answer a request that does not wait for its disk.
    pub(crate) fn note_round_trip(&self, peer: NodeId, took: Duration) {
        self.round_trips.lock().entry(peer).or_default().note(took.min(ROUND_TRIP_MAX));
        let (mut distances, now) = (self.distances.lock(), Instant::now());
        let (shortest, at) = distances.entry(peer).or_insert((took, now));
        if took <= *shortest || now - *at > DISTANCE_VALID_FOR {
            (*shortest, *at) = (took, now);
        }
    }

    /// Returns the network's share of the round trip to a peer; zero if none was measured.
    pub(crate) fn distance(&self, peer: NodeId) -> Duration {
        self.distances.lock().get(&peer).map_or(Duration::ZERO, |(shortest, _)| *shortest)
    }

    /// Returns the estimated round trip to a peer; zero if none was measured recently.
    pub(crate) fn round_trip(&self, peer: NodeId) -> Duration {
        self.round_trips.lock().get(&peer).map_or(Duration::ZERO, Estimate::read)
    }
}

/// Returns the delay of the fastest majority of `voters` nodes, given the delays of those that are reachable. If these are
/// no majority, returns the longest of them.
pub(crate) fn of_majority(voters: usize, delays: impl Iterator<Item = Duration>) -> Duration {
    let mut delays: Vec<Duration> = delays.collect();
    delays.sort_unstable();
    delays.get(voters / 2).or_else(|| delays.last()).copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    #[tokio::test(start_paused = true)]
    async fn an_estimate_rises_at_once_falls_gradually_and_expires() {
        let estimate = Estimate::default();
        let after = |sample| {
            estimate.note(ms(sample));
            estimate.read()
        };
        assert_eq!([2, 3000, 1000, 1000].map(after), [2, 3000, 2000, 1500].map(ms));
        tokio::time::advance(VALID_FOR).await;
        assert_eq!((estimate.read(), after(4)), (ms(0), ms(4)));
    }

    #[test]
    fn a_slow_node_counts_only_if_the_majority_needs_it() {
        let of = |voters, delays: &[u64]| of_majority(voters, delays.iter().copied().map(ms));
        assert_eq!(of(3, &[3000, 1, 2]), ms(2));
        assert_eq!(of(3, &[3000, 1]), ms(3000));
        assert_eq!(of(5, &[3000, 1, 2, 250]), ms(250));
        assert_eq!((of(5, &[7, 1]), of(3, &[])), (ms(7), ms(0)));
    }
}
