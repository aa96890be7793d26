//! Reads cluster secrets from a setting or a file.

use std::path::Path;

use anyhow::{Context, ensure};

use super::{Config, PeerMode, text};

/// The most secrets at a time. A rotation needs two, and each costs a slow hash.
const SECRETS_MAX: usize = 4;
/// A shorter secret may be guessed. Unit: characters.
const LENGTH_MIN: usize = 16;
/// Unit: bytes.
const LENGTH_MAX: usize = 1024;

/// Returns the secrets of a text, one from each line that is not blank.
///
/// # Errors
/// When it has none, or is something else than a list of secrets. The message shows none of it.
pub(crate) fn split_secrets(text: &str) -> anyhow::Result<Vec<String>> {
    let secrets: Vec<&str> = text.split(['\r', '\n']).map(str::trim).filter(|line| !line.is_empty()).collect();
    ensure!(!secrets.is_empty(), "it is blank (`openssl rand -hex 32` makes a secret)");
    ensure!(secrets.len() <= SECRETS_MAX, "it has more than {SECRETS_MAX} lines, and each line is a secret");
    ensure!(secrets.iter().all(|secret| secret.len() <= LENGTH_MAX), "a line has more than {LENGTH_MAX} bytes");
    // It would be a second secret, and one that anybody can guess.
    let marks: &[&str] =
        if secrets.len() == 1 { &["# ", "```", "-----"] } else { &["#", "//", ";", "```", "--", "=="] };
    let is_no_secret = |line: &&str| marks.iter().any(|mark| line.starts_with(mark)) || line.contains(" # ");
    ensure!(!secrets.iter().any(is_no_secret), "each line is a secret: remove comments and other text");
    Ok(secrets.into_iter().map(str::to_owned).collect())
}

/// Reads the secrets of a file.
///
/// # Errors
/// As [`split_secrets`], and when the file cannot be read.
pub(crate) fn read_secrets(path: &Path) -> anyhow::Result<Vec<String>> {
    let secrets = text::read(path).and_then(|text| split_secrets(&text));
    secrets.with_context(|| format!("cannot use the cluster secret in {}", path.display()))
}

/// Returns a warning if one of the secrets may be guessed.
pub(crate) fn weakness(secrets: &[String]) -> Option<String> {
    let is_short = secrets.iter().any(|one| one.chars().count() < LENGTH_MIN);
    is_short.then(|| format!("the cluster secret has fewer than {LENGTH_MIN} characters, so it may be guessed"))
}

impl Config {
    /// Returns whether the settings give a secret.
    pub(super) fn has_secret(&self) -> bool {
        !self.cluster.secret.is_empty() || !self.cluster.secret_file.as_os_str().is_empty()
    }

    pub(super) fn check_secret(&self) -> anyhow::Result<()> {
        let cluster = &self.cluster;
        if !cluster.secret.is_empty() {
            ensure!(
                cluster.secret_file.as_os_str().is_empty(),
                "set only one of cluster.secret and cluster.secret_file"
            );
            split_secrets(&cluster.secret).context("cluster.secret")?;
        }
        Ok(())
    }

    /// Returns what may not do what was intended. It is no error, since 0.5.0 has run with such settings.
    pub(super) fn secret_warning(&self) -> Option<String> {
        let (cluster, mode) = (&self.cluster, &self.peer_tls.mode);
        if !matches!(self.peer_mode(), Ok(PeerMode::Secret | PeerMode::SecretOptional)) {
            return self
                .has_secret()
                .then(|| format!("the cluster secret is not used, because peer_tls.mode is {mode}"));
        }
        if !self.peer_tls.certificate.as_os_str().is_empty() {
            return Some(format!("peer_tls.certificate is not used, because peer_tls.mode is {mode}"));
        }
        let secrets = split_secrets(&cluster.secret).or_else(|_| read_secrets(&cluster.secret_file));
        weakness(&secrets.ok()?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_gives_the_same_secrets_however_it_was_saved() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let utf16: Vec<u8> = "\u{feff}new one\r\nold\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        for saved in
            [b"new one\nold".as_slice(), b"\xef\xbb\xbf\n new one \r\r\nold\xc2\xa0\n\n", b"new one\rold", &utf16]
        {
            std::fs::write(&file, saved).unwrap();
            assert_eq!(read_secrets(file.path()).unwrap(), ["new one", "old"]);
        }
    }

    #[test]
    fn what_is_no_list_of_secrets_is_refused_without_being_shown() {
        let comments = ["# the s3cret\ns3cret", "#\ns3cret", "#old\ns3cret", "s3cret\n---", "s3cret # new"];
        for text in
            comments.into_iter().chain([" \n", "```\ns3cret\n```", &"s3cret\n".repeat(5), &"s3cret".repeat(200)])
        {
            assert!(!split_secrets(text).unwrap_err().to_string().contains("s3cret"), "{text}");
        }
    }
}
