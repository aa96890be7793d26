//! Loads the message bodies that a group's task sends out: from the entry cache, or else from the store, some entries
//! ahead. The bytes in memory are bounded.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;

use types::{Blob, GroupId, MessageRef};

use crate::{
    blocking,
    bodies::{Body, BodyStore, Stored},
    raft::entry_cache::EntryCache,
};

/// The bounds of the pause before a reader asks again for a body that is being repaired. Each question is a log entry.
const RETRY_MIN: Duration = Duration::from_millis(5);
const RETRY_MAX: Duration = Duration::from_secs(1);
/// Most bytes of bodies that are loaded together, though always those of one entry. An entry has about 1 MiB, or one
/// message that is larger. Unit: bytes.
const LOADED_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The place where the message bodies of one group are stored.
pub(crate) trait Blobs: Send + Sync {
    fn read(&self, index: u64) -> Result<Option<Bytes>, storage::Error>;
    fn delete(&self, indexes: Vec<u64>);

    /// Returns a blob if it can be had without a disk.
    fn resident(&self, _index: u64) -> Option<Bytes> {
        None
    }

    /// Returns whether a blob without other replicas cannot be read now, but may be later.
    fn may_recover(&self, _index: u64) -> bool {
        false
    }

    /// Returns whether reads never wait for a disk.
    fn is_in_memory(&self) -> bool;
    /// Returns the bodies as a replica has them, if they can be repaired.
    fn replica(&self) -> Option<&BodyStore> {
        None
    }
}

impl Blobs for BodyStore {
    fn read(&self, index: u64) -> Result<Option<Bytes>, storage::Error> {
        self.store.read_blob(self.group, index)
    }

    fn delete(&self, indexes: Vec<u64>) {
        self.store.delete_blobs(self.group, indexes);
    }

    fn is_in_memory(&self) -> bool {
        self.store.is_in_memory()
    }

    fn replica(&self) -> Option<&BodyStore> {
        Some(self)
    }
}

/// The reason why the record of a message cannot be had.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unavailable {
    /// It is being fetched from another replica.
    Awaited,
    /// No replica has it.
    Lost,
}

/// The message bodies of one group, of which the latest are kept at hand.
pub(crate) struct Bodies {
    group: GroupId,
    blobs: Arc<dyn Blobs>,
    cache: Arc<EntryCache>,
    /// The bodies that were loaded last, by log entry. The cache may evict them before they are sent.
    at_hand: BTreeMap<u64, Blob>,
    /// The entry that was asked for last.
    last: Option<(u64, Blob)>,
    /// Entries in the order in which they will be asked for.
    ahead: Vec<u64>,
}

impl Bodies {
    pub(crate) fn new(group: GroupId, blobs: Arc<dyn Blobs>, cache: Arc<EntryCache>) -> Self {
        Bodies { group, blobs, cache, at_hand: BTreeMap::new(), last: None, ahead: Vec::new() }
    }

    /// Announces the entries whose messages will be asked for, in that order.
    pub(crate) fn expect(&mut self, indexes: impl Iterator<Item = u64>) {
        self.ahead.clear();
        for index in indexes {
            if self.ahead.last() != Some(&index) {
                self.ahead.push(index);
            }
        }
    }

    /// Returns the record of a message. Never waits for another node.
    pub(crate) async fn record(&mut self, message: &MessageRef) -> Result<Bytes, Unavailable> {
        let index = message.index;
        if self.last.as_ref().is_none_or(|(last, _)| *last != index) {
            if !self.at_hand.contains_key(&index) && (self.fault(index).is_none() || self.cached(index).is_some()) {
                self.load(index).await;
            }
            let Some(blob) = self.at_hand.get(&index) else { return Err(self.unavailable(index)) };
            self.last = Some((index, blob.clone()));
        }
        if let Some(record) = self.last.as_ref().and_then(|(_, blob)| blob.kept_record(message.slot)) {
            return Ok(record);
        }
        self.last = None;
        self.at_hand.remove(&index);
        self.cache.forget_loaded(index);
        self.keep(index, Stored::Absent);
        Err(self.unavailable(index))
    }

