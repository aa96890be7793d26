//! Passes a client id from one connection to the next.

use std::collections::BTreeMap;

use bytes::{Buf, Bytes};
use types::{ConsumerKey, NodeId, SessionId, ShortStr, Timestamp};

use super::{
    Claim, ClientState, DISCARDED_NOTE, Earlier, Handover, INHERITED_NOTE, Presence, SessionUser, Will,
    clients::{CLAIMANT, WILL_LETTER},
};
use crate::{
    CancelReason, Cancelled, Refusal, Reply,
    format::Rule,
    frozen::{Budget, WILL_WAIT_MS},
    queue::{Queue, Work},
};

/// The effects of a claim on the session that its client id has.
#[derive(Clone, Copy)]
struct Takeover {
    changes_user: bool,
    is_clean: bool,
}

impl Queue {
    /// Makes a consumer the owner of a client id.
    pub(crate) fn claim(
        &mut self,
        owner: ConsumerKey,
        claim: &Claim,
        will: Option<Will>,
        work: &mut Work<'_>,
    ) -> Reply {
        let release = |work: &mut Work<'_>| will.iter().flat_map(Will::records).for_each(|record| record.release(work));
        let keyed = self.keyed.get_or_insert_default();
        keyed.retention.quota = claim.quota;
        if let Some(repeated) = keyed.clients.of_owner(owner) {
            release(work);
            return repeated.claimed();
        }
        let Takeover { changes_user, is_clean } = match self.vacate(owner.session, claim, will.as_ref(), work) {
            Ok(takeover) => takeover,
            Err(refusal) => {
                release(work);
                if refusal == Refusal::InUse {
                    self.note_claimant(&claim.id, owner.session, work.now);
                    // A new leader would take an attached consumer without an id for a displaced one.
                    self.detach(&owner, work);
                }
                return Reply::Refused(refusal);
            }
        };
        let keyed = self.keyed.get_or_insert_default();
        let mut earlier = if is_clean { Earlier::Ended } else { Earlier::Unknown };
        let mut notes = BTreeMap::new();
        if let Some(old) = keyed.clients.remove(claim.id.as_bytes()) {
            old.will.iter().flat_map(|will| will.records()).for_each(|record| record.release(work));
            let discarded_ms = old.discarded_ms().max(if changes_user && is_clean { old.expiry_ms } else { 0 });
            earlier = if is_clean || old.has_expired(work.now) { Earlier::Ended } else { Earlier::Resumed };
            if earlier == Earlier::Resumed {
                notes = old.notes;
                notes.remove(&WILL_LETTER);
                notes.remove(&CLAIMANT);
                if changes_user {
                    notes.insert(INHERITED_NOTE, Bytes::from_static(&[1]));
                }
            } else if work.format.has(Rule::LeaseHolders) {
                notes = old.ended_shares();
            }
            if discarded_ms > 0 {
                notes.insert(DISCARDED_NOTE, Bytes::copy_from_slice(&discarded_ms.to_be_bytes()));
            }
        }
        let compact = |user: &SessionUser| SessionUser { name: user.name.compact(), will_key: user.will_key.compact() };
        let client = ClientState {
            presence: Presence::Connected { owner, earlier },
            user: user_of(claim, work).map(compact).map(Box::new),
            expiry_ms: claim.expiry_ms,
            will: will.map(Box::new),
            notes,
        };
        let reply = client.claimed();
        keyed.clients.insert(claim.id.compact(), client);
        reply
    }

    /// Ends the connection of a client id for an operator, and with `discards` its session.
    pub(crate) fn disconnect(&mut self, id: &ShortStr, discards: bool, work: &mut Work<'_>) {
        self.cancel_owner(id, CancelReason::Disconnected, work);
        if discards
            && let Some(keyed) = &mut self.keyed
            && let Some(mut client) = keyed.clients.remove(id.as_bytes())
        {
            client.expiry_ms = 0;
            client.presence = Presence::Away { since: work.now };
            keyed.clients.insert(id.compact(), client);
        }
    }

