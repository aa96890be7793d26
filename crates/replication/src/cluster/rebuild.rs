//! The checks that a node makes before it rebuilds or replaces a damaged store.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use proto::generated::peer::ReplaceableRequest;
use replication_core::{config::Config, peers::replaceable_at};
use storage::Checkpoint;
use types::GroupId;

/// The peers' answer to a node that wants to replace its store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Replaceable {
    /// Each group of the node has a healthy majority without it.
    Yes,
    /// Not at the moment; the text says why.
    NotNow(String),
    /// Not without an operator; the text says why.
    No(String),
}

/// Asks the configured founders and seeds whether the cluster can do without this node's store, which is not read.
pub async fn is_replaceable(config: &Config) -> Replaceable {
    let own = config.own_address().unwrap_or_default();
    let founders = config.founders.iter().filter(|founder| founder.name != config.name);
    let seeds = config.seeds.iter().filter(|seed| **seed != own);
    let addresses: BTreeSet<&String> = founders.map(|founder| &founder.address).chain(seeds).collect();
    if addresses.is_empty() {
        return Replaceable::No("cluster.nodes and cluster.seeds name no other node".to_owned());
    }
    let request =
        ReplaceableRequest { cluster_name: config.cluster_name.clone(), name: config.name.clone(), address: own };
    let ask = |address: &&String| {
        let (address, request) = (String::clone(address), request.clone());
        async move { replaceable_at(&*config.environment.network, &address, request).await }
    };
    let replies: Vec<_> = join_all(addresses.iter().map(ask)).await.into_iter().flatten().collect();
    if let Some(refusal) = replies.iter().find(|reply| reply.is_final) {
        return Replaceable::No(refusal.reason.clone());
    }
    if replies.iter().any(|reply| reply.is_replaceable) {
        return Replaceable::Yes;
    }
    let reason = replies.into_iter().next().map(|reply| reply.reason);
    Replaceable::NotNow(reason.unwrap_or_else(|| "no other node of this version answers".to_owned()))
}

/// Returns the indexes of the log entries whose bodies a group's checkpoint refers to; `None` if it cannot be decoded.
pub fn references_of(group: GroupId, checkpoint: Checkpoint) -> Option<Vec<u64>> {
    if group == GroupId::META {
        return Some(Vec::new());
    }
    queue::Machine::restore(checkpoint.segments).ok().map(|queues| queues.live_indexes())
}
