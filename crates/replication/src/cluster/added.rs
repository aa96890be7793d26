//! Stores the number of groups, and the first entry of a group that replaces a lost one.

use std::sync::Arc;

use bytes::Bytes;
use metadata::Placement;
use replication_core::{
    log_codec,
    raft::retained_vote::{Promise, PromiseError},
    raft_types::{Entry, Membership, Vote},
};
use storage::{GroupState, LogStore};
use types::{GroupId, NodeId};

/// Key of the number of shard groups. It is needed before the metadata is open.
const SHARDS: &str = "shards";

/// Returns the highest number of shard groups that this node has heard of, and at least that of the founding.
pub(crate) fn shard_count(store: &dyn LogStore, founded: u32) -> Result<u32, storage::Error> {
    let stored = store.read_node_value(SHARDS)?.and_then(|bytes| Some(u32::from_le_bytes(bytes[..].try_into().ok()?)));
    Ok(stored.unwrap_or(0).max(founded))
}

/// Raises the stored number of shard groups. Blocks until it is durable.
pub(crate) fn remember_shard_count(store: &dyn LogStore, count: u32) -> Result<(), storage::Error> {
    store.write_node_value(SHARDS, Bytes::copy_from_slice(&shard_count(store, count)?.to_le_bytes()))
}

/// Returns the term in which a group begins again after its only replica was lost. It is above all terms of the lost one,
/// which other nodes remember.
pub(crate) fn restart_term(placement: &Placement) -> Option<u64> {
    (placement.is_new && placement.round > 0 && placement.restart.is_none())
        .then(|| metadata::term_of_round(placement.round))
}

/// Queues the first entry of such a group, unless this node has a replica or has begun it before.
pub(crate) fn restart(
    store: &Arc<dyn LogStore>,
    group: GroupId,
    NodeId(node): NodeId,
    term: u64,
) -> Result<(), PromiseError> {
    let promise = Promise::read(store, group)?;
    let is_empty = GroupState { vote: None, ..store.recover(group)? } == GroupState::default();
    if is_empty && promise.last.is_none_or(|last| last.leader_id.term < term) {
        let alone = Membership::new_with_defaults(vec![[node].into()], [node]);
        let entry =
            Entry { log_id: log_codec::log_id(term, node, 0), payload: openraft::EntryPayload::Membership(alone) };
        // The caller's barrier reports a failure.
        store.save_vote(group, log_codec::vote_bytes(&Vote::new(term, node)), Box::new(drop));
        store.append(group, vec![log_codec::record(&entry)], Box::new(drop));
    }
    Ok(())
}
