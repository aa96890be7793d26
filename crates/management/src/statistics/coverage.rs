//! Which message counts are known after the node has started.
//!
//! Statistics have no entry for an empty queue. So a missing entry means zero only once its group has been counted.

use std::collections::BTreeSet;

use metadata::Machine;
use types::GroupId;

/// How far the counting has come since the node started.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) enum Coverage {
    /// The node has not caught up with the cluster, so its own replicas may be outdated too.
    Starting,
    /// These groups had queues when the node caught up, and have not been counted since.
    Lacking(BTreeSet<GroupId>),
    #[default]
    Complete,
}

impl Coverage {
    /// Returns the coverage of a node that has just caught up.
    pub(super) fn of(machine: &Machine) -> Self {
        let groups: BTreeSet<GroupId> = machine.queues().map(|queue| queue.group).collect();
        if groups.is_empty() { Coverage::Complete } else { Coverage::Lacking(groups) }
    }

    pub(super) fn has(&self, group: GroupId) -> bool {
        match self {
            Coverage::Starting => false,
            Coverage::Lacking(groups) => !groups.contains(&group),
            Coverage::Complete => true,
        }
    }

    /// Notes that some groups were counted. A group whose queues are all deleted needs no count.
    pub(super) fn add(&mut self, machine: &Machine, counted: &BTreeSet<u32>) {
        let Coverage::Lacking(groups) = self else { return };
        groups.retain(|group| !counted.contains(&group.0) && machine.queue_count_in_group(*group) > 0);
        if groups.is_empty() {
            *self = Coverage::Complete;
        }
    }
}
