//! What can be wrong with the files. Each message names the file and says what to do.

use std::{io, path::PathBuf};

/// Why certificates cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A file cannot be read.
    #[error("cannot read {}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// What the system says.
        source: io::Error,
    },
    /// A file is larger than any that is meant to be here.
    #[error("{} is larger than {most} bytes, the limit for a certificate file", path.display())]
    TooLarge {
        /// The file.
        path: PathBuf,
        /// The limit.
        most: usize,
    },
    /// A file holds something else than it is there for.
    #[error("{} contains no {wanted}{found}", path.display())]
    Missing {
        /// The file.
        path: PathBuf,
        /// What it should hold.
        wanted: &'static str,
        /// What it holds instead, as the end of the sentence.
        found: &'static str,
    },
    /// The private key can only be read with a password.
    #[error(
        "the private key in {file} is encrypted, which is not supported: decrypt it (openssl pkey -in {file} -out plain.key) and make it readable only by the node's user",
        file = path.display()
    )]
    Encrypted {
        /// The file.
        path: PathBuf,
    },
    /// What a file holds is damaged, or of a kind that is not supported.
    #[error("{what} in {} cannot be used: {why}", path.display())]
    Unusable {
        /// The file.
        path: PathBuf,
        /// What cannot be used.
        what: &'static str,
        /// Why not.
        why: String,
    },
    /// No certificate in the file was made for the key.
    #[error(
        "the private key in {} does not belong to the certificate in {}: check whether only one of the files was replaced",
        key.display(),
        certificate.display()
    )]
    KeyOfAnother {
        /// The file with the certificate.
        certificate: PathBuf,
        /// The file with the key.
        key: PathBuf,
    },
    /// The certificate's time is over.
    #[error("the certificate in {} has expired on {at}: create a new one", path.display())]
    Expired {
        /// The file.
        path: PathBuf,
        /// When.
        at: String,
    },
    /// The other side would reject the certificate.
    #[error("the certificate in {} would be rejected: {why}", path.display())]
    Rejected {
        /// The file.
        path: PathBuf,
        /// What the other side would say, and what to do.
        why: String,
    },
    /// A library refuses the key of a secret.
    #[error("cannot derive a key from the cluster secret: {0}")]
    Derivation(String),
    /// Something has to be set that is not.
    #[error("{0}")]
    Unset(&'static str),
    /// rustls refuses the settings.
    #[error("{0}")]
    Rustls(#[from] rustls::Error),
}

impl Error {
    /// Returns the message, followed by the system's reason if a file cannot be read.
    pub fn with_cause(&self) -> String {
        match self {
            Error::Read { source, .. } => format!("{self}: {source}"),
            _ => self.to_string(),
        }
    }
}
