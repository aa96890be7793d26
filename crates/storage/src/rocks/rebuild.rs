//! Makes a store without the damaged tables of another. It shares all other files with that one, by hard links.
//!
//! RocksDB cannot compact a table with a damaged block, and stops all writes when it tries. So such blocks are
//! [emptied](blank), or else the table is removed and what can be read of it is written again.
//! Votes, logs and checkpoints stay the same, so the node stays the voter that it
//! was, and the bodies that are left out come from other replicas.
//!
//! The new store is of use only if it has every write of the old one. So its [mark](super::mark) names the old store's last write
//! from the beginning, which each open of it checks, and at the end it is [compared](check_copy) with the old one.

use std::{collections::BTreeMap, fs, io, path::Path};

use rocksdb::{Cache, ColumnFamily, IteratorMode, LiveFile, WriteBatch};
use types::GroupId;

use super::{
    Disk, blank, classify,
    examine::Examined,
    files::{self, Kind, name_of, named_in},
    folder_bytes, manifest,
    mark::SyncMark,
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
/// When a checkpoint cannot be decoded, or the new store cannot be written, would not fit, or lacks something.
pub(crate) fn rebuild(
    old: Examined,
    to: &Path,
    options: &Options,
    references: References<'_>,
) -> Result<LeftOut, Error> {
    let Examined { disk: from, last_batch, mut damaged, .. } = old;
    let (needed, tables) = (needed_bodies(&from, references)?, from.live_tables()?);
    loop {
        let chosen: Vec<&LiveFile> = tables.iter().filter(|table| damaged.contains(name_of(table))).collect();
        share_files(from.db.path(), to).map_err(|e| Error::disk(REBUILD, e))?;
        let noted = SyncMark::open(to).and_then(|mark| mark.note(from.db.latest_sequence_number(), last_batch));
        noted.map_err(|e| Error::disk(REBUILD, e))?;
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
            let left_out = refill.left_out;
            drop(new);
            return check_copy(&from, &open::open_damaged(to, options, Tolerance::Tables)?).map(|()| left_out);
        }
    }
}

/// Checks that the new store, as its files give it, has all writes, and the same records as the old one apart from the bodies.
fn check_copy(old: &Disk, new: &Disk) -> Result<(), Error> {
    open::check_whole(new)?;
    for name in [keys::CF_DEFAULT, keys::CF_LOG, keys::CF_META, keys::CF_CHECKPOINT] {
        let mut both = [old, new].map(|disk| {
            let family = disk.db.cf_handle(name).expect("every family was opened");
            // The new store has more batches.
            let is_link = move |key: &[u8]| name == keys::CF_DEFAULT && keys::batch_number(key).is_some();
            let records = disk.db.iterator_cf(family, IteratorMode::Start);
            records.filter(move |record| !record.as_ref().is_ok_and(|(key, _)| is_link(key)))
        });
        loop {
            let [old, new] = both.each_mut().map(|records| records.next().transpose());
            let [old, new] = [old, new].map(|record| record.map_err(|e| classify::of_read(REBUILD, &e)));
            match (old?, new?) {
                (None, None) => break,
                (old, new) if old == new => {}
                _ => return Err(Error::disk(REBUILD, format!("the new store differs from the old one in '{name}'"))),
            }
        }
    }
    Ok(())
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
        let number = Kind::Table.number_in(name_of(table));
        let number = number.ok_or_else(|| Error::disk(REBUILD, format!("the table {} has no number", table.name)))?;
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
    discard(to)?;
    fs::create_dir(to)?;
    let target = |source: &Path| to.join(source.file_name().unwrap_or_default());
    let mut copied = vec![files::current_manifest(from)?, from.join(files::CURRENT)];
    for source in files::list(from, &[Kind::Table, Kind::Blob, Kind::Log])? {
        // Some file systems have no hard links.
        if fs::hard_link(&source, target(&source)).is_err() {
            copied.push(source);
        }
    }
    for source in copied {
        // A link may exist although its call has failed, and a copy onto it would empty the old store's file.
        let mut copy = fs::File::create_new(target(&source))?;
        io::copy(&mut fs::File::open(source)?, &mut copy)?;
        copy.sync_all()?;
    }
    Ok(())
}

/// Deletes a new store that is not complete, if there is one.
pub(crate) fn discard(folder: &Path) -> io::Result<()> {
    if folder.try_exists()? { fs::remove_dir_all(folder) } else { Ok(()) }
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

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::{
        LogStore,
        rocks::{
            examine::examine,
            tests::{append, open},
        },
    };

    fn options() -> Options {
        Options { memory_bytes: Options::MEMORY_BYTES_MIN, ..Options::new(Arc::new(|_| {})) }
    }

    #[test]
    fn a_copy_without_the_last_writes_of_the_old_store_is_refused() {
        let [old, new] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        drop(open(old.path()).unwrap());
        append(&open(old.path()).unwrap(), 1..5, 10);
        let examined = examine(old.path(), &options(), None).unwrap();
        fs::remove_file(files::list(old.path(), &[Kind::Log]).unwrap().pop().unwrap()).unwrap();
        let error = rebuild(examined, new.path(), &options(), &|_, _| None).unwrap_err();
        assert!(error.to_string().contains("was synced, but its log ends"), "{error}");
    }

    #[test]
    fn a_copy_must_have_the_same_records_but_may_have_more_batches() {
        let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let [old, new] = folders.each_ref().map(|folder| open(folder.path()).unwrap());
        append(&old, 1..3, 10);
        append(&new, 1..2, 10);
        assert!(check_copy(&old.disk, &new.disk).unwrap_err().with_cause().contains(keys::CF_LOG));
        append(&new, 2..3, 0);
        check_copy(&old.disk, &new.disk).unwrap();
        old.write_node_value("uuid", "1".into()).unwrap();
        new.write_node_value("uuid", "2".into()).unwrap();
        assert!(check_copy(&old.disk, &new.disk).unwrap_err().with_cause().contains(keys::CF_DEFAULT));
    }
}
