//! Derives the lines and offers of an index from its stored state, and checks both.

use std::collections::BTreeSet;

use super::{Entry, Index, Line, Offers};
use crate::{consumers::Consumers, lanes::Lanes, number, queue::Queue, rows::Rows};

impl Index {
    /// Derives the private fields. No term is pending afterwards.
    pub(crate) fn rebuild(&mut self, consumers: &Consumers) {
        self.waiting = Rows::default();
        self.offers = Offers::default();
        self.owned.clear();
        for line in self.lines.values_mut() {
            *line = Line::new(line.turn, line.term, line.is_draining);
        }
        for entry in self.entries.clone().iter().map(Entry::from_row) {
            match self.absent.get(&entry.position) {
                Some(absence) if absence.is_owned => self.lines.entry(entry.group).or_default().held += 1,
                Some(_) if !self.is_in_order(entry) => {}
                Some(_) | None => self.link(entry),
            }
        }
        self.lines.retain(|_, line| !line.is_empty());
        for owner in self.lines.values().filter(|line| line.held > 0 && !line.is_draining).filter_map(|line| line.term)
        {
            *self.owned.entry(owner).or_default() += 1;
        }
        consumers.ring().for_each(|consumer| self.set_taking(consumer.order, true));
        self.set_all_pending(false);
    }

    /// Returns the ready messages, and drops their labels and those of `unlabelled`. Takes time in the number of these messages or
    /// of the absent ones, whichever is less.
    pub(crate) fn purge(&mut self, unlabelled: &Lanes, consumers: &Consumers) -> Lanes {
        let ready = std::mem::take(&mut self.ready);
        if ready.messages() + unlabelled.messages() < number::count(self.absent.len()) {
            Lanes::in_order([&ready, unlabelled], 0).for_each(|message| self.forget(message.position));
            self.set_all_pending(false);
        } else {
            self.absent.retain(|position, _| !unlabelled.has(*position));
            self.forget_ready(consumers);
        }
        ready
    }

    /// Drops the labels of all ready messages, in time that does not depend on their number.
    fn forget_ready(&mut self, consumers: &Consumers) {
        let entries = std::mem::take(&mut self.entries);
        let terms = std::mem::take(&mut self.terms);
        for position in self.absent.keys() {
            entries.with_first(*position).for_each(|row| _ = self.entries.insert(row));
            terms.with_first(*position).for_each(|row| _ = self.terms.insert(row));
        }
        self.rebuild(consumers);
    }

    /// Changes the fairness of ordered groups, which keep their owners. Returns the ready messages, to be labelled anew.
    pub(crate) fn set_fair(&mut self, is_fair: bool, consumers: &Consumers) -> Lanes {
        self.is_fair = is_fair;
        self.unlabel_ready(consumers)
    }

    /// Returns the ready messages, to be labelled anew.
    pub(crate) fn unlabel_ready(&mut self, consumers: &Consumers) -> Lanes {
        // Neither the job in flight nor a returned message may overtake them.
        self.round.number += 1;
        self.version += 1;
        self.forget_ready(consumers);
        std::mem::take(&mut self.ready)
    }

    pub(crate) fn check(&self, queue: &Queue) -> Result<(), String> {
        self.ready.check()?;
        let present = self.entries.iter().map(|[position, ..]| position).filter(|at| !self.absent.contains_key(at));
        if !present.eq(Lanes::in_order([&self.ready], 0).map(|message| message.position))
            || self.entries.len() != self.ready.messages() + number::count(self.absent.len())
        {
            return Err("the labels are not those of the ready messages".to_owned());
        }
        let unacked: BTreeSet<u64> = queue.unacked_messages().map(|message| message.position).collect();
        let delayed = queue.delayed.iter().flat_map(|delayed| delayed.iter());
        let delayed: BTreeSet<u64> = delayed.map(|(_, message, _)| message.position).collect();
        for (position, absence) in &self.absent {
            let waits = || delayed.contains(position) || queue.lanes.has(*position);
            if !unacked.contains(position) && (absence.is_owned || !waits()) {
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
            return Err("the lines and offers do not follow from the labels".to_owned());
        }
        Ok(())
    }

    fn equals_rebuilt(&self, consumers: &Consumers) -> bool {
        let mut other = self.clone();
        other.rebuild(consumers);
        self.lines == other.lines
            && self.owned == other.owned
            && self.offers.takers == other.offers.takers
            && self.waiting.iter().eq(other.waiting.iter())
            && self.offers.rows.iter().eq(other.offers.rows.iter())
    }
}
