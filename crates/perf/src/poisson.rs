//! Random times at which independent clients act: a Poisson process, whose intervals are exponentially distributed.
//!
//! The times follow from a seed, so that a publisher and the thread that wakes it agree on them without sharing anything, and two
//! brokers get the same load.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use crate::units::float;

/// The bits of a hash that make a random fraction: few enough for a float to hold them, and a half more, exactly.
const FRACTION_BITS: u32 = 48;

/// A position in the series of events. Times count from the start of the series. Unit: mean intervals.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Poisson {
    seed: u16,
    number: u64,
    time: f64,
}

impl Poisson {
    /// Makes a series that stands at its first event.
    pub(crate) fn new(seed: u16) -> Self {
        Poisson { seed, number: 0, time: interval(seed, 0) }
    }

    /// Moves forward to the event of that number, from zero, and returns its time.
    pub(crate) fn time_of(&mut self, number: u64) -> f64 {
        debug_assert!(number >= self.number, "the series only moves forward");
        while self.number < number {
            self.advance();
        }
        self.time
    }

    /// Moves forward to the first event whose time is wanted, which may be the current one, and returns that time.
    pub(crate) fn find(&mut self, is_wanted: impl Fn(f64) -> bool) -> f64 {
        while !is_wanted(self.time) {
            self.advance();
        }
        self.time
    }

    fn advance(&mut self) {
        self.number += 1;
        self.time += interval(self.seed, self.number);
    }
}

/// Returns the time between an event and the one before it, which is above zero.
fn interval(seed: u16, number: u64) -> f64 {
    let bits = BuildHasherDefault::<DefaultHasher>::default().hash_one((seed, number)) >> (u64::BITS - FRACTION_BITS);
    -((float(bits) + 0.5) / float(1 << FRACTION_BITS)).ln()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn times(seed: u16) -> Vec<f64> {
        let mut series = Poisson::new(seed);
        (0..=10_000).map(|number| series.time_of(number)).collect()
    }

    #[test]
    fn intervals_are_exponentially_distributed() {
        let times = times(0);
        let longer_than = |limit: f64| times.windows(2).filter(|pair| pair[1] - pair[0] > limit).count();
        // Of 10,000 intervals, 10,000 / e^limit are expected to be longer than the limit.
        for (limit, expected) in [(0.1, 9_048), (1.0, 3_679), (3.0, 498)] {
            assert!(longer_than(limit).abs_diff(expected) < 200, "{} above {limit}", longer_than(limit));
        }
    }

    #[test]
    fn only_equal_seeds_give_equal_times() {
        assert_eq!(times(1), times(1));
        assert_ne!(times(1), times(2));
    }
}
