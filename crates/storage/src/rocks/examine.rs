//! Finds out what is wrong with a closed store now, whatever was wrong with it before. Changes nothing.

use std::{collections::BTreeSet, path::Path};

use rocksdb::{LiveFile, ReadOptions};

use super::{
    Disk, classify,
    files::{name_of, named_in},
    open::{self, Tolerance},
};
use crate::{Error, Options, keys, options::MIB};

const EXAMINE: &str = "reading a table";

/// A store in which everything but message bodies can be read.
pub(crate) struct Examined {
    pub(super) disk: Disk,
    /// The number of its last batch.
    pub(super) last_batch: u64,
    /// The names of the tables that no compaction would pass.
    pub(super) damaged: BTreeSet<String>,
    /// The error of reading one of them.
    pub(crate) error: Option<Error>,
}

/// Checks a store's records, and the tables that an earlier error names; without one, all tables.
///
/// # Errors
/// When anything is unreadable that a [rebuild](super::rebuild) cannot do without.
pub(crate) fn examine(path: &Path, options: &Options, earlier: Option<&str>) -> Result<Examined, Error> {
    let disk = open::open_damaged(path, options, Tolerance::Tables)?;
    let last_batch = open::check_whole(&disk)?;
    super::Seal::of(&disk, &options.keys)?;
    disk.verify(&[], usize::MAX)?;
    let tables = disk.live_tables()?;
    let (mut damaged, mut first_error) = (BTreeSet::new(), None);
    for table in tables.iter().filter(|table| earlier.is_none_or(|text| text.contains(name_of(table)))) {
        let Err(error) = disk.read_table_from(table, &mut table.start_key.clone().unwrap_or_default()) else {
            continue;
        };
        if !error.is_damage() || table.column_family_name == keys::CF_DEFAULT {
            return Err(error);
        }
        // The read passes the overlapping tables too. One that a body in a blob file has ended proves nothing.
        damaged.insert(named_in(&error, &tables).unwrap_or_else(|| name_of(table).to_owned()));
        first_error.get_or_insert(error);
    }
    Ok(Examined { disk, last_batch, damaged, error: first_error })
}

impl Disk {
    pub(super) fn live_tables(&self) -> Result<Vec<LiveFile>, Error> {
        self.db.live_files().map_err(|e| classify::of_read(EXAMINE, &e))
    }

    /// Reads the blocks of a table from a key on, as a compaction would. Advances that key to the last one that it has read.
    pub(super) fn read_table_from(&self, table: &LiveFile, from: &mut Vec<u8>) -> Result<(), Error> {
        let family = self.db.cf_handle(&table.column_family_name).expect("every family was opened");
        let mut options = ReadOptions::default();
        options.fill_cache(false);
        options.set_readahead_size(MIB);
        #[expect(
            deprecated,
            reason = "a compaction also reads the blocks of deleted ranges, which nothing else would"
        )]
        options.set_ignore_range_deletions(true);
        if let Some(end) = &table.end_key {
            options.set_iterate_upper_bound([&end[..], &[0]].concat());
        }
        let mut records = self.db.raw_iterator_cf_opt(family, options);
        records.seek(&from);
        while let Some(key) = records.key() {
            key.clone_into(from);
            records.next();
        }
        records.status().map_err(|e| classify::of_read(EXAMINE, &e))
    }
}
