//! The promises of a replica that was deleted, which bind the next replica of the same group on this node.
//!
//! A replica that was removed from its group may be added again. Nodes that were cut off meanwhile still take it for
//! the voter that it was: they ask for its vote, and count on what it has acknowledged. An empty replica would vote for
//! anybody, and so could help to lose entries that were committed with the help of the old one (Raft §5.2, §5.4.1:
//! votes and the log outlive everything).
//!
//! So the last vote and the last log id stay when the rest is deleted. The next replica begins with that vote; it votes
//! for nobody who has less of the log than the old one had, and does not stand for election before it has as much
//! itself.

use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use proto::{DecodeError, generated::peer as p};
use storage::LogStore;
use types::GroupId;

use crate::{
    log_codec,
    peers::history::Position,
    raft_types::{LogId, Vote},
};

/// Why a promise cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum PromiseError {
    /// The store failed.
    #[error(transparent)]
    Store(#[from] storage::Error),
    /// What the store holds is damaged.
    #[error(transparent)]
    Damaged(#[from] DecodeError),
}

/// The last vote and the last log id of earlier replicas.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Promise {
    pub(crate) vote: Option<Vote>,
    /// The last log id of an earlier replica.
    pub last: Option<LogId>,
}

impl Promise {
    /// Reads the promises of the group's earlier replicas on this node.
    pub fn read(store: &Arc<dyn LogStore>, group: GroupId) -> Result<Self, PromiseError> {
        let kept = store.read_node_value(&key(group))?;
        Ok(kept.map(Promise::decode).transpose()?.unwrap_or_default())
    }

    /// Stores the promise. Blocks until it is durable.
    pub(crate) fn keep(&self, store: &Arc<dyn LogStore>, group: GroupId) -> Result<(), storage::Error> {
        store.write_node_value(&key(group), self.encode())
    }

    /// Returns how far a group is in a store, with the promises of earlier replicas.
    pub fn position(store: &Arc<dyn LogStore>, group: GroupId) -> Result<p::Position, PromiseError> {
        let state = store.recover(group)?;
        let vote = state.vote.clone().map(log_codec::vote).transpose()?;
        let highest = Promise::read(store, group)?.and(vote, log_codec::last_log_id(&state)?);
        let term = highest.vote.map_or(0, |vote| vote.leader_id.term);
        Ok(Position { term, log: highest.last }.to_wire(group))
    }

    /// Has this node promise as much as another replica has reached, in a later term that has no leader yet. So only a replica
    /// with that much of the log can be elected. Blocks until that is durable.
    pub fn adopt(store: &Arc<dyn LogStore>, position: &p::Position) -> Result<(), PromiseError> {
        let (group, Position { term, log }) = Position::from_wire(position);
        Ok(Promise::read(store, group)?.and(Some(Vote::new(term + 1, 0)), log).keep(store, group)?)
    }

    /// Combines the promise with the vote and the last log id of another replica.
    pub(crate) fn and(self, vote: Option<Vote>, last: Option<LogId>) -> Self {
        let vote = if self.vote > vote { self.vote } else { vote };
        Promise { vote, last: self.last.max(last) }
    }

    /// Returns whether the promise permits a vote for a node whose log ends with `last`.
    pub(crate) fn allows(&self, last: Option<LogId>) -> bool {
        last >= self.last
    }

    fn encode(&self) -> Bytes {
        let vote = self.vote.as_ref().map(log_codec::vote_bytes).unwrap_or_default();
        let mut bytes = BytesMut::new();
        bytes.put_u8(u8::try_from(vote.len()).expect("votes are small"));
        bytes.put_slice(&vote);
        bytes.put_slice(&log_codec::log_id_bytes(self.last.as_ref()));
        bytes.freeze()
    }

    fn decode(mut bytes: Bytes) -> Result<Self, DecodeError> {
        let damaged = DecodeError::new("retained vote of a deleted replica");
        let len = usize::from(bytes.try_get_u8().map_err(|_| damaged)?);
        if bytes.len() < len {
            return Err(damaged);
        }
        let vote = bytes.split_to(len);
        let vote = if vote.is_empty() { None } else { Some(log_codec::vote(vote)?) };
        Ok(Promise { vote, last: log_codec::log_id_from(bytes)? })
    }
}

fn key(group: GroupId) -> String {
    format!("promise-{group}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn vote(term: u64) -> Option<Vote> {
        Some(Vote::new(term, 1))
    }

    fn last(term: u64, index: u64) -> Option<LogId> {
        Some(log_codec::log_id(term, 1, index))
    }

    #[test]
    fn a_promise_is_kept_as_it_was_given() {
        let store: Arc<dyn LogStore> = Arc::new(storage::sim::SimStore::new(storage::sim::SyncMode::Immediate));
        assert_eq!(Promise::read(&store, GroupId(1)).unwrap(), Promise::default());
        for promise in [Promise { vote: vote(5), last: last(4, 9) }, Promise { vote: None, last: None }] {
            promise.keep(&store, GroupId(1)).unwrap();
            assert_eq!(Promise::read(&store, GroupId(1)).unwrap(), promise);
        }
    }

    #[test]
    fn promises_never_become_smaller() {
        let promise = Promise::default().and(vote(5), last(4, 9));
        assert_eq!(promise.and(vote(4), last(5, 2)), Promise { vote: vote(5), last: last(5, 2) });
        assert_eq!(promise.and(None, None), promise);
    }

    #[test]
    fn who_has_less_of_the_log_than_was_acknowledged_gets_no_vote() {
        let promise = Promise { vote: vote(5), last: last(4, 9) };
        assert!(!promise.allows(None) && !promise.allows(last(4, 8)) && !promise.allows(last(3, 20)));
        assert!(promise.allows(last(4, 9)) && promise.allows(last(5, 1)));
        assert!(Promise::default().allows(None));
    }
}
