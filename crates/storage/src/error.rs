//! What can go wrong in the store. Values are cheap to clone, as one failed sync answers many.

use std::{path::PathBuf, sync::Arc};

use types::GroupId;

/// A storage operation failed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    /// Another process holds the folder.
    #[error("data directory {} is in use by another process", .path.display())]
    Locked {
        /// The folder.
        path: PathBuf,
    },
    /// The folder was written by a version that this one does not know.
    #[error("data directory {} has storage format {found}, but this version reads format {known}", .path.display())]
    Format {
        /// The folder.
        path: PathBuf,
        /// The format version that the folder names, or what else shows that it is another one.
        found: String,
        /// The format version that this program reads and writes.
        known: u32,
    },
    /// The store is sealed, and no key is given.
    #[error("the store is sealed: set storage.key_file to the file with its key")]
    KeyMissing,
    /// None of the given keys has sealed the store.
    #[error("the store is sealed with another key: add that key as a further line of storage.key_file")]
    KeyWrong,
    /// The folder does not hold what was written to it.
    #[error("the store in {} is damaged: {what}", .path.display())]
    StoreDamaged {
        /// The folder.
        path: PathBuf,
        /// The damage that was found.
        what: String,
    },
    /// A file of the store cannot be read, or does not hold what was written to it.
    #[error("{operation} failed, a file of the store is damaged")]
    Unreadable {
        /// The operation that failed, such as "reading a log".
        operation: &'static str,
        /// The error that the disk or RocksDB reported.
        source: Arc<DiskError>,
    },
    /// The message bodies of one log entry cannot be read. The store goes on, and they can be
    /// [replaced](crate::LogStore::replace_blobs).
    #[error("the message bodies of entry {index} of group {group} cannot be read")]
    Body {
        /// The group.
        group: GroupId,
        /// Index of the entry.
        index: u64,
        /// The error that the disk or RocksDB reported.
        source: Arc<DiskError>,
    },
    /// A write or a sync failed, and with it the store. Or a read failed for a reason that says nothing about the data,
    /// such as a lack of file descriptors.
    #[error("{operation} failed")]
    Disk {
        /// The operation that failed, such as "reading a log".
        operation: &'static str,
        /// The error that the disk or RocksDB reported.
        source: Arc<DiskError>,
    },
    /// The store is closed, or one of its threads is gone.
    #[error("storage is closed")]
    Closed,
    /// A log entry that should be there is not.
    #[error("log entry {index} of group {group} is missing")]
    Missing {
        /// The group.
        group: GroupId,
        /// Index of the first entry that is missing.
        index: u64,
    },
    /// An append does not follow the last entry.
    #[error("append to group {group} at index {found}, expected {expected}")]
    OutOfOrder {
        /// The group.
        group: GroupId,
        /// The only index that could follow.
        expected: u64,
        /// The index of the record that was to be appended there.
        found: u64,
    },
    /// Stored data of a group does not have the layout it was written with, or contradicts itself.
    #[error("storage of group {group} is damaged: {what}")]
    Damaged {
        /// The group.
        group: GroupId,
        /// The damage that was found.
        what: &'static str,
    },
}

/// The text of an error from the disk or from RocksDB.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct DiskError(pub String);

/// Does as [`Error::may_pass`] with an error's text. RocksDB begins that of a failed system call with "IO error".
pub fn may_pass(text: &str) -> bool {
    (text.contains("IO error") || text.contains("(os error")) && !text.contains("No such file")
}

impl Error {
    pub(crate) fn disk(operation: &'static str, cause: impl ToString) -> Self {
        Error::Disk { operation, source: Arc::new(DiskError(cause.to_string())) }
    }

    pub(crate) fn body(group: GroupId, index: u64, cause: impl ToString) -> Self {
        Error::Body { group, index, source: Arc::new(DiskError(cause.to_string())) }
    }

    /// Returns the text of the error together with its cause.
    pub fn with_cause(&self) -> String {
        match std::error::Error::source(self) {
            Some(cause) => format!("{self}: {cause}"),
            None => self.to_string(),
        }
    }

    /// Whether the operation failed because the disk was full.
    pub fn is_disk_full(&self) -> bool {
        match self {
            Error::Disk { source, .. } => source.0.contains("No space left"),
            Error::Locked { .. }
            | Error::Format { .. }
            | Error::StoreDamaged { .. }
            | Error::Unreadable { .. }
            | Error::Body { .. }
            | Error::KeyMissing
            | Error::KeyWrong
            | Error::Closed
            | Error::Missing { .. }
            | Error::OutOfOrder { .. }
            | Error::Damaged { .. } => false,
        }
    }

    /// Whether the system has failed a read, which says less about the data than a wrong checksum or a missing file
    /// does: network storage returns such errors during an outage.
    pub fn may_pass(&self) -> bool {
        may_pass(&self.with_cause())
    }

    /// Whether the store holds something else than was written to it: then it must not be used any more.
    pub fn is_damage(&self) -> bool {
        match self {
            Error::StoreDamaged { .. } | Error::Unreadable { .. } | Error::Damaged { .. } => true,
            Error::Disk { source, .. } => source.0.starts_with("Corruption"),
            // A range that is purged while it is read is missing, too; at start it is damage, which `recover` says.
            Error::Missing { .. }
            | Error::Body { .. }
            | Error::Locked { .. }
            | Error::Format { .. }
            | Error::KeyMissing
            | Error::KeyWrong
            | Error::Closed
            | Error::OutOfOrder { .. } => false,
        }
    }
}
