//! Slows down recoveries that repeat: a disk that fails again and again must not keep the other nodes copying.
//!
//! The file `recoveries` in the data directory has the time of each, in milliseconds since the Unix epoch, one per line.

use std::{fs, io, path::Path, time::Duration};

use anyhow::Context;
use types::Timestamp;

const FILE: &str = "recoveries";
/// A recovery counts for this long. Unit: milliseconds.
const WINDOW_MS: u64 = 24 * 3600 * 1000;
/// The time between the first recovery and the second. It grows fourfold with each further one, up to 256 minutes.
const FIRST_PAUSE: Duration = Duration::from_secs(60);
const GROWTHS_MAX: usize = 4;

/// Returns how long the next recovery has to wait.
pub(super) fn delay(data_dir: &Path, now: Timestamp) -> Duration {
    let recent = recent(data_dir, now);
    let Some(last) = recent.iter().max() else { return Duration::ZERO };
    let pause = (1..recent.len()).take(GROWTHS_MAX).fold(FIRST_PAUSE, |pause, _| pause * 4);
    pause.saturating_sub(Duration::from_millis(now.0.saturating_sub(*last)))
}

/// Records a recovery.
///
/// # Errors
/// When the file cannot be written.
pub(super) fn record(data_dir: &Path, now: Timestamp) -> anyhow::Result<()> {
    let lines: Vec<String> = recent(data_dir, now).into_iter().chain([now.0]).map(|at| format!("{at}\n")).collect();
    let file = data_dir.join(FILE);
    storage::damage::write_note(&file, &lines.concat()).with_context(|| format!("cannot write {}", file.display()))
}

/// Reads the times that still count. A damaged file only shortens the wait.
fn recent(data_dir: &Path, now: Timestamp) -> Vec<u64> {
    let bytes = fs::read(data_dir.join(FILE)).unwrap_or_else(|error| {
        if error.kind() != io::ErrorKind::NotFound {
            tracing::warn!(%error, "cannot read the times of earlier recoveries");
        }
        Vec::new()
    });
    let text = String::from_utf8_lossy(&bytes);
    let times = text.trim_start_matches('\u{feff}').split_whitespace().filter_map(|time| time.parse::<u64>().ok());
    times.filter(|at| at.abs_diff(now.0) < WINDOW_MS).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wait_grows_with_each_recovery_of_a_day() {
        let folder = tempfile::tempdir().unwrap();
        let (mut now, mut minutes) = (Timestamp(10 * WINDOW_MS), Vec::new());
        for _ in 0..7 {
            let delay = delay(folder.path(), now);
            minutes.push(delay.as_secs() / 60);
            now = now.plus_ms(delay.as_secs() * 1000);
            record(folder.path(), now).unwrap();
        }
        assert_eq!(minutes, [0, 1, 4, 16, 64, 256, 256]);
        assert_eq!(
            delay(folder.path(), now.plus_ms(255 * 60_000)),
            FIRST_PAUSE,
            "a restart does not begin the wait again"
        );
        assert_eq!(delay(folder.path(), now.plus_ms(WINDOW_MS)), Duration::ZERO);
        assert_eq!(delay(folder.path(), Timestamp(0)), Duration::ZERO, "the clock was set back");
    }
}
