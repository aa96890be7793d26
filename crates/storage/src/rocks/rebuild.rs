//! Copies a store that has damage only in its files of message bodies.
//!
//! RocksDB cannot compact a file with a damaged block, and stops all writes when it tries. A copy has the same votes, logs
//! and checkpoints, so the node stays the voter that it was, and the bodies that are left out come from other replicas.

use std::{collections::BTreeMap, path::Path};

use rocksdb::{Cache, ColumnFamily, WriteBatch};
use types::GroupId;

use super::{Disk, classify, open};
use crate::{Checkpoint, Error, Options, keys, options::MIB, packed};

const COPY: &str = "copying the store";
/// A batch is written when it has this size. Unit: bytes.
const BATCH_BYTES: usize = 4 * MIB;

/// Returns the indexes of the entries whose bodies a checkpoint refers to; `None` if the checkpoint cannot be decoded.
pub type References<'a> = &'a dyn Fn(GroupId, Checkpoint) -> Option<Vec<u64>>;

struct Copy<'a> {
    from: &'a Disk,
    to: &'a Disk,
    batch: WriteBatch,
}

/// Copies the store in `from` into the empty folder `to`. Returns the number of entries whose bodies are left out.
///
/// # Errors
/// When anything but a body cannot be read, or the copy cannot be written.
pub(crate) fn copy(from: &Path, to: &Path, options: &Options, references: References<'_>) -> Result<u64, Error> {
    let cache = Cache::new_lru_cache(options.cache_bytes);
    let incomplete = || Error::StoreDamaged { path: from.to_path_buf(), what: "it was never complete".to_owned() };
    let from = open::open_for_reading(from, options, &cache)?.ok_or_else(incomplete)?;
    let (to, ..) = open::open(to, options, &cache)?;
    let mut copy = Copy { from: &from, to: &to, batch: WriteBatch::default() };
    let mut unreadable = 0;
    for (group, logged) in copy.records()? {
        let mut needed = match from.read_checkpoint(group)? {
            Some(checkpoint) => references(group, checkpoint)
                .ok_or(Error::Damaged { group, what: "the checkpoint cannot be decoded" })?,
            None => Vec::new(),
        };
        needed.extend(logged);
        needed.sort_unstable();
        needed.dedup();
        for index in needed {
            unreadable += u64::from(!copy.body(group, index)?);
        }
    }
    to.write(copy.batch)?;
    to.sync()?;
    Ok(unreadable)
}

impl Copy<'_> {
    /// Copies everything but bodies. Returns the groups, each with the indexes in its log.
    fn records(&mut self) -> Result<BTreeMap<GroupId, Vec<u64>>, Error> {
        let (from, to) = (self.from.families(), self.to.families());
        let mut groups: BTreeMap<GroupId, Vec<u64>> = BTreeMap::new();
        // The copy numbers its own batches.
        self.family(from.default, to.default, |key| keys::batch_number(key).is_none())?;
        self.family(from.checkpoint, to.checkpoint, |_| true)?;
        self.family(from.meta, to.meta, |key| {
            groups.extend(keys::group_of(key).map(|group| (group, Vec::new())));
            true
        })?;
        self.family(from.log, to.log, |key| {
            if let Some(group) = keys::group_of(key) {
                groups.entry(group).or_default().extend(keys::entry_index(key));
            }
            true
        })?;
        Ok(groups)
    }

    fn family(
        &mut self,
        from: &ColumnFamily,
        to: &ColumnFamily,
        mut is_wanted: impl FnMut(&[u8]) -> bool,
    ) -> Result<(), Error> {
        let mut records = self.from.db.raw_iterator_cf(from);
        records.seek_to_first();
        while let Some((key, value)) = records.item() {
            if is_wanted(key) {
                self.put(to, key, value)?;
            }
            records.next();
        }
        records.status().map_err(|e| classify::of_read(COPY, &e))
    }

    /// Copies the bodies of an entry, if it has any. Returns false if they cannot be read.
    fn body(&mut self, group: GroupId, index: u64) -> Result<bool, Error> {
        let (from, to, key) = (self.from, self.to.families().body, keys::entry(group, index));
        match from.db.get_pinned_cf(from.families().body, key).map_err(|e| classify::of_body(group, index, &e)) {
            Ok(Some(value)) => self.put(to, &key, &value).map(|()| true),
            Ok(None) => Ok(true),
            Err(Error::Body { .. }) => self.put(to, &key, packed::UNREADABLE).map(|()| false),
            Err(error) => Err(error),
        }
    }

    fn put(&mut self, family: &ColumnFamily, key: &[u8], value: &[u8]) -> Result<(), Error> {
        self.batch.put_cf(family, key, value);
        if self.batch.size_in_bytes() >= BATCH_BYTES {
            self.to.write(std::mem::take(&mut self.batch))?;
        }
        Ok(())
    }
}
