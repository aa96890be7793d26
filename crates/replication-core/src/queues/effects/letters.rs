//! Hands dead letters to the broker of this node, which forwards them because this node leads their queue.
//!
//! A queue's letters keep their order: those behind one that is being repaired wait with it.

use queue::{Command, DeadLetters};
use types::SeqRange;

use super::{Effects, bodies::Unavailable};
use crate::{api::DeadLetterBatch, queues::chores::system_chunk};

impl Effects {
    /// Hands letters over, up to the first that is being repaired.
    pub(super) async fn bury(&mut self, dead: DeadLetters) {
        let tells_of_parked = dead.messages.is_empty();
        if !tells_of_parked && let Some(next) = self.stalled_letters.get_mut(&dead.queue) {
            // After a move, earlier letters come again.
            *next = dead.messages.first().map_or(*next, |first| first.number.min(*next));
            return;
        }
        let (mut letters, mut lost) = (Vec::with_capacity(dead.messages.len()), Vec::new());
        for letter in dead.messages {
            match self.bodies.record(&letter.message).await {
                Ok(record) => letters.push((letter, record)),
                Err(Unavailable::Lost) => lost.push(SeqRange::one(letter.number)),
                Err(Unavailable::Awaited) => {
                    self.stalled_letters.insert(dead.queue, letter.number);
                    break;
                }
            }
        }
        // Lost letters make room for the others, and the repair task withholds them.
        if let Some(batcher) = self.batcher.as_ref().filter(|_| !lost.is_empty()) {
            batcher.push_in_term(self.term, system_chunk(vec![Command::RetryDead { queue: dead.queue, ranges: lost }]));
        }
        if !letters.is_empty() || tells_of_parked {
            let batch = DeadLetterBatch { queue: dead.queue, letters, term: self.term, in_flight: dead.in_flight };
            self.sessions.dead_letters(self.group, batch);
        }
    }

    /// Hands over those of the letters in flight that have waited for a repair.
    pub(super) async fn resume_letters(&mut self, in_flight: Vec<DeadLetters>) {
        let stalled = std::mem::take(&mut self.stalled_letters);
        for mut dead in in_flight {
            let Some(next) = stalled.get(&dead.queue) else { continue };
            dead.messages.retain(|letter| letter.number >= *next);
            self.bodies.expect(dead.messages.iter().map(|letter| letter.message.index));
            self.bury(dead).await;
        }
    }
}
