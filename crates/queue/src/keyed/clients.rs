//! The sessions of client ids: their owners, wills and notes.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use types::{ConsumerKey, ShortStr, Timestamp};

use super::{DISCARDED_NOTE, Earlier, Record, RetainedChange, SessionUser};
use crate::{
    Reply,
    frozen::{CLIENT_WEIGHT, CLIENTS_WEIGHT_MAX, ENDED_CLIENT_MS, NOTE_WEIGHT},
    machine::NEVER,
    number,
};

/// The prefix of the notes by which a protocol takes a client's message for a duplicate. Outdated ones would drop new messages.
const INBOUND: &[u8] = b"i";
/// The prefix of the notes that name a session's shared subscriptions.
pub(super) const SHARED: &[u8] = b"s";
/// Replaces [`SHARED`] when the session ends, so that the next connection can revoke its leases.
const ENDED_SHARE: &[u8] = b"x";
/// The note with the number of the dead letter that the last will has become. No owner sees it.
pub(super) const WILL_LETTER: ShortStr = ShortStr::from_static("w");
/// The note with the time of the first claim that waits for the client id, and the session of the last. No owner sees it.
pub(super) const CLAIMANT: ShortStr = ShortStr::from_static("c");

/// All sessions of a queue.
#[derive(Clone, Debug, Default)]
pub(crate) struct Clients {
    by_id: BTreeMap<ShortStr, ClientState>,
    by_owner: BTreeMap<ConsumerKey, ShortStr>,
    by_due: BTreeSet<(Timestamp, ShortStr)>,
    weight: usize,
    offline: u64,
}

/// The session of one client id.
#[derive(Clone, Debug)]
pub(crate) struct ClientState {
    pub(crate) presence: Presence,
    /// `None` if it was last claimed before data format 4.
    pub(crate) user: Option<Box<SessionUser>>,
    pub(crate) expiry_ms: u64,
    pub(crate) will: Option<Box<Will>>,
    /// Apart from [`DISCARDED_NOTE`], [`WILL_LETTER`] and [`CLAIMANT`], only the client's protocol reads their values.
    pub(crate) notes: BTreeMap<ShortStr, Bytes>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Presence {
    Connected {
        owner: ConsumerKey,
        /// The answer to the owner's claim, which may be repeated.
        earlier: Earlier,
    },
    Away {
        since: Timestamp,
    },
}

#[derive(Clone, Debug)]
pub(crate) struct Will {
    pub(crate) record: Record,
    pub(crate) delay_ms: u64,
    pub(crate) retained: Option<RetainedChange>,
}

impl Will {
    pub(crate) fn records(&self) -> impl Iterator<Item = Record> + use<> {
        [self.record].into_iter().chain(self.retained.as_ref().and_then(|change| change.record))
    }
}

impl ClientState {
    pub(super) fn claimed(&self) -> Reply {
        let earlier = if let Presence::Connected { earlier, .. } = self.presence { earlier } else { Earlier::Unknown };
        Reply::Claimed {
            earlier,
            notes: self.notes.clone().into_iter().filter(|(name, _)| *name != CLAIMANT).collect(),
        }
    }

    pub(super) fn has_expired(&self, now: Timestamp) -> bool {
        matches!(self.presence, Presence::Away { since } if since.plus_ms(self.expiry_ms) <= now)
    }

    /// Returns how long the queues of another user's discarded session may remain, or zero. Unit: milliseconds.
    pub(super) fn discarded_ms(&self) -> u64 {
        self.notes.get(&DISCARDED_NOTE).and_then(|value| value.first_chunk()).map_or(0, |ms| u64::from_be_bytes(*ms))
    }

    /// Returns the notes that the next session gets if this one ends.
    pub(super) fn ended_shares(&self) -> BTreeMap<ShortStr, Bytes> {
        let ended = |name: &ShortStr| {
            let filter = name.as_bytes().strip_prefix(SHARED).or_else(|| name.as_bytes().strip_prefix(ENDED_SHARE))?;
            ShortStr::from_bytes([ENDED_SHARE, filter].concat().into()).ok()
        };
        self.notes.keys().filter_map(ended).map(|name| (name, Bytes::from_static(&[1]))).collect()
    }

    fn is_offline(&self) -> bool {
        matches!(self.presence, Presence::Away { .. }) && self.expiry_ms > 0
    }

    /// Returns how long after its owner has ended something is due. Unit: milliseconds.
    fn wait_ms(&self) -> u64 {
        match &self.will {
            Some(will) => will.delay_ms.min(self.expiry_ms),
            // Queues whose client id is unknown pass for an imported session, which any user resumes.
            None => self.expiry_ms.max(self.discarded_ms()).saturating_add(ENDED_CLIENT_MS),
        }
    }

    fn weight(&self, id: &ShortStr) -> usize {
        weight(id, self.will.as_deref())
            + self.notes.iter().map(|(name, value)| note_weight(name, value)).sum::<usize>()
    }
}

impl Clients {
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&ShortStr, &ClientState)> {
        self.by_id.iter()
    }

    pub(super) fn iter_from(&self, id: &ShortStr) -> impl Iterator<Item = (&ShortStr, &ClientState)> {
        self.by_id.range(id.clone()..)
    }

    pub(super) fn get(&self, id: &ShortStr) -> Option<&ClientState> {
        self.by_id.get(id)
    }

    pub(crate) fn connected(&self) -> u64 {
        number::count(self.by_owner.len())
    }

    pub(crate) fn offline(&self) -> u64 {
        self.offline
    }

    pub(crate) fn owners(&self) -> impl Iterator<Item = &ConsumerKey> {
        self.by_owner.keys()
    }

