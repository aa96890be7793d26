//! Stored offsets and publishing ids of which only a hash is known, and access to named ones by their hashes.

use std::collections::{BTreeMap, BTreeSet};

use super::NameHash;
use crate::{EntryKind, Name, entries::Entries};

/// The entries of a stream that have no name. No hash is in both collections.
#[derive(Clone, Debug, Default)]
pub(crate) struct HashedEntries {
    pub(crate) values: BTreeMap<NameHash, u64>,
    /// Hashes that belong to the stream, and have no value. They are not listed.
    pub(crate) reserved: BTreeSet<NameHash>,
}

impl HashedEntries {
    pub(crate) fn contains(&self, hash: NameHash) -> bool {
        self.values.contains_key(&hash) || self.reserved.contains(&hash)
    }

    pub(crate) fn remove(&mut self, hash: NameHash) {
        self.values.remove(&hash);
        self.reserved.remove(&hash);
    }

    pub(super) fn clear(&mut self, hash: NameHash) {
        if self.values.remove(&hash).is_some() {
            self.reserved.insert(hash);
        }
    }
}

impl Entries {
    pub(super) fn knows(&self, hash: NameHash) -> bool {
        self.hashed.contains(hash) || self.name_of(hash).is_some()
    }

    pub(crate) fn reserve(&mut self, hash: NameHash) {
        if !self.knows(hash) {
            self.hashed.reserved.insert(hash);
        }
    }

    pub(super) fn get_by_hash(&self, hash: NameHash) -> Option<u64> {
        match self.name_of(hash) {
            Some((kind, name)) => self.get(kind, &name),
            None => self.hashed.values.get(&hash).copied(),
        }
    }

    /// The limit on entries does not apply: in the old form, the proposer has checked it.
    pub(crate) fn set_by_hash(&mut self, hash: NameHash, value: u64) {
        match self.name_of(hash) {
            Some((kind, name)) => self.set(kind, &name, value),
            None => {
                self.hashed.reserved.remove(&hash);
                self.hashed.values.insert(hash, value);
            }
        }
    }

    fn name_of(&self, hash: NameHash) -> Option<(EntryKind, Name)> {
        let find = |kind| Some((kind, self.table(kind).aliases.name_of(hash)?.clone()));
        [EntryKind::Offset, EntryKind::PublishingId].into_iter().find_map(find)
    }
}
