//! Makes a store without the damaged tables of another. It shares all other files with that one, by hard links.
//!
//! RocksDB cannot compact a table with a damaged block, and stops all writes when it tries. So such blocks are
//! [emptied](blank), or else the table is removed and what can be read of it is written again.
//! Votes, logs and checkpoints stay the same, so the node stays the voter that it
//! was, and the bodies that are left out come from other replicas.

use std::{collections::BTreeMap, fs, io, path::Path};

use rocksdb::{Cache, ColumnFamily, LiveFile, WriteBatch};
use types::GroupId;

use super::{
    Disk, blank, classify,
    examine::{Examined, name_of, named_in},
    folder_bytes, manifest,
    open::{self, Tolerance},
};
use crate::{Checkpoint, Error, Options, keys, options::MIB, packed};

const REBUILD: &str = "rebuilding the store";
/// A batch is written when it has this size. Unit: bytes.
const BATCH_BYTES: usize = MIB;
/// A rebuild leaves this much free, beside the space for a flush. Unit: bytes.
const FREE_BYTES_MIN: u64 = 8 << 20;

/// Returns the indexes of the entries whose bodies a checkpoint refers to; `None` if the checkpoint cannot be decoded.
pub type References<'a> = &'a dyn Fn(GroupId, Checkpoint) -> Option<Vec<u64>>;

/// The bodies that a rebuilt store lacks.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LeftOut {
    /// The number of their log entries.
    pub(crate) entries: u64,
    /// Set if the old store may be able to read some of them later.
    pub(crate) may_return: bool,
}

struct Refill<'a> {
    from: &'a Disk,
    to: &'a Disk,
    batch: WriteBatch,
    left_out: LeftOut,
    /// The errors of the bodies that are left out, without repetitions.
    errors: Vec<Error>,
}

/// Makes the new store in the folder `to`, whose contents are deleted.
///
/// # Errors
/// When a checkpoint cannot be decoded, or the new store cannot be written or would not fit.
pub(crate) fn rebuild(
    old: Examined,
    to: &Path,
    options: &Options,
    references: References<'_>,
) -> Result<LeftOut, Error> {
    let Examined { disk: from, mut damaged, .. } = old;
    let (needed, tables) = (needed_bodies(&from, references)?, from.live_tables()?);
    loop {
        let chosen: Vec<&LiveFile> = tables.iter().filter(|table| damaged.contains(name_of(table))).collect();
        share_files(from.db.path(), to).map_err(|e| Error::disk(REBUILD, e))?;
        let mut removed = Vec::new();
        for table in &chosen {
            if !is_blanked(to, options, table)? {
                removed.push(*table);
            }
        }
        let new = without_tables(to, options, &removed)?;
        let mut refill = Refill {
            from: &from,
            to: &new,
            batch: WriteBatch::default(),
            left_out: LeftOut::default(),
            errors: vec![],
        };
        refill.records(&chosen)?;
        refill.bodies(&chosen, &needed)?;
        refill.write()?;
        new.sync()?;
        damaged.extend(refill.errors.iter().filter_map(|error| named_in(error, &tables)));
        if damaged.len() == chosen.len() {
            refill.check_room_for_repair(needed.len(), options)?;
            return Ok(refill.left_out);
        }
    }
}

/// Returns the entries that are in a log or a checkpoint, in the order of their keys.
fn needed_bodies(disk: &Disk, references: References<'_>) -> Result<Vec<(GroupId, u64)>, Error> {
    let mut groups: BTreeMap<GroupId, Vec<u64>> = BTreeMap::new();
    for family in [disk.families().meta, disk.families().log] {
        for_each(disk, family, |key, _| {
            if let Some(group) = keys::group_of(key) {
                groups.entry(group).or_default().extend(keys::entry_index(key));
            }
            Ok(())
        })?;
    }
    let mut needed = Vec::new();
    for (group, mut indexes) in groups {
        if let Some(checkpoint) = disk.read_checkpoint(group)? {
            let undecodable = Error::Damaged { group, what: "the checkpoint cannot be decoded" };
            indexes.extend(references(group, checkpoint).ok_or(undecodable)?);
        }
        indexes.sort_unstable();
        indexes.dedup();
        needed.extend(indexes.into_iter().map(|index| (group, index)));
    }
    Ok(needed)
}

