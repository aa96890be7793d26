//! Waits for what a test is not told of.

use std::{
    thread,
    time::{Duration, Instant},
};

use anyhow::Result;

/// The pause between two attempts.
const POLL: Duration = Duration::from_millis(40);

/// Repeats an attempt until it succeeds.
///
/// # Errors
/// With the attempt's last error, when `limit` is over.
pub fn until<T>(limit: Duration, mut attempt: impl FnMut() -> Result<T>) -> Result<T> {
    let deadline = Instant::now() + limit;
    loop {
        match attempt() {
            Ok(value) => return Ok(value),
            Err(error) if Instant::now() >= deadline => return Err(error.context(format!("after {limit:?}"))),
            Err(_) => thread::sleep(POLL),
        }
    }
}

#[cfg(test)]
mod tests {
    use anyhow::Context;

    use super::*;

    #[test]
    fn an_attempt_is_repeated_until_it_succeeds_or_the_time_is_over() {
        let mut results = [None, Some(7), None].into_iter();
        let mut attempt = || results.next().flatten().context("not yet");
        assert_eq!(until(Duration::from_hours(1), &mut attempt).unwrap(), 7);
        assert_eq!(format!("{:#}", until(Duration::ZERO, attempt).unwrap_err()), "after 0ns: not yet");
    }
}
