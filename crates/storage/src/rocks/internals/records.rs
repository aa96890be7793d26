//! The records of the MANIFEST and of the write-ahead logs, and the damage at which RocksDB's reader never returns.
//!
//! Both are blocks of 32 KiB, and a longer record is split. A log that may be recycled has types of its own, and longer headers:
//!
//! ```text
//! record = masked CRC-32C of the rest from the type on u32 LE | length u16 LE | type u8 | [number of the log u32 LE] | data
//! ```
//!
//! If a file has begun with plain records, RocksDB 11.8 skips a header with a recyclable type without advancing, and before it
//! compares the checksum. One flipped bit makes such a type. A MANIFEST has plain records, and so have the logs of a rebuild.
//! So no file is given to RocksDB before it is checked.

use std::{
    fs::File,
    io::{self, Read},
    ops::Range,
    path::Path,
    sync::LazyLock,
};

use super::{
    classify,
    files::{self, Kind},
};
use crate::Error;

const CHECK: &str = "checking the records of a file";
pub(super) const BLOCK_BYTES: u16 = 32 * 1024;
/// The size of a plain header, which ends with the type. Unit: bytes.
pub(super) const HEADER_BYTES: usize = 7;
/// The plain types of a whole record, and of the parts of a split one. The recyclable ones follow in the same order.
const WHOLE: u8 = 1;
const FIRST: u8 = 2;
const MIDDLE: u8 = 3;
const LAST: u8 = 4;
const RECYCLABLE: [u8; 6] = [5, 6, 7, 8, 11, 131];

/// A record, or a part of one.
struct Record<'a> {
    stored_checksum: [u8; 4],
    /// All from the type on.
    checked: &'a [u8],
}

impl<'a> Record<'a> {
    /// Returns the record with which the rest of a block begins. Zeros are none, nor is one that does not fit.
    fn parse(rest: &'a [u8]) -> Option<Self> {
        let [stored_checksum @ .., low, high, kind] = *rest.first_chunk::<HEADER_BYTES>()?;
        let number_bytes = if RECYCLABLE.contains(&kind) { 4 } else { 0 };
        let end = HEADER_BYTES + number_bytes + usize::from(u16::from_le_bytes([low, high]));
        let checked = rest.get(HEADER_BYTES - 1..end).filter(|checked| *checked != [0])?;
        Some(Record { stored_checksum, checked })
    }

    fn bytes(&self) -> usize {
        HEADER_BYTES - 1 + self.checked.len()
    }

    fn is_undamaged(&self) -> bool {
        checksum(self.checked) == self.stored_checksum
    }

    /// Returns its plain type; `None` if it is left over from the log that was recycled for this one.
    fn part(&self, log: u64) -> Option<u8> {
        match self.checked[0] {
            kind if RECYCLABLE.contains(&kind) => (self.checked[1..5] == log.to_le_bytes()[..4]).then_some(kind - LAST),
            kind => Some(kind),
        }
    }
}

/// Checks that RocksDB can get to the end of a database's MANIFEST. Returns its number, and the size of its records up to the first
/// that is incomplete.
pub(crate) fn check_manifest(folder: &Path) -> Result<(u64, u64), Error> {
    let current = folder.join(files::CURRENT);
    let manifest = files::current_manifest(folder).map_err(|e| classify::of_file(CHECK, &current, &e))?;
    let bytes = check(&manifest).map_err(|e| classify::of_file(CHECK, &manifest, &e))?;
    Ok((Kind::Manifest.number_of(&manifest).expect("its name was checked"), bytes))
}

/// Does the same for its logs. Of those that a running node writes, this reads one block.
pub(crate) fn check_logs(folder: &Path) -> Result<(), Error> {
    for log in files::list(folder, &[Kind::Log]).map_err(|e| classify::of_file(CHECK, folder, &e))? {
        match check(&log).or_else(|_| check(&log)) {
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                return Err(classify::of_file(CHECK, &log, &error));
            }
            // A log that stays unreadable may only be waiting to be recycled. If RocksDB needs it, its own read fails too.
            Err(_) | Ok(_) => {}
        }
    }
    Ok(())
}

