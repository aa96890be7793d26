//! Looks for the bodies that no replica has supplied in the stores that this node has set aside.

use std::{collections::BTreeMap, sync::Arc};

use storage::LogStore;
use tokio::time::Instant;
use types::{Blob, GroupId};

use super::{
    BYTES_MAX, Repairer,
    search::{Verdict, Wanted},
};
use crate::{
    log_codec,
    node_values::{self, UUID},
};

/// What the old stores have.
struct Found {
    verdicts: BTreeMap<u64, Verdict>,
    /// The entries whose reads have failed in a way that may pass.
    passing: Vec<u64>,
}

impl Repairer {
    /// Changes the verdicts of the entries that it finds. Returns `None` when the node ends.
    pub(super) async fn search_set_aside(
        &self,
        mut wanted: BTreeMap<u64, Wanted>,
        verdicts: &mut [(u64, Verdict)],
    ) -> Option<()> {
        let not_found = verdicts.iter().filter(|(_, verdict)| matches!(verdict, Verdict::NotFound { .. }));
        let wanted: BTreeMap<u64, Wanted> = not_found.filter_map(|(index, _)| wanted.remove_entry(index)).collect();
        if wanted.is_empty() {
            return Some(());
        }
        let (store, group) = (Arc::clone(&self.group.bodies.store), self.group.id);
        let has_restarted = self.meta.read().cluster().generation > 0;
        let search = move || search(&*store, &store.set_aside_stores(), group, has_restarted, &wanted);
        let Found { verdicts: mut found, passing } = self.blocking(search).await?;
        passing.into_iter().for_each(|index| self.group.bodies.faults().read_failed(index, Instant::now(), true));
        for (index, verdict) in verdicts {
            if let Some(better) = found.remove(index) {
                *verdict = better;
            }
        }
        Some(())
    }
}

/// `has_restarted` says that a forced recovery may have replaced entries that were committed.
fn search(
    own: &dyn LogStore,
    old_stores: &[Arc<dyn LogStore>],
    group: GroupId,
    has_restarted: bool,
    wanted: &BTreeMap<u64, Wanted>,
) -> Found {
    let (mut found, mut passing, mut bytes) = (BTreeMap::new(), Vec::new(), 0);
    let uuid = |store: &dyn LogStore| store.read_node_value(UUID).ok().flatten();
    for old in old_stores {
        if node_values::lineage(&**old).is_none_or(|lineage| Some(lineage) != node_values::lineage(own)) {
            continue;
        }
        let committed = last_committed(&**old, group).filter(|_| !has_restarted || uuid(&**old) == uuid(own));
        for (index, wanted) in wanted {
            if found.contains_key(index) || !(Some(*index) <= committed || has_leader(&**old, group, *index, wanted)) {
                continue;
            }
            if bytes >= BYTES_MAX {
                found.insert(*index, Verdict::Pending);
                continue;
            }
            let read = old.read_blob(group, *index);
            passing.extend(read.as_ref().is_err_and(storage::Error::may_pass).then_some(*index));
            let blob = read.ok().flatten().and_then(|blob| Blob::from_bytes(blob).ok());
            if let Some(blob) = blob.filter(|blob| wanted.needed.are_in(blob)) {
                bytes += blob.as_bytes().len();
                found.insert(*index, Verdict::Found(blob));
            }
        }
    }
    Found { verdicts: found, passing }
}

fn last_committed(store: &dyn LogStore, group: GroupId) -> Option<u64> {
    let state = store.recover(group).ok()?;
    let committed = state.committed.and_then(|id| log_codec::log_id_from(id).ok()?);
    let checkpointed = state.checkpoint.and_then(|meta| log_codec::snapshot_meta(meta).ok()?.last_log_id);
    committed.max(checkpointed).map(|id| id.index)
}

/// Returns whether the store's entry is the committed one, because the same leader has proposed it.
fn has_leader(store: &dyn LogStore, group: GroupId, index: u64, wanted: &Wanted) -> bool {
    let head = store.read_heads(group, index..index + 1, usize::MAX).ok().and_then(|mut heads| heads.pop());
    head.and_then(|head| log_codec::record_log_id(&head).ok()).is_some_and(|id| Some(id.leader_id) == wanted.leader)
}

#[cfg(test)]
mod tests {
    use prost::Message as _;
    use proto::generated::peer::FoundReply;
    use storage::sim::{SimStore, SyncMode};

    use super::*;
    use crate::{
        bodies::tests::blob,
        queues::trim::LiveSlots,
        raft_types::{Batch, Entry, Payload},
    };

    const GROUP: GroupId = GroupId(1);

    /// Returns a store with the entries 1 to 3 of term 1, of which the first is known to be committed.
    fn store(cluster: &'static str, uuid: &'static str) -> Arc<dyn LogStore> {
        let store = SimStore::new(SyncMode::Immediate);
        let record = FoundReply { cluster_id: cluster.into(), ..FoundReply::default() };
        store.write_node_value(node_values::CLUSTER, record.encode_to_vec().into()).unwrap();
        store.write_node_value(UUID, uuid.into()).unwrap();
        let entry = |index| {
            let payload = Payload::Normal(Batch { head: "head".into(), blob: blob(index, 5) });
            log_codec::record(&Entry { log_id: log_codec::log_id(1, 1, index), payload })
        };
        store.append(GROUP, (1..=3).map(entry).collect(), Box::new(drop));
        store.save_committed(GROUP, log_codec::log_id_bytes(Some(&log_codec::log_id(1, 1, 1))));
        Arc::new(store)
    }

    #[test]
    fn a_body_is_taken_only_if_its_entry_is_certainly_the_same() {
        let of_term =
            |term| Wanted { needed: LiveSlots::default(), leader: Some(log_codec::log_id(term, 1, 0).leader_id) };
        let wanted = BTreeMap::from([(1, Wanted { leader: None, ..of_term(1) }), (2, of_term(1)), (3, of_term(2))]);
        let found = |old, has_restarted| -> Vec<u64> {
            search(&*store("a", "own"), &[old], GROUP, has_restarted, &wanted).verdicts.into_keys().collect()
        };
        assert_eq!(found(store("a", "earlier"), false), [1, 2]);
        assert_eq!(found(store("a", "earlier"), true), [2]);
        assert_eq!(found(store("a", "own"), true), [1, 2]);
        assert!(found(store("other cluster", "own"), false).is_empty());
    }
}
