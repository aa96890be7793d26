//! Times on the command line, and waiting with an end.

use std::{
    thread,
    time::{Duration, Instant},
};

/// How often the cluster is asked for something that is waited for.
const ROUND: Duration = Duration::from_millis(500);

/// Reads `240s`, `10min`, `1h`, `500ms`, or a number of seconds.
pub(crate) fn parse(text: &str) -> Result<Duration, String> {
    let digits = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let number: u64 = digits.parse().map_err(|_| format!("'{text}' is not a duration: write it as 240s or 10min"))?;
    let seconds = |factor: u64| Duration::from_secs(number.saturating_mul(factor));
    match text.get(digits.len()..).unwrap_or_default() {
        "ms" => Ok(Duration::from_millis(number)),
        "" | "s" => Ok(seconds(1)),
        "m" | "min" => Ok(seconds(60)),
        "h" => Ok(seconds(3600)),
        unit => Err(format!("'{unit}' is not a unit of time: use ms, s, min or h")),
    }
}

/// Calls `look` twice a second until it returns something, or until the time is up.
pub(crate) fn wait<T>(end: Instant, mut look: impl FnMut() -> Option<T>) -> Option<T> {
    loop {
        if let Some(found) = look() {
            return Some(found);
        }
        let left = end.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return None;
        }
        thread::sleep(ROUND.min(left));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_with_their_units() {
        for (text, seconds) in [("240s", 240), ("240", 240), ("10min", 600), ("5m", 300), ("1h", 3600)] {
            assert_eq!(parse(text), Ok(Duration::from_secs(seconds)), "{text}");
        }
        assert!(parse("soon").is_err() && parse("5 days").is_err() && parse("5d").is_err());
    }

    #[test]
    fn waiting_ends_when_something_is_found_or_the_time_is_up() {
        assert_eq!(wait(Instant::now(), || Some(1)), Some(1));
        assert_eq!(wait::<u8>(Instant::now(), || None), None);
    }
}
