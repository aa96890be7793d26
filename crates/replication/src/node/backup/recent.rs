//! The ids of the last rounds that were cut, on each node's disk (ADR 0080).
//!
//! Copies of the disks that are put back give the log indexes of later rounds to other entries. They also lack the ids of those
//! rounds, which is how that is noticed.

use bytes::{Buf, Bytes};
use parking_lot::Mutex;
use storage::{Error, LogStore};

use crate::cluster::founding::restored::ROUNDS;

/// Most followers whose rounds are remembered. Any other gets a full copy.
const FOLLOWERS_MAX: usize = 16;

/// The access to the ids. Its methods wait for the disk.
#[derive(Debug, Default)]
pub(super) struct Recent {
    writing: Mutex<()>,
}

impl Recent {
    /// Notes a round, in place of the earlier ones of its follower. Its base stays, since it may never be stored.
    pub(super) fn note(&self, store: &dyn LogStore, base_id: u64, id: u64) -> Result<(), Error> {
        let _writing = self.writing.lock();
        let mut pairs = read(store)?;
        pairs.retain(|pair| base_id == 0 || !pair.contains(&base_id));
        pairs.insert(0, [base_id, id]);
        pairs.truncate(FOLLOWERS_MAX);
        store.write_node_value(ROUNDS, pairs.iter().flatten().flat_map(|id| id.to_le_bytes()).collect())
    }

    /// Returns whether a round is noted.
    pub(super) fn has(store: &dyn LogStore, id: u64) -> Result<bool, Error> {
        Ok(id != 0 && read(store)?.iter().any(|pair| pair.contains(&id)))
    }
}

/// Returns the id of each follower's base and of its last round, the latest first.
fn read(store: &dyn LogStore) -> Result<Vec<[u64; 2]>, Error> {
    let mut bytes: Bytes = store.read_node_value(ROUNDS)?.unwrap_or_default();
    Ok(std::iter::from_fn(|| Some([bytes.try_get_u64_le().ok()?, bytes.try_get_u64_le().ok()?])).collect())
}

#[cfg(test)]
mod tests {
    use storage::sim::{SimStore, SyncMode};

    use super::*;

    #[test]
    fn a_busy_follower_does_not_displace_another_and_keeps_its_base() {
        let (store, recent) = (SimStore::new(SyncMode::Immediate), Recent::default());
        recent.note(&store, 0, 1).unwrap();
        for id in 100..200 {
            recent.note(&store, id - 1, id).unwrap();
        }
        recent.note(&store, 198, 200).unwrap();
        let known = (0..300).filter(|id| Recent::has(&store, *id).unwrap());
        assert_eq!(Vec::from_iter(known), [1, 198, 200]);
    }
}
