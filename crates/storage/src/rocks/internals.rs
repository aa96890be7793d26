//! All that the store knows of RocksDB beyond its interface: the names and formats of its files, and the texts of its errors and
//! warnings. No release of RocksDB promises to keep them, so the workspace pins `librocksdb-sys` to one version.
//!
//! **An update of RocksDB must be compared with each file of this module,** and must pass its tests, those of
//! `tests/it/damage.rs`, and the whole repair sweep (`cluster-tests/repairs`), which alone makes its reads fail.
//!
//! | Module | Knows | Of RocksDB's sources |
//! |---|---|---|
//! | [`files`] | the names of its files, and its lock | `file/filename.cc` |
//! | [`records`] | the records of the MANIFEST and the logs, and how they are read | `db/log_format.h`, `db/log_reader.cc` |
//! | [`log_file`] | where the reading of a recycled log ends | `db/log_reader.cc` |
//! | [`manifest`] | the edit that removes a table, and the head of a batch | `db/version_edit.cc`, `db/write_batch.cc` |
//! | [`blank`] | the blocks of tables, and the error for a wrong checksum | `table/block_based/` |
//! | [`classify`] | the texts of errors, as does [`may_pass`](crate::may_pass) | `env/io_posix.cc`, `env/fs_posix.cc` |
//! | [`ignored`] | the warnings about errors that it ignores | `db/db_impl/db_impl_open.cc` |

pub(super) mod blank;
pub(super) mod classify;
pub(crate) mod files;
pub(super) mod ignored;
pub(super) mod log_file;
pub(super) mod manifest;
pub(super) mod records;

// A version is pinned only by a crate that depends on it.
use librocksdb_sys as _;

#[cfg(test)]
mod tests;
