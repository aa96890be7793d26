//! Keeps a queue's [index](crate::index), and serves consumers from it.

use std::collections::{BTreeMap, BTreeSet};

use types::{ConsumerKey, Timestamp};

use super::{Queue, Work};
use crate::{
    ConsumerOptions, Grouping, LabelJob, LabelRound, Labels, Refusal, Selector,
    format::Rule,
    frozen::{DELIVERIES_MIN, DELIVERY_WORK, FORGOTTEN_MAX},
    index::DeliveryIndex,
    number,
};

impl Queue {
    /// Returns whether the leader has to label messages.
    #[inline]
    pub(crate) fn needs_labels(&self) -> bool {
        self.index.as_ref().is_some_and(|index| self.lanes.messages() > 0 || index.is_scanning())
    }

    /// Returns whether deliveries wait for the labels of messages that are older than labelled ones.
    pub(super) fn is_relabelling(&self) -> bool {
        self.index.as_ref().is_some_and(|index| index.waits_for_labels)
    }

    pub(crate) fn label_job(&self) -> Option<LabelJob> {
        let index = self.index.as_ref()?;
        self.needs_labels().then(|| index.job(&self.lanes, self.config.grouping.as_deref()))
    }

    pub(crate) fn label(&mut self, labels: &Labels) {
        // Labels can come twice, from an earlier leader, or after the index has ended.
        let Some(index) = self.index.as_mut().filter(|index| index.round == labels.round) else { return };
        index.round.number += 1;
        if let Some(scan) = &labels.scan {
            return index.apply_scan(scan, &labels.messages);
        }
        for label in &labels.messages {
            // It may have expired, or have been dropped or fetched, since the job was made.
            if let Some(message) = self.lanes.remove(label.position) {
                let is_declined = self.declined.as_ref().is_some_and(|declined| declined.has(message.position));
                index.add(message, label, is_declined);
            }
        }
    }

    /// Adds a consumer. There must be none with that key.
    pub(crate) fn attach_selective(
        &mut self,
        key: ConsumerKey,
        options: ConsumerOptions,
        selector: &Selector,
        work: &mut Work<'_>,
    ) -> Result<(), Refusal> {
        if self.index.is_none() {
            self.start_index();
        }
        let index = self.index.as_mut().expect("the queue had an index or has just got one");
        let column = index.use_column(&selector.column).ok_or(Refusal::TooManyNames)?;
        self.attach(key, options, Some((column, &selector.values)), work);
        Ok(())
    }

    /// Adapts the index to a change of the queue's grouping.
    pub(super) fn regroup(&mut self, before: Option<&Grouping>, now: Timestamp) {
        if let Some(index) = &mut self.index
            && let Some(after) = self.config.grouping.as_deref().filter(|after| after.is_ordered)
            && before.is_some_and(|before| before.is_ordered && before.key == after.key)
        {
            return self.lanes.absorb(index.set_fair(after.is_fair, &self.consumers));
        }
        self.start_index();
        self.tidy_index(now);
    }

    /// Gives the queue a new index with the selectors of its last one. All messages are labelled anew.
    pub(super) fn start_index(&mut self) {
        // Any number that the queue gives out only once will do.
        let round = LabelRound { epoch: self.consumers.next_order, number: 0 };
        self.consumers.next_order += 1;
        let mut index = Box::new(DeliveryIndex::new(round, self.config.grouping.as_deref()));
        if let Some(old) = self.index.take() {
            self.lanes.absorb(old.ready);
            index.columns = old.columns;
            index.subscribers = old.subscribers;
            index.next_turn = old.next_turn;
            index.rebuild(&self.consumers);
        } else {
            self.consumers
                .iter()
                .filter(|consumer| consumer.attached)
                .for_each(|consumer| index.subscribe(consumer, None));
        }
        if let Some(declined) = &mut self.declined {
            std::mem::take(&mut declined.waiting).into_values().for_each(|lanes| self.lanes.absorb(lanes));
        }
        self.consumers.watch_rings(true);
        self.index = Some(index);
    }

    /// Drops the columns that were idle for long enough, and the index if nothing needs it any more.
    pub(super) fn tidy_index(&mut self, now: Timestamp) {
        // The timers of every queue call this, and most queues have no index.
        let Some(index) = &mut self.index else { return };
        index.drop_columns(now);
        if index.columns.is_empty() && self.config.grouping.is_none() {
            self.lanes.absorb(std::mem::take(&mut index.ready));
            self.consumers.watch_rings(false);
            self.index = None;
            self.set_declined_apart();
        }
    }

