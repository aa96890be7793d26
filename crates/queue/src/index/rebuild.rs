//! Derives the backlogs and offers of an index from its stored state, and checks both.

use std::collections::BTreeSet;

use super::{DeliveryIndex, GroupBacklog, Matcher, Table, matcher::owner_of};
use crate::{Garbage, consumers::Consumers, lanes::Lanes, number, queue::Queue};

impl DeliveryIndex {
    /// Derives the private fields. No match key is pending afterwards.
    pub(crate) fn rebuild(&mut self, consumers: &Consumers) {
        self.behind_heads = Table::default();
        self.matcher = Matcher::default();
        self.groups_owned.clear();
        self.group_backlogs.rewrite(|_, old| Some(GroupBacklog::new(old.turn, old.match_key, old.is_draining)));
        // The clone shares the blocks of rows, and lets the loop change the index.
        for labelled in self.labelled.clone().iter() {
            match self.not_ready.get(&labelled.position) {
                Some(state) if state.is_owned => {
                    let mut backlog = self.group_backlogs.get(&labelled.group).copied().unwrap_or_default();
                    backlog.unacked += 1;
                    self.group_backlogs.insert(labelled.group, backlog);
                }
                Some(_) if !self.is_in_ordered_group(labelled) => {}
                Some(_) | None => self.schedule(labelled),
            }
        }
        self.group_backlogs.rewrite(|_, backlog| (!backlog.is_empty()).then_some(*backlog));
        let backlogs = self.group_backlogs.iter().map(|(_, backlog)| backlog);
        let owned = backlogs.filter(|backlog| backlog.unacked > 0 && !backlog.is_draining);
        for owner in owned.filter_map(|backlog| backlog.match_key) {
            *self.groups_owned.entry(owner).or_default() += 1;
        }
        consumers.ring().for_each(|consumer| self.set_has_capacity(consumer.order, true));
        self.clear_pending();
    }

    /// Returns the ready messages, and drops their labels and those of `unlabelled`. Takes time in the number of these messages or
    /// of the ones that are not ready, whichever is less.
    pub(crate) fn purge(&mut self, unlabelled: &Lanes, consumers: &Consumers, garbage: &mut Garbage) -> Lanes {
        let ready = std::mem::take(&mut self.ready);
        if ready.messages() + unlabelled.messages() < number::count(self.not_ready.len()) {
            Lanes::in_order([&ready, unlabelled], 0).for_each(|message| self.forget(message.position));
            self.clear_pending();
        } else {
            self.not_ready.rewrite(|position, state| (!unlabelled.has(position)).then_some(*state));
            self.forget_ready(consumers, garbage);
        }
        ready
    }

    /// Drops the labels of all ready messages, in time that does not depend on their number.
    fn forget_ready(&mut self, consumers: &Consumers, garbage: &mut Garbage) {
        let labelled = std::mem::take(&mut self.labelled);
        let match_keys = std::mem::take(&mut self.match_keys);
        let backlogs = std::mem::take(&mut self.group_backlogs);
        for (&position, _) in self.not_ready.iter() {
            match_keys.with_first(position).for_each(|row| _ = self.match_keys.insert(row));
            let Some(row) = labelled.with_first(position).next() else { continue };
            self.labelled.insert(row);
            // Only an ordered group has a backlog without ready messages.
            if let Some(backlog) = backlogs.get(&row.group) {
                self.group_backlogs.insert(row.group, *backlog);
            }
        }
        let derived = (std::mem::take(&mut self.behind_heads), std::mem::take(&mut self.matcher));
        garbage.add(labelled.len(), (labelled, match_keys, backlogs, derived));
        self.rebuild(consumers);
    }

    /// Changes the fairness of ordered groups, which keep their owners. Returns the ready messages, to be labelled anew.
    pub(crate) fn set_fair(&mut self, is_fair: bool, consumers: &Consumers) -> Lanes {
        self.is_fair = is_fair;
        self.unlabel_ready(consumers, &mut Garbage::default())
    }

    /// Returns the ready messages, to be labelled anew.
    pub(crate) fn unlabel_ready(&mut self, consumers: &Consumers, garbage: &mut Garbage) -> Lanes {
        // Neither the job in flight nor a returned message may overtake them.
        self.round.number += 1;
        self.version += 1;
        self.forget_ready(consumers, garbage);
        std::mem::take(&mut self.ready)
    }

    /// Checks the index against its queue. A restore refuses a snapshot for which this fails.
    pub(crate) fn check(&self, queue: &Queue) -> Result<(), String> {
        self.ready.check()?;
        // Purged messages keep their labels until their step comes.
        let purged: BTreeSet<u64> = queue.purged_messages().map(|message| message.position).collect();
        let positions = self.labelled.iter().map(|row| row.position);
        let waiting = positions.filter(|at| self.not_ready.get(at).is_none() && !purged.contains(at));
        let is_stale = |at: &&u64| self.labelled(**at).is_some() && self.not_ready.get(*at).is_none();
        if !waiting.eq(Lanes::in_order([&self.ready], 0).map(|message| message.position))
            || self.labelled.len()
                != self.ready.messages() + number::count(self.not_ready.len() + purged.iter().filter(is_stale).count())
        {
            return Err("the labels are not those of the ready messages".to_owned());
        }
        let unacked: BTreeSet<u64> = queue.unacked_messages().map(|message| message.position).collect();
        let delayed = queue.delayed.iter().flat_map(|delayed| delayed.iter());
        let delayed: BTreeSet<u64> = delayed.map(|(_, message, _)| message.position).collect();
        for (&position, state) in self.not_ready.iter() {
            let waits = || delayed.contains(&position) || queue.lanes.has(position);
            if !unacked.contains(&position) && (state.is_owned || !waits()) {
                return Err("a message that has left is still labelled".to_owned());
            }
        }
        let attached = queue.consumers.iter().filter(|consumer| consumer.attached);
        let attached: BTreeSet<_> = attached.map(|consumer| (consumer.order, consumer.key)).collect();
        if !self.subscribers.iter().map(|(order, subscriber)| (*order, subscriber.key)).eq(attached) {
            return Err("the index does not have the attached consumers".to_owned());
        }
        // Elsewhere only restored machines are checked, whose derived state is new.
        if cfg!(debug_assertions) && !self.equals_rebuilt(&queue.consumers) {
            return Err("the backlogs and offers do not follow from the labels".to_owned());
        }
        Ok(())
    }

    fn equals_rebuilt(&self, consumers: &Consumers) -> bool {
        let (mut own, mut other) = (self.clone(), self.clone());
        // The selector of a cancelled owner is forgotten, but its offers were made with it.
        for (&group, backlog) in self.group_backlogs.iter() {
            if backlog.unacked > 0
                && backlog.match_key.is_some_and(|key| !self.subscribers.contains_key(&owner_of(key)))
            {
                own.refresh(group);
            }
        }
        other.rebuild(consumers);
        own.group_backlogs.iter().eq(other.group_backlogs.iter())
            && own.groups_owned == other.groups_owned
            && own.matcher.ready_consumers == other.matcher.ready_consumers
            && own.behind_heads.iter().eq(other.behind_heads.iter())
            && own.matcher.offers.iter().eq(other.matcher.offers.iter())
    }
}
