//! Where this node sends the commands for queues that have moved. It follows the metadata, but changes a queue's group only
//! when the outcome of all that was sent to the last one is known.

use std::collections::{BTreeMap, BTreeSet};

use queue::Command;
use types::{GroupId, QueueId};

use crate::queues::request::Request;

#[derive(Debug, Default)]
pub(super) struct Places {
    /// The epochs in the metadata.
    epochs: BTreeMap<GroupId, u64>,
    /// The groups whose clients have yet to enter that epoch.
    draining: BTreeSet<GroupId>,
    /// The queues that have been paused at some time. All others are at their address.
    groups: BTreeMap<QueueId, GroupId>,
    paused: BTreeMap<QueueId, Next>,
}

/// The state of a paused queue in the metadata.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Next {
    Undecided,
    In(GroupId),
    Deleted,
}

impl Places {
    pub(super) fn group_of(&self, address: GroupId, queue: QueueId) -> GroupId {
        self.groups.get(&queue).copied().unwrap_or(address)
    }

    pub(super) fn knows(&self, queue: QueueId) -> bool {
        self.groups.contains_key(&queue)
    }

    /// Returns whether a queue may have moved into a group, or out of it.
    pub(super) fn has_epoch(&self, group: GroupId) -> bool {
        self.epochs.contains_key(&group)
    }

    /// Returns whether no request has to wait. Only [`Places::advance`] makes that true.
    pub(super) fn is_settled(&self) -> bool {
        self.draining.is_empty() && self.paused.is_empty()
    }

    /// Returns whether a request has to wait.
    pub(super) fn holds(&self, Request { origin, commands, .. }: &Request) -> bool {
        let mut queues = commands.iter().flat_map(Command::queues).chain(origin.closes.iter().copied());
        let needs_address = commands.is_empty() || commands.iter().any(|command| command.queues().next().is_none());
        (needs_address && self.draining.contains(&origin.address))
            || queues.any(|queue| {
                self.paused.contains_key(&queue) || self.draining.contains(&self.group_of(origin.address, queue))
            })
    }

    /// Returns the group that can take a request as it is, if there is one.
    pub(super) fn only_group(&self, Request { origin, commands, .. }: &Request) -> Option<GroupId> {
        if !self.epochs.contains_key(&origin.address) || commands.is_empty() {
            return Some(origin.address);
        }
        let mut groups = commands.iter().flat_map(|command| {
            let own = command.queues().next().is_none().then_some(origin.address);
            command.queues().map(|queue| self.group_of(origin.address, queue)).chain(own)
        });
        let first = groups.next()?;
        (groups.all(|group| group == first) && !commands.contains(&Command::CloseSession)).then_some(first)
    }

    /// Takes over the epochs, and the state of a queue.
    pub(super) fn follow(&mut self, machine: &metadata::Machine, queue: Option<QueueId>) {
        for (group, epoch) in machine.moves().epochs.iter().filter(|(_, epoch)| **epoch > 0) {
            if self.epochs.insert(*group, *epoch) != Some(*epoch) {
                self.draining.insert(*group);
            }
        }
        let is_affected = |queue: &QueueId| {
            self.paused.contains_key(queue)
                || machine.moves().pausing(*queue).is_some()
                || machine.queue_by_id(*queue).is_none()
        };
        queue.filter(is_affected).into_iter().for_each(|queue| self.pause(machine, queue));
    }

    /// Takes over a snapshot, which does not say what was paused meanwhile. `used` are the queues that sessions consume from.
    pub(super) fn follow_all(&mut self, machine: &metadata::Machine, used: Vec<QueueId>) {
        self.follow(machine, None);
        if self.epochs.is_empty() {
            return;
        }
        let moved = machine.queues().filter(|queue| queue.first_group.is_some()).map(|queue| queue.id);
        let moving = machine.moves().attempts.values().map(|attempt| attempt.queue);
        let queues: Vec<QueueId> = self.groups.keys().copied().chain(moved).chain(moving).chain(used).collect();
        queues.into_iter().for_each(|queue| self.pause(machine, queue));
    }

    /// Lets clients enter their epochs, and ends the pauses that have waited for them. Returns the queues that go on, or `None`
    /// if nothing has changed.
    pub(super) fn advance(&mut self, mut enter_epoch: impl FnMut(GroupId, u64) -> bool) -> Option<Vec<QueueId>> {
        let (before, mut resumed) = (self.draining.len(), Vec::new());
        self.draining.retain(|group| !enter_epoch(*group, self.epochs[group]));
        self.paused.retain(|queue, next| {
            match *next {
                Next::Deleted => self.groups.remove(queue),
                Next::In(group) if !self.draining.contains(&self.groups[queue]) => self.groups.insert(*queue, group),
                Next::In(_) | Next::Undecided => return true,
            };
            resumed.push(*queue);
            false
        });
        (self.draining.len() < before || !resumed.is_empty()).then_some(resumed)
    }

    fn pause(&mut self, machine: &metadata::Machine, id: QueueId) {
        let next = machine.queue_by_id(id).map_or(Next::Deleted, |queue| {
            self.groups.entry(id).or_insert_with(|| queue.address());
            if machine.moves().pausing(id).is_some() { Next::Undecided } else { Next::In(queue.group) }
        });
        self.paused.insert(id, next);
    }
}
