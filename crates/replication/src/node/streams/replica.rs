//! Reads a page of a stream from this node's replica: from the entry cache, or else from the store.

use std::sync::Arc;

use queue::{StreamPart, StreamQuestion};
use storage::LogStore;
use tokio::sync::Semaphore;
use types::Blob;

use super::Place;
use crate::{
    api::{StreamBatches, StreamPage},
    blocking,
    queues::shard::ShardMachine,
    raft::group::Group,
};

/// Most parts and messages of a page, and the size of the entries that it may keep in memory, unless it has only one.
const PARTS_MAX: usize = 256;
const MESSAGES_MAX: usize = 4096;
const BYTES_MAX: usize = 1024 * 1024;

#[derive(Clone)]
pub(super) struct Replica {
    pub group: Arc<Group<ShardMachine>>,
    pub store: Arc<dyn LogStore>,
    pub disk: Arc<Semaphore>,
}

impl Replica {
    /// Waits until the replica has applied a message at that place.
    pub(super) async fn wait(&self, (queue, start): Place) {
        loop {
            let Some(mut grown) = self.group.machine.lock().await_stream(queue, start) else { return };
            grown.changed().await.ok();
        }
    }

    /// Returns `None` when there is no message at that place, or its body is gone.
    pub(super) async fn read(&self, (queue, start): Place) -> Option<StreamBatches> {
        let (parts, facts): (Vec<_>, _) = {
            let machine = self.group.machine.lock();
            let parts = machine.queues().read_stream(queue, start).take(PARTS_MAX).collect();
            (parts, machine.queues().stream_facts(queue, &StreamQuestion::Offset(start)))
        };
        let end = |part: &StreamPart| (part.offset + u64::from(part.slots.end - part.slots.start), part.time);
        let ends = parts.iter().map(end).collect();
        Some(StreamBatches { page: self.load(parts).await?, ends, last_batch: facts.last_batch })
    }

    async fn load(&self, parts: Vec<StreamPart>) -> Option<StreamPage> {
        if let Some(cached) = page(&parts, |index| self.group.log.cached_blob(index)) {
            return Some(cached);
        }
        let (_turn, Replica { group, store, .. }) = (self.disk.acquire().await, self.clone());
        let read = move || page(&parts, |index| Blob::from_bytes(store.read_blob(group.id, index).ok()??).ok());
        blocking::read(self.store.is_in_memory(), read).await.ok()?
    }
}

/// Gathers records until a limit is reached or one is missing.
fn page(parts: &[StreamPart], load: impl Fn(u64) -> Option<Blob>) -> Option<StreamPage> {
    let (mut records, mut bytes) = (Vec::new(), 0);
    'entries: for parts in parts.chunk_by(|a, b| a.index == b.index) {
        let Some(blob) = (bytes < BYTES_MAX).then(|| load(parts[0].index)).flatten() else { break };
        bytes += blob.as_bytes().len();
        for slot in parts.iter().flat_map(|part| part.slots.clone()) {
            match blob.record(slot) {
                Ok(record) if records.len() < MESSAGES_MAX => records.push(record),
                _ => break 'entries,
            }
        }
    }
    (!records.is_empty()).then(|| StreamPage { offset: parts[0].offset, records: records.into() })
}
