//! The recent values of one figure, for problems that are about its change.

use std::collections::VecDeque;

use crate::json::float;

/// The most values that a trail keeps, apart from the latest.
const POINTS: u64 = 120;
/// A forecast reaches at most this many times as far as the values reach back.
const FORECAST_FACTOR: f64 = 10.0;

/// Times in seconds, each with its value, the oldest first.
#[derive(Debug, Default)]
pub(crate) struct Trail {
    points: VecDeque<(u64, u64)>,
    latest: (u64, u64),
}

impl Trail {
    /// Makes the trail of a counter, which was zero when the process started.
    pub(super) fn of_counter() -> Self {
        Trail { points: VecDeque::from([(0, 0)]), latest: (0, 0) }
    }

    /// Adds a value, and forgets those before the window.
    pub(crate) fn push(&mut self, now_s: u64, value: u64, window_s: u64) {
        self.latest = (now_s, value);
        if self.points.back().is_none_or(|(time, _)| now_s >= time + window_s / POINTS) {
            self.points.push_back(self.latest);
        }
        while self.points.get(1).is_some_and(|(time, _)| time + window_s <= now_s) {
            self.points.pop_front();
        }
    }

    /// Returns the latest value.
    pub(crate) fn value(&self) -> u64 {
        self.latest.1
    }

    /// Returns by how much the value has grown, and in how many seconds.
    pub(crate) fn growth(&self) -> (u64, u64) {
        let (time, value) = self.points.front().copied().unwrap_or(self.latest);
        (self.latest.1.saturating_sub(value), self.latest.0.saturating_sub(time))
    }

    /// Returns the seconds in which the value falls to zero, by a linear fit; `None` if that cannot be foreseen.
    pub(super) fn seconds_left(&self) -> Option<f64> {
        if self.points.len() < 3 {
            return None;
        }
        let points = || self.points.iter().map(|(time, value)| (float(*time), float(*value)));
        let count = points().map(|_| 1.0).sum::<f64>();
        let mean_time = points().map(|(time, _)| time).sum::<f64>() / count;
        let spread: f64 = points().map(|(time, _)| (time - mean_time).powi(2)).sum();
        let slope = points().map(|(time, value)| (time - mean_time) * value).sum::<f64>() / spread;
        let left = float(self.latest.1) / -slope;
        (slope < 0.0 && left <= FORECAST_FACTOR * float(self.growth().1)).then_some(left)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn growth_is_forgotten_after_the_window() {
        let mut trail = Trail::of_counter();
        let growth_at = |now_s| {
            trail.push(now_s, 7, 600);
            trail.growth().0
        };
        assert_eq!([5, 300, 604, 605].map(growth_at), [7, 7, 7, 0]);
    }

    #[test]
    fn only_a_falling_value_runs_out() {
        let left = |values: [u64; 3]| {
            let mut trail = Trail::default();
            (0..).zip(values).for_each(|(at, value)| trail.push(at * 1000, value, 86_400));
            trail.seconds_left().map(f64::round)
        };
        assert_eq!(left([50, 40, 30]), Some(3000.0));
        assert_eq!([left([30, 40, 50]), left([40, 40, 40]), left([9002, 9001, 9000])], [None; 3]);
    }
}
