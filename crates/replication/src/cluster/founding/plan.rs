//! What founders compare before there is a cluster: not how their configurations are written, but what they mean.
//!
//! Two nodes mean the same founders when they list the same names and reach the same disks at their addresses, however
//! the addresses are written. So each node reports which cluster it would found with the nodes that it reaches, and
//! founds it when all others would found the same.

use std::collections::BTreeMap;

use bytes::Bytes;
use proto::generated::peer::{FoundReply, FoundingPlan, Member};
use replication_core::config::{Config, Founder, shards_for_cores};

/// A founder that has answered, and that means the same founders.
#[derive(Clone, Debug)]
pub(super) struct Answered {
    pub(super) uuid: Bytes,
    /// The cluster that it would found. `None` for a founder of a version that does not report it; its configuration is
    /// exactly the same.
    pub(super) plan: Option<FoundingPlan>,
}

/// The most groups that a founder of a version without plans adds.
const OLD_SHARDS_PER_NODE_MAX: u32 = 8;

/// Returns the plan that follows from this node's configuration.
pub(super) fn own(config: &Config, cluster_id: Bytes) -> FoundingPlan {
    let member = |founder: &Founder| Member {
        name: founder.name.clone(),
        address: founder.address.clone(),
        ..Member::default()
    };
    FoundingPlan {
        founders: config.founders.iter().map(member).collect(),
        shards: config.shards,
        shards_for_cores: shards_for_cores(),
        cluster_id,
        zone: String::new(),
    }
}

/// Returns the number of shard groups that a founder of a version without plans compares: it does not know the cores of
/// other machines.
pub(super) fn shards_alone(config: &Config) -> u32 {
    match config.shards {
        0 => shards_for_cores().min(OLD_SHARDS_PER_NODE_MAX) * u32::try_from(config.founders.len().max(1)).unwrap_or(1),
        shards => shards,
    }
}

/// Returns how many shard groups the cluster gets: the number that any founder has configured, else one that fits the
/// cores of all founders.
pub(super) fn shards(config: &Config, answered: &BTreeMap<String, Answered>) -> u32 {
    let own = own(config, Bytes::new());
    let plans = || answered.values().map(|answered| answered.plan.as_ref().unwrap_or(&own));
    let configured = plans().map(|plan| plan.shards).max().unwrap_or(0);
    if configured > 0 {
        configured
    } else {
        plans().map(|plan| plan.shards_for_cores).sum::<u32>().clamp(1, metadata::GROUPS_MAX)
    }
}

/// Returns why the node that answers at a founder's address cannot be that founder, or cannot found the same cluster;
/// `None` when it can.
pub(super) fn difference(config: &Config, uuid: &Bytes, founder: &Founder, reply: &FoundReply) -> Option<String> {
    let Founder { name, address } = founder;
    if reply.name != *name {
        let other = &reply.name;
        let is_founder = config.founders.iter().any(|founder| founder.name == *other);
        return Some(if reply.uuid == *uuid {
            format!("cluster.nodes gives it the address {address}, which is that of this node, '{other}'")
        } else if *other == config.name {
            format!("the node at {address} has this node's name: node.name is '{other}' there and has to be '{name}'")
        } else if is_founder {
            format!(
                "cluster.nodes gives it the address {address}, where '{other}' answers: swap the two addresses here, or the values of node.name there"
            )
        } else {
            format!("cluster.nodes gives it the address {address}, where node.name is '{other}'")
        });
    }
    let Some(plan) = &reply.plan else {
        return Some(
            "its cluster.nodes or cluster.shards differ, and its version cannot say how: set them to the same values on all nodes"
                .to_owned(),
        );
    };
    let (here, there) = (names(config.founders.iter().map(|f| &f.name)), names(plan.founders.iter().map(|f| &f.name)));
    if here != there {
        return Some(format!("cluster.nodes names {here} here and {there} there"));
    }
    if config.shards != 0 && plan.shards != 0 && config.shards != plan.shards {
        return Some(format!("cluster.shards is {} here and {} there", config.shards, plan.shards));
    }
    None
}

/// Returns what may keep a founder from founding the same cluster although it names the same nodes: it has another
/// address for one of them.
pub(super) fn other_address(config: &Config, plan: &FoundingPlan) -> Option<String> {
    config.founders.iter().find_map(|here| {
        let there = plan.founders.iter().find(|there| there.name == here.name && there.address != here.address)?;
        Some(format!("cluster.nodes has '{}' at {} here and at {} there", here.name, here.address, there.address))
    })
}

/// Returns the founders in the order of their ids. The voters of a group are neighbours in that order, so the nodes of
/// different zones take turns. Without zones it is the order of the names.
pub(super) fn in_turns(answered: &BTreeMap<String, Answered>) -> Vec<&String> {
    let zone = |name: &String| answered[name].plan.as_ref().map_or("", |plan| plan.zone.as_str());
    if answered.keys().any(|name| zone(name).is_empty()) {
        return answered.keys().collect();
    }
    let mut turns: BTreeMap<&str, usize> = BTreeMap::new();
    let mut order: Vec<_> = answered
        .keys()
        .map(|name| {
            let turn = turns.entry(zone(name)).or_default();
            *turn += 1;
            (*turn, zone(name), name)
        })
        .collect();
    order.sort_unstable();
    order.into_iter().map(|(_, _, name)| name).collect()
}

fn names<'a>(names: impl Iterator<Item = &'a String>) -> String {
    let mut names: Vec<_> = names.map(String::as_str).collect();
    names.sort_unstable();
    names.join(", ")
}
