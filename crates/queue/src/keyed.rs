//! The state that a queue keeps by key instead of in order: the last message of each routing key, and the owner, will and
//! notes of each client id (ADR 0062).

mod claim;
mod clients;
mod command;
mod listing;
mod retained;
mod seek;

use types::{ConsumerKey, MessageRef, ShortStr, Timestamp};

pub use self::command::{
    Claim, DISCARDED_NOTE, Earlier, Handover, INHERITED_NOTE, KeyedCommand, NewRetained, NewWill, Quota, SessionUser,
};
pub use self::listing::{ClientInfo, ClientPage, WillInfo};
pub(crate) use self::{
    clients::{ClientState, Clients, Presence, Will},
    retained::{Retained, RetainedChange, Retention},
};
use crate::{
    CancelReason, Cancelled, DeathReason, Reference,
    format::Rule,
    frozen::Budget,
    held::Taken,
    lanes::Portion,
    letters::Letters,
    machine::NEVER,
    number,
    queue::{Queue, Work},
};

/// The keyed state of one queue.
#[derive(Clone, Debug, Default)]
pub(crate) struct Keyed {
    pub(crate) retention: Retention,
    pub(crate) clients: Clients,
}

/// A stored message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Record {
    pub(crate) at: MessageRef,
    /// Unit: bytes.
    pub(crate) size: u32,
}

impl Record {
    pub(crate) fn release(self, work: &mut Work<'_>) {
        work.releaser.release(self.at.index, 1);
    }
}

impl Keyed {
    pub(crate) fn next_due(&self) -> Timestamp {
        self.retention.next_due().min(self.clients.next_due())
    }

    pub(crate) fn for_each_reference(&self, on_reference: impl FnMut(Reference)) {
        let wills = self.clients.iter().flat_map(|(_, client)| &client.will).flat_map(|will| will.records());
        let records = self.retention.iter().map(|(_, retained)| retained.record).chain(wills);
        records.map(|Record { at, size }| Reference::one(at.index, at.slot, size)).for_each(on_reference);
    }

    /// Drops the retained messages and wills of the log entries for which `is_dropped` holds. Returns their number.
    pub(crate) fn drop_entries(&mut self, is_dropped: impl Fn(u64) -> bool, work: &mut Work<'_>) -> u64 {
        let is_hit = |record: Record| is_dropped(record.at.index);
        let retained = self.retention.iter().filter(|(_, retained)| is_hit(retained.record));
        let keys: Vec<ShortStr> = retained.map(|(key, _)| key.clone()).collect();
        let clients =
            self.clients.iter().filter(|(_, client)| client.will.iter().any(|will| will.records().any(is_hit)));
        let ids: Vec<ShortStr> = clients.map(|(id, _)| id.clone()).collect();
        let dropped = number::count(keys.len() + ids.len());
        for key in keys {
            self.retention.apply(RetainedChange { key, record: None, ttl_ms: None }, work);
        }
        for id in ids {
            let Some(mut client) = self.clients.remove(id.as_bytes()) else { continue };
            client.will.take().iter().flat_map(|will| will.records()).for_each(|record| record.release(work));
            self.clients.insert(id, client);
        }
        dropped
    }

    /// Makes the will of a client id a dead letter, which the leader routes.
    fn publish_will(&mut self, id: &ShortStr, letters: &mut Option<Box<Letters>>, work: &mut Work<'_>) {
        let Some(mut client) = self.clients.remove(id.as_bytes()) else { return };
        if let Some(will) = client.will.take() {
            let letters = letters.get_or_insert_default();
            if work.format.has(Rule::WillNotes) {
                client.notes.insert(clients::WILL_LETTER, letters.next_number.to_be_bytes().to_vec().into());
            }
            self.publish(*will, letters, work);
            if let Presence::Away { since } = &mut client.presence {
                *since = since.plus_ms(work.latest.0 - work.now.0);
            }
        }
        self.clients.insert(id.compact(), client);
    }

    fn publish(&mut self, will: Will, letters: &mut Letters, work: &mut Work<'_>) {
        let Record { at: MessageRef { index, slot }, size } = will.record;
        let message = Taken {
            index,
            position: 0,
            slot,
            size,
            expires_at: NEVER,
            delivery_count: 0,
            priority: 0,
            redelivered: false,
            is_interrupted: false,
            returns: 0,
        };
        letters.add(&Portion::One(&message), DeathReason::Will, work.now);
        if let Some(change) = will.retained {
            self.retention.apply(change, work);
        }
    }
}

impl Queue {
    /// Publishes the wills, ends the sessions and drops the retained messages that are due, at most `budget` of them.
    pub(crate) fn keyed_due(&mut self, budget: &mut Budget, work: &mut Work<'_>) {
        let Some(keyed) = &mut self.keyed else { return };
        while budget.has_some()
            && let Some(id) = keyed.clients.first_due(work.now)
        {
            budget.spend(1);
            if keyed.clients.get(&id).is_some_and(|client| client.will.is_some()) {
                keyed.publish_will(&id, &mut self.letters, work);
            } else {
                keyed.clients.remove(id.as_bytes());
            }
        }
        keyed.retention.expire(budget, work);
        self.due_at = self.due_at.min(keyed.next_due());
    }

    /// Returns a cancellation if the consumer has lost its client id to another.
    pub(crate) fn displaced(&self, queue: types::QueueId, consumer: ConsumerKey) -> Option<Cancelled> {
        let is_displaced = self.keyed.as_ref()?.clients.of_owner(consumer).is_none();
        is_displaced.then_some(Cancelled { consumer, queue, reason: CancelReason::TakenOver })
    }
}
