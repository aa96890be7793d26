//! The clock of connections: milliseconds since the process began, which never jump.

use std::sync::OnceLock;

use tokio::time::{Duration, Instant};
use types::Timestamp;

fn origin() -> Instant {
    static ORIGIN: OnceLock<Instant> = OnceLock::new();
    *ORIGIN.get_or_init(Instant::now)
}

/// The current time of this clock.
pub(crate) fn now() -> Timestamp {
    let elapsed = Instant::now().saturating_duration_since(origin()).as_millis();
    Timestamp(u64::try_from(elapsed).unwrap_or(u64::MAX))
}

/// Converts a timestamp of this clock to an instant.
pub(crate) fn instant(at: Timestamp) -> Instant {
    origin() + Duration::from_millis(at.0)
}

/// Returns the first whole second of this clock after an instant.
pub(crate) fn whole_second_after(at: Instant) -> Instant {
    origin() + Duration::from_secs(at.saturating_duration_since(origin()).as_secs() + 1)
}
