//! Lets readers read and pause in turns, and compares what a publisher gets done in each. Phases that follow each other
//! meet the same disk and the same neighbours, which two runs do not.

use std::{cell::Cell, fmt, time::Duration};

use tokio::time::{Instant, sleep_until};

use crate::units::{count, float};

/// Phases of equal length. Readers read in one of each pair, and pause in the other.
#[derive(Clone, Copy, Debug)]
pub(super) struct Phases {
    begin: Instant,
    length: Duration,
}

/// The messages that were confirmed in each turn.
#[derive(Debug, Default)]
pub(super) struct Tally(Vec<u32>);

/// A publisher's rate while readers read, against its rate while they pause.
#[derive(Debug, PartialEq, serde::Serialize)]
pub(super) struct Comparison {
    pairs: usize,
    per_second_beside_readers: f64,
    per_second_alone: f64,
    ratio: f64,
    /// Two standard errors of the ratio.
    margin: f64,
}

impl fmt::Display for Comparison {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Comparison { pairs, per_second_beside_readers: beside, per_second_alone: alone, ratio, margin } = self;
        write!(f, "publisher in {pairs} pairs of turns: {beside:.0} beside the readers, {alone:.0} alone; ")?;
        write!(f, "ratio {ratio:.3} +- {margin:.3}")
    }
}

impl Phases {
    pub(super) fn from_now(length: Duration) -> Self {
        Phases { begin: Instant::now(), length }
    }

    /// Waits until readers may read.
    pub(super) async fn reading(self) {
        while let Some(turn) = Some(self.at(self.begin.elapsed()).0).filter(|turn| !is_read(*turn)) {
            sleep_until(self.begin + self.length * (turn + 1)).await;
        }
    }

    /// Returns the part of the time since the first turn in which readers have read.
    pub(super) fn time_read(self, elapsed: Duration) -> Duration {
        let (turn, into) = self.at(elapsed);
        let whole: Duration = (0..turn).filter(|turn| is_read(*turn)).map(|_| self.length).sum();
        whole + if is_read(turn) { into } else { Duration::ZERO }
    }

    /// Notes at the end of each turn how far `confirmed` has grown. Never ends.
    pub(super) async fn tally(self, confirmed: &Cell<u32>, tally: &mut Tally) {
        let (mut end, mut before) = (self.begin, 0);
        loop {
            end += self.length;
            sleep_until(end).await;
            tally.0.push(confirmed.get() - before);
            before = confirmed.get();
        }
    }

    /// Returns `None` with fewer than two whole pairs of turns, or when nothing was confirmed in the pauses.
    pub(super) fn compare(self, tally: &Tally) -> Option<Comparison> {
        let read_first = |(&[a, b], first): (&[u32; 2], u32)| if is_read(first) { [a, b] } else { [b, a] };
        let pairs: Vec<_> = tally.0.as_chunks().0.iter().zip((0..).step_by(2)).map(read_first).collect();
        let number = float(count(pairs.len()));
        let mean = |side: usize| pairs.iter().map(|pair| f64::from(pair[side])).sum::<f64>() / number;
        let (beside, alone) = (mean(0), mean(1));
        (pairs.len() >= 2 && alone > 0.0).then(|| {
            let ratio = beside / alone;
            let squares = pairs.iter().map(|[beside, alone]| (f64::from(*beside) - ratio * f64::from(*alone)).powi(2));
            let error = (squares.sum::<f64>() / (number - 1.0) / number).sqrt() / alone;
            Comparison {
                pairs: pairs.len(),
                per_second_beside_readers: beside / self.length.as_secs_f64(),
                per_second_alone: alone / self.length.as_secs_f64(),
                ratio,
                margin: 2.0 * error,
            }
        })
    }

    /// Returns the number of the turn at that time, and how long it has lasted.
    fn at(self, elapsed: Duration) -> (u32, Duration) {
        let turn = u32::try_from(elapsed.as_nanos() / self.length.as_nanos()).unwrap_or(u32::MAX);
        (turn, elapsed.saturating_sub(self.length * turn))
    }
}

/// The Thue-Morse sequence has no period, so flushes and other regular work do not keep falling into one kind of turn.
fn is_read(turn: u32) -> bool {
    turn.count_ones().is_multiple_of(2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_do_not_count_as_time_read() {
        let turns = Phases::from_now(Duration::from_secs(2));
        let read = [0, 1, 2, 3, 4, 5, 7].map(|s| turns.time_read(Duration::from_secs(s)).as_secs());
        assert_eq!(read, [0, 1, 2, 2, 2, 2, 3]);
    }

    #[test]
    fn whole_pairs_of_turns_are_compared() {
        let turns = Phases::from_now(Duration::from_secs(2));
        let expected =
            Comparison { pairs: 2, per_second_beside_readers: 96.0, per_second_alone: 128.0, ratio: 0.75, margin: 0.5 };
        assert_eq!(turns.compare(&Tally(vec![256, 256, 256, 128, 9])), Some(expected));
        assert_eq!(turns.compare(&Tally(vec![128, 256, 9])), None);
        assert_eq!(turns.compare(&Tally(vec![1, 0, 0, 1])), None);
    }
}