    /// Ends the last connection of a client id, and publishes its will unless the claim cancels that.
    ///
    /// # Errors
    /// `InUse` if the claim has to wait.
    fn vacate(
        &mut self,
        session: SessionId,
        claim: &Claim,
        will: Option<&Will>,
        work: &mut Work<'_>,
    ) -> Result<Takeover, Refusal> {
        let waiting = self.claimant(&claim.id);
        if claim.has_waited && waiting.is_none_or(|(_, last)| last != session) {
            return Err(Refusal::Superseded);
        }
        // A client that gives up and connects again does not start the wait anew.
        let is_overdue = waiting.is_some_and(|(since, _)| since.plus_ms(claim.wait_ms) <= work.now);
        let keyed = self.keyed.get_or_insert_default();
        let users = keyed.clients.user_of(&claim.id, work.now).zip(user_of(claim, work));
        let change = users.filter(|(old, new)| old.name != new.name);
        let changes_user = change.is_some();
        let handover = if changes_user { claim.handover } else { Handover::Resume };
        let is_clean = claim.is_clean || handover == Handover::Discard;
        let cancels_will = !is_clean && change.is_none_or(|(old, new)| old.will_key == new.will_key);
        if handover == Handover::Refuse {
            return Err(Refusal::ExclusiveUse);
        }
        if !keyed.clients.has_room_for(&claim.id, will) {
            return Err(Refusal::TooManyNames);
        }
        let awaited = if work.format.has(Rule::OrderedTakeover) { &claim.awaited_nodes[..] } else { &[] };
        if let Some(consumer) = keyed.clients.owner_of(&claim.id)
            && awaited.contains(&consumer.session.node)
            && !is_overdue
        {
            work.cancelled.push(Cancelled { consumer, queue: work.id, reason: CancelReason::Contested });
            return Err(Refusal::InUse);
        }
        self.cancel_owner(&claim.id, CancelReason::TakenOver, work);
        if !cancels_will {
            self.keyed.get_or_insert_default().publish_will(&claim.id, &mut self.letters, work);
        }
        let is_routing = self.will_in_flight_since(&claim.id).is_some_and(|at| work.now < at.plus_ms(WILL_WAIT_MS));
        if is_routing && !awaited.is_empty() {
            return Err(Refusal::InUse);
        }
        Ok(Takeover { changes_user, is_clean })
    }

    /// The owner stays attached until its session ends, so that a new leader can cancel it again.
    fn cancel_owner(&mut self, id: &ShortStr, reason: CancelReason, work: &mut Work<'_>) {
        let Some(keyed) = &mut self.keyed else { return };
        let Some(consumer) = keyed.clients.owner_of(id) else { return };
        keyed.clients.disown(consumer, work.now, work.latest);
        work.cancelled.push(Cancelled { consumer, queue: work.id, reason });
        // All else that was due has been done before this command.
        self.keyed_due(&mut Budget::unlimited(), work);
    }

    /// Returns since when claims wait for a client id, and the session of the last.
    fn claimant(&self, id: &ShortStr) -> Option<(Timestamp, SessionId)> {
        let mut note = self.keyed.as_ref()?.clients.get(id)?.notes.get(&CLAIMANT)?.clone();
        let mut next = || note.try_get_u64().ok();
        Some((Timestamp(next()?), SessionId { node: NodeId(next()?), serial: next()? }))
    }

    fn note_claimant(&mut self, id: &ShortStr, session: SessionId, now: Timestamp) {
        let since = self.claimant(id).map_or(now, |(since, _)| since);
        let clients = &mut self.keyed.get_or_insert_default().clients;
        if let Some(mut client) = clients.remove(id.as_bytes()) {
            let note = [since.0, session.node.0, session.serial].map(u64::to_be_bytes).concat();
            client.notes.insert(CLAIMANT, note.into());
            clients.insert(id.compact(), client);
        }
    }

    fn will_in_flight_since(&self, id: &ShortStr) -> Option<Timestamp> {
        let note = self.keyed.as_ref()?.clients.get(id)?.notes.get(&WILL_LETTER)?;
        let letter = self.letters.as_ref()?.get(u64::from_be_bytes(*note.first_chunk()?))?;
        Some(letter.died_at)
    }
}

fn user_of<'c>(claim: &'c Claim, work: &Work<'_>) -> Option<&'c SessionUser> {
    if work.format.has(Rule::SubscriberRecords) { claim.user.as_ref() } else { None }
}
