//! Reports the progress of a long command on standard error, and formats sizes and times for such reports.

use std::{
    io::{self, IsTerminal},
    time::{Duration, Instant},
};

use time::{OffsetDateTime, format_description::well_known::Rfc3339};

/// Rewrites one line on a terminal, and elsewhere adds a line now and then.
#[derive(Debug)]
pub struct Progress {
    begin: Instant,
    shown_at: Instant,
    is_terminal: bool,
}

impl Progress {
    /// Starts to measure.
    pub fn start() -> Self {
        let begin = Instant::now();
        Progress { begin, shown_at: begin, is_terminal: io::stderr().is_terminal() }
    }

    /// Reports, if that is due, that `done` of `total` parts with so many bytes are done. A total of zero is unknown.
    pub fn update(&mut self, bytes: u64, done: u64, total: u64) {
        self.report(|progress| {
            let percent = done.saturating_mul(100).checked_div(total).map(|percent| format!("{percent:>3} %  "));
            percent.unwrap_or_default() + &progress.summary(bytes)
        });
    }

    /// Prints a line, if that is due.
    pub(crate) fn report(&mut self, line: impl FnOnce(&Self) -> String) {
        if self.shown_at.elapsed() < Duration::from_millis(if self.is_terminal { 250 } else { 10_000 }) {
            return;
        }
        self.shown_at = Instant::now();
        eprint!("{:<57}{}", line(self), if self.is_terminal { '\r' } else { '\n' });
    }

    /// Returns the size, the time and the rate.
    pub fn summary(&self, bytes: u64) -> String {
        let elapsed = self.begin.elapsed();
        let rate = u64::try_from(u128::from(bytes) * 1000 / elapsed.as_millis().max(1)).unwrap_or(u64::MAX);
        format!("{} in {:.1} s ({}/s)", size(bytes), elapsed.as_secs_f64(), size(rate))
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if self.is_terminal && self.shown_at > self.begin {
            eprint!("{:60}\r", "");
        }
    }
}

/// Returns a number of bytes with its unit.
pub fn size(bytes: u64) -> String {
    crate::bytes::shown(&bytes.into())
}

/// Reads a time as [`utc`] writes it, or with another offset.
///
/// # Errors
/// When it is not in the form of RFC 3339, or before 1970.
pub fn parse_utc(text: &str) -> Result<u64, &'static str> {
    let time = OffsetDateTime::parse(text, &Rfc3339).ok();
    let time_ms = time.and_then(|time| u64::try_from(time.unix_timestamp_nanos() / 1_000_000).ok());
    time_ms.ok_or("expected a time such as 2030-01-31T23:59:59Z")
}

/// Returns milliseconds since 1970 as in `2030-01-31T23:59:59.123Z`, which names one round exactly.
pub fn exact_utc(time_ms: u64) -> String {
    utc(time_ms).replace('Z', &format!(".{:03}Z", time_ms % 1000))
}

/// Returns milliseconds since 1970 as in `2030-01-31T23:59:59Z`.
pub fn utc(time_ms: u64) -> String {
    let time =
        OffsetDateTime::from_unix_timestamp((time_ms / 1000).cast_signed()).unwrap_or(OffsetDateTime::UNIX_EPOCH);
    format!("{}T{:02}:{:02}:{:02}Z", time.date(), time.hour(), time.minute(), time.second())
}
