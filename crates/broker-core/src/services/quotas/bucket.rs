//! A token bucket that serves its clients in the order in which they came, and the sharing of a rate between nodes.

use std::{collections::BTreeMap, time::Duration};

use tokio::time::Instant;

/// Rates are in thousandths per second, since a node's share may be less than one.
pub(super) const SCALE: u64 = 1000;

/// A token, in the unit of a rate times a microsecond.
const TOKEN: u128 = 1_000_000_000;

/// An idle bucket saves the tokens of this time.
const BURST: Duration = Duration::from_millis(100);

/// About the time over which the usage is averaged.
const AVERAGED: Duration = Duration::from_millis(500);

/// A request takes the value of `taken` as its number, and may pass when `supplied` exceeds it.
#[derive(Debug)]
pub(super) struct Bucket {
    rate: u64,
    taken: u128,
    supplied: u128,
    supplied_at: Instant,
    /// The tokens of requests that were given up while they waited, as the start of each range by its end. Adjacent ranges are one.
    gaps: BTreeMap<u128, u128>,
    /// The tokens that were both taken and supplied at the last measurement, and its time.
    measured: (u128, Instant),
    usage: u64,
}

impl Bucket {
    pub(super) fn new(rate: u64, now: Instant) -> Self {
        Bucket {
            rate,
            taken: 0,
            supplied: u128::from(rate) * BURST.as_micros(),
            supplied_at: now,
            gaps: BTreeMap::new(),
            measured: (0, now),
            usage: 0,
        }
    }

    pub(super) fn set_rate(&mut self, rate: u64, now: Instant) {
        self.supply(now);
        self.rate = rate;
    }

    /// Takes tokens, and returns the number of the request.
    pub(super) fn take(&mut self, tokens: u64, now: Instant) -> u128 {
        self.supply(now);
        let number = self.taken;
        self.taken += u128::from(tokens) * TOKEN;
        number
    }

    /// Returns the tokens of a request that has passed and had no effect.
    pub(super) fn refund(&mut self, tokens: u64) {
        self.skip(u128::from(tokens) * TOKEN);
    }

    /// Removes a request that still waits. Only those behind it gain, or requests that are given up would let others pass early.
    pub(super) fn cancel(&mut self, number: u128, tokens: u64) {
        let start = self.gaps.remove(&number).unwrap_or(number);
        let mut end = number + u128::from(tokens) * TOKEN;
        if let Some((&next_end, &next_start)) = self.gaps.range(end..).next()
            && next_start == end
        {
            end = next_end;
        }
        if end == self.taken {
            self.taken = start;
        } else {
            self.gaps.insert(end, start);
        }
    }

    /// Returns how long a request has to wait at the current rate; `None` if it may pass.
    pub(super) fn wait(&mut self, number: u128, now: Instant) -> Option<Duration> {
        self.supply(now);
        let lacking = number.min(self.taken).checked_sub(self.supplied)?;
        let micros = lacking.checked_div(self.rate.into()).and_then(|micros| u64::try_from(micros).ok());
        Some(Duration::from_micros(micros.unwrap_or(u64::MAX)))
    }

    /// Returns how long the next request would wait.
    pub(super) fn next_wait(&mut self, now: Instant) -> Option<Duration> {
        self.wait(self.taken, now)
    }

    /// Returns whether more tokens are taken than were supplied.
    pub(super) fn is_exhausted(&self) -> bool {
        self.taken > self.supplied
    }

    /// Returns the rate at which tokens were used lately.
    pub(super) fn measure(&mut self, now: Instant) -> u64 {
        self.supply(now);
        let used = self.taken.min(self.supplied);
        let (before, since) = std::mem::replace(&mut self.measured, (used, now));
        let tokens = u128::from(self.usage) * AVERAGED.as_micros() + used.saturating_sub(before);
        self.usage = u64::try_from(tokens / (AVERAGED + (now - since)).as_micros()).unwrap_or(u64::MAX);
        self.usage
    }

    fn supply(&mut self, now: Instant) {
        let (rate, elapsed) = (u128::from(self.rate), now - self.supplied_at);
        self.supplied_at += elapsed;
        let tokens = rate.saturating_mul(elapsed.as_nanos()) / 1000;
        self.supplied = self.supplied.saturating_add(tokens);
        while let Some(gap) = self.gaps.first_entry().filter(|gap| *gap.get() <= self.supplied) {
            let (end, start) = gap.remove_entry();
            self.skip(end - start);
        }
        self.supplied = self.supplied.min(self.taken + rate * BURST.as_micros());
    }

    /// Supplies tokens that do not count as used.
    fn skip(&mut self, tokens: u128) {
        self.supplied = self.supplied.saturating_add(tokens);
        self.measured.0 += tokens;
    }
}

/// Returns this node's max-min fair share of a limit, given the demands of the others.
pub(super) fn fair_share(limit: u64, demands: &[u64]) -> u64 {
    let mut demands = demands.to_vec();
    demands.sort_unstable();
    let mut left = limit;
    let mut sharers = u64::try_from(demands.len() + 1).unwrap_or(u64::MAX);
    for demand in demands {
        left -= demand.min(left / sharers);
        sharers -= 1;
    }
    left
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_pass_at_the_rate_after_one_burst_however_long_the_bucket_was_idle() {
        let mut now = Instant::now();
        let mut bucket = Bucket::new(100 * SCALE, now);
        now += Duration::from_secs(3600);
        let began = now;
        for _ in 0..=1010 {
            let number = bucket.take(1, now);
            now += bucket.wait(number, now).unwrap_or_default();
            bucket.measure(now);
        }
        assert_eq!(now - began, Duration::from_secs(10));
        assert_eq!(bucket.measure(now).div_ceil(SCALE), 100);
    }

    #[test]
    fn requests_that_are_given_up_speed_up_only_those_behind_them() {
        for order in [[0, 1, 2], [2, 1, 0], [0, 2, 1]] {
            let now = Instant::now();
            let mut bucket = Bucket::new(10 * SCALE, now);
            bucket.take(11, now);
            let before = bucket.take(10, now);
            let given_up = [(); 3].map(|()| bucket.take(100, now));
            let behind = bucket.take(10, now);
            let last = bucket.take(100, now);
            order.into_iter().for_each(|at| bucket.cancel(given_up[at], 100));
            bucket.cancel(last, 100);
            assert_eq!(bucket.gaps.len(), 1);
            assert_eq!(bucket.wait(before, now), Some(Duration::from_secs(1)));
            assert!(bucket.wait(behind, now + Duration::from_millis(1999)).is_some());
            assert_eq!(bucket.wait(behind, now + Duration::from_millis(2001)), None);
            assert_eq!(bucket.next_wait(now + Duration::from_millis(2500)), Some(Duration::from_millis(500)));
        }
    }

    #[test]
    fn a_rate_of_zero_lets_nothing_pass() {
        let now = Instant::now();
        assert!(Bucket::new(0, now).next_wait(now + Duration::from_secs(9)).is_some());
    }

    #[test]
    fn a_node_gets_what_the_others_leave_and_at_least_an_equal_part() {
        assert_eq!(fair_share(900, &[]), 900);
        assert_eq!(fair_share(900, &[10, 90]), 800);
        assert_eq!(fair_share(900, &[u64::MAX, 100]), 400);
        assert_eq!(fair_share(900, &[u64::MAX, 800]), 300);
    }
}
