//! The bytes of the files that settings name, taken at one moment.

use std::{
    collections::BTreeMap,
    fs::File,
    io::Read,
    path::{Path, PathBuf},
};

use crate::Error;

/// Largest file that is read. Revocation lists of large authorities have some MiB. Unit: bytes.
const FILE_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Files by their paths. Equal contents are equal values.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Files(pub(crate) BTreeMap<PathBuf, Vec<u8>>);

impl Files {
    /// Reads the files at these paths. Links are followed, so a changed link is a changed file.
    pub(crate) fn read<'a>(paths: impl Iterator<Item = &'a Path>) -> Result<Self, Error> {
        let mut files = BTreeMap::new();
        for path in paths {
            if !files.contains_key(path) {
                files.insert(path.to_owned(), read(path)?);
            }
        }
        Ok(Files(files))
    }

    /// What the file at this path holds; nothing for a path that was not read.
    pub(crate) fn get(&self, path: &Path) -> &[u8] {
        self.0.get(path).map_or(&[], Vec::as_slice)
    }
}

fn read(path: &Path) -> Result<Vec<u8>, Error> {
    let failed = |source| Error::Read { path: path.to_owned(), source };
    let mut bytes = Vec::new();
    let most = u64::try_from(FILE_BYTES_MAX).unwrap_or(u64::MAX);
    File::open(path).map_err(failed)?.take(most + 1).read_to_end(&mut bytes).map_err(failed)?;
    if bytes.len() > FILE_BYTES_MAX {
        return Err(Error::TooLarge { path: path.to_owned(), most: FILE_BYTES_MAX });
    }
    Ok(bytes)
}
