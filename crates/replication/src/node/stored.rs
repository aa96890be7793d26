//! Reads the messages of a replica from the store, past the entry cache, so that replicas can be compared.

use std::sync::Arc;

use bytes::Bytes;
use types::{Blob, GroupId};

use crate::{
    api::{BoxFuture, StoredEntries},
    blocking,
    machine::Machine,
    node::Replication,
    queues::trim::LiveSlots,
};

/// Most entries of a page, and the bytes after which it ends: a disk reads so much in well under a second.
const ENTRIES_MAX: usize = 2048;
const BYTES_MAX: usize = 16 * 1024 * 1024;

impl Replication {
    pub(super) fn read_stored(&self, id: GroupId, from: u64) -> BoxFuture<Result<StoredEntries, String>> {
        let (group, store) = (self.0.shards.read().get(&id).cloned(), Arc::clone(&self.0.store));
        let is_in_memory = store.is_in_memory();
        let read = move || {
            let live = || group.as_ref().map(|group| group.machine.lock().live()).unwrap_or_default();
            let (mut page, mut bytes) = (StoredEntries::default(), 0);
            for index in live().into_iter().filter(|index| *index >= from) {
                if page.blobs.len() >= ENTRIES_MAX || bytes >= BYTES_MAX {
                    page.next = Some(index);
                    break;
                }
                let blob = store.read_blob(id, index).map_err(|error| error.to_string())?.unwrap_or_default();
                bytes += blob.len();
                page.blobs.push((index, blob));
            }
            // Some were consumed meanwhile, and are rightly gone.
            let queues = group.as_ref().map(|group| group.machine.lock().queues().clone()).unwrap_or_default();
            page.blobs.retain(|(index, _)| queues.reference_count(*index) > 0);
            // A trimmed blob lacks records, too. One that lacks a record which is needed counts as lost.
            let (needed, _) = LiveSlots::find(&queues, page.blobs.iter().map(|(index, _)| *index));
            for ((_, bytes), needed) in page.blobs.iter_mut().zip(needed) {
                let blob = Blob::from_bytes(bytes.clone()).unwrap_or_default();
                if needed.iter().any(|slot| blob.kept_record(slot).is_none()) {
                    *bytes = Bytes::new();
                }
            }
            Ok(page)
        };
        Box::pin(async move { blocking::read(is_in_memory, read).await.map_err(|error| error.to_string())? })
    }
}
