//! Converts the members of the cluster and the placements of groups: the commands that change them, and the snapshot's
//! record of all.

use std::collections::BTreeSet;

use metadata::{
    Admission, Cluster, ClusterCommand, GroupRestart, Member, MemberState, Placement, Recovery, Replicas, Restart,
    Zones,
};
use types::{GroupId, NodeId, ShortStr};

use super::names::{home_from_wire, home_to_wire, name};
use crate::generated::metadata::{self as wire, cluster_command::Command as W};

pub(super) fn command_to_wire(command: &ClusterCommand) -> wire::ClusterCommand {
    let command = match command {
        ClusterCommand::Record(cluster) => W::Record(to_wire(cluster)),
        ClusterCommand::Admit(admission) => W::Admit(wire::Admission {
            name: admission.name.bytes(),
            uuid: admission.uuid.clone(),
            address: admission.address.clone(),
            replaces: number(admission.replaces),
        }),
        ClusterCommand::SetState { node, state, force } => {
            W::SetState(wire::SetMemberState { node: node.0, state: state_to_wire(*state), force: *force })
        }
        ClusterCommand::Remove { node, heir } => {
            W::Remove(wire::RemoveMember { node: node.0, heir: heir.map(home_to_wire) })
        }
        ClusterCommand::Place { group, wanted, round } => W::Place(group_to_wire(*group, wanted, *round, 0)),
        ClusterCommand::Moved { group, voters, round, index } => {
            W::Moved(group_to_wire(*group, voters, *round, *index))
        }
        ClusterCommand::Prefer { group, leader } => {
            W::Prefer(wire::PreferLeader { group: group.0, leader: number(*leader) })
        }
        ClusterCommand::SetZone { node, zone } => W::SetZone(zone_to_wire(*node, zone)),
        ClusterCommand::UseFeatureLevel { level } => W::UseFeatureLevel(*level),
        ClusterCommand::AddGroup { group, replicas, voters } => {
            W::AddGroup(wire::AddGroup { group: group.0, replicas: (*replicas).into(), voters: numbers(voters) })
        }
        ClusterCommand::Abandon { node, to, heir } => {
            W::Abandon(wire::Abandon { node: node.0, to: to.0, heir: heir.map(home_to_wire) })
        }
        ClusterCommand::Forget(node) => W::Forget(node.0),
        ClusterCommand::Recover(recovery) => W::Recover(recovery_to_wire(recovery)),
        ClusterCommand::MetadataRestarted(node) => W::MetadataRestarted(node.0),
        ClusterCommand::HoldUpgrade(is_held) => W::HoldUpgrade(*is_held),
        ClusterCommand::Move(command) => W::Move(super::moves::command_to_wire(command)),
    };
    wire::ClusterCommand { command: Some(command) }
}

pub(super) fn command_from_wire(command: wire::ClusterCommand) -> Option<ClusterCommand> {
    Some(match command.command? {
        W::Record(cluster) => ClusterCommand::Record(from_wire(cluster)?),
        W::Admit(c) => ClusterCommand::Admit(Admission {
            name: name(c.name)?,
            uuid: c.uuid,
            address: c.address,
            replaces: some_node(c.replaces),
        }),
        W::SetState(c) => {
            ClusterCommand::SetState { node: NodeId(c.node), state: state_from_wire(c.state)?, force: c.force }
        }
        W::Remove(c) => ClusterCommand::Remove { node: NodeId(c.node), heir: c.heir.map(home_from_wire) },
        W::Place(c) => ClusterCommand::Place { group: GroupId(c.group), wanted: nodes(c.nodes), round: c.round },
        W::Moved(c) => {
            ClusterCommand::Moved { group: GroupId(c.group), voters: nodes(c.nodes), round: c.round, index: c.index }
        }
        W::Prefer(c) => ClusterCommand::Prefer { group: GroupId(c.group), leader: some_node(c.leader) },
        W::SetZone(c) => ClusterCommand::SetZone { node: NodeId(c.node), zone: name(c.zone)? },
        W::UseFeatureLevel(level) => ClusterCommand::UseFeatureLevel { level },
        W::AddGroup(c) => ClusterCommand::AddGroup {
            group: GroupId(c.group),
            replicas: Replicas::new(c.replicas)?,
            voters: nodes(c.voters),
        },
        W::Abandon(c) => {
            ClusterCommand::Abandon { node: NodeId(c.node), to: NodeId(c.to), heir: c.heir.map(home_from_wire) }
        }
        W::Forget(node) => ClusterCommand::Forget(NodeId(node)),
        W::Recover(recovery) => ClusterCommand::Recover(recovery_from_wire(recovery)),
        W::MetadataRestarted(node) => ClusterCommand::MetadataRestarted(NodeId(node)),
        W::HoldUpgrade(is_held) => ClusterCommand::HoldUpgrade(is_held),
        W::Move(c) => ClusterCommand::Move(super::moves::command_from_wire(c)?),
    })
}

