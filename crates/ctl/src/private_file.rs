//! Writes files that hold password hashes or other secrets.

use std::{
    fs::{File, Permissions},
    io::{self, Write},
    os::unix::fs::{OpenOptionsExt, PermissionsExt},
    path::Path,
};

const OWNER_ONLY: u32 = 0o600;
const GROUP_AND_OTHERS: u32 = 0o077;

/// Writes a file that only its owner can read. An existing file keeps its content if it cannot be made private.
///
/// The file is written in place, so that links, mounted files, pipes and devices such as `/dev/stdout` work.
pub(crate) fn write(path: &Path, text: &str) -> io::Result<()> {
    let mut file = File::options().write(true).create(true).truncate(false).mode(OWNER_ONLY).open(path)?;
    let metadata = file.metadata()?;
    if metadata.is_file() {
        if metadata.permissions().mode() & GROUP_AND_OTHERS != 0 {
            file.set_permissions(Permissions::from_mode(OWNER_ONLY))?;
        }
        file.set_len(0)?;
    }
    file.write_all(text.as_bytes())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_file_is_private_whether_it_is_new_or_not() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("definitions.json");
        for text in ["a longer text", "short"] {
            write(&path, text).unwrap();
            assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, OWNER_ONLY);
            assert_eq!(fs::read_to_string(&path).unwrap(), text);
            fs::set_permissions(&path, Permissions::from_mode(0o644)).unwrap();
        }
        write(Path::new("/dev/null"), "text").unwrap();
    }
}
