//! Reads and writes the certificates and keys in a folder. A key is never readable for others, and nothing is overwritten unasked.

use std::{
    fs::{self, OpenOptions},
    io::{self, Write as _},
    path::{Path, PathBuf},
};

use anyhow::{Context, bail};

/// For the owner only.
#[cfg(unix)]
const KEY_MODE: u32 = 0o600;
/// For everyone: a certificate is shown to whoever connects.
#[cfg(unix)]
const CERTIFICATE_MODE: u32 = 0o644;

/// The files of a certificate and its key.
#[derive(Clone, Debug)]
pub(crate) struct Pair {
    /// `NAME.pem`
    pub certificate: PathBuf,
    /// `NAME.key`
    pub key: PathBuf,
}

impl Pair {
    /// Those of that name in a folder.
    pub(crate) fn new(folder: &Path, name: &str) -> anyhow::Result<Self> {
        let is_file_name = !name.is_empty() && !name.starts_with('.') && !name.contains(['/', '\\', '\0']);
        if !is_file_name {
            bail!(
                "'{name}' cannot be used as a file name: give another name first, and this one as an additional name"
            );
        }
        let at = |ending| folder.join(format!("{name}.{ending}"));
        Ok(Pair { certificate: at("pem"), key: at("key") })
    }

    /// Writes both, or neither when one exists and is not to be replaced.
    pub(crate) fn write(&self, certificate: &str, key: &str, replaces: bool) -> anyhow::Result<()> {
        if let Some(there) = [&self.key, &self.certificate].into_iter().find(|path| !replaces && is_there(path)) {
            bail!("{} exists: --replace overwrites it, --dir selects another directory", there.display());
        }
        let folder = self.key.parent().unwrap_or_else(|| Path::new("."));
        fs::create_dir_all(folder).with_context(|| format!("cannot create the directory {}", folder.display()))?;
        // The key first: a node that looks for new certificates reads both when the certificate changes.
        write(&self.key, key, true)?;
        write(&self.certificate, certificate, false)
    }
}

/// Reads a file in PEM, which is ASCII. Dropping all other bytes decodes UTF-16 and removes byte order marks.
pub(crate) fn read(path: &Path) -> io::Result<String> {
    let ascii = fs::read(path)?.into_iter().filter(|byte| matches!(byte, 1..=0x7f));
    Ok(ascii.map(|byte| if byte == b'\r' { '\n' } else { char::from(byte) }).collect())
}

/// Links that lead nowhere are there, too.
fn is_there(path: &Path) -> bool {
    path.symlink_metadata().is_ok()
}

/// Writes a file beside its place and moves it there, so that nobody reads half of it.
pub(crate) fn write(path: &Path, text: &str, is_key: bool) -> anyhow::Result<()> {
    let mut beside = path.as_os_str().to_owned();
    beside.push(".new");
    let beside = PathBuf::from(beside);
    let written = remove(&beside).and_then(|()| {
        // It has its mode from the beginning.
        let mut file = options(is_key).open(&beside)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(&beside, path)
    });
    written.with_context(|| format!("cannot write {}", path.display()))
}

/// What an earlier attempt left there may have another mode.
fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        Ok(()) | Err(_) => Ok(()),
    }
}

fn options(is_key: bool) -> OpenOptions {
    let mut options = OpenOptions::new();
    options.write(true).create_new(true);
    #[cfg(unix)]
    {
        use std::os::unix::fs::OpenOptionsExt as _;
        options.mode(if is_key { KEY_MODE } else { CERTIFICATE_MODE });
    }
    #[cfg(not(unix))]
    let _ = is_key;
    options
}

#[cfg(all(test, unix))]
mod tests {
    use std::{fs::Permissions, os::unix::fs::PermissionsExt as _};

    use super::*;

    #[test]
    fn a_key_is_for_its_owner_and_nothing_is_overwritten_unasked() {
        let folder = tempfile::tempdir().unwrap();
        let pair = Pair::new(&folder.path().join("new"), "node1").unwrap();
        pair.write("certificate", "key", false).unwrap();
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!(mode(&pair.key), 0o600);
        // Others may read it, unless the umask says no.
        assert_eq!(mode(&pair.certificate) & 0o600, 0o600);

        fs::remove_file(&pair.certificate).unwrap();
        let refused = pair.write("other", "other", false).unwrap_err().to_string();
        assert!(refused.contains("node1.key exists: --replace"), "{refused}");
        assert!(!pair.certificate.exists(), "neither is written");

        fs::set_permissions(&pair.key, Permissions::from_mode(0o644)).unwrap();
        pair.write("other", "other key", true).unwrap();
        assert_eq!(fs::read_to_string(&pair.key).unwrap(), "other key");
        assert_eq!(mode(&pair.key), 0o600);
        assert_eq!(fs::read_dir(pair.key.parent().unwrap()).unwrap().count(), 2, "nothing is left beside them");
    }

    #[test]
    fn utf16_and_carriage_returns_are_read_as_plain_text() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("ca.pem");
        fs::write(&path, b"\xff\xfea\0\r\0b\0").unwrap();
        assert_eq!(read(&path).unwrap(), "a\nb");
    }

    #[test]
    fn names_stay_in_the_folder() {
        for name in ["", ".", "..", "../a", "a/b", ".hidden"] {
            assert!(Pair::new(Path::new("certs"), name).is_err(), "{name}");
        }
        assert!(Pair::new(Path::new("certs"), "alice@example.org").is_ok());
    }
}
