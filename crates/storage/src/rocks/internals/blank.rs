//! Replaces the damaged blocks of a table with empty ones, in a copy of its file.
//!
//! A table of bodies is small, and can refer to blob files of any size. If it were removed, all of those would be written again.
//!
//! The empty block has the size of the damaged one, and needs the right checksum. RocksDB's interface tells the place of a block and
//! that checksum only in the text of an error:
//!
//! ```text
//! block checksum mismatch: stored = 1, computed = 2, type = 4  in 000012.sst offset 0 size 32000, block_type = Data
//! block = size bytes | type of compression u8 | checksum u32 LE
//! ```

use std::{fs::File, io, os::unix::fs::FileExt, path::Path};

use rocksdb::LiveFile;

use super::files::name_of;
use crate::{
    keys,
    rocks::{Disk, sectors::Sectors},
};

/// A table with more damaged blocks than this is removed instead.
const DAMAGES_MAX: usize = 256;
/// The type of compression and the checksum, which follow a block. Unit: bytes.
const TRAILER_BYTES: usize = 5;
/// The end of a block with one restart point and a hash index.
const FOOTER: u32 = 1 << 31 | 1;

/// A data block with a wrong checksum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Mismatch {
    offset: u64,
    size: usize,
    /// What the stored checksum lacks.
    difference: u32,
}

impl Mismatch {
    fn parse(error: &str, table: &str) -> Option<Self> {
        let text = error.split_once("block checksum mismatch: stored")?.1;
        let (checksums, place) = text.split_once(table)?;
        let number = |text: &str, label: &str| -> Option<u64> {
            text.split_once(label)?.1.split([' ', ',']).next()?.parse().ok()
        };
        let [stored, computed] = [" = ", "computed = "].map(|label| u32::try_from(number(checksums, label)?).ok());
        let (offset, size) = (number(place, " offset ")?, number(place, " size ")?.try_into().ok()?);
        let difference = computed?.wrapping_sub(stored?);
        place.contains("block_type = Data").then_some(Mismatch { offset, size, difference })
    }
}

/// Gives a table in `folder` a file of its own, with zeros for what cannot be read. Returns whether enough could be read.
pub(crate) fn unshare(folder: &Path, table: &LiveFile) -> io::Result<bool> {
    let path = folder.join(name_of(table));
    let sectors = Sectors::read(&path, table.size)?;
    if sectors.is_given_up() { Ok(false) } else { sectors.replace(&path).map(|()| true) }
}

/// Empties the damaged data blocks of a table that was [unshared](unshare). Returns whether all of it can be read then.
pub(crate) fn blank(disk: &Disk, table: &LiveFile) -> io::Result<bool> {
    let file = File::options().read(true).write(true).open(disk.db.path().join(name_of(table)))?;
    let (mut from, mut zeroed) = (table.start_key.clone().unwrap_or_default(), None);
    for _ in 0..2 * DAMAGES_MAX {
        let Err(error) = disk.read_table_from(table, &mut from) else { return file.sync_all().map(|()| true) };
        let Some(Mismatch { offset, size, difference }) = Mismatch::parse(&error.with_cause(), name_of(table)) else {
            break;
        };
        if zeroed.replace(offset) == Some(offset) {
            let checksum_at = offset + u64::try_from(size + 1).map_err(io::Error::other)?;
            file.write_all_at(&difference.to_le_bytes(), checksum_at)?;
        } else {
            let mut block = match empty_block(size) {
                Some(block) => block,
                // A large entry makes a large block. Salvage reads such a table only with iterators.
                None if table.column_family_name == keys::CF_LOG => vec![0; size],
                None => break,
            };
            block.extend([0; TRAILER_BYTES]);
            file.write_all_at(&block, offset)?;
        }
    }
    Ok(false)
}

/// Returns a block without records, in which a hash index fills the space. Such an index allows less than 64 KiB.
///
/// Plain zeros are an empty block too, but without a restart point. RocksDB 11.8 follows an uninitialised pointer when it
/// gets a key from one.
///
/// ```text
/// restart point u32 = 0 | buckets u8 = 0 ... | number of buckets u16 LE | footer u32 LE
/// ```
fn empty_block(size: usize) -> Option<Vec<u8>> {
    let buckets = u16::try_from(size).ok()?.checked_sub(4 + 2 + 4).filter(|buckets| *buckets > 0)?;
    let mut block = vec![0; 4 + usize::from(buckets)];
    block.extend(buckets.to_le_bytes());
    block.extend(FOOTER.to_le_bytes());
    Some(block)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_block_has_a_restart_point_and_the_size_of_the_damaged_one() {
        assert_eq!(empty_block(13).unwrap(), [0, 0, 0, 0, 0, 0, 0, 3, 0, 1, 0, 0, 0x80]);
        for size in [11, 31_875, 65_535] {
            assert_eq!(empty_block(size).unwrap().len(), size);
        }
        assert_eq!((empty_block(10), empty_block(65_536)), (None, None));
    }
}
