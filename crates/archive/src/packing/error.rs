//! The errors of keys, and of packed files.

use std::io;

/// The reason why a key cannot be used. It never quotes the key, which may be a secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum KeyError {
    /// The text is no public key of a supported kind.
    #[error(
        "this is not a public key of age: use the whole age1… text from `age-keygen`; SSH keys and plugins are not supported"
    )]
    NoRecipient,
    /// The text is no secret key of a supported kind.
    #[error(
        "this is not a secret key of age: use the file from `age-keygen`; SSH keys, plugins and passphrases are not supported"
    )]
    NoIdentity,
    /// A secret key was given in place of a public one.
    #[error("this is a secret key: use its public key, which `age-keygen -y FILE` prints")]
    Secret,
    /// A public key was given in place of a secret one.
    #[error("this is a public key: use the file with its secret key, which begins with AGE-SECRET-KEY-")]
    Public,
    /// There are more recipients than this.
    #[error("there are too many recipients: name at most {0}")]
    TooMany(usize),
    /// A classic key would undo the protection of a post-quantum one.
    #[error("post-quantum recipients (age1pq1…) cannot be combined with others: use keys of one kind")]
    Mixed,
    /// The library has refused the recipients for this reason.
    #[error("cannot encrypt to these recipients: {0}")]
    Refused(String),
}

/// The reason why a file cannot be unpacked. It is carried in an [`io::Error`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum UnpackError {
    /// It is encrypted, and no identity was given.
    #[error("the backup is encrypted: name the file with its secret key in --identity")]
    Encrypted,
    /// An identity was given, and it is not encrypted.
    #[error(
        "the file is not in the binary format of age: leave out --identity if this backup was taken without encryption"
    )]
    NotEncrypted,
    /// It is encrypted with a passphrase.
    #[error("the backup is encrypted with a passphrase: pipe it through `age -d`")]
    Passphrase,
    /// No identity opens it.
    #[error(
        "no key in --identity opens the backup: use the key of one of its recipients; if you did, the file is damaged"
    )]
    OtherKey,
    /// Its authentication has failed.
    #[error("the encrypted backup is truncated, damaged or altered: use another copy")]
    Altered,
    /// zstd has failed for this reason.
    #[error("cannot decompress the backup, which may be truncated or damaged ({0}): check it with `zstd -t`")]
    Decompression(String),
    /// It expands by more than this factor.
    #[error("the backup expands to more than {0} times its size: if you trust the file, pipe it through `zstd -dc`")]
    Expansion(u64),
}

impl UnpackError {
    /// Replaces the error of a layer's library, unless that only passes on an error from below.
    pub(super) fn in_place_of(self, error: io::Error) -> io::Error {
        let is_from_below = error.raw_os_error().is_some() || error.get_ref().is_some_and(|inner| inner.is::<Self>());
        if is_from_below { error } else { self.into() }
    }
}

impl From<UnpackError> for io::Error {
    fn from(error: UnpackError) -> Self {
        io::Error::new(io::ErrorKind::InvalidData, error)
    }
}
