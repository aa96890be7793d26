//! Lets replays give way to publishers. A read at a low priority lasts long when the disk or the processors are fully
//! used, whichever it is. If writers wait then, too, the replays of the node pause.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until};

/// A read causes no pause up to this time for each MiB. A machine with time to spare needs 1 to 10 ms.
const HARMLESS: Duration = Duration::from_millis(15);
/// The pause is this many times the rest, so that replays take a sixteenth of what is short.
const PAUSE_FACTOR: u32 = 16;
/// Replays go on however busy the node is.
const PAUSE_MAX: Duration = Duration::from_millis(500);

/// The time before which no replay of a node begins a read.
#[derive(Debug, Default)]
pub(super) struct Pace(Mutex<Option<Instant>>);

impl Pace {
    /// Waits until the pause is over that stands now.
    pub(super) async fn wait(&self) {
        let end = self.0.lock().filter(|end| *end > Instant::now());
        if let Some(end) = end {
            sleep_until(end).await;
        }
    }

    /// Notes a read of so many MiB at whose end writers have waited. Returns by how much the pause has grown.
    pub(super) fn read_beside_writers(&self, took: Duration, mib: u32) -> Duration {
        let pause = took.saturating_sub(HARMLESS * mib) * PAUSE_FACTOR;
        let (now, mut end) = (Instant::now(), self.0.lock());
        let left = end.map_or(Duration::ZERO, |end| end.saturating_duration_since(now));
        let added = pause.min(PAUSE_MAX.saturating_sub(left));
        *end = Some(now + left + added);
        added
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the pause after reads of these milliseconds and sizes.
    async fn pause_ms(pace: &Pace, reads: &[(u64, u32)]) -> u128 {
        let begin = Instant::now();
        let note = |(ms, mib): &(u64, u32)| pace.read_beside_writers(Duration::from_millis(*ms), *mib);
        let told: Duration = reads.iter().map(note).sum();
        pace.wait().await;
        assert_eq!(told, begin.elapsed());
        told.as_millis()
    }

    #[tokio::test(start_paused = true)]
    async fn only_slow_reads_make_a_pause_and_it_has_a_limit() {
        let pace = Pace::default();
        assert_eq!(pause_ms(&pace, &[]).await, 0);
        assert_eq!(pause_ms(&pace, &[(1, 1), (15, 1), (200, 16)]).await, 0);
        assert_eq!(pause_ms(&pace, &[(16, 1), (1, 1), (17, 1)]).await, 48);
        assert_eq!(pause_ms(&pace, &[(20, 1), (3_600_000, 1), (20, 1)]).await, 500);
        assert_eq!(pause_ms(&pace, &[(1, 1)]).await, 0);
    }
}
