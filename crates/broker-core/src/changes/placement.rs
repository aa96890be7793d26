//! Where a new queue is to live.

use metadata::{DeclareQueue, LeaderLocator, Machine, QueueSettings, Replicas};
use rand::Rng;
use replication::Groups;
use types::GroupId;

/// The message rate that counts as much towards a group's load as one queue. Unit: messages per second.
const RATE_OF_A_QUEUE: u64 = 100;

/// Sets the replica count and the group of a queue that is to be replicated, by its arguments or its policy. While the cluster
/// has no queue groups, the command keeps its group.
pub(crate) fn place_queue(groups: &dyn Groups, machine: &Machine, default: Replicas, declare: &mut DeclareQueue) {
    if declare.durable && !declare.exclusive {
        let settings = machine.effective_declared_queue(declare);
        let replicas = settings.as_ref().and_then(QueueSettings::replicas).unwrap_or(default);
        declare.replicas = (replicas != Replicas::USUAL && machine.has_stream_format()).then_some(replicas);
        set_group(groups, machine, settings.map(|settings| settings.leader_locator).unwrap_or_default(), declare);
    }
}

/// Moves a queue that is about to be declared to any of the groups, if it is replicated.
pub(crate) fn spread_queue(groups: &dyn Groups, machine: &Machine, declare: &mut DeclareQueue) {
    if declare.group.local_node().is_none() {
        set_group(groups, machine, LeaderLocator::Balanced, declare);
    }
}

/// Without a group of the wanted size, the command gets a usual one, and the metadata machine adds one in its place.
fn set_group(groups: &dyn Groups, machine: &Machine, locator: LeaderLocator, declare: &mut DeclareQueue) {
    let mut sizes = declare.replicas.into_iter().chain([Replicas::USUAL]);
    declare.group = sizes.find_map(|size| choose_group(groups, machine, locator, size)).unwrap_or(declare.group);
}

/// Chooses a group of that size: one that this node leads (`client-local`), or any (`balanced`). Of two that are drawn at
/// random, the one with less load: that is nearly as even as the best of all, and many nodes that choose at once do
/// not all choose the same.
///
/// `None` when the cluster has no such group (yet).
pub(super) fn choose_group(
    groups: &dyn Groups,
    machine: &Machine,
    locator: LeaderLocator,
    size: Replicas,
) -> Option<GroupId> {
    let (mut candidates, cluster) = (groups.shards(), machine.cluster());
    candidates.retain(|group| cluster.size_of(*group) == size);
    prefer(&mut candidates, |group| groups.is_available(group));
    if size == Replicas::ONE {
        // Without one, the metadata machine adds a group on this node.
        candidates.retain(|group| groups.is_available(*group));
    }
    if locator == LeaderLocator::ClientLocal {
        prefer(&mut candidates, |group| groups.is_leader(group));
    }
    let traffic = |group| usize::try_from(groups.message_rate(group)? / RATE_OF_A_QUEUE).ok();
    less_loaded_of_two(&candidates, |group| machine.queue_count_in_group(group) + traffic(group).unwrap_or(0))
}

/// Keeps only the preferred groups, if there are any.
fn prefer(candidates: &mut Vec<GroupId>, is_preferred: impl Fn(GroupId) -> bool) {
    let preferred: Vec<GroupId> = candidates.iter().copied().filter(|group| is_preferred(*group)).collect();
    if !preferred.is_empty() {
        *candidates = preferred;
    }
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