pub(super) fn to_wire(cluster: &Cluster) -> wire::Cluster {
    let members = cluster.members.values().map(|member| wire::ClusterMember {
        node: member.node.0,
        name: member.name.bytes(),
        uuid: member.uuid.clone(),
        address: member.address.clone(),
        state: state_to_wire(member.state),
        replaces: number(member.replaces),
    });
    let placements = cluster.placements.iter().map(|(group, placement)| wire::Placement {
        group: group.0,
        wanted: numbers(&placement.wanted),
        voters: numbers(&placement.voters),
        leader: number(placement.leader),
        holders: numbers(&placement.holders),
        round: placement.round,
        moved_at: placement.moved_at,
        is_new: placement.is_new,
        restart: placement.restart.map(|Restart { generation, term }| wire::Restart { generation, term }),
    });
    let added = cluster.added.iter().map(|(group, replicas)| wire::AddGroup {
        group: group.0,
        replicas: (*replicas).into(),
        voters: Vec::new(),
    });
    wire::Cluster {
        last_node: cluster.last_node,
        added: added.collect(),
        forgotten: numbers(&cluster.forgotten),
        lost: numbers(&cluster.lost),
        generation: cluster.generation,
        members: members.collect(),
        placements: placements.collect(),
    }
}

pub(super) fn from_wire(cluster: wire::Cluster) -> Option<Cluster> {
    let members = cluster.members.into_iter().map(|member| {
        let node = NodeId(member.node);
        let member = Member {
            node,
            name: name(member.name)?.compact(),
            uuid: bytes::Bytes::copy_from_slice(&member.uuid),
            address: member.address,
            state: state_from_wire(member.state)?,
            replaces: some_node(member.replaces),
        };
        Some((node, member))
    });
    let placements = cluster.placements.into_iter().map(|placement| {
        let group = GroupId(placement.group);
        let placement = Placement {
            wanted: nodes(placement.wanted),
            voters: nodes(placement.voters),
            leader: some_node(placement.leader),
            holders: nodes(placement.holders),
            round: placement.round,
            moved_at: placement.moved_at,
            is_new: placement.is_new,
            restart: placement.restart.map(|wire::Restart { generation, term }| Restart { generation, term }),
        };
        (group, placement)
    });
    let added = cluster.added.iter().map(|added| Some((GroupId(added.group), Replicas::new(added.replicas)?)));
    Some(Cluster {
        added: added.collect::<Option<_>>()?,
        forgotten: nodes(cluster.forgotten),
        lost: nodes(cluster.lost),
        generation: cluster.generation,
        last_node: cluster.last_node,
        members: members.collect::<Option<_>>()?,
        placements: placements.collect(),
    })
}

pub(super) fn zones_to_wire(zones: &Zones) -> wire::MemberZones {
    wire::MemberZones { zones: zones.iter().map(|(node, zone)| zone_to_wire(node, zone)).collect() }
}

pub(super) fn zones_from_wire(zones: wire::MemberZones) -> Option<Zones> {
    zones.zones.into_iter().map(|zone| Some((NodeId(zone.node), name(zone.zone)?))).collect()
}

fn recovery_to_wire(recovery: &Recovery) -> wire::Recovery {
    let groups = recovery.groups.iter().map(|restart| wire::GroupRestart {
        group: restart.group.0,
        round: restart.round,
        term: restart.term,
        node: restart.node.0,
        is_empty: restart.is_empty,
        wanted: numbers(&restart.wanted),
    });
    wire::Recovery { lost: numbers(&recovery.lost), groups: groups.collect() }
}

fn recovery_from_wire(recovery: wire::Recovery) -> Recovery {
    let groups = recovery.groups.into_iter().map(|restart| GroupRestart {
        group: GroupId(restart.group),
        round: restart.round,
        term: restart.term,
        node: NodeId(restart.node),
        is_empty: restart.is_empty,
        wanted: nodes(restart.wanted),
    });
    Recovery { lost: nodes(recovery.lost), groups: groups.collect() }
}

fn zone_to_wire(node: NodeId, zone: &ShortStr) -> wire::MemberZone {
    wire::MemberZone { node: node.0, zone: zone.bytes() }
}

fn state_to_wire(state: MemberState) -> i32 {
    let state = match state {
        MemberState::Joining => wire::MemberState::Joining,
        MemberState::Up => wire::MemberState::Up,
        MemberState::Draining => wire::MemberState::Draining,
        MemberState::Leaving => wire::MemberState::Leaving,
    };
    state.into()
}

fn state_from_wire(state: i32) -> Option<MemberState> {
    match wire::MemberState::try_from(state).ok()? {
        wire::MemberState::None => None,
        wire::MemberState::Joining => Some(MemberState::Joining),
        wire::MemberState::Up => Some(MemberState::Up),
        wire::MemberState::Draining => Some(MemberState::Draining),
        wire::MemberState::Leaving => Some(MemberState::Leaving),
    }
}

fn group_to_wire(group: GroupId, nodes: &BTreeSet<NodeId>, round: u64, index: u64) -> wire::GroupNodes {
    wire::GroupNodes { group: group.0, nodes: numbers(nodes), round, index }
}

fn numbers(nodes: &BTreeSet<NodeId>) -> Vec<u64> {
    nodes.iter().map(|node| node.0).collect()
}

fn nodes(numbers: Vec<u64>) -> BTreeSet<NodeId> {
    numbers.into_iter().map(NodeId).collect()
}

/// Returns the node's id as a number, or zero for no node, since ids start at one.
fn number(node: Option<NodeId>) -> u64 {
    node.map_or(0, |node| node.0)
}

fn some_node(number: u64) -> Option<NodeId> {
    (number != 0).then_some(NodeId(number))
}
