//! Where a queue's dead letters go.

use capabilities::Capability;
use message::{DeadLetter, Death, Edits, Stored};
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
    pub(crate) way: Way,
    /// The routing key instead of the messages' own.
    pub(crate) routing_key: Option<ShortStr>,
    /// Set if its letters get no delivery count.
    pub(crate) hides_delivery_count: bool,
    /// Set if a policy, and not the queue's declarer, has chosen where its letters go.
    is_by_policy: bool,
    /// What becomes of a letter that cannot be delivered.
    pub(crate) strategy: DeadLetterStrategy,
}

/// What the letters of a queue are, and from which exchange they are routed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Way {
    /// Messages that have died, for this dead letter exchange.
    Dead(ShortStr),
    /// The wills of the state queue, which name their own exchange.
    Will,
    /// Messages that this exchange has held until they were due.
    Due(ShortStr),
}

impl Settings {
    /// Returns the message that is forwarded for a dead letter, with its new stamp.
    pub(super) fn rewrite(
        &self,
        stored: Stored,
        letter: &queue::DeadLetter,
        senders: &Senders,
    ) -> Result<DeadLetter, RecordError> {
        let exchange = match &self.way {
            Way::Dead(exchange) => exchange,
            Way::Will => return Ok(DeadLetter::unchanged(stored)),
            Way::Due(_) => return due(stored),
        };
        let death = Death {
            queue: &self.queue,
            reason: letter.reason.as_str(),
            time: letter.died_at,
            delivery_count: if self.hides_delivery_count { 0 } else { letter.delivery_count },
            exchange,
            routing_key: self.routing_key.as_ref(),
        };
        let mut rewritten = stored.dead_letter(&death)?;
        rewritten.stored.stamp = senders.passed_on(&stored.stamp, death.reason, self.queue.as_bytes()).into();
        Ok(rewritten)
    }

    /// Returns whether the message is an event, which a policy would divert to users without the tag `monitoring`.
    pub(super) fn diverts_event(&self, stored: &Stored) -> bool {
        self.is_by_policy && crate::names::is_event_exchange(&self.vhost, &stored.message.exchange)
    }

    /// Reads what that queue says; `None` when it is gone, or does not ask for dead letters any more.
    pub(crate) fn of(machine: &Machine, queue: QueueId) -> Option<Self> {
        let queue = machine.queue_by_id(queue)?;
        let effective = machine.effective_queue(queue);
        let strategy = match effective.dead_letter_strategy {
            // Nobody has to subscribe to a will.
            DeadLetterStrategy::Park if queue.is_state() || !machine.has(Capability::Parking) => {
                DeadLetterStrategy::AtMostOnce
            }
            strategy
            @ (DeadLetterStrategy::Park | DeadLetterStrategy::AtMostOnce | DeadLetterStrategy::AtLeastOnce) => strategy,
        };
        let lacks = |argument| queue.arguments.get(argument).is_none();
        let is_key_by_policy = effective.dead_letter_routing_key.is_some() && lacks("x-dead-letter-routing-key");
        Some(Settings {
            hides_delivery_count: effective.hides_delivery_count(queue.declared_type),
            is_by_policy: lacks("x-dead-letter-exchange") || is_key_by_policy,
            vhost: queue.vhost.clone(),
            queue: queue.name.clone(),
            way: if queue.is_state() {
                Way::Will
            } else if machine.is_holding(queue) {
                Way::Due(queue.name.clone())
            } else {
                Way::Dead(effective.dead_letter_exchange?)
            },
            routing_key: effective.dead_letter_routing_key,
            strategy,
        })
    }
}

/// Returns a message that is due, with all the keys that it was published with.
fn due(mut stored: Stored) -> Result<DeadLetter, RecordError> {
    let options = stored.view().options().map_err(|_| RecordError)?;
    if let Some(properties) = (Edits { strips_bcc: options.has_bcc, ..Edits::default() }).apply(stored.view()) {
        stored.message.properties = properties;
    }
    let mut letter = DeadLetter::unchanged(stored);
    letter.routing_keys.extend(options.more_keys.into_iter().filter_map(|key| ShortStr::from_bytes(key).ok()));
    Ok(letter)
}

/// Returns the strategy for letters that their queue has just sent. `are_kept` says that its own settings do not let them be
/// dropped. Either those or this node's metadata may be behind, so the safer of the two holds.
pub(super) fn strategy_of(machine: &Machine, queue: QueueId, are_kept: bool) -> DeadLetterStrategy {
    match Settings::of(machine, queue).map(|settings| settings.strategy) {
        Some(strategy @ (DeadLetterStrategy::Park | DeadLetterStrategy::AtLeastOnce)) => strategy,
        _ if !are_kept => DeadLetterStrategy::AtMostOnce,
        _ if machine.has(Capability::Parking) => DeadLetterStrategy::Park,
        _ => DeadLetterStrategy::AtLeastOnce,
    }
}

impl Way {
    /// Returns the exchange at which a letter's routing begins.
    pub(super) fn exchange<'a>(&'a self, letter: &'a DeadLetter) -> &'a ShortStr {
        match self {
            Way::Dead(exchange) | Way::Due(exchange) => exchange,
            Way::Will => &letter.stored.message.exchange,
        }
    }
}
