//! The state that a queue keeps by key instead of in order: the last message of each routing key, and the owner, will and
//! notes of each client id (ADR 0062).

mod clients;
mod command;
mod retained;
mod seek;

use types::{ConsumerKey, MessageRef, ShortStr, Timestamp};

pub use self::command::{
    Claim, DISCARDED_NOTE, Earlier, Handover, INHERITED_NOTE, KeyedCommand, NewRetained, NewWill, Quota, SessionUser,
};
pub(crate) use self::{
    clients::{ClientState, Clients, Presence, Will},
    retained::{Retained, RetainedChange, Retention},
};
use crate::{
    CancelReason, Cancelled, DeathReason, Reference, Refusal, Reply,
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

    /// Makes a will a dead letter, which the leader routes.
    fn publish(&mut self, will: Will, letters: &mut Option<Box<Letters>>, work: &mut Work<'_>) {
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
        };
        letters.get_or_insert_default().add(&Portion::One(&message), DeathReason::Will, work.now);
        if let Some(change) = will.retained {
            self.retention.apply(change, work);
        }
    }
}

impl Queue {
    /// Publishes the wills, ends the sessions and drops the retained messages that are due, at most `budget` of them.
    pub(crate) fn keyed_due(&mut self, budget: &mut u64, work: &mut Work<'_>) {
        let Some(keyed) = &mut self.keyed else { return };
        while *budget > 0 && keyed.clients.next_due() <= work.now && keyed.clients.next_due() != NEVER {
            *budget -= 1;
            if let Some(will) = keyed.clients.take_due() {
                keyed.publish(will, &mut self.letters, work);
            }
        }
        keyed.retention.expire(budget, work);
        self.due_at = self.due_at.min(keyed.next_due());
    }

    /// Makes a consumer the owner of a client id. The last owner stays attached until its session ends, so that a new leader
    /// can cancel it again.
    pub(crate) fn claim(
        &mut self,
        owner: ConsumerKey,
        claim: &Claim,
        user: Option<&SessionUser>,
        will: Option<Will>,
        work: &mut Work<'_>,
    ) -> Reply {
        let keyed = self.keyed.get_or_insert_default();
        keyed.retention.quota = claim.quota;
        let change = keyed.clients.user_of(&claim.id, work.now).zip(user).filter(|(old, new)| old.name != new.name);
        let changes_user = change.is_some();
        let handover = if changes_user { claim.handover } else { Handover::Resume };
        let is_clean = claim.is_clean || handover == Handover::Discard;
        let cancels_will = !is_clean && change.is_none_or(|(old, new)| old.will_key == new.will_key);
        let refusal = if handover == Handover::Refuse {
            Some(Reply::Refused(Refusal::ExclusiveUse))
        } else {
            (!keyed.clients.has_room_for(&claim.id, will.as_ref())).then_some(Reply::Refused(Refusal::TooManyNames))
        };
        if let Some(reply) = keyed.clients.of_owner(owner).map(ClientState::claimed).or(refusal) {
            will.iter().flat_map(Will::records).for_each(|record| record.release(work));
            return reply;
        }
        if let Some(consumer) = keyed.clients.owner_of(&claim.id) {
            keyed.clients.disown(consumer, work.now);
            work.cancelled.push(Cancelled { consumer, queue: work.id, reason: CancelReason::TakenOver });
            self.keyed_due(&mut u64::MAX.clone(), work);
        }
        let keyed = self.keyed.get_or_insert_default();
        let mut old = keyed.clients.remove(claim.id.as_bytes());
        match old.as_mut().and_then(|old| old.will.take()) {
            Some(will) if !cancels_will => keyed.publish(*will, &mut self.letters, work),
            Some(will) => will.records().for_each(|record| record.release(work)),
            None => {}
        }
        let earlier = match &old {
            Some(old) if !is_clean && !old.has_expired(work.now) => Earlier::Resumed,
            None if !is_clean => Earlier::Unknown,
            Some(_) | None => Earlier::Ended,
        };
        let discarded_ms = old
            .as_ref()
            .map_or(0, |old| old.discarded_ms().max(if changes_user && is_clean { old.expiry_ms } else { 0 }));
        let mut notes = old.filter(|_| earlier == Earlier::Resumed).map(|old| old.notes).unwrap_or_default();
        if changes_user && earlier == Earlier::Resumed {
            notes.insert(INHERITED_NOTE, bytes::Bytes::from_static(&[1]));
        }
        if discarded_ms > 0 {
            notes.insert(DISCARDED_NOTE, bytes::Bytes::copy_from_slice(&discarded_ms.to_be_bytes()));
        }
        let presence = Presence::Connected { owner, earlier };
        let user = user.map(|user| SessionUser { name: user.name.compact(), will_key: user.will_key.compact() });
        let client = ClientState {
            presence,
            user: user.map(Box::new),
            expiry_ms: claim.expiry_ms,
            will: will.map(Box::new),
            notes,
        };
        let reply = client.claimed();
        keyed.clients.insert(claim.id.compact(), client);
        reply
    }

    /// Returns a cancellation if the consumer has lost its client id to another.
    pub(crate) fn displaced(&self, queue: types::QueueId, consumer: ConsumerKey) -> Option<Cancelled> {
        let is_displaced = self.keyed.as_ref()?.clients.of_owner(consumer).is_none();
        is_displaced.then_some(Cancelled { consumer, queue, reason: CancelReason::TakenOver })
    }
}