/// Follows a file's headers, and returns the size of its plain records up to the first that is incomplete. Checksums matter only
/// up to the first record: afterwards, a wrong one can only make RocksDB skip headers that are visited here.
fn check(path: &Path) -> io::Result<u64> {
    let (file, mut block) = (File::open(path)?, Vec::with_capacity(BLOCK_BYTES.into()));
    let (mut offset, mut is_plain, mut first_gap) = (0, false, None);
    while (&file).take(BLOCK_BYTES.into()).read_to_end(&mut block)? > 0 {
        let mut at = 0;
        while let Some(kind) = block.get(at + HEADER_BYTES - 1) {
            if RECYCLABLE.contains(kind) {
                let what = format!("the header of the record at byte {} is damaged", offset + at);
                // In a file that begins so, RocksDB accepts all types.
                return if is_plain { Err(io::Error::new(io::ErrorKind::InvalidData, what)) } else { Ok(0) };
            }
            let Some(record) = Record::parse(&block[at..]).filter(|record| is_plain || record.is_undamaged()) else {
                first_gap.get_or_insert(offset + at);
                break;
            };
            is_plain |= matches!(*kind, WHOLE | LAST);
            at += record.bytes();
        }
        if block.len() < usize::from(BLOCK_BYTES) {
            offset += at;
            break;
        }
        offset += block.len();
        block.clear();
    }
    u64::try_from(first_gap.unwrap_or(offset)).map_err(io::Error::other)
}

/// Overwrites with zeros what is damaged in the log with this number, to the end of its block, so that RocksDB skips it.
///
/// That includes the first part of a split record whose rest is damaged. RocksDB would add it to the checksum of the next split
/// record, and then refuse the whole database.
pub(crate) fn erase_damage(content: &mut [u8], log: u64) {
    let mut first_part: Option<Range<usize>> = None;
    for start in (0..content.len()).step_by(BLOCK_BYTES.into()) {
        let (mut at, end) = (start, content.len().min(start + usize::from(BLOCK_BYTES)));
        while at + HEADER_BYTES <= end {
            let record = Record::parse(&content[at..end]).filter(Record::is_undamaged);
            let found = record.and_then(|record| Some((record.part(log)?, record.bytes())));
            if let Some(first_part) = first_part.take_if(|_| !matches!(found, Some((MIDDLE | LAST, _)))) {
                content[first_part].fill(0);
            }
            let Some((part, bytes)) = found else {
                content[at..end].fill(0);
                break;
            };
            match part {
                FIRST => first_part = Some(at..end),
                LAST => first_part = None,
                _ => {}
            }
            at += bytes;
        }
    }
}

/// Returns a plain record, which must fit into the rest of its block.
pub(super) fn whole(data: &[u8]) -> Vec<u8> {
    let (checked, length) = ([&[WHOLE], data].concat(), u16::try_from(data.len()).expect("it fits a block"));
    [&checksum(&checked)[..], &length.to_le_bytes(), &checked].concat()
}

fn checksum(bytes: &[u8]) -> [u8; 4] {
    static OF_BYTE: LazyLock<Vec<u32>> = LazyLock::new(|| {
        let shift = |crc: u32, _| if crc & 1 == 1 { (crc >> 1) ^ 0x82f6_3b78 } else { crc >> 1 };
        (0..256).map(|byte| (0..8).fold(byte, shift)).collect()
    });
    let of_byte = &OF_BYTE[..];
    let crc32c =
        !bytes.iter().fold(u32::MAX, |crc, byte| of_byte[usize::from(crc.to_le_bytes()[0] ^ byte)] ^ (crc >> 8));
    crc32c.rotate_right(15).wrapping_add(0xa282_ead8).to_le_bytes()
}
