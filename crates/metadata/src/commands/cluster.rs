//! `Cluster` changes the cluster, or tells where a member stands. When it removes a member, the queues in that member's memory are deleted or moved.

use capabilities::Level;
use types::{GroupId, NodeId, QueueId, Timestamp};

use super::node_gone;
use crate::{
    Change, ClusterCommand, ClusterRefusal, Event, Home, Machine, MemberState, NodeGone, Queue, Refusal, Replicas,
    Reply,
};

/// The queue ids that lost metadata may have given out, and that are never used.
const SKIPPED_QUEUE_IDS: u64 = 1 << 24;

pub(crate) fn apply(
    machine: &mut Machine,
    command: &ClusterCommand,
    now: Timestamp,
    events: &mut Vec<Event>,
) -> Result<Reply, Refusal> {
    match *command {
        ClusterCommand::Move(ref command) => {
            return machine.apply_move(command, events).map(Reply::Done).map_err(Refusal::Cluster);
        }
        ClusterCommand::UseFeatureLevel { level } => {
            let change = machine.use_level(Level::new(level)).map_err(Refusal::Cluster)?;
            machine.add_holding_queues();
            events.extend((change == Change::Updated).then_some(Event::ClusterChanged));
            return Ok(Reply::Done(change));
        }
        ClusterCommand::HoldUpgrade(is_held) => return Ok(Reply::Done(machine.hold_upgrade(is_held))),
        ClusterCommand::SetState { node, state: MemberState::Leaving, force: false } => {
            check_large_groups(machine, node)?
        }
        _ => {}
    }
    let before = (machine.cluster.clone(), machine.zones.clone());
    let mut reply = machine.cluster.apply(command).map_err(Refusal::Cluster)?;
    if let ClusterCommand::SetZone { node, zone } = command {
        machine.zones.set(*node, zone);
        reply = Reply::Done(if machine.zones == before.1 { Change::Unchanged } else { Change::Updated });
    }
    machine.zones.keep_members(&machine.cluster);
    if let ClusterCommand::Abandon { node, .. } = command {
        for (group, _) in before.0.placements.iter().filter(|(_, placement)| placement.concerns(*node)) {
            replace_queues(machine, *group, now, events);
        }
    }
    match command {
        ClusterCommand::Recover(recovery) => machine.interrupt_moves(&recovery.groups, events),
        ClusterCommand::MetadataRestarted(_) => machine.skip_queue_ids(SKIPPED_QUEUE_IDS),
        _ => {}
    }
    let heir = if let ClusterCommand::Remove { heir, .. } | ClusterCommand::Abandon { heir, .. } = command {
        *heir
    } else {
        None
    };
    for node in before.0.members.keys().filter(|node| machine.cluster.is_gone(**node)).copied().collect::<Vec<_>>() {
        let home = Home { node, boot: u64::MAX };
        node_gone::apply(machine, &NodeGone { home, heir }, now, events);
    }
    if (&machine.cluster, &machine.zones) != (&before.0, &before.1) {
        events.push(Event::ClusterChanged);
    }
    Ok(reply)
}

/// Chooses a group of a size for a queue, preferably the proposed one. Unusual sizes get their groups here: one more whenever
/// all are in use, up to one for each node. A group of one replica is placed on `node`, the only one that is known to be live.
pub(crate) fn group_for(
    machine: &mut Machine,
    replicas: Replicas,
    (queue, proposed): (QueueId, GroupId),
    node: NodeId,
    events: &mut Vec<Event>,
) -> Option<GroupId> {
    let cluster = &machine.cluster;
    let groups: Vec<GroupId> = cluster.groups_of(replicas).collect();
    let is_used = |group: &GroupId| machine.queue_count_in_group(*group) > 0 || machine.moves.is_awaited_in(*group);
    let own = groups
        .iter()
        .copied()
        .find(|group| replicas == Replicas::ONE && cluster.placements[group].wanted.contains(&node));
    let is_due = match replicas {
        Replicas::ONE => own.is_none(),
        Replicas::USUAL => false,
        _ => groups.len() < cluster.nodes_up().count() && groups.iter().all(is_used),
    };
    if is_due
        && let Some(add) =
            cluster.next_group(replicas, &machine.zones, |other| replicas != Replicas::ONE || other == node)
        && machine.cluster.apply(&add).is_ok()
    {
        events.push(Event::ClusterChanged);
        return Some(GroupId(machine.cluster.shard_count()));
    }
    let by_id = || groups.get(usize::try_from(queue.0).ok()?.checked_rem(groups.len())?).copied();
    groups.contains(&proposed).then_some(proposed).or(own).or_else(by_id)
}

/// Refuses that a member leaves if queues with five or seven replicas would lose one.
fn check_large_groups(machine: &Machine, node: NodeId) -> Result<(), Refusal> {
    let cluster = &machine.cluster;
    let (replicas, nodes) = (cluster.staying().count(), cluster.staying().filter(|member| member.node != node).count());
    let would_lose =
        |(group, size): (&GroupId, &Replicas)| size.count() > nodes && machine.queue_count_in_group(*group) > 0;
    if (1..replicas).contains(&nodes) && cluster.added.iter().any(would_lose) {
        return Err(Refusal::Cluster(ClusterRefusal::TooFewNodes { nodes, replicas }));
    }
    Ok(())
}

/// Gives the queues of a lost group new ids. Other groups would take their next dead letters for duplicates.
fn replace_queues(machine: &mut Machine, group: GroupId, now: Timestamp, events: &mut Vec<Event>) {
    let lost: Vec<Queue> = machine.queues_in_group(group).filter(|queue| !queue.is_history).cloned().collect();
    for queue in lost {
        let (id, successor) =
            (queue.id, Queue { id: machine.take_queue_id(), first_group: None, created_at: now, ..queue });
        machine.replace_queue(id, successor, events);
    }
}
