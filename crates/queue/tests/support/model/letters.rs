//! The dead letters of a queue of the model.

use std::collections::BTreeMap;

use queue::{DeathReason, ParkCause};
use types::{MessageRef, QueueId, SeqRange};

use super::Message;

/// Messages that died.
#[derive(Clone, Debug, Default)]
pub struct Letters {
    pub made: [u64; 4],
    pub settled: u64,
    pub dropped: u64,
    pub told_up_to: u64,
    pub last_number: u64,
    pub pending: Vec<(u64, Letter)>,
    pub retries: Vec<(u64, Letter)>,
    /// The parked ones that are not being tried, by key.
    pub parked: BTreeMap<u64, Letter>,
    /// The keys of the others, by the numbers of their letters.
    pub tried: BTreeMap<u64, u64>,
    next_try: u64,
    tries_left: usize,
}

/// A message, the reason of its death and when it died.
pub type Letter = (Message, DeathReason, u64);

/// What was told of a letter: queue, number, where it is, why and when it died, failed deliveries.
pub type Told = (QueueId, u64, MessageRef, DeathReason, u64, u32);

impl Letters {
    pub fn all(&self) -> impl Iterator<Item = &Message> {
        let numbered = self.pending.iter().chain(&self.retries).map(|(_, letter)| letter);
        numbered.chain(self.parked.values()).map(|(message, _, _)| message)
    }

    /// Those that count against length limits.
    pub fn deliverable(&self) -> impl Iterator<Item = &Message> {
        let pending = self.pending.iter().filter(|(number, _)| !self.tried.contains_key(number));
        pending.chain(&self.retries).map(|(_, (message, _, _))| message)
    }

    /// The parked ones, with those that are being tried.
    pub fn all_parked(&self) -> Vec<&Message> {
        let tried = self.pending.iter().filter(|(number, _)| self.tried.contains_key(number));
        tried.map(|(_, letter)| letter).chain(self.parked.values()).map(|(message, _, _)| message).collect()
    }

    pub fn park_new(&mut self, key: u64, letter: Letter) {
        self.parked.insert(key, letter);
        self.tries_left += usize::from(self.tries_left > 0);
    }

    pub fn park(&mut self, ranges: &[SeqRange], cause: ParkCause) {
        for (number, letter) in self.take_told(ranges) {
            let Some(key) = self.tried.remove(&number) else {
                self.park_new(number, letter);
                continue;
            };
            self.parked.insert(key, letter);
            if cause.is_refusal() {
                self.tries_left = 0;
            }
        }
    }

    pub fn try_parked(&mut self) {
        self.tries_left = self.all_parked().len();
    }

    /// Returns whether there was one.
    pub fn drop_oldest_parked(&mut self) -> bool {
        let is_dropped = self.parked.pop_first().is_some();
        self.dropped += u64::from(is_dropped);
        self.tries_left = self.tries_left.min(self.all_parked().len());
        is_dropped
    }

    /// What the leader was told of and has not answered.
    pub fn told(&self, id: QueueId) -> Vec<Told> {
        let told = self.pending.iter().filter(|(number, _)| *number <= self.told_up_to);
        told.map(|(number, (message, reason, died_at))| {
            (id, *number, message.reference, *reason, *died_at, message.delivery_count)
        })
        .collect()
    }

    /// Tells of more, up to 256 that have no answer. Their sizes are too small here to matter.
    pub fn tell(&mut self) {
        let on_their_way = self.pending.iter().filter(|(number, _)| *number <= self.told_up_to).count();
        let news = self.pending.iter().map(|(number, _)| *number).filter(|number| *number > self.told_up_to);
        self.told_up_to = news.take(256_usize.saturating_sub(on_their_way)).last().unwrap_or(self.told_up_to);
        while self.tries_left > 0 && self.pending.len() < 256 && !self.parked.is_empty() {
            let key =
                *self.parked.keys().find(|key| **key >= self.next_try).or_else(|| self.parked.keys().next()).unwrap();
            self.last_number += 1;
            self.pending.push((self.last_number, self.parked.remove(&key).unwrap()));
            self.tried.insert(self.last_number, key);
            self.told_up_to = self.last_number;
            self.tries_left -= 1;
            self.next_try = if self.parked.keys().any(|later| *later > key) { key + 1 } else { 0 };
        }
    }

    pub fn clear(&mut self) {
        self.dropped += self.all().count() as u64;
        self.pending.clear();
        self.retries.clear();
        self.parked.clear();
        self.tried.clear();
        (self.next_try, self.tries_left) = (0, 0);
        self.told_up_to = self.last_number;
    }

    /// Takes those that are in the ranges and were told of.
    pub fn answered(&mut self, ranges: &[SeqRange]) -> Vec<Letter> {
        let answered = self.take_told(ranges);
        self.tried.retain(|number, _| answered.iter().all(|(other, _)| other != number));
        self.tries_left = self.tries_left.min(self.all_parked().len());
        answered.into_iter().map(|(_, letter)| letter).collect()
    }

    fn take_told(&mut self, ranges: &[SeqRange]) -> Vec<(u64, Letter)> {
        let mut answered = Vec::new();
        for range in ranges {
            let is_named = |number: u64| range.first <= number && number <= range.last && number <= self.told_up_to;
            answered.extend(self.pending.iter().filter(|(number, _)| is_named(*number)));
            self.pending.retain(|(number, _)| !is_named(*number));
        }
        answered
    }
}
