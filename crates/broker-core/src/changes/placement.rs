//! Where a new queue is to live.

use metadata::{DeclareQueue, LeaderLocator, Machine};
use rand::Rng;
use replication::Groups;
use types::GroupId;

/// Sets the group of a queue that is to be replicated, by the leader locator of its arguments or its policy. While the
/// cluster has no queue groups, the command keeps its group.
pub(crate) fn place_queue(groups: &dyn Groups, machine: &Machine, declare: &mut DeclareQueue) {
    if declare.durable && !declare.exclusive {
        let locator = machine.effective_declared_queue(declare).map(|settings| settings.leader_locator);
        declare.group = choose_group(groups, machine, locator.unwrap_or_default()).unwrap_or(declare.group);
    }
}

/// Moves a queue that is about to be declared to any of the groups, if it is replicated.
pub(crate) fn spread_queue(groups: &dyn Groups, machine: &Machine, declare: &mut DeclareQueue) {
    if declare.group.local_node().is_none() {
        declare.group = choose_group(groups, machine, LeaderLocator::Balanced).unwrap_or(declare.group);
    }
}

/// Chooses a replicated group: one that this node leads (`client-local`), or any (`balanced`). Of two that are drawn at
/// random, the one with fewer queues: that is nearly as even as the best of all, and many nodes that choose at once do
/// not all choose the same.
///
/// `None` when the cluster has no queue groups (yet).
pub(super) fn choose_group(groups: &dyn Groups, machine: &Machine, locator: LeaderLocator) -> Option<GroupId> {
    let mut candidates = groups.shards();
    if locator == LeaderLocator::ClientLocal {
        let led: Vec<GroupId> = candidates.iter().copied().filter(|group| groups.is_leader(*group)).collect();
        if !led.is_empty() {
            candidates = led;
        }
    }
    less_loaded_of_two(&candidates, |group| machine.queue_count_in_group(group))
}

fn less_loaded_of_two(candidates: &[GroupId], load: impl Fn(GroupId) -> usize) -> Option<GroupId> {
    if candidates.len() < 2 {
        return candidates.first().copied();
    }
    let mut random = rand::rng();
    let one = random.random_range(0..candidates.len());
    let two = (one + random.random_range(1..candidates.len())) % candidates.len();
    let (one, two) = (candidates[one], candidates[two]);
    Some(if load(two) < load(one) { two } else { one })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_two_groups_the_emptier_is_always_chosen() {
        let groups = [GroupId(1), GroupId(2)];
        for _ in 0..50 {
            assert_eq!(less_loaded_of_two(&groups, |group| if group == GroupId(2) { 3 } else { 7 }), Some(GroupId(2)));
        }
    }

    #[test]
    fn the_fullest_of_many_groups_is_never_chosen() {
        let groups: Vec<GroupId> = (1..=5).map(GroupId).collect();
        for _ in 0..200 {
            let chosen = less_loaded_of_two(&groups, |group| usize::from(group == GroupId(3)));
            assert_ne!(chosen, Some(GroupId(3)));
        }
    }

    #[test]
    fn without_groups_nothing_is_chosen() {
        assert_eq!(less_loaded_of_two(&[], |_| 0), None);
    }
}
