//! Decides what an error of RocksDB or the file system says about the stored data.
//!
//! RocksDB passes on only a kind and a text, which ends with the system's own text for `errno`. A failed read is damage
//! unless its cause is known to lie elsewhere. A failed write is damage only if it reports a read, since RocksDB
//! answers all writes with the error that a compaction has met.

use std::{io, path::Path, sync::Arc};

use rocksdb::ErrorKind;
use rustix::io::Errno;
use types::GroupId;

use crate::{DiskError, Error};

/// The errors of the system that say nothing about the data: a limit is reached, or access is refused.
const UNRELATED_TO_DATA: [Errno; 11] = [
    Errno::MFILE,
    Errno::NFILE,
    Errno::NOMEM,
    Errno::NOSPC,
    Errno::DQUOT,
    Errno::ACCESS,
    Errno::PERM,
    Errno::ROFS,
    Errno::AGAIN,
    Errno::INTR,
    Errno::NOLCK,
];

/// The ways in which RocksDB describes a read, or the opening of a file for one.
const READS: [&str; 6] = [
    "While pread",
    "While reading file sequentially",
    "While prefetching",
    "While open a file for random read",
    "While opening a file for sequentially reading",
    "while stat a file for size",
];

/// Classifies the error of a read.
pub(crate) fn of_read(operation: &'static str, error: &rocksdb::Error) -> Error {
    if is_damage(&error.kind(), error.as_ref()) { unreadable(operation, error) } else { Error::disk(operation, error) }
}

/// Classifies the error of reading the message bodies of one entry.
pub(crate) fn of_body(group: GroupId, index: u64, error: &rocksdb::Error) -> Error {
    if is_damage(&error.kind(), error.as_ref()) {
        Error::body(group, index, error)
    } else {
        Error::disk("reading a message body", error)
    }
}

/// Classifies the error of a write, sync or flush.
pub(crate) fn of_write(operation: &'static str, error: &rocksdb::Error) -> Error {
    if reports_damage(&error.kind(), error.as_ref()) {
        unreadable(operation, error)
    } else {
        Error::disk(operation, error)
    }
}

/// Classifies the error of a read that does not go through RocksDB.
pub(crate) fn of_file(operation: &'static str, path: &Path, error: &io::Error) -> Error {
    let cause = format!("{}: {error}", path.display());
    match Errno::from_io_error(error) {
        Some(errno) if UNRELATED_TO_DATA.contains(&errno) => Error::disk(operation, cause),
        Some(_) | None => unreadable(operation, cause),
    }
}

/// Classifies a failed read of which RocksDB has only logged the text.
pub(super) fn of_io_text(operation: &'static str, text: &str) -> Error {
    if is_damage(&ErrorKind::IOError, text) { unreadable(operation, text) } else { Error::disk(operation, text) }
}

/// Returns whether an open has failed because the database is open already. RocksDB has no code of its own for that.
pub(crate) fn is_lock_held(error: &rocksdb::Error) -> bool {
    ["lock file", "lock hold by current process"].iter().any(|words| error.as_ref().contains(words))
}

/// Returns whether an open has failed because RocksDB has not found the file CURRENT, which it may not create.
pub(crate) fn is_current_unseen(error: &rocksdb::Error) -> bool {
    error.as_ref().contains("create_if_missing is false")
}

fn unreadable(operation: &'static str, cause: impl ToString) -> Error {
    Error::Unreadable { operation, source: Arc::new(DiskError(cause.to_string())) }
}

fn is_damage(kind: &ErrorKind, text: &str) -> bool {
    match kind {
        ErrorKind::IOError => !UNRELATED_TO_DATA.iter().any(|errno| text.ends_with(&system_text(*errno))),
        // A damaged file can also look like one of another format, or name a file that does not exist.
        ErrorKind::Corruption
        | ErrorKind::NotFound
        | ErrorKind::NotSupported
        | ErrorKind::InvalidArgument
        | ErrorKind::MergeInProgress
        | ErrorKind::ColumnFamilyDropped
        | ErrorKind::Unknown => true,
        ErrorKind::Incomplete
        | ErrorKind::ShutdownInProgress
        | ErrorKind::TimedOut
        | ErrorKind::Aborted
        | ErrorKind::Busy
        | ErrorKind::Expired
        | ErrorKind::TryAgain
        | ErrorKind::CompactionTooLarge => false,
    }
}

fn reports_damage(kind: &ErrorKind, text: &str) -> bool {
    let is_of_read = *kind == ErrorKind::Corruption || READS.iter().any(|read| text.contains(read));
    is_of_read && is_damage(kind, text)
}

/// Returns `strerror`, which differs between C libraries.
fn system_text(errno: Errno) -> String {
    let text = io::Error::from(errno).to_string();
    text.split(" (os error").next().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_read_is_damage_unless_its_cause_is_known_to_lie_elsewhere() {
        let read = |errno| format!("IO error: While pread offset 7 len 9: /d/000012.blob: {}", system_text(errno));
        for errno in [Errno::IO, Errno::NOENT, Errno::BADMSG, Errno::UCLEAN, Errno::STALE, Errno::NODATA] {
            assert!(is_damage(&ErrorKind::IOError, &read(errno)), "{errno}");
            assert!(of_file("reading", Path::new("file"), &errno.into()).is_damage(), "{errno}");
        }
        for errno in UNRELATED_TO_DATA {
            assert!(!is_damage(&ErrorKind::IOError, &read(errno)), "{errno}");
            assert!(!of_file("reading", Path::new("file"), &errno.into()).is_damage(), "{errno}");
        }
        assert!(is_damage(&ErrorKind::Unknown, "something new"));
        assert!(!is_damage(&ErrorKind::ShutdownInProgress, "Shutdown in progress: "));
    }

    #[test]
    fn a_failed_write_is_damage_only_if_it_reports_a_read() {
        let failed = |what, errno| format!("IO error: {what}: /d/000012.sst: {}", system_text(errno));
        assert!(reports_damage(&ErrorKind::Corruption, "Corruption: block checksum mismatch"));
        assert!(reports_damage(&ErrorKind::IOError, &failed("While pread offset 0 len 9", Errno::IO)));
        assert!(reports_damage(&ErrorKind::IOError, &failed("While open a file for random read", Errno::NOENT)));
        assert!(!reports_damage(&ErrorKind::IOError, &failed("While open a file for random read", Errno::MFILE)));
        assert!(!reports_damage(&ErrorKind::IOError, &failed("While fdatasync", Errno::IO)));
        assert!(!reports_damage(&ErrorKind::IOError, &failed("While appending to file", Errno::NOSPC)));
    }
}
