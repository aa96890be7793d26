//! How messages die before a consumer has settled them, and what becomes of their dead letters.

use capabilities::{Capability, DataFormat};
use types::{QueueId, SeqRange};

use super::{Queue, Work};
use crate::{
    DeadLetterStrategy, DeadLetters, DeathReason, QueueConfig, frozen::Budget, lanes::Portion, letters::Letters,
};

/// Makes dead letters of messages that have left the queue, or releases them if the queue has no dead letter exchange.
pub(super) fn bury(
    letters: &mut Option<Box<Letters>>,
    config: &QueueConfig,
    messages: &Portion<'_>,
    reason: DeathReason,
    work: &mut Work<'_>,
) {
    // A message that was labelled is never part of a run again.
    if let Some(buried) = &mut work.buried
        && let Portion::One(message) = messages
    {
        buried.push(message.position);
    }
    match config.dead_letter {
        Some(_) => {
            work.releaser.depart(messages.reference());
            letters.get_or_insert_default().add(messages, reason, work.now);
        }
        None => {
            *work.dropped.entry((work.id, reason)).or_default() += messages.count();
            work.releaser.remove(messages.reference());
        }
    }
}

impl Queue {
    /// Lets ready messages die whose time to live is over, at most `budget` of them.
    pub(super) fn expire(&mut self, budget: &mut Budget, work: &mut Work<'_>) {
        let Queue { lanes, counters, letters, config, declined, index, .. } = self;
        let declined = declined.iter_mut().flat_map(|declined| declined.waiting.values_mut());
        for lanes in declined.chain(index.as_mut().map(|index| &mut index.ready)).chain([lanes]) {
            while budget.has_some() {
                let expired = lanes.take_expired(work.now, budget.left(), |portion| {
                    counters.expired += portion.count();
                    bury(letters, config, &portion, DeathReason::Expired, work);
                    portion.count()
                });
                let Some(count) = expired else { break };
                budget.spend(count);
            }
        }
    }

    /// Removes dead letters that have reached all their target queues, or that have none.
    pub(crate) fn settle_dead(&mut self, ranges: &[SeqRange], work: &mut Work<'_>) {
        if let Some(letters) = &mut self.letters {
            letters.settle(ranges, |letter| work.releaser.release(letter.index, 1));
        }
    }

    /// Puts back dead letters that could not be delivered, to be tried again later.
    pub(crate) fn retry_dead(&mut self, ranges: &[SeqRange], work: &mut Work<'_>) {
        if let Some(letters) = &mut self.letters {
            let due = letters.retry(ranges, work.now);
            self.lower_due(due);
        }
    }

    /// Returns whether dead letters that cannot be delivered stay in the queue. Those of keyed state are wills, which do not.
    pub(super) fn keeps_letters(&self, format: DataFormat) -> bool {
        match self.config.dead_letter {
            Some(strategy) => strategy != DeadLetterStrategy::AtMostOnce,
            None => self.keyed.is_none() && format.has(Capability::Parking),
        }
    }

    /// Returns the dead letters that were sent to the leader's node and are not answered.
    pub(crate) fn letters_in_flight(&self, id: QueueId, format: DataFormat) -> Option<DeadLetters> {
        self.letters.as_ref()?.told(id, self.keeps_letters(format))
    }

    /// Adds to `out` what a node that now leads the queue has to know of its dead letters.
    pub(crate) fn reissue_letters(&self, id: QueueId, format: DataFormat, out: &mut Vec<DeadLetters>) {
        out.extend(self.letters_in_flight(id, format));
        if self.parked() > 0 && self.config.dead_letter.is_some() {
            out.push(DeadLetters { queue: id, messages: Vec::new(), in_flight: None });
        }
    }

    /// Number of dead letters that count against the length limits, and the sum of their body sizes.
    pub(super) fn dead_waiting(&self) -> (u64, u64) {
        self.letters.as_ref().map_or((0, 0), |letters| letters.deliverable())
    }
}
