//! Ready messages that some consumers have called undeliverable. They wait apart, so that they hold up no other message.

use std::collections::{BTreeMap, BTreeSet};

use types::ConsumerKey;

use super::{Queue, Work};
use crate::{
    Delivery,
    format::Rule,
    frozen::{DECLINING_SETS_MAX, REFUSALS_MAX},
    held::Taken,
    lanes::Lanes,
    number,
};

#[derive(Clone, Debug, Default)]
pub(crate) struct Declined {
    /// The position of a message, and an attached consumer that has declined it.
    pub(crate) refusals: BTreeSet<(u64, ConsumerKey)>,
    /// The messages, by the sorted consumers that do not get them.
    pub(crate) waiting: BTreeMap<Vec<ConsumerKey>, Lanes>,
}

impl Declined {
    /// Returns whether a consumer has declined the message at a position.
    pub(super) fn has(&self, position: u64) -> bool {
        self.refusals.range((position, ConsumerKey::default())..).next().is_some_and(|(first, _)| *first == position)
    }

    /// Returns the first lanes that have messages.
    pub(super) fn first_lanes(&mut self) -> Option<&mut Lanes> {
        self.waiting.values_mut().find(|lanes| lanes.messages() > 0)
    }
}

impl Queue {
    /// Notes that an attached consumer does not want a message again.
    pub(super) fn note_refusal(&mut self, message: &Taken, consumer: ConsumerKey, work: &Work<'_>) {
        let possible = (self.ready() + self.unacked).saturating_mul(u64::from(self.consumers.attached()));
        let declined = self.declined.get_or_insert_default();
        let surplus = declined.refusals.len().checked_sub(REFUSALS_MAX);
        match self.index.as_ref().filter(|_| work.format.has(Rule::ManyDeclined)) {
            // Only its refusal keeps such a message from the consumer, so it lasts as long as the message.
            Some(index) if surplus.is_some_and(|surplus| number::count(surplus) >= possible) => {
                declined.refusals.retain(|(position, _)| index.labelled(*position).is_some());
            }
            None if surplus.is_some() => _ = declined.refusals.pop_first(),
            Some(_) | None => {}
        }
        declined.refusals.insert((message.position, consumer));
    }

    /// Makes a returned message ready for the consumers that have not declined it.
    pub(super) fn make_ready(&mut self, message: Taken) {
        if let Some(index) = &mut self.index {
            let is_declined = self.declined.as_ref().is_some_and(|declined| declined.has(message.position));
            if !index.make_ready(message, is_declined) {
                self.lanes.insert(message);
            }
            return;
        }
        let Some(declined) = &mut self.declined else {
            self.lanes.insert(message);
            return;
        };
        let from_message = declined.refusals.range((message.position, ConsumerKey::default())..);
        let of_message = from_message.take_while(|(position, _)| *position == message.position);
        let mut excluded: Vec<ConsumerKey> = of_message.map(|(_, consumer)| *consumer).collect();
        if excluded.is_empty() {
            self.lanes.insert(message);
            return;
        }
        declined.waiting.retain(|_, lanes| lanes.messages() > 0);
        if declined.waiting.len() >= DECLINING_SETS_MAX && !declined.waiting.contains_key(&excluded) {
            excluded = self.consumers.iter().filter(|other| other.attached).map(|other| other.key).collect();
        }
        declined.waiting.entry(excluded).or_default().insert(message);
    }

    /// Takes the declined messages out of the queue's lanes, when its index has ended.
    pub(super) fn set_declined_apart(&mut self) {
        let refusals = self.declined.iter().flat_map(|declined| &declined.refusals);
        for position in Vec::from_iter(refusals.map(|(position, _)| *position)) {
            if let Some(message) = self.lanes.remove(position) {
                self.make_ready(message);
            }
        }
    }

    /// Returns the lanes of the declined messages. Some may be empty.
    pub(crate) fn declined_lanes(&self) -> impl Iterator<Item = &Lanes> {
        self.declined.iter().flat_map(|declined| declined.waiting.values())
    }

    /// Returns the lanes of all ready messages.
    pub(crate) fn all_lanes(&self) -> impl Iterator<Item = &Lanes> {
        self.declined_lanes().chain(self.index.as_ref().map(|index| &index.ready)).chain([&self.lanes])
    }

    /// Returns a set of consumers that has messages, and another consumer that can take one.
    #[inline]
    pub(super) fn next_declined(&self) -> Option<(Vec<ConsumerKey>, ConsumerKey)> {
        let mut sets = self.declined.as_ref()?.waiting.iter().filter(|(_, lanes)| lanes.messages() > 0);
        sets.find_map(|(excluded, _)| {
            let taker = self.consumers.ring().find(|consumer| excluded.binary_search(&consumer.key).is_err())?;
            Some((excluded.clone(), taker.key))
        })
    }

    pub(super) fn serve_declined(&mut self, work: &mut Work<'_>) {
        while let Some((excluded, key)) = self.next_declined() {
            let slot = self.consumers.find(&key).expect("the consumer is in a ring");
            self.due_at = self.due_at.min(self.consumers.mark_time(slot, work.wait_start()));
            let consumer = self.consumers.get(slot);
            let (first_seq, is_held) = (consumer.held.next_seq(), !consumer.options.no_ack);
            let capacity = consumer.capacity();
            let mut messages = Vec::new();
            self.swap_lanes(&excluded);
            self.give(slot, capacity, &mut messages, &mut work.releaser);
            self.swap_lanes(&excluded);
            self.consumers.settle_ring(slot);
            work.deliveries.push(Delivery { consumer: key, queue: work.id, first_seq, is_held, messages });
        }
    }

    /// Forgets the refusals of the consumers for which `is_meant` holds.
    pub(super) fn forget_refusals(&mut self, is_meant: impl Fn(ConsumerKey) -> bool) {
        let Some(mut declined) = self.declined.take() else { return };
        let before = declined.refusals.len();
        declined.refusals.retain(|(_, consumer)| !is_meant(*consumer));
        if let Some(index) = self.index.as_mut().filter(|_| declined.refusals.len() < before) {
            index.forget_skipped();
        }
        let affected = declined.waiting.keys().filter(|excluded| excluded.iter().copied().any(&is_meant));
        let affected: Vec<_> = affected.cloned().collect();
        for mut excluded in affected {
            let lanes = declined.waiting.remove(&excluded).unwrap_or_default();
            excluded.retain(|consumer| !is_meant(*consumer));
            let target =
                if excluded.is_empty() { &mut self.lanes } else { declined.waiting.entry(excluded).or_default() };
            for message in lanes.descending().flat_map(|lane| lane.loose.iter()) {
                target.insert(message);
            }
        }
        if !declined.refusals.is_empty() || !declined.waiting.is_empty() {
            self.declined = Some(declined);
        }
    }

    fn swap_lanes(&mut self, excluded: &[ConsumerKey]) {
        if let Some(lanes) = self.declined.as_mut().and_then(|declined| declined.waiting.get_mut(excluded)) {
            std::mem::swap(lanes, &mut self.lanes);
        }
    }
}
