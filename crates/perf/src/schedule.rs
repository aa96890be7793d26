//! When messages are due: an open-loop schedule that does not wait for the broker, so that a stall shows in the latency of
//! every message that was due in it.

use crate::{
    poisson::Poisson,
    units::{float, whole},
};

/// The shortest time between two wake-ups of a publisher. Messages that follow each other faster are due in groups.
/// Unit: nanoseconds.
const GROUP_NS: f64 = 200_000.0;

/// The schedule of one publisher. It only moves forward: no call may ask for an earlier message or time than the one before.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Schedule {
    first_ns: u64,
    /// The time between two messages, or its mean.
    interval_ns: f64,
    /// `None` with equal intervals.
    random: Option<Poisson>,
}

impl Schedule {
    /// Makes a schedule that starts at `first_ns`, with `rate` messages per second, which must be positive.
    pub(crate) fn new(first_ns: u64, rate: f64) -> Self {
        Schedule { first_ns, interval_ns: 1e9 / rate, random: None }
    }

    /// As [`Schedule::new`], with random intervals. Equal seeds give equal times.
    pub(crate) fn random(first_ns: u64, rate: f64, seed: u16) -> Self {
        Schedule { random: Some(Poisson::new(seed)), ..Schedule::new(first_ns, rate) }
    }

    /// When the message of that number, from zero, is due.
    #[inline]
    pub(crate) fn due_ns(&mut self, number: u64) -> u64 {
        let intervals = self.random.as_mut().map_or_else(|| float(number), |random| random.time_of(number));
        let after = intervals * self.interval_ns;
        let after = if self.interval_ns < GROUP_NS { (after / GROUP_NS).ceil() * GROUP_NS } else { after };
        self.first_ns.saturating_add(whole(after))
    }

    /// When the first wake-up after `now_ns` is due. There is one for each message, or for each group.
    pub(crate) fn wake_after_ns(&mut self, now_ns: u64) -> u64 {
        let step_ns = self.interval_ns.max(GROUP_NS);
        let at_ns = |steps: f64| self.first_ns.saturating_add(whole(steps * step_ns));
        match &mut self.random {
            Some(random) if self.interval_ns >= GROUP_NS => at_ns(random.find(|time| at_ns(time) > now_ns)),
            _ => {
                let passed_ns = now_ns.checked_sub(self.first_ns);
                at_ns(passed_ns.map_or(0.0, |passed_ns| (float(passed_ns) / step_ns).floor() + 1.0))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_are_due_at_equal_distances() {
        let mut schedule = Schedule::new(1_000, 1_000.0);
        assert_eq!((0..3).map(|number| schedule.due_ns(number)).collect::<Vec<_>>(), [1_000, 1_001_000, 2_001_000]);
    }

    #[test]
    fn what_is_due_in_ages_is_not_due_now() {
        let mut schedule = Schedule::new(1_000, 1e-300);
        assert_eq!(
            (schedule.due_ns(0), schedule.due_ns(1), schedule.wake_after_ns(1_000)),
            (1_000, u64::MAX, u64::MAX)
        );
    }

    #[test]
    fn fast_schedules_keep_their_rate_in_groups() {
        let mut schedule = Schedule::new(0, 50_000.0);
        let due: Vec<u64> = (0..=20).map(|number| schedule.due_ns(number)).collect();
        assert_eq!(due[0], 0);
        assert!(due[1..=10].iter().all(|due| *due == 200_000), "{due:?}");
        assert!(due[11..].iter().all(|due| *due == 400_000), "{due:?}");
    }

    #[test]
    fn a_wake_up_follows_now_within_one_interval_or_group() {
        for (rate, step_ns) in [(0.5, 2_000_000_000), (1_000.0, 1_000_000), (50_000.0, 200_000)] {
            let mut schedule = Schedule::new(5_000, rate);
            assert_eq!(schedule.wake_after_ns(0), 5_000);
            for now in [5_000, 123_456_789, 9_876_543_210] {
                let next = schedule.wake_after_ns(now);
                assert!((now + 1..=now + step_ns).contains(&next), "{next} after {now}");
                assert_eq!((next - 5_000) % step_ns, 0);
            }
        }
    }

    #[test]
    fn each_message_at_a_random_time_has_a_wake_up_at_that_time() {
        for rate in [5.0, 50_000.0] {
            let mut publisher = Schedule::random(5_000, rate, 7);
            let (mut pacer, mut wake_ns) = (publisher, 0);
            for number in 0..1_000 {
                let due_ns = publisher.due_ns(number);
                while wake_ns < due_ns {
                    wake_ns = pacer.wake_after_ns(wake_ns);
                }
                assert_eq!(wake_ns, due_ns, "message {number} at {rate} a second");
            }
            let seconds = float(wake_ns - 5_000) / 1e9;
            assert!((900.0..1_100.0).contains(&(seconds * rate)), "{seconds} s at {rate} a second");
        }
    }
}
