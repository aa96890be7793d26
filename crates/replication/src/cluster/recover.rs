//! The last resort when a majority of the nodes is lost for ever: one of the remaining nodes becomes a cluster of its
//! own, with the data that it has.
//!
//! Messages that were confirmed and are only on the lost disks are lost. The cluster gets another id. Otherwise lost
//! nodes that come back after all would be taken for members: they would have a majority of the old groups among
//! themselves, and two clusters would act as one.

use std::{
    collections::BTreeSet,
    sync::{Arc, mpsc},
};

use bytes::Bytes;
use openraft::EntryPayload;
use prost::Message as _;
use proto::generated::peer::{FoundReply, FoundRequest, Members};
use sha2::{Digest, Sha256};
use storage::{Completion, GroupState, LogStore};
use telemetry::BoxFuture;
use types::{GroupId, NodeId};

use crate::{
    cluster::founding::{CLUSTER, MEMBERS, NAME, UUID},
    config::Founder,
    environment::Network,
    log_codec,
    peers::found_at,
    raft::retained_vote::{Promise, PromiseError},
    raft_types::{Entry, LogId, Membership, Vote},
};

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
    /// The data directory has no metadata, without which no cluster can go on.
    #[error("the data directory has no metadata: choose another of the remaining nodes")]
    NoMetadata,
}

/// Returns the names of the other members of the data directory's cluster that are running, and how many members the
/// cluster has in all.
///
/// `configured` are the founders in the configuration, whose addresses are tried first. The data directory must say the
/// cluster's name; for one that was last used by a version that did not store it, see [`members_up_in`].
///
/// # Errors
/// When the data directory belongs to no cluster, or the disk fails.
pub async fn members_up(
    store: &Arc<dyn LogStore>,
    configured: &[Founder],
    network: &dyn Network,
) -> Result<(Vec<String>, usize), RecoverError> {
    members_up_in("", store, configured, network).await
}

/// Returns the running members as [`members_up`] does, and uses `cluster_name` when the data directory does not say the
/// cluster's name. Nodes answer only those who know that name.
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
    let uuid = store.read_node_value(UUID)?.ok_or(RecoverError::NoCluster)?;
    let record = store.read_node_value(CLUSTER)?.ok_or(RecoverError::NoCluster)?;
    let record = FoundReply::decode(record).map_err(|_| proto::DecodeError::new("founding record"))?;
    let known = store.read_node_value(MEMBERS)?.map(Members::decode).transpose();
    let known = known.map_err(|_| proto::DecodeError::new("members"))?.map_or(record.members, |known| known.members);
    let name = store.read_node_value(NAME)?;
    let name = name.map_or_else(|| cluster_name.to_owned(), |name| String::from_utf8_lossy(&name).into_owned());
    let request = FoundRequest { cluster_name: name, ..FoundRequest::default() };
    // By address: a member that was replaced may have had the one of its successor.
    let (mut up, mut answered) = (Vec::new(), BTreeSet::new());
    for member in known.iter().filter(|member| member.uuid != uuid) {
        let founder = configured.iter().find(|founder| founder.name == member.name);
        for address in founder.map(|founder| &founder.address).into_iter().chain([&member.address]) {
            let reply = found_at(network, address, request.clone()).await;
            if reply.is_some_and(|reply| reply.cluster_id == record.cluster_id) {
                up.extend(answered.insert(address).then(|| member.name.clone()));
                break;
            }
        }
    }
    Ok((up, known.len()))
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
    if store.recover(GroupId::META)? == GroupState::default() {
        return Err(RecoverError::NoMetadata);
    }
    // Another cluster from the first change on: halfway through, it can only be done again.
    record.cluster_id = other_id(&record.cluster_id);
    store.write_node_value(CLUSTER, record.encode_to_vec().into())?;
    store.write_node_value(MEMBERS, Members { members: vec![own.clone()] }.encode_to_vec().into())?;
    for group in (0..=super::added::shard_count(&**store, record.shards)?).map(GroupId) {
        let had_data = go_on_alone(store, group, own.node)?;
        if had_data { recovered.kept.push(group) } else { recovered.emptied.push(group) }
    }
    Ok(recovered)
}

fn other_id(id: &[u8]) -> Bytes {
    let mut hash = Sha256::new();
    hash.update(id);
    hash.update(b"recovered");
    hash.update(rand::random::<[u8; 16]>());
    Bytes::copy_from_slice(&hash.finalize()[..16])
}

/// Appends a membership of this node alone to the group's log. Returns whether the node had any data of the group.
pub(super) fn go_on_alone(store: &Arc<dyn LogStore>, group: GroupId, node: u64) -> Result<bool, RecoverError> {
    let state = store.recover(group)?;
    let vote = state.vote.clone().map(log_codec::vote).transpose()?;
    let last = last_log_id(&state)?;
    // What an earlier replica promised is over with it.
    let promise = Promise::read(store, group).map_err(|error| match error {
        PromiseError::Store(error) => RecoverError::Store(error),
        PromiseError::Damaged(error) => RecoverError::Damaged(error),
    })?;
    let promise = promise.and(vote, last);
    let term =
        promise.vote.map_or(0, |vote| vote.leader_id.term).max(promise.last.map_or(0, |id| id.leader_id.term)) + 1;
    let index = last.map_or(0, |id| id.index + 1);
    let alone = Membership::new_with_defaults(vec![BTreeSet::from([node])], [node]);
    let entry = Entry { log_id: log_codec::log_id(term, node, index), payload: EntryPayload::Membership(alone) };
    wait(|done| store.save_vote(group, log_codec::vote_bytes(&Vote::new(term, node)), done))?;
    wait(|done| store.append(group, vec![log_codec::record(&entry)], done))?;
    Ok(last.is_some())
}

/// Returns the last log id that is known of the group: that of an entry, a purge or a checkpoint.
fn last_log_id(state: &GroupState) -> Result<Option<LogId>, proto::DecodeError> {
    let last = state.last.as_ref().map(log_codec::record_log_id).transpose()?;
    let purged = state.last_purged.clone().map(log_codec::log_id_from).transpose()?.flatten();
    let checkpoint = state.checkpoint.clone().map(log_codec::snapshot_meta).transpose()?;
    Ok(last.max(purged).max(checkpoint.and_then(|meta| meta.last_log_id)))
}

pub(super) fn wait(queue: impl FnOnce(Completion)) -> Result<(), storage::Error> {
    let (sender, done) = mpsc::sync_channel(1);
    queue(Box::new(move |result| drop(sender.send(result))));
    done.recv().map_err(|_| storage::Error::Closed)?
}
