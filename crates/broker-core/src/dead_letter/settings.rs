//! Where a queue's dead letters go.

use message::{DeadLetter, Death, Stored};
use metadata::{DeadLetterStrategy, Machine};
use types::{QueueId, RecordError, ShortStr};

use crate::services::Senders;

/// What a queue says of its dead letters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Settings {
    /// The queue's vhost.
    pub(crate) vhost: ShortStr,
    /// The queue's name.
    pub(crate) queue: ShortStr,
    /// The dead letter exchange; `None` for the state queue, whose dead letters are wills and name their own.
    pub(crate) exchange: Option<ShortStr>,
    /// The routing key instead of the messages' own.
    pub(crate) routing_key: Option<ShortStr>,
    /// Set if its letters get no delivery count.
    pub(crate) is_rabbitmq_classic: bool,
    /// What cannot be delivered stays in the queue.
    pub(crate) at_least_once: bool,
}

impl Settings {
    /// Returns the message that is forwarded for a dead letter, with its new stamp.
    pub(super) fn rewrite(
        &self,
        stored: Stored,
        letter: &queue::DeadLetter,
        senders: &Senders,
    ) -> Result<DeadLetter, RecordError> {
        let Some(exchange) = &self.exchange else { return Ok(DeadLetter::unchanged(stored)) };
        let death = Death {
            queue: &self.queue,
            reason: letter.reason.as_str(),
            time: letter.died_at,
            delivery_count: if self.is_rabbitmq_classic { 0 } else { letter.delivery_count },
            exchange,
            routing_key: self.routing_key.as_ref(),
        };
        let mut rewritten = stored.dead_letter(&death)?;
        rewritten.stored.stamp = senders.passed_on(&stored.stamp, death.reason, self.queue.as_bytes()).into();
        Ok(rewritten)
    }

    /// Reads what that queue says; `None` when it is gone, or does not ask for dead letters any more.
    pub(crate) fn of(machine: &Machine, queue: QueueId) -> Option<Self> {
        let queue = machine.queue_by_id(queue)?;
        let effective = machine.effective_queue(queue);
        Some(Settings {
            vhost: queue.vhost.clone(),
            queue: queue.name.clone(),
            exchange: if queue.is_state() { None } else { Some(effective.dead_letter_exchange?) },
            routing_key: effective.dead_letter_routing_key,
            is_rabbitmq_classic: effective.is_rabbitmq_classic,
            at_least_once: effective.dead_letter_strategy == DeadLetterStrategy::AtLeastOnce,
        })
    }
}