    /// Returns when to ask again for an entry that is being repaired. The pause grows with the time that the repair takes.
    pub(crate) fn retry_after(&self, index: u64) -> Duration {
        if self.blobs.may_recover(index) {
            return RETRY_MAX;
        }
        let since = self.blobs.replica().and_then(|replica| replica.faults().since(index));
        since.map_or(RETRY_MIN, |since| (since.elapsed() / 4).clamp(RETRY_MIN, RETRY_MAX))
    }

    /// Returns whether an entry is among the latest of the log, which replicas keep in memory.
    pub(crate) fn is_recent(&self, index: u64) -> bool {
        self.cache.blob(index).is_some()
    }

    fn cached(&self, index: u64) -> Option<Blob> {
        self.cache.blob(index).or_else(|| self.cache.loaded(index))
    }

    fn fault(&self, index: u64) -> Option<Body> {
        self.blobs.replica()?.known_fault(index)
    }

    fn unavailable(&self, index: u64) -> Unavailable {
        if self.blobs.may_recover(index) {
            return Unavailable::Awaited;
        }
        let Some(replica) = self.blobs.replica() else { return Unavailable::Lost };
        // Without a fault, the bodies were repaired a moment ago, or their queue is deleted.
        match replica.known_fault(index) {
            Some(Body::Lost) => Unavailable::Lost,
            None if replica.is_referenced(index) == Some(false) => Unavailable::Lost,
            Some(_) | None => Unavailable::Awaited,
        }
    }

    /// Releases the bodies at hand. To be called when nothing is left to send: that may be so for a long time.
    pub(crate) fn rest(&mut self) {
        self.last = None;
        self.at_hand.clear();
    }

    /// Deletes the bodies of entries that nobody needs any more.
    pub(crate) fn delete(&self, indexes: Vec<u64>) {
        self.cache.delete_blobs(&indexes);
        self.blobs.delete(indexes);
    }

    /// Loads the bodies of an entry and, within the limit, those of the entries that will be asked for after it.
    async fn load(&mut self, index: u64) {
        let from = self.ahead.iter().position(|ahead| *ahead == index);
        let wanted = from.map_or_else(|| std::slice::from_ref(&index), |from| &self.ahead[from..]);
        let mut before = std::mem::take(&mut self.at_hand);
        let (mut missing, mut seen, mut bytes) = (Vec::new(), BTreeSet::new(), 0);
        for index in wanted {
            if bytes >= LOADED_BYTES_MAX {
                break;
            }
            if !seen.insert(*index) {
                continue;
            }
            let resident = || Blob::from_bytes(self.blobs.resident(*index)?).ok();
            match self.cached(*index).or_else(|| before.remove(index)).or_else(resident) {
                Some(blob) => {
                    bytes += blob.as_bytes().len();
                    self.at_hand.insert(*index, blob);
                }
                None if self.fault(*index).is_some() => {}
                None => missing.push(*index),
            }
        }
        drop(before);
        self.read(missing, bytes).await;
    }

    async fn read(&mut self, missing: Vec<u64>, mut bytes: usize) {
        if missing.is_empty() {
            return;
        }
        let store = Arc::clone(&self.blobs);
        let read = move || {
            let mut found = Vec::with_capacity(missing.len());
            for index in missing {
                if bytes >= LOADED_BYTES_MAX && !found.is_empty() {
                    break;
                }
                let blob = store.read(index);
                bytes += blob.as_ref().map_or(0, |blob| blob.as_ref().map_or(0, Bytes::len));
                found.push((index, blob));
            }
            found
        };
        match blocking::read(self.blobs.is_in_memory(), read).await {
            Ok(blobs) => blobs.into_iter().for_each(|(index, blob)| self.keep(index, Stored::of(blob))),
            Err(error) => tracing::error!(group_id = %self.group, %error, "the task that reads message bodies failed"),
        }
    }

    fn keep(&mut self, index: u64, stored: Stored) {
        match (stored, self.blobs.replica()) {
            (Stored::Blob(blob), _) => {
                if !self.blobs.is_in_memory() {
                    self.cache.keep_loaded(index, blob.clone());
                }
                self.at_hand.insert(index, blob);
            }
            (stored, Some(replica)) => drop(replica.judge(index, stored)),
            (_, None) if self.blobs.may_recover(index) => {}
            (_, None) => {
                tracing::error!(group_id = %self.group, index, "the message bodies of a log entry are missing")
            }
        }
    }
}

#[cfg(test)]
mod tests;
