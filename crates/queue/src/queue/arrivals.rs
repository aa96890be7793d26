//! The times at which a queue's messages became ready, kept as a few marks instead of one time for each.

use types::Timestamp;

use super::{Queue, Work};
use crate::{
    format::Rule,
    frozen::{ARRIVAL_AGE_PARTS, ARRIVAL_INTERVAL_MS, ARRIVALS_THINNED_EVERY},
    held::Taken,
    lanes::Lanes,
};

#[derive(Clone, Debug, Default)]
pub(crate) struct Arrivals {
    /// The time of the messages before the first mark; zero if they came before data format 4.
    pub(crate) first: Timestamp,
    /// A position, and the time of the messages from there on. Ascending.
    #[expect(clippy::box_collection, reason = "most queues have none, and their size counts")]
    pub(crate) marks: Option<Box<Vec<(u64, Timestamp)>>>,
}

impl Queue {
    /// Returns the oldest message that is ready or unacknowledged. Only each consumer's earliest delivery is looked at.
    pub(crate) fn oldest(&self) -> Option<Taken> {
        let held =
            self.consumers.iter().filter_map(|consumer| consumer.held.iter().next()).map(|(_, message)| *message);
        held.chain(self.all_lanes().filter_map(Lanes::oldest)).min_by_key(|message| message.position)
    }

    /// Returns when the message at a position first became ready.
    pub(crate) fn arrival_of(&self, position: u64) -> Option<Timestamp> {
        let marks = self.arrivals.marks.as_deref().map_or(&[][..], Vec::as_slice);
        let before = &marks[..marks.partition_point(|(first, _)| *first <= position)];
        let time = before.last().map_or(self.arrivals.first, |(_, time)| *time);
        (time.0 > 0).then_some(time)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.ready() + self.unacked == 0 && self.delayed.is_none() && self.declined.is_none()
    }

    /// To be called before messages are added.
    #[inline]
    pub(super) fn note_arrival(&mut self, work: &Work<'_>) {
        if !work.format.has(Rule::ArrivalTimes) {
            return;
        }
        if self.is_empty() {
            self.arrivals = Arrivals { first: work.now, marks: None };
            return;
        }
        let last = self.arrivals.marks.as_ref().and_then(|marks| marks.last());
        if last.map_or(self.arrivals.first, |(_, time)| *time).plus_ms(ARRIVAL_INTERVAL_MS) <= work.now {
            self.add_mark(work);
        }
    }

    fn add_mark(&mut self, work: &Work<'_>) {
        let marks = self.arrivals.marks.get_or_insert_default();
        marks.pop_if(|(position, _)| *position == self.next_position);
        marks.push((self.next_position, work.now));
        let is_thinned = marks.len().is_multiple_of(ARRIVALS_THINNED_EVERY);
        if is_thinned {
            **marks = thinned(marks, work.now);
        }
        if is_thinned || work.format.has(Rule::LiveArrivalTimes) {
            self.drop_passed_marks();
        }
    }

    /// Drops the marks whose messages have all left.
    fn drop_passed_marks(&mut self) {
        // The search for the oldest message must stay cheap.
        if self.delayed.is_some() || self.behind.is_some() || self.unacked > crate::number::count(crate::PEEKED_MAX) {
            return;
        }
        let unacked = self.unacked_messages();
        let oldest = unacked.chain(self.oldest()).map(|message| message.position).min().unwrap_or(u64::MAX);
        if let Some(marks) = &mut self.arrivals.marks {
            marks.drain(..marks.partition_point(|(position, _)| *position <= oldest).saturating_sub(1));
        }
    }
}

/// Merges the marks that are close for their age. The first and the last of at least two stay.
fn thinned(marks: &[(u64, Timestamp)], now: Timestamp) -> Vec<(u64, Timestamp)> {
    let mut kept = vec![marks[0]];
    for (mark, (_, end)) in marks[1..].iter().zip(&marks[2..]) {
        let (_, start) = kept[kept.len() - 1];
        if end.0.saturating_sub(start.0) > now.0.saturating_sub(end.0) / ARRIVAL_AGE_PARTS {
            kept.push(*mark);
        }
    }
    kept.extend(marks.last());
    kept
}
