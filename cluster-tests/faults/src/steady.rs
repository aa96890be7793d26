//! Waits for a state that one reading cannot prove, such as a gauge that each node refreshes at its own time.

use std::{
    thread,
    time::{Duration, Instant},
};

use anyhow::Result;

use crate::stage::POLL;

/// Repeats a check until it has passed without interruption for `period`. A failure after `timeout` is returned.
pub(crate) fn wait(timeout: Duration, period: Duration, check: impl Fn() -> Result<()>) -> Result<()> {
    let begun = Instant::now();
    judge(timeout, period, || {
        thread::sleep(POLL);
        (begun.elapsed(), check())
    })
}

/// `read` returns the time and the result of the next check.
fn judge(timeout: Duration, period: Duration, mut read: impl FnMut() -> (Duration, Result<()>)) -> Result<()> {
    let mut passing_since = None;
    loop {
        let (now, result) = read();
        match result {
            Ok(()) => {
                let since = *passing_since.get_or_insert(now);
                if now >= since + period {
                    return Ok(());
                }
            }
            Err(error) if now > timeout => return Err(error.context(format!("after {now:.0?}"))),
            Err(_) => passing_since = None,
        }
    }
}

#[cfg(test)]
mod tests {
    use anyhow::anyhow;

    use super::*;

    /// Reads a gauge once a second, and returns the number of readings until it counts as zero.
    fn readings_until_zero(gauge: &[u32]) -> Result<usize> {
        let mut count = 0;
        judge(Duration::from_secs(5), Duration::from_secs(2), || {
            let value = gauge[count];
            count += 1;
            let result = if value == 0 { Ok(()) } else { Err(anyhow!("it is {value}")) };
            (Duration::from_secs(count.try_into().unwrap()), result)
        })?;
        Ok(count)
    }

    #[test]
    fn a_failure_starts_the_period_again() {
        assert_eq!(readings_until_zero(&[0, 0, 0]).unwrap(), 3);
        assert_eq!(readings_until_zero(&[1, 0, 0, 1, 0, 0, 0]).unwrap(), 7);
    }

    #[test]
    fn a_state_that_never_lasts_fails_after_the_timeout() {
        let error = readings_until_zero(&[0, 1, 0, 2, 0, 3]).unwrap_err();
        assert_eq!(format!("{error:#}"), "after 6s: it is 3");
    }
}
