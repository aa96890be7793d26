//! The keys of age: X25519, and the post-quantum ML-KEM-768 with X25519.
#![expect(deprecated, reason = "X25519 is the only kind of key that the distributions' age has")]

use std::{fmt, str::FromStr};

use age::{EncryptError, Encryptor, pq, x25519};

use super::error::KeyError;

/// The most recipients of a file. Their header stays within the limits of the reader.
pub(super) const RECIPIENTS_MAX: usize = 64;

/// A public key to which a backup is encrypted.
pub struct Recipient(Box<dyn age::Recipient>, Fingerprint);

/// Tells keys apart, but not against an adversary.
type Fingerprint = u32;

impl Recipient {
    pub(crate) fn fingerprint(&self) -> u32 {
        self.1
    }
}

/// A secret key that opens a backup.
pub struct Identity(pub(super) Box<dyn age::Identity>);

impl FromStr for Recipient {
    type Err = KeyError;

    fn from_str(text: &str) -> Result<Self, KeyError> {
        let fingerprint = crc32fast::hash(text.as_bytes());
        if let Ok(key) = text.parse::<x25519::Recipient>() {
            return Ok(Recipient(Box::new(key), fingerprint));
        }
        match text.parse::<pq::Recipient>() {
            Ok(key) => Ok(Recipient(Box::new(key), fingerprint)),
            Err(_) if text.contains("AGE-SECRET-KEY-") => Err(KeyError::Secret),
            Err(_) => Err(KeyError::NoRecipient),
        }
    }
}

impl FromStr for Identity {
    type Err = KeyError;

    fn from_str(text: &str) -> Result<Self, KeyError> {
        if let Ok(key) = text.parse::<x25519::Identity>() {
            return Ok(Identity(Box::new(key)));
        }
        match text.parse::<pq::Identity>() {
            Ok(key) => Ok(Identity(Box::new(key))),
            Err(_) if text.starts_with("age1") => Err(KeyError::Public),
            Err(_) => Err(KeyError::NoIdentity),
        }
    }
}

/// Generates a pair of keys.
pub(super) fn generate() -> (Recipient, Identity) {
    let secret = x25519::Identity::generate();
    (Recipient(Box::new(secret.to_public()), 0), Identity(Box::new(secret)))
}

/// Generates the key of one file, and wraps it for each recipient.
pub(super) fn encryptor(recipients: &[Recipient]) -> Result<Encryptor, KeyError> {
    if recipients.len() > RECIPIENTS_MAX {
        return Err(KeyError::TooMany(RECIPIENTS_MAX));
    }
    Encryptor::with_recipients(recipients.iter().map(|recipient| &*recipient.0)).map_err(|error| match error {
        EncryptError::IncompatibleRecipients { .. } => KeyError::Mixed,
        other => KeyError::Refused(other.to_string()),
    })
}

impl fmt::Debug for Recipient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Recipient").finish_non_exhaustive()
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Identity").finish_non_exhaustive()
    }
}
