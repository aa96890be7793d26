//! Remembers which leaders proposed the entries that a log has purged.
//!
//! A replica that lags may have the only good copy of an entry without knowing that it is committed. Its log id proves that,
//! if the same leader has committed that index or a later one. So the last entry of each term is kept, in the node value
//! `terms-GROUP`: term, node and index as little-endian 64-bit numbers, ascending. Older versions ignore it.

use storage::LogStore;
use types::GroupId;

use crate::{
    log_codec,
    raft_types::{LeaderId, LogId},
};

/// The most terms that are kept. The entries that a replica has not applied are those from just before it fell behind.
const TERMS_MAX: usize = 256;

/// The terms of one replica's log. Its methods may wait for the disk.
pub(crate) struct Terms<'a> {
    pub store: &'a dyn LogStore,
    pub group: GroupId,
    pub last_purged: Option<LogId>,
}

impl Terms<'_> {
    /// Returns a leader whose log has an applied entry: the one that proposed it or, if that is forgotten, a later one.
    pub(crate) fn leader_with(&self, index: u64) -> Option<LeaderId> {
        let Some(purged) = self.last_purged.filter(|purged| purged.index >= index) else {
            return self.log_id(index).map(|id| id.leader_id);
        };
        let end = self.stored().ok()?.into_iter().find(|end| (index..purged.index).contains(&end.index));
        Some(end.unwrap_or(purged).leader_id)
    }

    /// Stores the ends of the terms before the applied entry `up_to`, which the log is about to be purged to.
    ///
    /// # Errors
    /// When the store has failed.
    pub(crate) fn keep(&self, up_to: u64) -> Result<(), storage::Error> {
        // If entries are gone, a snapshot has replaced them meanwhile.
        let new = self.ends_before(up_to).unwrap_or_default();
        let Some(first) = new.first() else { return Ok(()) };
        let mut ends = self.stored()?;
        ends.retain(|end| end.index < first.index);
        ends.extend(new);
        let kept = &ends[ends.len().saturating_sub(TERMS_MAX)..];
        let numbers = kept.iter().flat_map(|end| [end.leader_id.term, end.leader_id.node_id, end.index]);
        self.store.write_node_value(&self.key(), numbers.flat_map(u64::to_le_bytes).collect())
    }

    fn ends_before(&self, up_to: u64) -> Option<Vec<LogId>> {
        let last = self.log_id(up_to)?;
        let mut end = self.last_purged.or_else(|| self.log_id(0))?;
        let mut ends = Vec::new();
        while end.index < up_to && end.leader_id != last.leader_id {
            let mut next = last;
            while end.index + 1 < next.index {
                let middle = self.log_id(end.index.midpoint(next.index))?;
                if middle.leader_id == end.leader_id { end = middle } else { next = middle }
            }
            ends.push(end);
            end = next;
        }
        Some(ends)
    }

    fn stored(&self) -> Result<Vec<LogId>, storage::Error> {
        let bytes = self.store.read_node_value(&self.key())?.unwrap_or_default();
        let numbers: Vec<u64> = bytes.as_chunks().0.iter().copied().map(u64::from_le_bytes).collect();
        Ok(numbers.as_chunks().0.iter().map(|&[term, node, index]| log_codec::log_id(term, node, index)).collect())
    }

    fn log_id(&self, index: u64) -> Option<LogId> {
        let head = self.store.read_heads(self.group, index..index + 1, usize::MAX).ok()?.pop()?;
        log_codec::record_log_id(&head).ok()
    }

    fn key(&self) -> String {
        format!("terms-{}", self.group.0)
    }
}

#[cfg(test)]
mod tests {
    use storage::sim::{SimStore, SyncMode};

    use super::*;
    use crate::raft_types::{Entry, Payload};

    #[test]
    fn the_leader_of_each_entry_is_known_after_purges_and_stored_as_ever() {
        let (store, group) = (SimStore::new(SyncMode::Immediate), GroupId(1));
        let ids = Vec::from_iter(
            (0..).zip([1, 1, 1, 2, 4, 4, 4, 5, 5]).map(|(index, term)| log_codec::log_id(term, 9, index)),
        );
        let records = ids.iter().map(|id| log_codec::record(&Entry { log_id: *id, payload: Payload::Blank }));
        store.append(group, records.collect(), Box::new(drop));
        let mut terms = Terms { store: &store, group, last_purged: None };
        for purged in [ids[1], ids[6], ids[7]] {
            terms.keep(purged.index).unwrap();
            store.purge(group, purged.index, log_codec::log_id_bytes(Some(&purged)));
            terms.last_purged = Some(purged);
            ids.iter()
                .for_each(|id| assert_eq!(terms.leader_with(id.index), Some(id.leader_id), "{id} after {purged}"));
        }
        let golden = [1, 9, 2, 2, 9, 3, 4, 9, 6].map(|number| [number, 0, 0, 0, 0, 0, 0, 0]);
        assert_eq!(store.read_node_value("terms-1").unwrap().unwrap(), golden.as_flattened());
    }
}
