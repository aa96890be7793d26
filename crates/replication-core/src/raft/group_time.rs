//! The time of a group on the node that leads it. It follows this node's clock, held near the others'
//! ([`Health::time`](crate::peers::health::Health::time)).
//!
//! When the group's time is ahead of that clock, it does not stand still until the clock has caught up, but goes
//! slower.

use parking_lot::Mutex;
use tokio::time::Instant;
use types::Timestamp;

use crate::clock::millis;

/// Divides the pace of a time that is ahead. Whatever is due meanwhile comes late, but it does come, and the clock
/// catches up.
const SLOWER: u64 = 2;

/// One group's time.
#[derive(Debug, Default)]
pub(crate) struct GroupTime {
    /// The latest time that was taken from the clock or from an earlier leader, and when that was.
    anchor: Mutex<Option<(Instant, Timestamp)>>,
}

impl GroupTime {
    /// Sets the group's time to that of the last entry, whatever the clock says: an earlier leader has stamped it.
    pub(crate) fn start(&self, time: Timestamp) {
        *self.anchor.lock() = Some((Instant::now(), time));
    }

    /// Returns the group's time now, where `clock` is the time of this node's clock.
    pub(crate) fn read(&self, clock: Timestamp) -> Timestamp {
        self.read_at(Instant::now(), clock)
    }

    fn read_at(&self, now: Instant, clock: Timestamp) -> Timestamp {
        let mut anchor = self.anchor.lock();
        let ahead = anchor.map_or(clock, |(at, time)| time.plus_ms(millis(now.duration_since(at)) / SLOWER));
        if clock >= ahead {
            *anchor = Some((now, clock));
        }
        clock.max(ahead)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const NOON: Timestamp = Timestamp(43_200_000);

    /// Readings so many milliseconds after the first, of a clock that is so many milliseconds past noon.
    fn read(time: &GroupTime, readings: &[(u64, u64)]) -> Vec<u64> {
        let first = Instant::now();
        let read = |(passed, clock): &(u64, u64)| {
            time.read_at(first + Duration::from_millis(*passed), NOON.plus_ms(*clock)).0 - NOON.0
        };
        readings.iter().map(read).collect()
    }

    #[test]
    fn a_clock_that_goes_on_or_jumps_ahead_is_the_time() {
        assert_eq!(read(&GroupTime::default(), &[(0, 0), (10, 10), (11, 5000), (12, 5001)]), [0, 10, 5000, 5001]);
    }

    #[test]
    fn a_clock_that_is_set_back_slows_the_time_down_until_it_has_caught_up() {
        let readings = [(0, 60_000), (1, 0), (1000, 999), (120_000, 119_999), (120_010, 120_009)];
        let time = read(&GroupTime::default(), &readings);
        assert_eq!(time, [60_000, 60_000, 60_500, 120_000, 120_009], "nothing is lost by looking often");
    }

    #[tokio::test(start_paused = true)]
    async fn a_leader_goes_on_from_where_the_group_is() {
        let time = GroupTime::default();
        time.start(NOON.plus_ms(2000));
        assert_eq!(read(&time, &[(1000, 0), (5000, 5000)]), [2500, 5000]);
    }
}
