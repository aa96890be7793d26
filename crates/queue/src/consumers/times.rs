//! How long consumers have held their messages, for those that may do so only for a time.

use std::collections::{BTreeSet, VecDeque};

use types::Timestamp;

use super::{Consumer, Consumers};
use crate::machine::NEVER;

/// When a consumer was given its messages. Each mark is a delivery number and the time at which it and those after it
/// were delivered, up to the next mark.
#[derive(Clone, Debug)]
pub(crate) struct Times {
    pub(crate) marks: VecDeque<(u64, Timestamp)>,
    /// The time under which the consumer is in the index of timeouts; [`NEVER`] when it is not there. Settling only
    /// postpones a timeout, so the index is corrected when it is read, and not with each acknowledgement.
    listed_at: Timestamp,
}

impl Default for Times {
    fn default() -> Self {
        Times { marks: VecDeque::new(), listed_at: NEVER }
    }
}

impl Consumer {
    /// Notes that the consumer is given messages from its next delivery number on. Returns when it will have held them
    /// for too long.
    fn mark_time(&mut self, now: Timestamp) -> Timestamp {
        let (Some(times), Some(timeout_ms)) = (&mut self.times, self.options.timeout_ms) else { return NEVER };
        let oldest = self.held.first().unwrap_or_else(|| self.held.next_seq());
        while times.marks.get(1).is_some_and(|(seq, _)| *seq <= oldest) {
            times.marks.pop_front();
        }
        // The last mark may be by a later clock. It then stands for these messages too.
        if times.marks.back().is_none_or(|(_, at)| *at < now) {
            times.marks.push_back((self.held.next_seq(), now));
        }
        now.plus_ms(timeout_ms.max(1))
    }

    /// When the consumer will have held its oldest message for too long.
    pub(super) fn timeout_at(&self) -> Timestamp {
        let Some(timeout_ms) = self.options.timeout_ms else { return NEVER };
        let Some(oldest) = self.held.first().filter(|_| self.attached) else { return NEVER };
        self.delivered_at(oldest).map_or(NEVER, |at| at.plus_ms(timeout_ms.max(1)))
    }

    /// When a held message was delivered; `None` if the consumer has no timeout.
    pub(crate) fn delivered_at(&self, seq: u64) -> Option<Timestamp> {
        let marks = &self.times.as_ref()?.marks;
        marks.range(..marks.partition_point(|(first, _)| *first <= seq)).next_back().map(|(_, at)| *at)
    }

    fn listed_at(&self) -> Timestamp {
        self.times.as_ref().map_or(NEVER, |times| times.listed_at)
    }
}

impl Consumers {
    /// Notes that a consumer is given messages from its next delivery number on. Returns when it will have held them
    /// for too long.
    pub(crate) fn mark_time(&mut self, slot: u32, now: Timestamp) -> Timestamp {
        let consumer = self.get_mut(slot);
        let timeout_at = consumer.mark_time(now);
        if timeout_at < consumer.listed_at() {
            self.list_timeout(slot, timeout_at);
        }
        timeout_at
    }

    /// When the first of the consumers will have held a message for too long. After [`Consumers::refresh_timeouts`]
    /// it looks at one consumer.
    pub(crate) fn next_timeout(&self) -> Timestamp {
        let mut first = NEVER;
        for (listed_at, slot) in self.timeouts() {
            if listed_at >= first {
                break;
            }
            first = first.min(self.get(slot).timeout_at());
        }
        first
    }

    /// The slots of the consumers that have held a message for too long, by key.
    pub(crate) fn timed_out(&self, now: Timestamp) -> Vec<u32> {
        let listed = self.timeouts().take_while(|(listed_at, _)| *listed_at <= now).map(|(_, slot)| slot);
        let mut slots: Vec<u32> = listed.filter(|slot| self.get(*slot).timeout_at() <= now).collect();
        slots.sort_unstable_by_key(|slot| self.get(*slot).key);
        slots
    }

    /// Corrects the index of timeouts from its start, until its first time is a real timeout.
    pub(crate) fn refresh_timeouts(&mut self) {
        while let Some(&(listed_at, slot)) = self.indexes.as_ref().and_then(|indexes| indexes.timeouts.first())
            && let timeout_at = self.get(slot).timeout_at()
            && timeout_at != listed_at
        {
            self.list_timeout(slot, timeout_at);
        }
    }

    /// Moves a consumer in the index of timeouts; [`NEVER`] takes it out.
    pub(super) fn list_timeout(&mut self, slot: u32, at: Timestamp) {
        let Some(times) = &mut self.get_mut(slot).times else { return };
        let before = std::mem::replace(&mut times.listed_at, at);
        if before != at {
            let timeouts = &mut self.indexes.get_or_insert_default().timeouts;
            timeouts.remove(&(before, slot));
            timeouts.extend((at != NEVER).then_some((at, slot)));
        }
    }

    /// Checks that the index of timeouts has each consumer early enough, and nothing else.
    pub(super) fn check_timeouts(&self) -> Result<(), String> {
        let listed = self.by_key.values().map(|slot| (self.get(*slot).listed_at(), *slot));
        let listed: BTreeSet<_> = listed.filter(|(at, _)| *at != NEVER).collect();
        let is_in_time = self.iter().all(|consumer| consumer.listed_at() <= consumer.timeout_at());
        if is_in_time && self.timeouts().eq(listed) {
            Ok(())
        } else {
            Err("a timeout is not listed in time".to_owned())
        }
    }

    fn timeouts(&self) -> impl Iterator<Item = (Timestamp, u32)> + '_ {
        self.indexes.iter().flat_map(|indexes| &indexes.timeouts).copied()
    }
}
