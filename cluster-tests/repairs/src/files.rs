//! A copy of a folder in memory, and damage to single files.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};

/// The contents of the files below a folder; `None` for a directory. RocksDB's own `LOG` is left out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Files(BTreeMap<PathBuf, Option<Vec<u8>>>);

impl Files {
    pub(crate) fn read(folder: &Path) -> Result<Self> {
        let (mut files, mut folders) = (BTreeMap::new(), vec![folder.to_owned()]);
        while let Some(next) = folders.pop() {
            for entry in fs::read_dir(next)? {
                let entry = entry?;
                let (path, is_folder) = (entry.path(), entry.file_type()?.is_dir());
                if !entry.file_name().to_string_lossy().starts_with("LOG") {
                    let content = if is_folder { None } else { Some(fs::read(&path)?) };
                    files.insert(path.strip_prefix(folder)?.to_owned(), content);
                }
                folders.extend(is_folder.then_some(path));
            }
        }
        Ok(Files(files))
    }

    /// Replaces the folder with these files.
    pub(crate) fn write(&self, folder: &Path) -> Result<()> {
        if folder.try_exists()? {
            fs::remove_dir_all(folder)?;
        }
        fs::create_dir(folder)?;
        for (path, content) in &self.0 {
            match content {
                Some(content) => fs::write(folder.join(path), content)?,
                None => fs::create_dir(folder.join(path))?,
            }
        }
        Ok(())
    }
}

/// Returns the newest file of a store that has this extension and contains this text. A table names its column family.
pub(crate) fn newest(store: &Path, extension: &str, text: &str) -> Result<PathBuf> {
    let is_meant = |(path, content): &(PathBuf, Option<Vec<u8>>)| {
        let mut parts = content.as_deref().unwrap_or_default().windows(text.len());
        path.extension().is_some_and(|found| found == extension) && parts.any(|part| part == text.as_bytes())
    };
    let found = Files::read(store)?.0.into_iter().rfind(is_meant);
    Ok(store.join(found.with_context(|| format!("no .{extension} file contains '{text}'"))?.0))
}

/// Flips a bit, at a percentage of the file's length.
pub(crate) fn flip(path: &Path, percent: usize) -> Result<()> {
    let mut content = fs::read(path)?;
    let at = (content.len() - 1) * percent / 100;
    content[at] ^= 0x10;
    Ok(fs::write(path, content)?)
}
