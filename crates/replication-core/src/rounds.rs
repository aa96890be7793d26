//! The times at which the periodic work of a node is due. All periods count from one moment, so that one wake-up serves all work
//! that is due, and one write to a peer carries what all groups have to say.

use std::time::Duration;

use tokio::time::{Instant, Sleep};

/// The period of work that is done several times a second. It is that of the heartbeats of quiet groups with the default timers.
pub const SHORT: Duration = Duration::from_millis(200);

/// The moment from which the periods of a node count.
#[derive(Clone, Copy, Debug)]
pub struct Rounds(Instant);

impl Rounds {
    /// Counts from now.
    pub(crate) fn begin() -> Self {
        Rounds(Instant::now())
    }

    /// Returns the first whole multiple of `period` after a time.
    pub fn after(self, time: Instant, period: Duration) -> Instant {
        let begun = time.duration_since(self.0).as_nanos() % period.as_nanos().max(1);
        time + period - Duration::from_nanos(u64::try_from(begun).unwrap_or(0))
    }

    /// Waits for the next whole multiple of `period`.
    pub fn next(self, period: Duration) -> Sleep {
        tokio::time::sleep_until(self.after(Instant::now(), period))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn periods_end_together_whenever_the_wait_began() {
        let rounds = Rounds::begin();
        let at = |ms| rounds.0 + Duration::from_millis(ms);
        assert_eq!(rounds.after(at(801), SHORT), at(1000));
        assert_eq!(rounds.after(at(7), Duration::from_secs(1)), at(1000));
        assert_eq!(rounds.after(at(1000), SHORT), at(1200), "no round comes twice");
    }
}
