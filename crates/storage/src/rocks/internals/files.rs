//! The names of the files in a database's folder.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use rocksdb::LiveFile;

use crate::Error;

/// The file that names the MANIFEST in use. Every database has it.
pub(crate) const CURRENT: &str = "CURRENT";
/// The file that a process locks with `fcntl` while it has the database open for writing.
pub(crate) const LOCK: &str = "LOCK";

/// The numbered files, which hold all data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Manifest,
    /// A write-ahead log.
    Log,
    Table,
    Blob,
}

impl Kind {
    /// Returns the number in a file's name, if the file is of this kind.
    pub(crate) fn number_in(self, name: &str) -> Option<u64> {
        let number = match self {
            Kind::Manifest => name.strip_prefix("MANIFEST-"),
            Kind::Log => name.strip_suffix(".log"),
            Kind::Table => name.strip_suffix(".sst"),
            Kind::Blob => name.strip_suffix(".blob"),
        };
        number?.parse().ok()
    }

    /// Does the same with a path.
    pub(crate) fn number_of(self, path: &Path) -> Option<u64> {
        self.number_in(path.file_name()?.to_str()?)
    }
}

/// Returns whether the text of an error is about a table.
pub(crate) fn names_table(text: &str) -> bool {
    text.contains(".sst")
}

/// Returns whether it is about a blob, whose file it may not name.
pub(crate) fn names_blob(text: &str) -> bool {
    text.to_lowercase().contains("blob")
}

/// Returns the files of these kinds, the oldest first.
pub(crate) fn list(folder: &Path, kinds: &[Kind]) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let name = entry?.file_name();
        let number = kinds.iter().find_map(|kind| kind.number_in(name.to_str()?));
        files.extend(number.map(|number| (number, folder.join(name))));
    }
    files.sort();
    Ok(files.into_iter().map(|(_, path)| path).collect())
}

/// Returns the MANIFEST in use.
pub(crate) fn current_manifest(folder: &Path) -> io::Result<PathBuf> {
    let text = fs::read_to_string(folder.join(CURRENT))?;
    let name = text.strip_suffix('\n').filter(|name| Kind::Manifest.number_in(name).is_some());
    Ok(folder.join(name.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, "it names no MANIFEST"))?))
}

pub(crate) fn name_of(table: &LiveFile) -> &str {
    table.name.trim_start_matches('/')
}

/// Returns the name of the table that an error is about.
pub(crate) fn named_in(error: &Error, tables: &[LiveFile]) -> Option<String> {
    let text = error.with_cause();
    tables.iter().map(name_of).find(|name| text.contains(name)).map(str::to_owned)
}
