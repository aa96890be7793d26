//! `?msg_rates_age=600&msg_rates_incr=5`: which samples of the past an answer shows.

/// Most samples of one figure in an answer, as in RabbitMQ.
const SAMPLES_MAX: u64 = 500;

/// The samples that are wanted, by kind of figure.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Ranges {
    /// Of queues' lengths.
    pub(crate) lengths: Option<Range>,
    /// Of `message_stats`.
    pub(crate) msg_rates: Option<Range>,
    /// Of connections' bytes.
    pub(crate) data_rates: Option<Range>,
    /// Of a node's figures.
    pub(crate) node_stats: Option<Range>,
}

/// Samples of the last `age` seconds, one each `increment` seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Range {
    pub(crate) age: u64,
    pub(crate) increment: u64,
}

impl Ranges {
    /// Reads the parameters of a query.
    ///
    /// # Errors
    /// When a range has no samples, or too many.
    pub(crate) fn read<'a>(get: impl Fn(&str) -> Option<&'a str>) -> Result<Self, String> {
        let range = |kind: &str| {
            let number = |what: &str| get(&format!("{kind}_{what}")).and_then(|text| text.parse::<i64>().ok());
            let (Some(age), Some(increment)) = (number("age"), number("incr")) else { return Ok(None) };
            let positive = |number: i64| u64::try_from(number).ok().filter(|number| *number > 0);
            match (positive(age), positive(increment)) {
                (Some(age), Some(increment)) if age / increment <= SAMPLES_MAX => Ok(Some(Range { age, increment })),
                _ => Err(format!("Invalid range parameters: age {age}, incr {increment}")),
            }
        };
        Ok(Ranges {
            lengths: range("lengths")?,
            msg_rates: range("msg_rates")?,
            data_rates: range("data_rates")?,
            node_stats: range("node_stats")?,
        })
    }

    /// Returns the largest number of samples that is wanted of any figure.
    pub(crate) fn samples_max(&self) -> u64 {
        let ranges = [self.lengths, self.msg_rates, self.data_rates, self.node_stats];
        ranges.into_iter().flatten().map(|range| range.age / range.increment + 1).max().unwrap_or(0)
    }
}

impl Range {
    /// Returns the times of the samples, newest first, given the present. Unit: seconds since 1970.
    pub(crate) fn times(self, now: u64) -> impl Iterator<Item = u64> {
        let last = now - now % self.increment;
        (0..=self.age / self.increment).map(move |back| last.saturating_sub(back * self.increment))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &'static str) -> Result<Ranges, String> {
        Ranges::read(|key| text.split('&').find_map(|pair| pair.strip_prefix(key)?.strip_prefix('=')))
    }

    #[test]
    fn a_range_needs_both_parameters_and_few_samples() {
        let range = Range { age: 60, increment: 5 };
        assert_eq!(read("lengths_age=60&lengths_incr=5").unwrap().lengths, Some(range));
        assert_eq!(read("lengths_age=60").unwrap(), Ranges::default());
        assert!(read("msg_rates_age=60&msg_rates_incr=0").is_err());
        assert!(read("msg_rates_age=5010&msg_rates_incr=10").is_err());
        assert_eq!(range.times(1003).take(3).collect::<Vec<_>>(), [1000, 995, 990]);
        assert_eq!(range.times(1003).count(), 13);
    }
}
