//! Notices the failed reads of a write-ahead log that RocksDB ignores.
//!
//! `paranoid_checks = false` is the only way to open a database with an unreadable table. RocksDB then also goes on without the
//! rest of a log that it cannot open or read, whatever the recovery mode, and only logs a warning:
//!
//! ```text
//! Ignoring error IO error: While opening a file for sequentially reading: /d/000009.log: Input/output error
//! (ignoring error) /d/000009.log: dropping 32768 bytes; IO error: While reading file sequentially: /d/000009.log: ...
//! ```

use std::sync::{Arc, OnceLock};

use rocksdb::{InfoLogger, LogLevel, Options};

use super::classify;
use crate::Error;

/// The first such read of an open.
#[derive(Clone, Debug, Default)]
pub(crate) struct IgnoredRead(Arc<OnceLock<String>>);

impl IgnoredRead {
    /// Takes the place of RocksDB's file `LOG`. It has to be the last change of the options, since a copy that is made from a
    /// string does not keep the callback alive.
    pub(crate) fn watch(&self, options: &mut Options) {
        let first = Arc::clone(&self.0);
        options.set_info_logger(InfoLogger::new_callback_logger(LogLevel::Warn, move |_, line| {
            let is_ignored = line.contains("Ignoring error") || line.contains("(ignoring error)");
            if is_ignored && let Some((_, cause)) = line.split_once("IO error: ") {
                first.get_or_init(|| format!("IO error: {}", cause.trim_end()));
            }
        }));
    }

    /// Returns the error that RocksDB would have returned with its checks.
    pub(crate) fn error(&self) -> Option<Error> {
        self.0.get().map(|text| classify::of_io_text("reading the write-ahead log", text))
    }
}
