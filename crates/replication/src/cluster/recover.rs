//! The offline part of a forced recovery (ADR 0064): it leaves an order in a stopped node's store, which the node carries out
//! at its next start.
//!
//! A node that goes on alone gets another cluster id. Nodes with old data are then refused, but stay members until an operator
//! forgets or replaces them.

use std::{collections::BTreeSet, sync::Arc};

use bytes::Bytes;
use capabilities::DataFormat;
use prost::Message as _;
use proto::generated::peer::{FoundReply, FoundRequest, Member, Members};
use replication_core::{config::Founder, environment::Network, log_codec, peers::found_at};
use sha2::{Digest, Sha256};
use storage::{GroupState, LogStore};
use telemetry::BoxFuture;
use types::{GroupId, NodeId};

use crate::cluster::founding::{CLUSTER, MEMBERS, NAME, UUID};

/// Key of the survivors with which this node has to recover the cluster. It is empty when that is done.
pub(crate) const ORDER: &str = "recover-with";
/// Key of the nodes that this node has shut out.
pub(crate) const SHUT_OUT: &str = "shut-out";

/// The result of a recovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovered {
    /// The node that goes on alone.
    pub node: NodeId,
    /// Groups of which the node had a replica. Their data is kept.
    pub kept: Vec<GroupId>,
    /// Groups of which the node had no replica. They begin anew, and all of their messages are lost.
    pub emptied: Vec<GroupId>,
}

/// The reason why a recovery is not possible.
#[derive(Debug, thiserror::Error)]
pub enum RecoverError {
    /// The store failed.
    #[error("cannot read or write the data directory")]
    Store(#[from] storage::Error),
    /// What the store holds is damaged.
    #[error("the data directory is damaged")]
    Damaged(#[from] proto::DecodeError),
    /// The data directory belongs to no cluster yet.
    #[error("the data directory does not belong to a cluster yet")]
    NoCluster,
    /// A member runs, and this node cannot ask it anything.
    #[error("a node listens at {address}, and cannot be asked: {why}")]
    Refused {
        /// The member's address.
        address: String,
        /// What is wrong in the handshake.
        why: String,
    },
    /// The data directory has no metadata, without which no cluster can go on.
    #[error("the data directory has no metadata: choose another of the remaining nodes")]
    NoMetadata,
}

/// Returns the names of the other members of the data directory's cluster that are running, and how many members the
/// cluster has in all.
///
/// `configured` are the founders in the configuration, whose addresses are tried first. Nodes answer only those who know the
/// cluster's name, and `cluster_name` is used when the data directory does not say it.
///
/// # Errors
/// When the data directory belongs to no cluster, or the disk fails.
pub fn members_up_in<'a>(
    cluster_name: &'a str,
    store: &'a Arc<dyn LogStore>,
    configured: &'a [Founder],
    network: &'a dyn Network,
) -> BoxFuture<'a, Result<(Vec<String>, usize), RecoverError>> {
    Box::pin(ask_members(cluster_name, store, configured, network))
}

async fn ask_members(
    cluster_name: &str,
    store: &Arc<dyn LogStore>,
    configured: &[Founder],
    network: &dyn Network,
) -> Result<(Vec<String>, usize), RecoverError> {
    let (uuid, cluster_id, known) = known_members(&**store)?;
    let name = store.read_node_value(NAME)?;
    let name = name.map_or_else(|| cluster_name.to_owned(), |name| String::from_utf8_lossy(&name).into_owned());
    let request = FoundRequest { cluster_name: name, ..FoundRequest::default() };
    // By address: a member that was replaced may have had the one of its successor.
    let (mut up, mut answered) = (Vec::new(), BTreeSet::new());
    for member in known.iter().filter(|member| member.uuid != uuid) {
        let founder = configured.iter().find(|founder| founder.name == member.name);
        for address in founder.map(|founder| &founder.address).into_iter().chain([&member.address]) {
            let reply = ask_if_running(network, address, request.clone()).await?;
            if reply.is_some_and(|reply| reply.cluster_id == cluster_id) {
                up.extend(answered.insert(address).then(|| member.name.clone()));
                break;
            }
        }
    }
    Ok((up, known.len()))
}

/// Asks the node at an address for its cluster. One that runs and cannot be asked must not count as gone.
pub(super) async fn ask_if_running(
    network: &dyn Network,
    address: &str,
    request: FoundRequest,
) -> Result<Option<FoundReply>, RecoverError> {
    match (found_at(network, address, request).await, network.refusal(address)) {
        (None, Some(refusal)) if refusal.is_answered => {
            Err(RecoverError::Refused { address: address.to_owned(), why: refusal.reason })
        }
        (reply, _) => Ok(reply),
    }
}

