//! Makes a running replica the only voter of its group, in a forced recovery (ADR 0064).
//!
//! The replica is handed entries as if from a leader of a later term. The last is a membership of this node alone, which
//! holds as soon as it is in the log. The replica then elects itself, and commits all that it has.

use std::collections::BTreeSet;

use bytes::Bytes;
use openraft::raft::AppendEntriesRequest;
use proto::generated::peer::{SurvivingReplica, Voters};
use types::{Blob, Timestamp};

use super::Group;
use crate::{
    log_codec,
    machine::Machine,
    peers::wire,
    raft::batcher,
    raft_types::{Batch, Entry, Membership, Payload, Vote},
};

/// The leader of these entries. No node has this id, so none acts on their outcomes.
pub(super) const NOBODY: u64 = 0;

impl<M: Machine> Group<M> {
    /// Returns whether this replica, or an earlier one on this node, has had an entry of this term or a later one.
    pub fn has_reached(&self, term: u64) -> bool {
        self.log.last_log_id().max(self.promise.last).is_some_and(|last| last.leader_id.term >= term)
    }

    /// Appends an entry for each chunk, and a membership of this node alone, in one write.
    ///
    /// # Errors
    /// When the replica has failed, or has changed meanwhile.
    pub async fn restart_alone(&self, term: u64, chunks: &[Bytes]) -> Result<(), String> {
        let prev_log_id = self.log.last_log_id();
        if self.has_reached(term) {
            return Ok(());
        }
        // Without a time, so that no timer runs before the machine has restarted.
        let head = |chunk| batcher::head(Timestamp::default(), std::iter::once(chunk));
        let batches = chunks.iter().map(|chunk| Payload::Normal(Batch { head: head(chunk), blob: Blob::default() }));
        let alone = Membership::new_with_defaults(vec![BTreeSet::from([self.node.0])], [self.node.0]);
        let payloads = [Payload::Blank].into_iter().chain(batches).chain([Payload::Membership(alone)]);
        let indexes = prev_log_id.map_or(0, |last| last.index + 1)..;
        let entry = |(index, payload)| Entry { log_id: log_codec::log_id(term, NOBODY, index), payload };
        let entries = indexes.zip(payloads).map(entry).collect();
        let vote = Vote::new_committed(term, NOBODY);
        match self.raft.append_entries(AppendEntriesRequest { vote, prev_log_id, entries, leader_commit: None }).await {
            Ok(Ok(_)) => {
                tracing::warn!(group_id = %self.id, term, "the group restarts from this node's replica");
                Ok(())
            }
            Ok(Err(_)) => Err("the replica has changed meanwhile".to_owned()),
            Err(error) => Err(error.to_string()),
        }
    }

    /// Describes the replica for a recovery, without the figures of its machine.
    pub fn as_survivor(&self) -> SurvivingReplica {
        let configs = self.voters_by_config().into_iter();
        let lacking = self.bodies.faults().lacking().len();
        SurvivingReplica {
            group: self.id.0,
            term: self.term(),
            applied: self.applied(),
            last: self.log.last_log_id().as_ref().map(wire::log_id),
            promised: self.promise.last.as_ref().map(wire::log_id),
            configs: configs.map(|voters| Voters { nodes: voters.iter().map(|node| node.0).collect() }).collect(),
            has_failed: self.failure().is_some(),
            lacking: u64::try_from(lacking).unwrap_or(u64::MAX),
            committed: self.history.highest_committed(self.id).map_or(0, |id| id.index),
            ..SurvivingReplica::default()
        }
    }
}
