//! The messages of an ordered group come in the order in which a channel published them, and to one consumer at a time.

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    num::NonZeroU64,
};

use super::{Checker, Finding, Findings};
use crate::{
    history::{Event, Id, Op, Phase},
    plan::QueuePlan,
};

/// Client and connection.
type Channel = (u32, u32);

/// Checks one queue.
#[derive(Debug)]
pub(super) struct OrderedGroups {
    place: u16,
    groups: NonZeroU64,
    prefetch: u64,
    /// Set if consumers settle in transactions, and so hold their messages until they commit.
    is_fenced: bool,
    /// The published messages that no consumer has acknowledged, by group.
    unacked: BTreeSet<(u64, Id)>,
    /// For a message that a consumer has got: the last delivery tag under which a later one may follow it there.
    may_follow_until: HashMap<(Channel, Id), u64>,
    /// Each with the message that overtook it. That is right only if they never reached the queue.
    overtaken: Vec<(Id, Id)>,
    delivered: HashSet<Id>,
    held: BTreeSet<(Channel, u64)>,
    /// Deliveries of a group that another channel held, with that channel.
    overlaps: Vec<(Event, Channel)>,
    /// The last time at which a channel is known to have had its session: a client that is cut off learns of the loss late.
    alive_until: HashMap<Channel, u64>,
}

impl OrderedGroups {
    /// Returns `None` for a queue without groups or consumers.
    pub(super) fn new(place: u16, queue: &QueuePlan) -> Option<Self> {
        Some(OrderedGroups {
            place,
            groups: queue.groups?,
            prefetch: queue.consumers.iter().map(|consumer| consumer.prefetch).max()?.into(),
            is_fenced: queue.consumers.iter().all(|consumer| consumer.is_fenced),
            unacked: BTreeSet::new(),
            may_follow_until: HashMap::new(),
            overtaken: Vec::new(),
            delivered: HashSet::new(),
            held: BTreeSet::new(),
            overlaps: Vec::new(),
            alive_until: HashMap::new(),
        })
    }

    fn deliver(&mut self, event: &Event, channel: Channel, id: Id) {
        let group = id.2 % self.groups;
        let is_overtaken = |(_, earlier): &(u64, Id)| {
            self.may_follow_until.get(&(channel, *earlier)).is_none_or(|last| event.tag > *last)
        };
        let overtaken: Vec<_> =
            self.unacked.range((group, Id(id.0, id.1, 0))..(group, id)).copied().filter(is_overtaken).collect();
        for (_, earlier) in overtaken {
            self.unacked.remove(&(group, earlier));
            self.overtaken.push((earlier, id));
        }
        let others = self.held.iter().filter(|(holder, held)| *held == group && *holder != channel);
        self.overlaps.extend(others.map(|(holder, _)| (*event, *holder)));
        self.held.insert((channel, group));
        self.may_follow_until.insert((channel, id), u64::MAX);
        self.delivered.insert(id);
    }

    fn settle(&mut self, event: &Event, channel: Channel, id: Id) {
        let group = id.2 % self.groups;
        if event.op == Op::Requeue {
            // Consumers settle in order, so the rest of the prefetch may be in flight already.
            self.may_follow_until.insert((channel, id), event.tag + self.prefetch - 1);
        } else {
            self.may_follow_until.remove(&(channel, id));
            self.unacked.remove(&(group, id));
        }
        if !self.is_fenced {
            self.held.remove(&(channel, group));
        }
    }
}

impl Checker for OrderedGroups {
    fn see(&mut self, event: &Event) {
        if event.queue != Some(self.place) {
            return;
        }
        let channel = (event.proc, event.conn_epoch);
        match (event.op, event.id) {
            (Op::Publish, Some(id)) if event.phase == Phase::Invoke => {
                self.unacked.insert((id.2 % self.groups, id));
            }
            (Op::Deliver, Some(id)) => self.deliver(event, channel, id),
            (Op::Ack | Op::Requeue | Op::Reject, Some(id)) => self.settle(event, channel, id),
            (Op::Fence | Op::Disconnect, _) => {
                self.held.retain(|(holder, _)| *holder != channel);
                if event.phase == Phase::Ok {
                    self.alive_until.insert(channel, event.t);
                }
            }
            _ => {}
        }
    }

    fn finish(self: Box<Self>) -> Vec<Finding> {
        let mut findings = Findings::default();
        let queue = self.place;
        for (earlier, later) in self.overtaken.iter().filter(|(earlier, _)| self.delivered.contains(earlier)) {
            let example = || format!("{later:?} of queue {queue} ahead of {earlier:?}");
            findings.add("group order", "out of order within a group", example);
        }
        for (event, holder) in &self.overlaps {
            let was_alive = |channel| self.alive_until.get(&channel).is_some_and(|until| *until > event.t);
            if was_alive(*holder) && was_alive((event.proc, event.conn_epoch)) {
                let at_ms = event.t / 1_000_000;
                let example = || format!("clients {} and {} of queue {queue}, at {at_ms} ms", holder.0, event.proc);
                findings.add("group owner", "two consumers held messages of one group", example);
            }
        }
        findings.list()
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::tests::{ack, again, check, deliver, fence, invariants, lost, publish, settle},
        *,
    };
    use crate::plan::ConsumerPlan;

    /// Checks a history in which the odd and the even messages are two groups.
    fn broken(events: &[Event]) -> Vec<&'static str> {
        let consumer = ConsumerPlan { prefetch: 3, is_fenced: true, ..ConsumerPlan::default() };
        let queue = QueuePlan { groups: NonZeroU64::new(2), ..QueuePlan::new("q").consumer(consumer) };
        let history: Vec<Event> = (1..=5).map(publish).chain(events.iter().copied()).collect();
        invariants(&check(OrderedGroups::new(0, &queue).unwrap(), &history))
    }

    #[test]
    fn only_messages_of_other_groups_may_overtake() {
        assert!(broken(&[deliver(5, 2), deliver(5, 1), deliver(5, 3)]).is_empty());
        assert_eq!(broken(&[deliver(5, 3), deliver(5, 1)]), ["group order"]);
        assert_eq!(broken(&[deliver(5, 1), lost(5), deliver(6, 3), again(6, 1)]), ["group order"]);
    }

    #[test]
    fn a_requeued_message_holds_back_all_but_the_deliveries_in_flight() {
        let events = [deliver(5, 1), settle(5, Op::Requeue, 1), deliver(5, 3), deliver(5, 5)];
        assert!(broken(&events[..3]).is_empty());
        assert_eq!(broken(&events), ["group order"]);
    }

    #[test]
    fn a_group_changes_its_consumer_only_after_a_commit_or_a_loss() {
        assert!(broken(&[deliver(5, 1), ack(5, 1), fence(5), deliver(6, 3), fence(6), fence(5)]).is_empty());
        assert!(broken(&[deliver(5, 1), again(6, 1), fence(6), lost(5)]).is_empty());
        assert_eq!(broken(&[deliver(5, 1), ack(5, 1), deliver(6, 3), fence(5), fence(6)]), ["group owner"]);
    }
}
