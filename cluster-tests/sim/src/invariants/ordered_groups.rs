//! The messages of an ordered group are delivered in order, and to one consumer at a time.
//!
//! A message precedes another if the same channel published it earlier, or if it was confirmed before the other was published.

use std::{collections::BTreeMap, time::Duration};

use crate::{
    invariants::Invariant,
    message_groups::key_of,
    oracle::{ConsumerId, Message, MessageId, Verdict},
};

type Messages = BTreeMap<MessageId, Message>;

#[derive(Debug, Default)]
pub(crate) struct OrderedGroups {
    /// The messages of each message's group that precede it, and were unacknowledged when it was published.
    predecessors: BTreeMap<MessageId, Vec<MessageId>>,
    /// For a message that a consumer has got: the last delivery tag under which a successor may follow it there.
    may_follow_until: BTreeMap<(ConsumerId, MessageId), u64>,
    /// Unconfirmed messages, each with a successor that was delivered. That is right only if they never reached the queue.
    overtaken: BTreeMap<MessageId, MessageId>,
}

impl OrderedGroups {
    pub(crate) fn published(&mut self, messages: &Messages, id: &MessageId) {
        let predecessors = rest_of_group(messages, id)
            .filter(|(other, message)| !message.ack_sent && (message.confirmed || other.publisher == id.publisher));
        self.predecessors.insert(id.clone(), predecessors.map(|(other, _)| other.clone()).collect());
    }

    /// Notes a requeue, which cannot hold back the deliveries that may be in flight already.
    pub(crate) fn requeued(&mut self, id: &MessageId, by: ConsumerId, last_tag_in_flight: u64) {
        self.may_follow_until.insert((by, id.clone()), last_tag_in_flight);
    }

    /// Checks that each predecessor of a delivery is acknowledged, or is with the same consumer.
    pub(crate) fn check_order(&mut self, messages: &Messages, id: &MessageId, to: ConsumerId, tag: u64) -> Verdict {
        if let Some(later) = self.overtaken.get(id) {
            return Err(Invariant::OrderedGroups.broken(format_args!("{id} was delivered after {later} of its group")));
        }
        self.may_follow_until.insert((to, id.clone()), u64::MAX);
        for earlier in self.predecessors.get(id).into_iter().flatten() {
            let message = &messages[earlier];
            let may_follow = self.may_follow_until.get(&(to, earlier.clone())).is_some_and(|last| tag <= *last);
            if message.ack_sent || may_follow {
                continue;
            }
            if message.confirmed || message.deliveries > 0 {
                return Err(Invariant::OrderedGroups.broken(format_args!(
                    "{id} was delivered to {to:?} ahead of {earlier} of its group: {message:?}"
                )));
            }
            self.overtaken.insert(earlier.clone(), id.clone());
        }
        Ok(())
    }
}

/// Checks that no other consumer holds a message of the group. On a disturbed node, either may have lost its session unnoticed.
pub(crate) fn check_owner(
    messages: &Messages,
    id: &MessageId,
    to: ConsumerId,
    was_calm: impl Fn(ConsumerId, Duration) -> bool,
) -> Verdict {
    for (other, message) in rest_of_group(messages, id) {
        if let Some(hold) = message.hold
            && hold.by != to
            && was_calm(hold.by, hold.since)
            && was_calm(to, hold.since)
        {
            return Err(Invariant::OrderedGroups
                .broken(format_args!("{id} was delivered to {to:?} while {:?} holds {other} of its group", hold.by)));
        }
    }
    Ok(())
}

fn rest_of_group<'a>(messages: &'a Messages, id: &'a MessageId) -> impl Iterator<Item = (&'a MessageId, &'a Message)> {
    let key = key_of(id);
    messages
        .iter()
        .filter(move |(other, _)| key.is_some() && other.queue == id.queue && *other != id && key_of(other) == key)
}
