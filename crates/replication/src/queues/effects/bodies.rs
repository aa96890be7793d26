//! Loads the message bodies that a group's task sends out: from the entry cache, or else from the store, some entries
//! ahead. The bytes in memory are bounded.

use std::{collections::BTreeSet, sync::Arc};

use bytes::Bytes;
use storage::LogStore;
use types::{Blob, GroupId, MessageRef};

use crate::{
    blocking,
    raft::entry_cache::{EntryCache, LoadedBlobs},
};

/// Most bytes of bodies that are loaded together, though always those of one entry. An entry has about 1 MiB, or one
/// message that is larger. Unit: bytes.
const LOADED_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The place where the message bodies of one group are stored.
pub(crate) trait Blobs: Send + Sync {
    fn read(&self, index: u64) -> Result<Option<Bytes>, storage::Error>;
    fn delete(&self, indexes: Vec<u64>);
    /// Returns whether reads never wait for a disk.
    fn is_in_memory(&self) -> bool;
}

/// The message bodies of a replicated group, in the log store.
pub(crate) struct StoredBlobs {
    pub group: GroupId,
    pub store: Arc<dyn LogStore>,
}

impl Blobs for StoredBlobs {
    fn read(&self, index: u64) -> Result<Option<Bytes>, storage::Error> {
        self.store.read_blob(self.group, index)
    }

    fn delete(&self, indexes: Vec<u64>) {
        self.store.delete_blobs(self.group, indexes);
    }

    fn is_in_memory(&self) -> bool {
        self.store.is_in_memory()
    }
}

/// The message bodies of one group, of which the latest are kept at hand.
pub(crate) struct Bodies {
    group: GroupId,
    blobs: Arc<dyn Blobs>,
    cache: Arc<EntryCache>,
    /// The bodies that were loaded last, by log entry; `None` when they are missing or damaged. A backlog is drained
    /// entry by entry, so the next delivery may need the same ones again.
    at_hand: LoadedBlobs,
    /// The entry that was asked for last.
    last: Option<(u64, Blob)>,
    /// Entries in the order in which they will be asked for.
    ahead: Vec<u64>,
}

impl Bodies {
    pub(crate) fn new(group: GroupId, blobs: Arc<dyn Blobs>, cache: Arc<EntryCache>) -> Self {
        Bodies { group, blobs, cache, at_hand: LoadedBlobs::new(), last: None, ahead: Vec::new() }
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

    /// Returns the record of a message; `None` when it is missing or damaged.
    pub(crate) async fn record(&mut self, message: &MessageRef) -> Option<Bytes> {
        if self.last.as_ref().is_none_or(|(index, _)| *index != message.index) {
            if self.at_hand.is_empty() {
                self.at_hand = self.cache.take_loaded();
            }
            if !self.at_hand.contains_key(&message.index) {
                self.load(message.index).await;
            }
            let blob = self.at_hand.get(&message.index)?.clone()?;
            self.last = Some((message.index, blob));
        }
        self.last.as_ref()?.1.kept_record(message.slot)
    }

    /// Hands the loaded bodies over to the cache, whose budget then covers them. To be called when nothing is left to
    /// send: that may be so for a long time.
    pub(crate) fn rest(&mut self) {
        self.last = None;
        let blobs = std::mem::take(&mut self.at_hand);
        if !blobs.is_empty() && !self.blobs.is_in_memory() {
            self.cache.keep_loaded(blobs);
        }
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
            match self.cache.blob(*index).or_else(|| before.remove(index).flatten()) {
                Some(blob) => {
                    bytes += blob.as_bytes().len();
                    self.at_hand.insert(*index, Some(blob));
                }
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
            Ok(blobs) => blobs.into_iter().for_each(|(index, blob)| self.keep(index, blob)),
            Err(error) => tracing::error!(group_id = %self.group, %error, "the task that reads message bodies failed"),
        }
    }

    fn keep(&mut self, index: u64, blob: Result<Option<Bytes>, storage::Error>) {
        let blob = match blob.map(|bytes| bytes.map(Blob::from_bytes)) {
            Ok(Some(Ok(blob))) => Some(blob),
            Ok(Some(Err(error))) => {
                tracing::error!(group_id = %self.group, index, %error, "the message bodies of a log entry are damaged");
                None
            }
            Ok(None) => {
                tracing::error!(group_id = %self.group, index, "the message bodies of a log entry are missing");
                None
            }
            Err(error) => {
                tracing::error!(group_id = %self.group, index, %error, "cannot read message bodies");
                None
            }
        };
        self.at_hand.insert(index, blob);
    }
}

#[cfg(test)]
mod tests;
