//! All that the store knows of RocksDB beyond its interface.

pub(super) mod blank;
pub(super) mod classify;
pub(super) mod log_file;
pub(super) mod manifest;
