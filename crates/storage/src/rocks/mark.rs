//! How far the store was synced, noted in a small file beside the database.
//!
//! RocksDB opens with what it can read of its write-ahead log, up to the first record that is damaged: a torn end after a loss of
//! power looks like that, and so does a flipped bit in the middle of what was synced. The first is as it should be; after the second
//! a node would come back with less than it had acknowledged. The note tells them apart.
//!
//! It is written after each sync and never synced itself. A note that is too old proves less; one that is too new cannot be.

use std::{
    fs::{File, OpenOptions},
    io,
    os::unix::fs::FileExt,
    path::Path,
};

/// Name of the file. It lies in the folder of the database, which ignores names that it does not know.
const NAME: &str = "SYNCED";
/// Goes into the second half of the note, so that a note that was only partly written is recognised.
const CHECK: u64 = 0x5175_6f72_6174_6501;

/// The size of one number with its check. Unit: bytes.
const RECORD_BYTES: usize = 16;

/// The last write that was synced. A number is `None` when it was not noted, or cannot be read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Synced {
    /// RocksDB's sequence number.
    pub(super) sequence: Option<u64>,
    /// The number in the [chain](super::chain) of batches. It comes second, where older versions leave it alone.
    pub(super) batch: Option<u64>,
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

    /// Reads the note in a folder. One that cannot be read proves nothing, and the next sync replaces it.
    pub(super) fn read(folder: &Path) -> Synced {
        let record = |offset| Self::record(folder, offset);
        Synced { sequence: record(0), batch: record(16) }
    }

    fn record(folder: &Path, offset: u64) -> Option<u64> {
        let mut record = [0; RECORD_BYTES];
        if let Err(error) = File::open(folder.join(NAME)).and_then(|file| file.read_exact_at(&mut record, offset)) {
            if !matches!(error.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::NotFound) {
                tracing::warn!(%error, "cannot read the file SYNCED, lost writes may pass for a torn end of the log");
            }
            return None;
        }
        let number = |at: usize| u64::from_le_bytes(record[at..at + 8].try_into().expect("it has eight bytes"));
        (number(0) ^ CHECK == number(8)).then(|| number(0))
    }

    /// Notes that everything up to this write, and this batch, is synced.
    pub(super) fn note(&self, sequence: u64, batch: u64) -> io::Result<()> {
        let note = [sequence, sequence ^ CHECK, batch, batch ^ CHECK].map(u64::to_le_bytes);
        self.0.write_all_at(note.as_flattened(), 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_note_is_read_back_and_half_a_note_says_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let mark = SyncMark::open(folder.path()).unwrap();
        assert_eq!(SyncMark::read(folder.path()), Synced::default());
        mark.note(77, 5).unwrap();
        let golden = b"M\0\0\0\0\0\0\0LetarouQ\x05\0\0\0\0\0\0\0\x04etarouQ";
        assert_eq!(std::fs::read(folder.path().join(NAME)).unwrap(), golden);
        assert_eq!(SyncMark::read(folder.path()), Synced { sequence: Some(77), batch: Some(5) });
        mark.0.write_all_at(&[9], 3).unwrap();
        assert_eq!(SyncMark::read(folder.path()), Synced { sequence: None, batch: Some(5) });
    }
}
