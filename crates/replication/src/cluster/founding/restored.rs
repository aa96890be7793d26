//! Starts a cluster whose volumes were restored from snapshots of different moments (ADR 0079).
//!
//! Left alone, the older copies would find that they have forgotten votes and entries, and would refuse to take part. Here the
//! nodes first compare their logs, and each promises to elect only a replica that has the longest. That replica has every entry
//! that any of the copies knows to be committed.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use prost::Message as _;
use proto::generated::peer::{Position, RestoredVolumes};
use replication_core::{
    node_values::RESTORED,
    peers::found_at,
    raft::retained_vote::{Promise, PromiseError},
};
use storage::LogStore;
use types::GroupId;

use super::{Founding, FoundingError, Identity, ROUND, ROUNDS_PER_LINE};
use crate::cluster::added;

/// Key of the positions that the peers have reported.
pub(crate) const PEER_POSITIONS: &str = "peer-positions";
/// Key of the ids of the last rounds of backups that were cut.
pub(crate) const ROUNDS: &str = "backup-rounds";

impl Founding {
    /// Prepares this node's answer about the restore with this label. Returns whether the node has yet to
    /// [agree](Founding::agree_on_restore) with the others.
    pub(crate) fn announce_restore(&self, label: &str, store: &Arc<dyn LogStore>) -> Result<bool, FoundingError> {
        let stored = RestoredVolumes::decode(store.read_node_value(RESTORED)?.unwrap_or_default());
        let stored = stored.map_err(|_| proto::DecodeError::new("record of restored volumes"))?;
        if label.is_empty() || label == stored.label {
            *self.restored.write() = Some(stored).filter(|stored| !stored.label.is_empty());
            return Ok(false);
        }
        let mut own = RestoredVolumes { label: label.to_owned(), positions: Vec::new() };
        let shards = self.record.read().as_ref().map(|record| record.shards);
        match shards {
            Some(shards) => {
                for group in (0..=added::shard_count(&**store, shards)?).map(GroupId) {
                    own.positions.push(Promise::position(store, group)?);
                }
            }
            // An empty store has nothing to compare, now or later.
            None => store.write_node_value(RESTORED, own.encode_to_vec().into())?,
        }
        *self.restored.write() = Some(own);
        Ok(shards.is_some())
    }

    /// Waits for the answers of all other members, and stores the promises. `tell` gets the nodes that are missing.
    pub(crate) async fn agree_on_restore(
        &self,
        identity: &Identity,
        store: &Arc<dyn LogStore>,
        tell: &(dyn Fn(&[String]) + Send + Sync),
    ) -> Result<(), FoundingError> {
        let mut best = self.restored.read().clone().unwrap_or_default();
        for round in 1.. {
            let missing = self.hear_restored(identity, &mut best).await;
            if missing.is_empty() {
                break;
            }
            tell(&missing);
            if round % ROUNDS_PER_LINE == 0 {
                tracing::warn!(missing = missing.join(", "), "cluster.restored is set, waiting for all other nodes");
            }
            tokio::time::sleep(ROUND).await;
        }
        for position in best.positions.iter().filter(|position| position.log.is_some()) {
            Promise::adopt(store, position)?;
        }
        // They may be of a moment after the peers' own snapshots.
        store.write_node_value(PEER_POSITIONS, Bytes::new())?;
        // This copy may be later than a round, and the copies of some group earlier.
        store.write_node_value(ROUNDS, Bytes::new())?;
        store.write_node_value(RESTORED, best.encode_to_vec().into())?;
        tracing::warn!(label = best.label, "each group continues from the latest of the restored volumes");
        Ok(())
    }

    /// Adds the answers of the other members to `best`. Returns those that have given none.
    async fn hear_restored(&self, identity: &Identity, best: &mut RestoredVolumes) -> Vec<String> {
        let mut missing = Vec::new();
        for member in identity.members.values().filter(|member| member.name != self.config.name) {
            let founder = self.others().find(|founder| founder.name == member.name);
            let address = &founder.unwrap_or(member).address;
            let reply = found_at(&*self.config.environment.network, address, self.request()).await;
            match reply.map(|reply| reply.restored.filter(|theirs| theirs.label == best.label)) {
                Some(Some(theirs)) => best.positions = highest(best.positions.iter().chain(&theirs.positions)),
                Some(None) => missing.push(format!("{} (it lacks the same cluster.restored)", member.name)),
                None => missing.push(member.name.clone()),
            }
        }
        missing
    }
}

/// Returns the highest term and the highest log id of each group.
fn highest<'a>(positions: impl Iterator<Item = &'a Position>) -> Vec<Position> {
    let mut groups = BTreeMap::<u32, Position>::new();
    for position in positions {
        let best = groups.entry(position.group).or_insert(*position);
        best.term = best.term.max(position.term);
        best.log = best.log.into_iter().chain(position.log).max_by_key(|id| (id.term, id.node, id.index));
    }
    groups.into_values().collect()
}

impl From<PromiseError> for FoundingError {
    fn from(error: PromiseError) -> Self {
        match error {
            PromiseError::Store(error) => error.into(),
            PromiseError::Damaged(error) => error.into(),
        }
    }
}