/// Empties the damaged blocks of a table of bodies in the new store. Returns whether the table can stay then.
fn is_blanked(to: &Path, options: &Options, table: &LiveFile) -> Result<bool, Error> {
    let failed = |error| Error::disk(REBUILD, error);
    if table.column_family_name != keys::CF_BODY || !blank::unshare(to, table).map_err(failed)? {
        return Ok(false);
    }
    blank::blank(&open::open_damaged(to, options, Tolerance::Tables)?, table).map_err(failed)
}

fn without_tables(to: &Path, options: &Options, tables: &[&LiveFile]) -> Result<Disk, Error> {
    let cache = Cache::new_lru_cache(options.cache_bytes);
    let open = || open::open_for_writing(to, options, &cache, Tolerance::Tables).map(|(disk, ..)| disk);
    // This begins a new MANIFEST, whose end is not torn.
    let disk = open()?;
    let mut removed = Vec::new();
    for table in disk.live_tables()?.iter().filter(|table| tables.iter().any(|chosen| chosen.name == table.name)) {
        let family = disk.db.cf_handle(&table.column_family_name).expect("every family was opened");
        let number = name_of(table).trim_end_matches(".sst").parse().map_err(|e| Error::disk(REBUILD, e))?;
        removed.push(manifest::Table {
            family: manifest::id_of(family),
            level: table.level.unsigned_abs().into(),
            number,
        });
    }
    drop(disk);
    manifest::remove_tables(to, &removed).map_err(|e| Error::disk(REBUILD, e))?;
    open()
}

/// Links the files that RocksDB will only read or delete, and copies the few that it changes.
fn share_files(from: &Path, to: &Path) -> io::Result<()> {
    if to.exists() {
        fs::remove_dir_all(to)?;
    }
    fs::create_dir(to)?;
    for entry in fs::read_dir(from)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        let (source, target) = (from.join(&name), to.join(&name));
        let is_shared = [".sst", ".blob", ".log"].iter().any(|ending| name.ends_with(ending));
        let is_copied = name.starts_with("MANIFEST") || name == "CURRENT";
        // Some file systems have no hard links.
        if is_copied || (is_shared && fs::hard_link(&source, &target).is_err()) {
            fs::copy(source, &target)?;
            fs::File::open(target)?.sync_all()?;
        }
    }
    Ok(())
}

fn for_each(
    disk: &Disk,
    family: &ColumnFamily,
    mut visit: impl FnMut(&[u8], &[u8]) -> Result<(), Error>,
) -> Result<(), Error> {
    let mut records = disk.db.raw_iterator_cf(family);
    records.seek_to_first();
    while let Some((key, value)) = records.item() {
        visit(key, value)?;
        records.next();
    }
    records.status().map_err(|e| classify::of_read(REBUILD, &e))
}

