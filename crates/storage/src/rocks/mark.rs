//! How far the store was synced, noted in a small file beside the database.
//!
//! RocksDB opens with what it can read of its write-ahead log, up to the first record that is damaged: a torn end after a loss of
//! power looks like that, and so does a flipped bit in the middle of what was synced. The first is as it should be; after the second
//! a node would come back with less than it had acknowledged. The note tells them apart.
//!
//! It is written after each sync and never synced itself. A note that is too old proves less; one that is too new cannot be.
//!
//! It also has the size of the MANIFEST after the last open. That open has moved the write-ahead log to tables, with an edit for each
//! column family. RocksDB takes the loss of the later edits for a torn end, and the chain of batches is whole with the first alone.

use std::{
    fs::{self, File, OpenOptions},
    io,
    os::unix::fs::FileExt,
    path::Path,
};

use super::classify;
use crate::Error;

/// Name of the file. It lies in the folder of the database, which ignores names that it does not know.
const NAME: &str = "SYNCED";
/// Goes into the second half of the note, so that a note that was only partly written is recognised.
const CHECK: u64 = 0x5175_6f72_6174_6501;

/// The last write that was synced. A number is `None` when it was not noted, or cannot be read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Synced {
    /// RocksDB's sequence number.
    pub(super) sequence: Option<u64>,
    /// The number in the [chain](super::chain) of batches. It comes second, where older versions leave it alone.
    pub(super) batch: Option<u64>,
    /// The number of a MANIFEST, and how much of it was synced. Unit: bytes.
    pub(super) manifest: Option<(u64, u64)>,
}

/// The file that says up to which write the store was synced.
#[derive(Debug)]
pub(crate) struct SyncMark(File);

impl SyncMark {
    /// Opens the note, or makes an empty one.
    pub(super) fn open(folder: &Path) -> io::Result<Self> {
        let file = OpenOptions::new().read(true).write(true).create(true).truncate(false).open(folder.join(NAME))?;
        Ok(SyncMark(file))
    }

    /// Reads the note in a folder. One that is missing or garbled proves nothing, and the next sync replaces it.
    ///
    /// # Errors
    /// When the disk fails to read it. It may be the only proof of lost writes, and be readable again a moment later.
    pub(super) fn read(folder: &Path) -> Result<Synced, Error> {
        let path = folder.join(NAME);
        let note = match fs::read(&path) {
            Ok(note) => note,
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            Err(error) => return Err(classify::of_file("reading how far the store was synced", &path, &error)),
        };
        let (words, _) = note.as_chunks();
        let word = |at: usize| words.get(at).copied().map(u64::from_le_bytes);
        let number = |at| word(at).filter(|number| word(at + 1) == Some(number ^ CHECK));
        Ok(Synced { sequence: number(0), batch: number(2), manifest: number(4).zip(number(6)) })
    }

    /// Notes that everything up to this write, and this batch, is synced.
    pub(super) fn note(&self, sequence: u64, batch: u64) -> io::Result<()> {
        self.write(0, sequence, batch)
    }

    /// Notes that this much of the MANIFEST with this number is synced.
    pub(super) fn note_manifest(&self, number: u64, bytes: u64) -> io::Result<()> {
        self.write(32, number, bytes)
    }

    fn write(&self, offset: u64, first: u64, second: u64) -> io::Result<()> {
        let note = [first, first ^ CHECK, second, second ^ CHECK].map(u64::to_le_bytes);
        self.0.write_all_at(note.as_flattened(), offset)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_note_is_read_back_and_half_a_note_says_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let mark = SyncMark::open(folder.path()).unwrap();
        assert_eq!(SyncMark::read(folder.path()).unwrap(), Synced::default());
        mark.note(77, 5).unwrap();
        let golden = b"M\0\0\0\0\0\0\0LetarouQ\x05\0\0\0\0\0\0\0\x04etarouQ";
        assert_eq!(fs::read(folder.path().join(NAME)).unwrap(), golden);
        assert_eq!(
            SyncMark::read(folder.path()).unwrap(),
            Synced { sequence: Some(77), batch: Some(5), manifest: None }
        );
        mark.note_manifest(8, 900).unwrap();
        let manifest = b"\x08\0\0\0\0\0\0\0\x09etarouQ\x84\x03\0\0\0\0\0\0\x85ftarouQ";
        assert_eq!(fs::read(folder.path().join(NAME)).unwrap(), [&golden[..], manifest].concat());
        mark.0.write_all_at(&[9], 3).unwrap();
        assert_eq!(
            SyncMark::read(folder.path()).unwrap(),
            Synced { sequence: None, batch: Some(5), manifest: Some((8, 900)) }
        );
    }

    #[test]
    fn a_note_that_the_disk_cannot_read_is_an_error_that_may_pass() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(SyncMark::read(folder.path()).unwrap(), Synced::default());
        fs::create_dir(folder.path().join(NAME)).unwrap();
        let error = SyncMark::read(folder.path()).unwrap_err();
        assert!(error.is_damage() && error.may_pass() && error.with_cause().contains(NAME), "{error:?}");
    }
}
