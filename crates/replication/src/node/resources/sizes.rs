//! Estimates the sizes of this node's replicas, so that none is copied to a disk on which it does not fit.

use std::collections::BTreeMap;

use replication_core::host::Host;
use types::GroupId;

/// The size of a record beside its body and the overhead that quotas count: its route and usual properties. Unit: bytes.
const RECORD_BYTES: u64 = 128;

/// Returns an upper bound for each replica. `store_bytes` is the size of the whole store. Walks all queues, unless every
/// node has room for that much.
pub(super) fn of_replicas(host: &Host, store_bytes: u64) -> BTreeMap<GroupId, u64> {
    let is_ample =
        host.members.nodes().into_iter().all(|node| host.health.disk_of(host.node, node).fits_replica(store_bytes));
    let shards: Vec<_> = host.shards.read().values().cloned().collect();
    if is_ample {
        return shards.iter().map(|shard| (shard.id, store_bytes)).collect();
    }
    let mut sizes = BTreeMap::new();
    for shard in shards {
        let queues = shard.machine.lock().queues().clone();
        let stored: u64 = queues.queues().map(|queue| queues.stored_bytes(queue)).sum();
        sizes.insert(shard.id, stored.saturating_add(queues.live_messages().saturating_mul(RECORD_BYTES)));
    }
    scaled(sizes, store_bytes)
}

/// Scales sizes down to the size of the store: a message in several queues of a group counts in each, but is stored once.
fn scaled(mut sizes: BTreeMap<GroupId, u64>, store_bytes: u64) -> BTreeMap<GroupId, u64> {
    let sum: u128 = sizes.values().copied().map(u128::from).sum();
    if sum > store_bytes.into() {
        for bytes in sizes.values_mut() {
            *bytes = u64::try_from(u128::from(*bytes) * u128::from(store_bytes) / sum).unwrap_or(store_bytes);
        }
    }
    sizes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_replicas_together_are_no_larger_than_the_store() {
        let sizes = BTreeMap::from([(GroupId(1), 300), (GroupId(2), 100)]);
        assert_eq!(scaled(sizes.clone(), 1000), sizes);
        assert!(scaled(sizes, 40).into_values().eq([30, 10]));
    }
}
