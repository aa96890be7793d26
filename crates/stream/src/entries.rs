//! The numbers that a stream keeps by name: the stored offsets of consumers, and the last ids of publishers.

use std::{collections::BTreeMap, ops::Bound};

use types::QueueId;

use crate::{
    Key, Name, NameHash,
    legacy::{Aliases, HashedEntries},
};

/// The most entries of one stream, of both kinds together. With the longest names they take about 30 MB on each replica.
/// Part of the data format.
pub const ENTRIES_MAX: usize = 65_536;

/// The kind of an entry. Each kind has its own names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EntryKind {
    /// The offset that a consumer has stored.
    Offset,
    /// The highest publishing id of a publisher.
    PublishingId,
}

/// A stored offset or a publishing id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The name. A hash does not tell the kind, so entries under a hash are listed with both kinds.
    pub key: Key,
    /// The offset or the id.
    pub value: u64,
}

/// Part of a listing of entries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EntryPage {
    /// The entries, by ascending key.
    pub entries: Vec<Entry>,
    /// The key after which the next page begins; `None` on the last page.
    pub next: Option<Key>,
}

/// All entries of one stream.
#[derive(Clone, Debug, Default)]
pub(crate) struct Entries {
    stream: QueueId,
    offsets: Table,
    publishing_ids: Table,
    pub(crate) hashed: HashedEntries,
}

/// The named entries of one kind.
#[derive(Clone, Debug, Default)]
pub(crate) struct Table {
    pub(crate) values: BTreeMap<Name, u64>,
    pub(crate) aliases: Aliases,
}

impl Entries {
    pub(crate) fn new(stream: QueueId) -> Self {
        Entries { stream, ..Entries::default() }
    }

    pub(crate) fn count(&self) -> usize {
        self.offsets.values.len() + self.publishing_ids.values.len() + self.hashed.values.len()
    }

    pub(crate) fn get(&self, kind: EntryKind, name: &Name) -> Option<u64> {
        let named = self.table(kind).values.get(name);
        named.or_else(|| self.hashed.values.get(&self.hash(kind, name))).copied()
    }

    /// Returns whether a value may be set under this name.
    pub(crate) fn has_room_for(&self, kind: EntryKind, name: &Name) -> bool {
        self.count() < ENTRIES_MAX
            || self.table(kind).values.contains_key(name)
            || self.hashed.contains(self.hash(kind, name))
    }

    /// Sets a value. An entry under the name's hash gets the name.
    pub(crate) fn set(&mut self, kind: EntryKind, name: &Name, value: u64) {
        if let Some(stored) = self.table_mut(kind).values.get_mut(name) {
            *stored = value;
            return;
        }
        let hash = self.hash(kind, name);
        self.hashed.remove(hash);
        let table = self.table_mut(kind);
        table.values.insert(name.clone(), value);
        table.aliases.insert(hash, name);
    }

    /// Deletes an entry. Returns whether it was there.
    pub(crate) fn delete(&mut self, kind: EntryKind, key: &Key) -> bool {
        let name = match key {
            Key::Name(name) => name,
            Key::Hash(hash) => return self.hashed.values.remove(hash).is_some(),
        };
        let hash = self.hash(kind, name);
        let table = self.table_mut(kind);
        table.aliases.remove(hash, name);
        table.values.remove(name).is_some() || self.hashed.values.remove(&hash).is_some()
    }

    /// Returns up to `limit` entries after a key. The limit is not zero.
    pub(crate) fn page(&self, kind: EntryKind, after: Option<&Key>, limit: usize) -> EntryPage {
        let values = &self.table(kind).values;
        let (named, hashes_from) = match after {
            None => (Some(values.range::<Name, _>(..)), Bound::Unbounded),
            Some(Key::Name(name)) => {
                (Some(values.range::<Name, _>((Bound::Excluded(name), Bound::Unbounded))), Bound::Unbounded)
            }
            Some(Key::Hash(hash)) => (None, Bound::Excluded(*hash)),
        };
        let named = named.into_iter().flatten().map(|(name, value)| (Key::Name(name.clone()), *value));
        let hashed = self.hashed.values.range::<NameHash, _>((hashes_from, Bound::Unbounded));
        let mut all = named.chain(hashed.map(|(hash, value)| (Key::Hash(*hash), *value)));
        let entries: Vec<Entry> = all.by_ref().take(limit).map(|(key, value)| Entry { key, value }).collect();
        let has_more = all.next().is_some();
        let next = entries.last().filter(|_| has_more).map(|last| last.key.clone());
        EntryPage { entries, next }
    }

    pub(crate) fn table(&self, kind: EntryKind) -> &Table {
        match kind {
            EntryKind::Offset => &self.offsets,
            EntryKind::PublishingId => &self.publishing_ids,
        }
    }

    fn table_mut(&mut self, kind: EntryKind) -> &mut Table {
        match kind {
            EntryKind::Offset => &mut self.offsets,
            EntryKind::PublishingId => &mut self.publishing_ids,
        }
    }

    fn hash(&self, kind: EntryKind, name: &Name) -> NameHash {
        NameHash::of_entry(self.stream, kind, name)
    }
}