    /// Drops the labels of the messages that have died.
    #[inline]
    pub(crate) fn forget_buried(&mut self, work: &mut Work<'_>) {
        if let Some(index) = &mut self.index
            && let Some(buried) = &mut work.buried
        {
            // That copies the labels of the messages that are not ready. From data format 5 on, few messages die at once.
            let is_cheap =
                number::count(index.not_ready.len()) <= FORGOTTEN_MAX.get() || !work.format.has(Rule::BoundedCommands);
            if !buried.is_empty() && index.stale_labels() > FORGOTTEN_MAX.get() && is_cheap {
                self.lanes.absorb(index.unlabel_ready(&self.consumers, work.garbage));
            }
            buried.drain(..).for_each(|position| index.forget(position));
        }
    }

    pub(super) fn forget_labels(&mut self, position: u64) {
        if let Some(index) = &mut self.index {
            index.forget(position);
        }
    }

    /// Gives offered messages to ready consumers until no pair is left, or the entry's budget is used up. The queue must have an
    /// index.
    pub(super) fn serve_from_index(&mut self, work: &mut Work<'_>) {
        self.forget_buried(work);
        let mut index = self.index.take().expect("`serve` has checked that there is an index");
        for (consumer, has_capacity) in self.consumers.take_ring_changes() {
            index.set_has_capacity(consumer, has_capacity);
        }
        let was_waiting = index.waits_for_labels;
        index.waits_for_labels = index.would_overtake(&self.lanes);
        if self.is_halted() || index.waits_for_labels {
            index.clear_pending();
        } else if was_waiting {
            index.mark_all_pending();
        }
        let none = BTreeSet::new();
        let mut served = Vec::new();
        // A length limit would drop or reject messages for those that consumers have yet to take.
        let is_bounded = work.format.has(Rule::BoundedCommands) && !self.is_limited();
        let mut beyond_budget = BTreeMap::<Option<u64>, u64>::new();
        let mut is_cut_short = false;
        while let Some((key, position)) =
            index.next_match(self.declined.as_ref().map_or(&none, |all| &all.refusals), work.format)
        {
            if is_bounded && work.budget.left() >= DELIVERY_WORK.get() {
                work.budget.spend(DELIVERY_WORK.get());
            } else if is_bounded {
                let count = beyond_budget.entry(index.first_pending()).or_default();
                if *count == DELIVERIES_MIN.get() {
                    index.skip_first_pending();
                    is_cut_short = true;
                    continue;
                }
                *count += 1;
            }
            let slot = self.consumers.find(&key).expect("a subscriber is attached");
            let order = self.consumers.get(slot).order;
            let message = index.deliver(position, order).expect("an offered message is ready");
            let at = self.open_delivery(slot, &mut served, work);
            self.give_one(slot, &message, &mut work.deliveries[at].messages, &mut work.releaser);
            self.consumers.settle_ring(slot);
            let consumer = self.consumers.get(slot);
            if consumer.options.no_ack {
                index.forget(position);
            }
            index.rotate(order, consumer.capacity() > 0);
        }
        // `rotate` has applied the changes that these deliveries caused.
        self.consumers.take_ring_changes();
        self.close_deliveries(served);
        if is_cut_short {
            index.mark_all_pending();
        }
        self.index = Some(index);
    }

    /// Returns whether deliveries from the index may be left because the entry has no budget for them.
    pub(super) fn has_deliveries_left(&self, work: &Work<'_>) -> bool {
        work.budget.left() < DELIVERY_WORK.get() && self.index.as_ref().is_some_and(|index| index.has_pending())
    }

    /// Leaves the deliveries that are still pending at the end of an entry to the next. A snapshot has no pending keys.
    pub(super) fn postpone_deliveries(&mut self, work: &mut Work<'_>) {
        if let Some(index) = self.index.as_mut().filter(|index| index.has_pending()) {
            index.clear_pending();
            self.behind.get_or_insert_default();
            work.has_more_to_deliver = true;
        }
    }

    /// Has the index look for the deliveries that an earlier entry may have left.
    pub(super) fn resume_deliveries(&mut self, work: &mut Work<'_>) {
        let may_have_some = self.behind.is_some() && !self.is_catching_up() && !self.is_limited();
        if may_have_some && let Some(index) = &mut self.index {
            index.mark_all_pending();
            // That bounds the queues that one tick resumes.
            work.budget.spend(DELIVERIES_MIN.get() * DELIVERY_WORK.get());
        }
    }
}
