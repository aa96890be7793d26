//! A consumer group has at most one active member. As with the consumers of a queue, a member whose node is cut off may
//! be replaced before it learns of that.

use std::collections::BTreeMap;

use super::Violation;

#[derive(Debug, Default)]
pub(super) struct Group {
    members: BTreeMap<u64, Member>,
    last_number: u64,
}

#[derive(Debug)]
struct Member {
    node: usize,
    is_active: bool,
    /// Set once its node has been disturbed.
    is_disturbed: bool,
}

impl Group {
    /// Returns the new member's number.
    pub(super) fn join(&mut self, node: usize) -> u64 {
        self.last_number += 1;
        self.members.insert(self.last_number, Member { node, is_active: false, is_disturbed: false });
        self.last_number
    }

    pub(super) fn leave(&mut self, member: u64) {
        self.members.remove(&member);
    }

    pub(super) fn disturb(&mut self, node: usize) {
        self.members.values_mut().filter(|member| member.node == node).for_each(|member| member.is_disturbed = true);
    }

    pub(super) fn set_active(&mut self, member: u64, is_active: bool) -> Result<(), Violation> {
        let this = self.members.get_mut(&member).expect("a member leaves when it is dropped");
        this.is_active = is_active;
        if !is_active || this.is_disturbed {
            return Ok(());
        }
        let mut active = self.members.iter().filter(|(_, other)| other.is_active && !other.is_disturbed);
        match active.find(|(other, _)| **other != member) {
            Some((other, _)) => Err(Violation::TwoActive { member, other: *other }),
            None => Ok(()),
        }
    }

    pub(super) fn check_active(&self, member: u64) -> Result<(), Violation> {
        if self.members[&member].is_active { Ok(()) } else { Err(Violation::Inactive { member }) }
    }
}
