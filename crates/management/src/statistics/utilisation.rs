//! Samples how often a queue's consumers could take a new message at once.

/// Samples that count: those of one minute.
const SAMPLES_MAX: u8 = 12;

/// The latest samples of a queue since it has had consumers.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Utilisation {
    /// One bit for each sample, the newest lowest: set if no message was waiting.
    bits: u16,
    count: u8,
}

impl Utilisation {
    /// Adds a sample. A message that waits although there are consumers means that all of them are at their prefetch limit.
    pub(crate) fn sample(&mut self, consumers: u32, waiting: u64) {
        *self = if consumers == 0 {
            Utilisation::default()
        } else {
            let bits = ((self.bits << 1) | u16::from(waiting == 0)) & ((1 << SAMPLES_MAX) - 1);
            Utilisation { bits, count: SAMPLES_MAX.min(self.count + 1) }
        };
    }

    /// Returns the fraction of the samples in which no message was waiting; zero without samples.
    pub(crate) fn fraction(self) -> f64 {
        f64::from(self.bits.count_ones()) / f64::from(self.count.max(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_the_share_of_the_last_minute_without_waiting_messages() {
        let mut utilisation = Utilisation::default();
        let mut after = |consumers: u32, waiting: &[u64]| {
            waiting.iter().for_each(|waiting| utilisation.sample(consumers, *waiting));
            utilisation.fraction()
        };
        let fractions =
            [after(1, &[0, 5, 0, 0]), after(1, &[0; 30]), after(1, &[9; 6]), after(0, &[0]), after(1, &[0])];
        assert_eq!(fractions, [0.75, 1.0, 0.5, 0.0, 1.0]);
    }
}
