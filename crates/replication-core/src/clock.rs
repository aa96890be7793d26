//! The wall clock. No other module reads it.

use std::{
    fmt,
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use queue::Command;
use types::Timestamp;

/// Returns the current time in milliseconds since the Unix epoch. A clock that is set before 1970 reads as zero.
#[expect(clippy::disallowed_methods, reason = "this is the clock that everything else is told to use")]
pub fn now() -> Timestamp {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Timestamp(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}

/// Converts a duration to milliseconds, saturating.
pub fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// The time by the clocks of all nodes. Its two values differ only while no majority of those clocks agrees.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ClusterTime {
    /// Timers fire by this.
    pub(crate) earliest: Timestamp,
    /// Lifetimes begin by this.
    pub(crate) latest: Timestamp,
}

impl ClusterTime {
    /// Returns the command that tells a group that the two differ.
    pub(crate) fn doubt(self) -> Option<Command> {
        (self.latest > self.earliest).then_some(Command::DoubtClock { latest: self.latest })
    }
}

impl From<Timestamp> for ClusterTime {
    fn from(time: Timestamp) -> Self {
        ClusterTime { earliest: time, latest: time }
    }
}

/// The clock that a node goes by. The default is the clock of its machine.
#[derive(Clone, Default)]
pub struct Clock(Option<Arc<dyn Fn() -> Timestamp + Send + Sync>>);

impl Clock {
    /// Returns a clock that shows what `now` returns.
    pub fn of(now: impl Fn() -> Timestamp + Send + Sync + 'static) -> Self {
        Clock(Some(Arc::new(now)))
    }

    /// Returns the current time of this clock.
    pub fn now(&self) -> Timestamp {
        self.0.as_ref().map_or_else(now, |other| other())
    }
}

impl fmt::Debug for Clock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Clock")
    }
}
