//! The consumers of one stream, and their groups. Consumers keep their own places in the stream.

use std::{collections::BTreeMap, ops::Bound};

use types::{ConsumerKey, QueueId, SessionId};

use crate::{
    ConsumerGroup, InvariantBroken, Key, Membership, NameHash, Refusal, Role,
    group::{Grant, Group},
    legacy::Aliases,
    state::hold,
};

#[derive(Clone, Debug, Default)]
pub(crate) struct Consumers {
    stream: QueueId,
    /// Each consumer, with its seat if it is in a group.
    pub(crate) seats: BTreeMap<ConsumerKey, Option<Seat>>,
    /// The only consumer has demanded to stay so.
    pub(crate) is_exclusive: bool,
    /// No group is empty.
    pub(crate) groups: BTreeMap<Key, Group>,
    pub(crate) aliases: Aliases,
    /// The epoch of the last grant in any group.
    pub(crate) last_epoch: u64,
}

/// A member's group, and its place there.
#[derive(Clone, Debug)]
pub(crate) struct Seat {
    group: Key,
    place: u64,
}

impl Consumers {
    pub(crate) fn new(stream: QueueId) -> Self {
        Consumers { stream, ..Consumers::default() }
    }

    /// Adds a consumer without a group. Returns whether it is new.
    pub(crate) fn add(&mut self, consumer: ConsumerKey, exclusive: bool) -> Result<bool, Refusal> {
        if consumer.number == ConsumerKey::GET {
            // The session's `basic.get` has that number.
            return Err(Refusal::ExclusiveUse);
        }
        if self.seats.contains_key(&consumer) {
            return Ok(false);
        }
        if self.is_exclusive || (exclusive && !self.seats.is_empty()) {
            return Err(Refusal::ExclusiveUse);
        }
        self.seats.insert(consumer, None);
        self.is_exclusive = exclusive;
        Ok(true)
    }

    /// Puts a consumer that was just added into a group.
    pub(crate) fn join(&mut self, consumer: ConsumerKey, membership: &Membership) {
        let key = self.open_group(membership);
        self.seat(consumer, &key);
        self.change_group(consumer, |_| ());
    }

    /// Creates a named group unless it exists, and returns its key. A group under the name's hash gets the name.
    pub(crate) fn open_group(&mut self, membership: &Membership) -> Key {
        let key = Key::Name(membership.name.clone());
        if !self.groups.contains_key(&key) {
            let hash = NameHash::of_group(self.stream, &membership.name);
            let mut group = self.groups.remove(&Key::Hash(hash)).unwrap_or_default();
            group.partition = membership.partition;
            for (place, member) in &group.members {
                self.seats.insert(*member, Some(Seat { group: key.clone(), place: *place }));
            }
            self.groups.insert(key.clone(), group);
            self.aliases.insert(hash, &membership.name);
        }
        key
    }

    /// Makes a consumer the youngest member of a group, without an election.
    pub(crate) fn seat(&mut self, consumer: ConsumerKey, key: &Key) -> &mut Group {
        let group = self.groups.entry(key.clone()).or_default();
        self.seats.insert(consumer, Some(Seat { group: key.clone(), place: group.join(consumer) }));
        group
    }

    pub(crate) fn remove(&mut self, consumer: ConsumerKey) {
        let Some(seat) = self.seats.remove(&consumer) else { return };
        self.is_exclusive = false;
        let Some(Seat { group: key, place }) = seat else { return };
        let group = self.groups.get_mut(&key).expect("a member's group exists");
        group.leave(place);
        group.elect(&mut self.last_epoch);
        if group.members.is_empty() {
            self.groups.remove(&key);
            if let Key::Name(name) = &key {
                self.aliases.remove(NameHash::of_group(self.stream, name), name);
            }
        }
    }

    pub(crate) fn release(&mut self, holder: ConsumerKey, epoch: u64) {
        self.change_group(holder, |group| group.grant = group.grant.filter(|grant| *grant != Grant { holder, epoch }));
    }

    /// Changes the group of a consumer, if it has one, and holds an election there.
    pub(crate) fn change_group(&mut self, consumer: ConsumerKey, change: impl FnOnce(&mut Group)) {
        if let Some(Some(seat)) = self.seats.get(&consumer)
            && let Some(group) = self.groups.get_mut(&seat.group)
        {
            change(group);
            group.elect(&mut self.last_epoch);
        }
    }

    pub(crate) fn of_session(&self, session: SessionId) -> impl Iterator<Item = ConsumerKey> {
        let range = ConsumerKey { session, number: 0 }..=ConsumerKey { session, number: u32::MAX };
        self.seats.range(range).map(|(consumer, _)| *consumer)
    }

    pub(crate) fn role(&self, consumer: ConsumerKey) -> Role {
        let seat = self.seats.get(&consumer).and_then(Option::as_ref);
        seat.and_then(|seat| self.groups.get(&seat.group)).map_or(Role::Absent, |group| group.role(consumer))
    }

    /// Returns the groups after a key, up to the one with which they have `members_max` members together.
    pub(crate) fn page(&self, after: Option<&Key>, members_max: usize) -> Vec<ConsumerGroup> {
        let (mut page, mut members) = (Vec::new(), 0);
        for (key, group) in
            self.groups.range::<Key, _>((after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded))
        {
            page.push(group.listed(key));
            members += group.members.len();
            if members >= members_max {
                break;
            }
        }
        page
    }

    pub(crate) fn check(&self) -> Result<(), InvariantBroken> {
        hold(!self.is_exclusive || self.seats.len() == 1, "an exclusive consumer is not alone")?;
        let members: usize = self.groups.values().map(|group| group.members.len()).sum();
        hold(members == self.seats.values().flatten().count(), "a member of a group is not a consumer")?;
        for (consumer, seat) in &self.seats {
            let is_there = |seat: &Seat| {
                self.groups.get(&seat.group).and_then(|group| group.members.get(&seat.place)) == Some(consumer)
            };
            hold(seat.as_ref().is_none_or(is_there), "a consumer is not in its group")?;
        }
        for (key, group) in &self.groups {
            hold(!group.members.is_empty(), "a group is empty")?;
            hold(group.candidate().is_none(), "a group waits for an election")?;
            let is_sound = |grant: Grant| {
                (1..=self.last_epoch).contains(&grant.epoch)
                    && group.members.values().any(|member| *member == grant.holder)
                    && group.claims.of(grant.holder).is_none()
            };
            hold(group.grant.is_none_or(is_sound), "a group's role is held by a consumer that cannot have it")?;
            let all_claim = || group.members.values().all(|member| group.claims.of(*member).is_some());
            hold(matches!(key, Key::Name(_)) || all_claim(), "a group lacks the name that a member gave")?;
        }
        Ok(())
    }
}
