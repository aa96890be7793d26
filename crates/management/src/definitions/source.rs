//! Finds the files that `definitions.file` stands for.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

/// Returns the path itself or, for a directory, its `*.json` files in the order of their names. Other files are logged.
///
/// # Errors
/// When a directory cannot be read, or has no such file.
pub(super) fn files(path: &Path) -> io::Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let mut files = Vec::new();
    for entry in fs::read_dir(path)? {
        let entry = entry?;
        // Editors keep their own files under hidden names, and Kubernetes the versions of a volume.
        if entry.file_name().as_encoded_bytes().starts_with(b".") {
            continue;
        }
        let file = entry.path();
        if file.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("json")) && !file.is_dir() {
            files.push(file);
        } else {
            tracing::warn!(file = %file.display(), "skipping an entry of the definitions directory that is not a .json file");
        }
    }
    if files.is_empty() {
        return Err(io::Error::other("the directory has no .json files"));
    }
    files.sort();
    Ok(files)
}
