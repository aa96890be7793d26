//! Reads files with the keys of backups: one key on each line, and comments after `#`.

use std::{
    fs::File,
    io::Read,
    path::{Path, PathBuf},
    str::FromStr,
};

use anyhow::{Context, Result, ensure};
use archive::packing::KeyError;

const FILE_BYTES_MAX: u64 = 1024 * 1024;

/// Returns the recipients or the identities in these files.
///
/// # Errors
/// When a file cannot be read, has a line that is no such key, or has no key at all.
pub fn read<K: FromStr<Err = KeyError>>(paths: &[PathBuf]) -> Result<Vec<K>> {
    let mut keys = Vec::new();
    for path in paths {
        let name = path.to_string_lossy();
        ensure!(!name.contains("AGE-SECRET-KEY-"), "a secret key was given in place of a path: name the key's file");
        keys.extend(read_file(path).with_context(|| format!("cannot read the keys in {name}"))?);
    }
    Ok(keys)
}

fn read_file<K: FromStr<Err = KeyError>>(path: &Path) -> Result<Vec<K>> {
    let (mut bytes, mut file) = (Vec::new(), File::open(path)?.take(FILE_BYTES_MAX));
    file.read_to_end(&mut bytes)?;
    ensure!(
        !bytes.starts_with(b"age-encryption.org/"),
        "the file is itself encrypted: if it is a key with a passphrase, pass <(age -d FILE)"
    );
    ensure!(file.limit() > 0, "the file is too large: name the one from `age-keygen`");
    let mut keys = Vec::new();
    for (number, line) in (1..).zip(types::text::decode(&bytes)?.lines()) {
        let key = line.split_once('#').map_or(line, |(key, _comment)| key).trim();
        if !key.is_empty() {
            keys.push(key.parse().with_context(|| format!("line {number}"))?);
        }
    }
    // An empty list of recipients would turn encryption off.
    ensure!(!keys.is_empty(), "the file has no key: put one on each line");
    Ok(keys)
}