    /// Unit: bytes.
    pub(crate) fn weight(&self) -> usize {
        self.weight
    }

    pub(crate) fn next_due(&self) -> Timestamp {
        self.by_due.first().map_or(NEVER, |(at, _)| *at)
    }

    pub(crate) fn of_owner(&self, owner: ConsumerKey) -> Option<&ClientState> {
        self.by_id.get(self.by_owner.get(&owner)?)
    }

    pub(super) fn owner_of(&self, id: &ShortStr) -> Option<ConsumerKey> {
        if let Presence::Connected { owner, .. } = self.by_id.get(id)?.presence { Some(owner) } else { None }
    }

    pub(super) fn user_of(&self, id: &ShortStr, now: Timestamp) -> Option<&SessionUser> {
        self.by_id.get(id).filter(|client| !client.has_expired(now))?.user.as_deref()
    }

    pub(super) fn has_room_for(&self, id: &ShortStr, will: Option<&Will>) -> bool {
        let old = self.by_id.get(id).map_or(0, |old| weight(id, old.will.as_deref()));
        self.weight - old + weight(id, will) <= CLIENTS_WEIGHT_MAX
    }

    /// Adds a session. Returns false if its id or its owner had one, which only a damaged snapshot can cause.
    pub(crate) fn insert(&mut self, id: ShortStr, client: ClientState) -> bool {
        self.weight += client.weight(&id);
        self.offline += u64::from(client.is_offline());
        let is_new = match client.presence {
            Presence::Connected { owner, .. } => self.by_owner.insert(owner, id.clone()).is_none(),
            Presence::Away { since } => self.by_due.insert((since.plus_ms(client.wait_ms()), id.clone())),
        };
        self.by_id.insert(id, client).is_none() && is_new
    }

    pub(super) fn remove(&mut self, id: &[u8]) -> Option<ClientState> {
        let (id, client) = self.by_id.remove_entry(id)?;
        self.weight -= client.weight(&id);
        self.offline -= u64::from(client.is_offline());
        match client.presence {
            Presence::Connected { owner, .. } => _ = self.by_owner.remove(&owner),
            Presence::Away { since } => _ = self.by_due.remove(&(since.plus_ms(client.wait_ms()), id)),
        }
        Some(client)
    }

    /// Changes the session of an owner, if it has one.
    pub(crate) fn change(&mut self, owner: ConsumerKey, change: impl FnOnce(&mut ClientState)) {
        if let Some(id) = self.by_owner.get(&owner).cloned()
            && let Some(mut client) = self.remove(id.as_bytes())
        {
            change(&mut client);
            self.insert(id, client);
        }
    }

    /// Starts the delay of an owner's will and the expiry of its session.
    pub(crate) fn disown(&mut self, owner: ConsumerKey, now: Timestamp, latest: Timestamp) {
        // A will does not wait for the later clock. Its session's expiry is postponed when it is published.
        let since = |client: &ClientState| if client.will.is_some() { now } else { latest };
        self.change(owner, |client| client.presence = Presence::Away { since: since(client) });
    }

    /// Lifts the expiry of a session that is offline.
    pub(crate) fn keep(&mut self, id: &ShortStr, now: Timestamp) {
        if self.get(id).is_some_and(|client| client.is_offline() && !client.has_expired(now))
            && let Some(client) = self.remove(id.as_bytes())
        {
            self.insert(id.compact(), ClientState { expiry_ms: u64::MAX, ..client });
        }
    }

    /// Sets and removes notes of an owner. Returns false, and changes nothing, if there may be no room for them.
    pub(crate) fn note(&mut self, owner: ConsumerKey, notes: &[(ShortStr, Bytes)]) -> bool {
        let added: usize = notes.iter().map(|(name, value)| note_weight(name, value)).sum();
        let client = self.by_owner.get(&owner).and_then(|id| self.by_id.get_mut(id));
        let Some(client) = client.filter(|_| self.weight + added <= CLIENTS_WEIGHT_MAX) else { return false };
        self.weight += added;
        for (name, value) in notes {
            // Copies, since a slice would keep its whole log entry in memory.
            let old = if value.is_empty() {
                client.notes.remove(name)
            } else {
                client.notes.insert(name.compact(), Bytes::copy_from_slice(value))
            };
            self.weight -= old.map_or(0, |old| note_weight(name, &old));
        }
        if client.notes.is_empty() {
            client.notes = BTreeMap::new();
        }
        true
    }

    /// Returns the id of a session whose will is to be published, or that is to be removed.
    pub(super) fn first_due(&self, now: Timestamp) -> Option<ShortStr> {
        let (at, id) = self.by_due.first()?;
        (*at <= now && *at != NEVER).then(|| id.clone())
    }

    /// Continues from a state of this age: postpones all that is due, and drops the [`INBOUND`] notes. Unit: milliseconds.
    pub(crate) fn resume_after(&mut self, ms: u64) {
        for (id, mut client) in std::mem::take(self).by_id {
            client.notes.retain(|name, _| !name.as_bytes().starts_with(INBOUND));
            if let Presence::Away { since } = &mut client.presence {
                *since = since.plus_ms(ms);
            }
            self.insert(id, client);
        }
    }
}

fn weight(id: &ShortStr, will: Option<&Will>) -> usize {
    CLIENT_WEIGHT
        + id.len()
        + will.into_iter().flat_map(Will::records).map(|record| number::index(record.size)).sum::<usize>()
}

fn note_weight(name: &ShortStr, value: &Bytes) -> usize {
    if value.is_empty() { 0 } else { NOTE_WEIGHT + name.len() + value.len() }
}