impl Refill<'_> {
    /// Writes the small families anew that have lost a table. Its damage was in records that are deleted.
    fn records(&mut self, removed: &[&LiveFile]) -> Result<(), Error> {
        let (from, to) = (self.from, self.to);
        for name in [keys::CF_LOG, keys::CF_META, keys::CF_CHECKPOINT] {
            if removed.iter().any(|table| table.column_family_name == name) {
                let [old, new] = [from, to].map(|disk| disk.db.cf_handle(name).expect("every family was opened"));
                self.batch.delete_range_cf(new, &[][..], &[u8::MAX; 17]);
                for_each(from, old, |key, value| self.put(new, key, value))?;
            }
        }
        Ok(())
    }

    /// Restores the needed bodies that the removed tables had, and deletes again those that they had deleted.
    fn bodies(&mut self, removed: &[&LiveFile], needed: &[(GroupId, u64)]) -> Result<(), Error> {
        let tables = removed.iter().filter(|table| table.column_family_name == keys::CF_BODY);
        let mut ranges: Vec<_> =
            tables.filter_map(|table| table.start_key.clone().zip(table.end_key.clone())).collect();
        ranges.sort();
        let mut next = Vec::new();
        for (first, last) in ranges {
            next = next.max(first);
            let skipped = needed.partition_point(|(group, index)| keys::entry(*group, *index)[..] < *next);
            for &(group, index) in &needed[skipped..] {
                let key = keys::entry(group, index);
                if key[..] > *last {
                    break;
                }
                self.delete_between(&next, &key);
                self.body(group, index)?;
                next = keys::entry(group, index + 1).into();
            }
            let end = [&last[..], &[0]].concat();
            self.delete_between(&next, &end);
            next = next.max(end);
        }
        Ok(())
    }

    fn delete_between(&mut self, first: &[u8], end: &[u8]) {
        if first >= end {
            return;
        }
        let family = self.to.families().body;
        let mut options = rocksdb::ReadOptions::default();
        options.set_iterate_upper_bound(end);
        let mut bodies = self.to.db.raw_iterator_cf_opt(family, options);
        bodies.seek(first);
        if bodies.valid() || bodies.status().is_err() {
            self.batch.delete_range_cf(family, first, end);
        }
    }

    /// Gives an entry the bodies that it has in the old store.
    fn body(&mut self, group: GroupId, index: u64) -> Result<(), Error> {
        let (from, to, key) = (self.from, self.to, keys::entry(group, index));
        let old = match from.db.get_cf(from.families().body, key).map_err(|e| classify::of_body(group, index, &e)) {
            Ok(old) => old,
            Err(error @ Error::Body { .. }) => {
                self.left_out.entries += 1;
                self.left_out.may_return |= error.may_pass();
                let cause = |error: &Error| std::error::Error::source(error).map(ToString::to_string);
                if self.errors.last().is_none_or(|last| cause(last) != cause(&error)) {
                    self.errors.push(error);
                }
                Some(packed::UNREADABLE.to_vec())
            }
            Err(error) => return Err(error),
        };
        let family = to.families().body;
        match old {
            _ if to.db.get_cf(family, key).is_ok_and(|new| new == old) => Ok(()),
            Some(value) => self.put(family, &key, &value),
            None => {
                self.batch.delete_cf(family, key);
                Ok(())
            }
        }
    }

    fn put(&mut self, family: &ColumnFamily, key: &[u8], value: &[u8]) -> Result<(), Error> {
        self.batch.put_cf(family, key, value);
        if self.batch.size_in_bytes() >= BATCH_BYTES { self.write() } else { Ok(()) }
    }

    fn write(&mut self) -> Result<(), Error> {
        self.check_room(2 * u64::try_from(self.batch.size_in_bytes()).unwrap_or(0))?;
        self.to.write(std::mem::take(&mut self.batch))
    }

    /// Checks that the bodies that may return fit a second time, since the old store keeps them. A repair that filled the disk would
    /// block the publishers of all nodes, and outlast the fault. Their sizes cannot be read, so this takes the average of all entries.
    fn check_room_for_repair(&self, all_entries: usize, options: &Options) -> Result<(), Error> {
        if !self.left_out.may_return {
            return Ok(());
        }
        let store_bytes = folder_bytes(self.from.db.path()).map_err(|e| Error::disk(REBUILD, e))?;
        let bytes = store_bytes / u64::try_from(all_entries).unwrap_or(u64::MAX) * self.left_out.entries;
        // The alarm keeps the room for a flush. A small repair goes ahead on a disk that is near it anyway.
        let flush_bytes = u64::try_from(options.memory_bytes).unwrap_or(u64::MAX);
        self.check_room(bytes + bytes.min(flush_bytes))
    }

    fn check_room(&self, bytes: u64) -> Result<(), Error> {
        let lacking = (FREE_BYTES_MIN + bytes + self.to.unflushed_bytes()).saturating_sub(self.to.free_bytes()?);
        if lacking > 0 {
            let mib = lacking.div_ceil(1 << 20);
            let why =
                format!("the disk has no room for the messages of the damaged tables, free at least {mib} MiB more");
            return Err(Error::disk(REBUILD, why));
        }
        Ok(())
    }
}
