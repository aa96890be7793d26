//! Replaces the damaged blocks of a table with empty ones, in a copy of its file.
//!
//! A table of bodies is small, and can refer to blob files of any size. If it were removed, all of those would be written again.
//!
//! A block of zeros is a valid block without records, given the right checksum. RocksDB's interface tells the place of a block and
//! that checksum only in the text of an error:
//!
//! ```text
//! block checksum mismatch: stored = 1, computed = 2, type = 4  in 000012.sst offset 0 size 32000, block_type = Data
//! block = size bytes | type of compression u8 | checksum u32 LE
//! ```

use std::{
    fs::{self, File},
    io,
    os::unix::fs::FileExt,
    path::Path,
};

use rocksdb::LiveFile;

use super::{Disk, examine::name_of};

/// The unit in which a disk fails to read. Unit: bytes.
const SECTOR_BYTES: usize = 4096;
/// A table with more damaged sectors or blocks than this is removed instead. Each failed read may take seconds.
const DAMAGES_MAX: usize = 256;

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
pub(super) fn unshare(folder: &Path, table: &LiveFile) -> io::Result<bool> {
    let path = folder.join(name_of(table));
    let (shared, mut content, mut failures) = (File::open(&path)?, vec![0; table.size], 0);
    for (sector, offset) in content.chunks_mut(SECTOR_BYTES).zip((0..).step_by(SECTOR_BYTES)) {
        failures += usize::from(shared.read_exact_at(sector, offset).is_err());
        if failures > DAMAGES_MAX {
            return Ok(false);
        }
    }
    fs::remove_file(&path)?;
    fs::write(path, content).map(|()| true)
}

/// Empties the damaged data blocks of a table that was [unshared](unshare). Returns whether all of it can be read then.
pub(super) fn blank(disk: &Disk, table: &LiveFile) -> io::Result<bool> {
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
            file.write_all_at(&vec![0; size + 5], offset)?;
        }
    }
    Ok(false)
}
