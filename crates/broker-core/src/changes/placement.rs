//! Where a new queue is to live.

use std::collections::BTreeMap;

use metadata::{DeclareQueue, LeaderLocator, Machine, QueueSettings, QueueType, Replicas};
use parking_lot::Mutex;
use rand::RngExt;
use replication::Groups;
use types::GroupId;

/// The message rate that counts as much towards a group's load as one queue. Unit: messages per second.
const RATE_OF_A_QUEUE: u64 = 100;
/// A node fills one of its groups until that has this many queues. Quiet queues of one group share entries and syncs (ADR 0074).
const FILL_QUEUES: usize = 2000;
/// Or until it has this rate. Unit: messages per second.
const FILL_RATE: u64 = 2000;

/// The groups that were chosen for queues which are declared side by side. The metadata does not count these queues yet.
#[derive(Debug, Default)]
pub struct Placements(Mutex<BTreeMap<GroupId, usize>>);

/// Sets the replica count and the group of a queue that is to be replicated, by its arguments or its policy. While the cluster
/// has no queue groups, the command keeps its group.
pub(crate) fn place_queue(groups: &dyn Groups, machine: &Machine, default: Replicas, declare: &mut DeclareQueue) {
    if declare.durable && !declare.exclusive {
        let settings = machine.effective_declared_queue(declare);
        let replicas = settings.as_ref().and_then(QueueSettings::replicas).unwrap_or(default);
        declare.replicas = (replicas != Replicas::USUAL).then_some(replicas);
        set_group(
            groups,
            machine,
            settings.map(|settings| settings.leader_locator).unwrap_or_default(),
            &BTreeMap::new(),
            declare,
        );
    }
}

/// Moves a queue that is about to be declared to any of the groups, if it is replicated.
pub(crate) fn spread_queue(groups: &dyn Groups, machine: &Machine, others: &Placements, declare: &mut DeclareQueue) {
    if declare.group.local_node().is_none() {
        let mut coming = others.0.lock();
        // While the metadata machine still adds groups of a size, it spreads the queues that propose none of them.
        let cluster = machine.cluster();
        let is_growing = |size: &mut Replicas| {
            *size != Replicas::ONE && cluster.groups_of(*size).count() < cluster.nodes_up().count()
        };
        let left_open = declare.replicas.take_if(is_growing);
        set_group(groups, machine, LeaderLocator::Balanced, &coming, declare);
        declare.replicas = declare.replicas.or(left_open);
        *coming.entry(declare.group).or_default() += 1;
    }
}

/// Without a group of the wanted size, the command gets a usual one, and the metadata machine adds one in its place.
fn set_group(
    groups: &dyn Groups,
    machine: &Machine,
    locator: LeaderLocator,
    coming: &BTreeMap<GroupId, usize>,
    declare: &mut DeclareQueue,
) {
    // Streams share no rounds, and the partitions of one are there to be worked on in parallel.
    let fills = locator == LeaderLocator::ClientLocal && !is_stream(declare);
    let choose = |size| {
        let filled = if fills { group_to_fill(groups, machine, size) } else { None };
        filled.or_else(|| choose_group(groups, machine, locator, size, coming))
    };
    let mut sizes = declare.replicas.into_iter().chain([Replicas::USUAL]);
    declare.group = sizes.find_map(choose).unwrap_or(declare.group);
}

fn is_stream(declare: &DeclareQueue) -> bool {
    match declare.arguments.get("x-queue-type") {
        Some(kind) => kind.as_str() == Some("stream"),
        None => declare.default_type == Some(QueueType::Stream),
    }
}

/// Returns the first group of that size that is this node's own and not full. One that it leads for a node that is down would take
/// the queues back there.
fn group_to_fill(groups: &dyn Groups, machine: &Machine, size: Replicas) -> Option<GroupId> {
    let is_own = |group: &GroupId| groups.is_preferred_leader(*group) && groups.is_available(*group);
    let own = groups.shards().into_iter().filter(|group| machine.cluster().size_of(*group) == size).filter(is_own);
    first_with_room(own, |group| machine.queue_count_in_group(group), |group| groups.message_rate(group))
}

/// Chooses a group of that size: one that this node leads (`client-local`), or any (`balanced`). Of two that are drawn at
/// random, the one with less load: that is nearly as even as the best of all, and many nodes that choose at once do
/// not all choose the same. `coming` counts queues that the metadata does not have yet.
///
/// `None` when the cluster has no such group (yet).
pub(super) fn choose_group(
    groups: &dyn Groups,
    machine: &Machine,
    locator: LeaderLocator,
    size: Replicas,
    coming: &BTreeMap<GroupId, usize>,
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
    let queues = |group| machine.queue_count_in_group(group) + coming.get(&group).unwrap_or(&0);
    less_loaded_of_two(&candidates, |group| queues(group) + traffic(group).unwrap_or(0))
}

fn first_with_room(
    groups: impl Iterator<Item = GroupId>,
    queues: impl Fn(GroupId) -> usize,
    rate: impl Fn(GroupId) -> Option<u64>,
) -> Option<GroupId> {
    groups.filter(|group| queues(*group) < FILL_QUEUES && rate(*group).unwrap_or(0) < FILL_RATE).min()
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
    fn the_first_group_is_filled_until_it_has_many_queues_or_messages() {
        let first = |queues: [usize; 2], rates: [u64; 2]| {
            let at = |group| usize::from(group == GroupId(4));
            let groups = [GroupId(4), GroupId(1)].into_iter();
            first_with_room(groups, |group| queues[at(group)], |group| Some(rates[at(group)]))
        };
        assert_eq!(first([FILL_QUEUES - 1, 0], [FILL_RATE - 1, 0]), Some(GroupId(1)));
        assert_eq!(first([FILL_QUEUES, 0], [0, 0]), Some(GroupId(4)));
        assert_eq!(first([1, 0], [FILL_RATE, 0]), Some(GroupId(4)));
        assert_eq!(first([FILL_QUEUES, 1], [0, FILL_RATE]), None);
    }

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