/// Turns the data of a node that is not running into a cluster of that node alone. When this fails halfway, it can only
/// be done again: from its first change on, the data belongs to another cluster.
///
/// # Errors
/// When the data directory belongs to no cluster or has no metadata, or the disk fails.
pub fn recover_lost_majority(store: &Arc<dyn LogStore>) -> Result<Recovered, RecoverError> {
    let uuid = store.read_node_value(UUID)?.ok_or(RecoverError::NoCluster)?;
    let record = store.read_node_value(CLUSTER)?.ok_or(RecoverError::NoCluster)?;
    let mut record = FoundReply::decode(record).map_err(|_| proto::DecodeError::new("founding record"))?;
    let own = record.members.iter().find(|member| member.uuid == uuid).ok_or(RecoverError::NoCluster)?.clone();
    let mut recovered = Recovered { node: NodeId(own.node), kept: Vec::new(), emptied: Vec::new() };
    check_metadata(&**store)?;
    // Another cluster from the first change on: halfway through, it can only be done again.
    record.cluster_id = other_id(&record.cluster_id);
    store.write_node_value(CLUSTER, record.encode_to_vec().into())?;
    write_nodes(&**store, ORDER, &BTreeSet::from([recovered.node]))?;
    store.write_node_value(MEMBERS, Members { members: vec![own] }.encode_to_vec().into())?;
    for group in (0..=super::added::shard_count(&**store, record.shards)?).map(GroupId) {
        let had_data = log_codec::last_log_id(&store.recover(group)?)?.is_some();
        if had_data { recovered.kept.push(group) } else { recovered.emptied.push(group) }
    }
    Ok(recovered)
}

/// Has a node that is not running recover the cluster at its next start, as soon as the members of these names are up. All
/// members that are down then are lost.
///
/// # Errors
/// When the data directory belongs to no cluster or has no metadata, or the disk fails.
pub fn recover_with_survivors(store: &Arc<dyn LogStore>, names: &[String]) -> Result<(), RecoverError> {
    let (uuid, _, members) = known_members(&**store)?;
    check_metadata(&**store)?;
    let own = members.iter().find(|member| member.uuid == uuid).ok_or(RecoverError::NoCluster)?;
    // Of two members with one name, the later has replaced the other.
    let others = names.iter().filter_map(|name| members.iter().rfind(|member| member.name == *name));
    let survivors: BTreeSet<NodeId> = others.chain([own]).map(|member| NodeId(member.node)).collect();
    if survivors.len() == 1 {
        return recover_lost_majority(store).map(drop);
    }
    Ok(write_nodes(&**store, ORDER, &survivors)?)
}

/// Reads a node value that lists node ids, as little-endian 64-bit numbers.
pub(crate) fn read_nodes(store: &dyn LogStore, key: &str) -> Result<BTreeSet<NodeId>, storage::Error> {
    let bytes = store.read_node_value(key)?.unwrap_or_default();
    Ok(bytes.as_chunks().0.iter().map(|node| NodeId(u64::from_le_bytes(*node))).collect())
}

/// Writes such a value. Blocks until it is durable.
pub(crate) fn write_nodes(store: &dyn LogStore, key: &str, nodes: &BTreeSet<NodeId>) -> Result<(), storage::Error> {
    // An older version would ignore it.
    store.raise_format(DataFormat::PREVIOUS)?;
    store.write_node_value(key, nodes.iter().flat_map(|node| node.0.to_le_bytes()).collect())
}

fn check_metadata(store: &dyn LogStore) -> Result<(), RecoverError> {
    if store.recover(GroupId::META)? == GroupState::default() { Err(RecoverError::NoMetadata) } else { Ok(()) }
}

/// Returns the store's uuid, its cluster's id, and the members that it knew last.
fn known_members(store: &dyn LogStore) -> Result<(Bytes, Bytes, Vec<Member>), RecoverError> {
    let uuid = store.read_node_value(UUID)?.ok_or(RecoverError::NoCluster)?;
    let record = store.read_node_value(CLUSTER)?.ok_or(RecoverError::NoCluster)?;
    let record = FoundReply::decode(record).map_err(|_| proto::DecodeError::new("founding record"))?;
    let known = store.read_node_value(MEMBERS)?.map(Members::decode).transpose();
    let known = known.map_err(|_| proto::DecodeError::new("members"))?.map_or(record.members, |known| known.members);
    Ok((uuid, record.cluster_id, known))
}

fn other_id(id: &[u8]) -> Bytes {
    let mut hash = Sha256::new();
    hash.update(id);
    hash.update(b"recovered");
    hash.update(rand::random::<[u8; 16]>());
    Bytes::copy_from_slice(&hash.finalize()[..16])
}

#[cfg(test)]
mod tests {
    use storage::sim::{SimStore, SyncMode};

    use super::*;

    #[test]
    fn lists_of_nodes_are_stored_as_ever() {
        let (store, nodes) = (SimStore::new(SyncMode::Immediate), BTreeSet::from([NodeId(2), NodeId(260)]));
        for (key, stored) in [(ORDER, "recover-with"), (SHUT_OUT, "shut-out")] {
            write_nodes(&store, key, &nodes).unwrap();
            assert_eq!(store.read_node_value(stored).unwrap().unwrap(), b"\x02\0\0\0\0\0\0\0\x04\x01\0\0\0\0\0\0"[..]);
            assert_eq!(read_nodes(&store, key).unwrap(), nodes);
        }
    }
}
