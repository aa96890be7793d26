//! Waits for conditions while nodes restart by themselves, and tells a passing failure from a broken promise.

use std::{fmt, time::Duration};

use anyhow::Result;

/// The time in which a condition must come to hold. It is shorter than the minute for which a node puts off a second
/// recovery, since one fault must not need two.
const TIMEOUT: Duration = Duration::from_secs(50);

/// A failure that no later attempt can make good.
#[derive(Debug)]
struct Violation(String);

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Violation {}

/// Fails unless the condition holds, with an error after which [`eventually`] makes no further attempt.
pub(super) fn require(holds: bool, failure: impl FnOnce() -> String) -> Result<()> {
    if holds { Ok(()) } else { Err(Violation(failure()).into()) }
}

/// Repeats an attempt until it succeeds. Returns its error if that is from [`require`], or once the time is over.
pub(crate) fn eventually<T>(mut attempt: impl FnMut() -> Result<T>) -> Result<T> {
    harness::until(TIMEOUT, || match attempt() {
        Err(error) if !error.is::<Violation>() => Err(error),
        result => Ok(result),
    })?
}

#[cfg(test)]
mod tests {
    use anyhow::{Context, ensure};

    use super::*;

    #[test]
    fn an_attempt_is_repeated_after_an_error_but_not_after_a_violation() {
        let mut attempts = 0;
        let result = eventually(|| {
            attempts += 1;
            ensure!(attempts > 1, "not yet");
            require(attempts > 2, || "wrong".to_owned()).context("reading")
        });
        assert_eq!(format!("{:#}", result.unwrap_err()), "reading: wrong");
    }
}
