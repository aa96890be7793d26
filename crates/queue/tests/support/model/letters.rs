//! The dead letters of a queue of the model.

use queue::DeathReason;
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
}

/// A message, the reason of its death and when it died.
pub type Letter = (Message, DeathReason, u64);

/// What was told of a letter: queue, number, where it is, why and when it died, failed deliveries.
pub type Told = (QueueId, u64, MessageRef, DeathReason, u64, u32);

impl Letters {
    pub fn all(&self) -> impl Iterator<Item = &Message> {
        self.pending.iter().chain(&self.retries).map(|(_, (message, _, _))| message)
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
    }

    pub fn clear(&mut self) {
        self.dropped += self.all().count() as u64;
        self.pending.clear();
        self.retries.clear();
        self.told_up_to = self.last_number;
    }

    /// Takes those that are in the ranges and were told of.
    pub fn answered(&mut self, ranges: &[SeqRange]) -> Vec<Letter> {
        let mut answered = Vec::new();
        for range in ranges {
            let is_named = |number: u64| range.first <= number && number <= range.last && number <= self.told_up_to;
            answered.extend(self.pending.iter().filter(|(number, _)| is_named(*number)).map(|(_, letter)| *letter));
            self.pending.retain(|(number, _)| !is_named(*number));
        }
        answered
    }
}
