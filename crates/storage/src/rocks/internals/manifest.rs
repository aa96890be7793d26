//! Removes table files from a closed database, as RocksDB's `ldb unsafe_remove_sst_file` does. Its C interface can only
//! remove all files of a range of keys, and none of level 0.
//!
//! A MANIFEST is a log of edits, in blocks of 32 KiB:
//!
//! ```text
//! record = masked CRC-32C of type and edit u32 LE | length u16 LE | type u8 | edit
//! edit   = 200 | id of the family | 6 | level | number of the file, all as varints
//! ```

use std::{
    fs::{self, OpenOptions},
    io::{self, Write},
    path::Path,
};

use rocksdb::{ColumnFamily, WriteBatch};

const BLOCK_BYTES: u64 = 32 * 1024;
const WHOLE_RECORD: u8 = 1;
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
    let name = fs::read_to_string(folder.join("CURRENT"))?;
    let mut file = OpenOptions::new().append(true).open(folder.join(name.trim()))?;
    for table in tables {
        // A record that begins a block is never split, and readers skip the zeros before it.
        file.set_len(file.metadata()?.len().next_multiple_of(BLOCK_BYTES))?;
        file.write_all(&record(*table))?;
    }
    file.sync_all()
}

fn record(Table { family, level, number }: Table) -> Vec<u8> {
    let mut checked = vec![WHOLE_RECORD];
    for mut value in [FAMILY_TAG, family.into(), DELETED_FILE_TAG, level, number] {
        while value >= 0x80 {
            checked.push(value.to_le_bytes()[0] | 0x80);
            value >>= 7;
        }
        checked.push(value.to_le_bytes()[0]);
    }
    let masked = crc32c(&checked).rotate_right(15).wrapping_add(0xa282_ead8);
    let length = u16::try_from(checked.len() - 1).expect("five varints are short");
    [&masked.to_le_bytes()[..], &length.to_le_bytes(), &checked].concat()
}

fn crc32c(bytes: &[u8]) -> u32 {
    let shift = |crc: u32, _| if crc & 1 == 1 { (crc >> 1) ^ 0x82f6_3b78 } else { crc >> 1 };
    !bytes.iter().fold(u32::MAX, |crc, byte| (0..8).fold(crc ^ u32::from(*byte), shift))
}
