//! A consumer group: of its members, one at a time is active.
//!
//! The role is due to the oldest member, or in partition N of a super stream to the Nth. The machine grants it with a new
//! epoch, and only while nobody holds it. A holder to which it is not due any more is revoked, and holds the role until
//! it releases that epoch or leaves. So two members never hold it, however late they learn of a change.

use std::collections::BTreeMap;

use types::ConsumerKey;

use crate::{Key, injected_bugs, legacy::Claims};

/// A member's part in its group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// The consumer is not a member of a group.
    Absent,
    /// The member must not get messages.
    Waiting,
    /// The member may get messages.
    Active {
        /// The number of this grant. Each grant of a stream has a higher one than those before, from 1 on.
        epoch: u64,
    },
    /// The member has to stop, and then to [release](crate::Command::Release) the role.
    Revoked {
        /// The number of the grant that is revoked.
        epoch: u64,
    },
}

/// A consumer group, as it is listed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerGroup {
    /// The group's name; a hash as long as all members have joined in data format 2.
    pub key: Key,
    /// The members, the oldest first.
    pub members: Vec<ConsumerKey>,
    /// The member that holds the role, even if it is revoked.
    pub active: Option<ConsumerKey>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Group {
    /// The members by their places, which ascend in the order of joining.
    pub(crate) members: BTreeMap<u64, ConsumerKey>,
    /// The stream's position in its super stream.
    pub(crate) partition: u32,
    pub(crate) grant: Option<Grant>,
    /// The members that have joined in data format 2. They claim the role, and are never granted it.
    pub(crate) claims: Claims,
}

/// The role, while a member holds it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Grant {
    pub(crate) holder: ConsumerKey,
    pub(crate) epoch: u64,
}

impl Group {
    /// Adds the youngest member, and returns its place.
    pub(crate) fn join(&mut self, consumer: ConsumerKey) -> u64 {
        let place = self.members.last_key_value().map_or(0, |(last, _)| last + 1);
        self.members.insert(place, consumer);
        place
    }

    pub(crate) fn leave(&mut self, place: u64) {
        let Some(consumer) = self.members.remove(&place) else { return };
        self.grant.take_if(|grant| grant.holder == consumer);
        self.claims.remove(consumer);
    }

    /// Grants the role if it is free. To be called after each change.
    pub(crate) fn elect(&mut self, last_epoch: &mut u64) {
        if let Some(holder) = self.candidate() {
            *last_epoch += 1;
            self.grant = Some(Grant { holder, epoch: *last_epoch });
        }
    }

    /// Returns the member to which the role can be granted now.
    pub(crate) fn candidate(&self) -> Option<ConsumerKey> {
        if self.grant.is_some() || self.claims.is_claimed() {
            return None;
        }
        self.due().filter(|due| self.claims.of(*due).is_none())
    }

    /// Returns the role of a member.
    pub(crate) fn role(&self, member: ConsumerKey) -> Role {
        match self.grant {
            Some(Grant { holder, epoch }) if holder == member && self.due() == Some(member) => Role::Active { epoch },
            Some(Grant { holder, epoch }) if holder == member => Role::Revoked { epoch },
            Some(Grant { epoch, .. }) if injected_bugs::two_active_members() => Role::Active { epoch },
            Some(_) | None => Role::Waiting,
        }
    }

    pub(crate) fn listed(&self, key: &Key) -> ConsumerGroup {
        let active = self.grant.map(|grant| grant.holder).or_else(|| self.claims.sole_claimant());
        ConsumerGroup { key: key.clone(), members: self.members.values().copied().collect(), active }
    }

    fn due(&self) -> Option<ConsumerKey> {
        let position = usize::try_from(self.partition).ok()?.checked_rem(self.members.len())?;
        self.members.values().nth(position).copied()
    }
}
