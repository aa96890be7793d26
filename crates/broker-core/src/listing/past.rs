//! The past of what somebody looks at. Of everything else only the present is kept.

use std::collections::VecDeque;

use types::Timestamp;

/// Most samples of one thing: of ten minutes, when one is taken every five seconds.
const SAMPLES_MAX: usize = 121;

/// How long the past is kept after somebody has looked at it. Unit: milliseconds.
const KEPT_MS: u64 = 10 * 60 * 1000;

/// Figures of the past, oldest first.
#[derive(Debug)]
pub(super) struct Past<T> {
    looked_at: Option<Timestamp>,
    samples: VecDeque<(Timestamp, T)>,
}

impl<T> Default for Past<T> {
    fn default() -> Self {
        Past { looked_at: None, samples: VecDeque::new() }
    }
}

impl<T: Copy> Past<T> {
    /// Returns the samples, and keeps more from now on. The first who looks sees the present alone.
    pub(super) fn look(&mut self, now: Timestamp, present: T) -> Vec<(Timestamp, T)> {
        if self.looked_at.replace(now).is_none() {
            self.samples.push_back((now, present));
        }
        self.samples.iter().copied().collect()
    }

    /// Takes a sample, if anybody has looked lately. Returns whether that is so.
    pub(super) fn take(&mut self, now: Timestamp, present: T) -> bool {
        if self.looked_at.is_none_or(|at| now.0.saturating_sub(at.0) > KEPT_MS) {
            *self = Past::default();
            return false;
        }
        if self.samples.len() == SAMPLES_MAX {
            self.samples.pop_front();
        }
        self.samples.push_back((now, present));
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_past_is_kept_while_somebody_looks_and_in_bounds() {
        let mut past = Past::default();
        assert!(!past.take(Timestamp(1000), 1));
        assert_eq!(past.look(Timestamp(2000), 2), [(Timestamp(2000), 2)]);
        assert!(past.take(Timestamp(5000), 3));
        assert_eq!(past.look(Timestamp(6000), 9), [(Timestamp(2000), 2), (Timestamp(5000), 3)]);
        (0..500).for_each(|second| assert!(past.take(Timestamp(7000 + second * 1000), 4)));
        assert_eq!(past.look(Timestamp(600_000), 4).len(), SAMPLES_MAX);
        assert!(!past.take(Timestamp(600_000 + KEPT_MS + 1), 4));
        assert!(past.samples.is_empty());
    }
}
