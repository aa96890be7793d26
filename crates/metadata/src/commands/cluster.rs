//! `Cluster` changes the cluster, or tells where a member stands. When it removes a member, the queues in that member's memory are deleted or moved.

use types::Timestamp;

use super::node_gone;
use crate::{Change, ClusterCommand, Event, Home, Machine, NodeGone, Refusal, Reply};

pub(crate) fn apply(
    machine: &mut Machine,
    command: &ClusterCommand,
    now: Timestamp,
    events: &mut Vec<Event>,
) -> Result<Reply, Refusal> {
    let before = (machine.cluster.clone(), machine.zones.clone());
    let mut reply = machine.cluster.apply(command).map_err(Refusal::Cluster)?;
    if let ClusterCommand::SetZone { node, zone } = command {
        machine.zones.set(*node, zone);
        reply = Reply::Done(if machine.zones == before.1 { Change::Unchanged } else { Change::Updated });
    }
    if let ClusterCommand::UseFeatureLevel { level } = *command
        && level > machine.feature_level
    {
        machine.feature_level = level;
        reply = Reply::Done(Change::Updated);
        events.push(Event::ClusterChanged);
    }
    machine.zones.keep_members(&machine.cluster);
    let heir = if let ClusterCommand::Remove { heir, .. } = command { *heir } else { None };
    for node in before.0.members.keys().filter(|node| machine.cluster.is_gone(**node)).copied().collect::<Vec<_>>() {
        let home = Home { node, boot: u64::MAX };
        node_gone::apply(machine, &NodeGone { home, heir }, now, events);
    }
    if (&machine.cluster, &machine.zones) != (&before.0, &before.1) {
        events.push(Event::ClusterChanged);
    }
    Ok(reply)
}
