//! Removes table files from a closed database, as RocksDB's `ldb unsafe_remove_sst_file` does. Its C interface can only
//! remove all files of a range of keys, and none of level 0.
//!
//! A MANIFEST is a file of [records](super::records), each of which is an edit:
//!
//! ```text
//! edit = 200 | id of the family | 6 | level | number of the file, all as varints
//! ```

use std::{
    fs::OpenOptions,
    io::{self, Write},
    path::Path,
};

use rocksdb::{ColumnFamily, WriteBatch};

use super::{files, records};

const FAMILY_TAG: u64 = 200;
const DELETED_FILE_TAG: u64 = 6;

/// A table file, as the MANIFEST names it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Table {
    pub(crate) family: u8,
    pub(crate) level: u64,
    pub(crate) number: u64,
}

/// Returns the id of a family. The interface tells it only within a batch, behind the head and the type of a record.
pub(crate) fn id_of(family: &ColumnFamily) -> u8 {
    let mut batch = WriteBatch::default();
    batch.delete_cf(family, []);
    // For the default family, that byte is the length of the key.
    batch.data()[13]
}

/// Appends the removal of these tables to the MANIFEST, which must not have a torn end.
pub(crate) fn remove_tables(folder: &Path, tables: &[Table]) -> io::Result<()> {
    let mut file = OpenOptions::new().append(true).open(files::current_manifest(folder)?)?;
    for table in tables {
        // A record that begins a block is never split, and readers skip the zeros before it.
        file.set_len(file.metadata()?.len().next_multiple_of(records::BLOCK_BYTES.into()))?;
        file.write_all(&records::whole(&removal(*table)))?;
    }
    file.sync_all()
}

fn removal(Table { family, level, number }: Table) -> Vec<u8> {
    let mut edit = Vec::new();
    for mut value in [FAMILY_TAG, family.into(), DELETED_FILE_TAG, level, number] {
        while value >= 0x80 {
            edit.push(value.to_le_bytes()[0] | 0x80);
            value >>= 7;
        }
        edit.push(value.to_le_bytes()[0]);
    }
    edit
}
