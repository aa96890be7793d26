//! What stands for a user's name and password in the memory of a node that has checked them, so that it need not check
//! them again.

use std::fmt;

use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;

use crate::Algorithm;

/// The key of one process, without which nobody can try passwords on a [`Fingerprint`].
#[derive(Clone)]
pub struct FingerprintKey([u8; 32]);

/// Credentials, and the hash that they were checked with, as one value. It is another one as
/// soon as the user's password is changed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Fingerprint([u8; 32]);

impl FingerprintKey {
    /// Makes a key that nobody can guess.
    pub fn random() -> Self {
        FingerprintKey(rand::random())
    }

    /// Returns the fingerprint of a user's name, a password, and the stored hash; `None`: there is none.
    pub fn of(&self, user: &[u8], password: &[u8], stored: Option<(Algorithm, &[u8])>) -> Fingerprint {
        let (algorithm, salted) = stored.map_or(("", &[][..]), |(algorithm, salted)| (algorithm.as_str(), salted));
        let mut mac = Hmac::<Sha256>::new_from_slice(&self.0).expect("HMAC takes keys of any length");
        for part in [user, algorithm.as_bytes(), salted, password] {
            // With the lengths, no two lists of parts are the same bytes.
            mac.update(&u64::try_from(part.len()).unwrap_or(u64::MAX).to_le_bytes());
            mac.update(part);
        }
        Fingerprint(mac.finalize().into_bytes().into())
    }
}

impl Fingerprint {
    /// Returns a fingerprint that is the same on all nodes. Its only salt is the stored hash: with both, passwords can be
    /// tried quickly, so it must never be stored, or sent in the clear.
    pub fn shared(user: &[u8], password: &[u8], stored: Option<(Algorithm, &[u8])>) -> Self {
        FingerprintKey(*b"quorate login cache, version one").of(user, password, stored)
    }

    /// Reads the result of [`Fingerprint::to_bytes`].
    pub fn from_bytes(bytes: [u8; 32]) -> Self {
        Fingerprint(bytes)
    }

    /// Returns the fingerprint's bytes, which are a secret.
    pub fn to_bytes(self) -> [u8; 32] {
        self.0
    }
}

impl fmt::Debug for FingerprintKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("FingerprintKey")
    }
}

impl fmt::Debug for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Fingerprint")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn everything_counts() {
        let key = FingerprintKey::random();
        let stored = Some((Algorithm::Sha256, &b"hash"[..]));
        let known = key.of(b"user", b"password", stored);
        assert_eq!(key.of(b"user", b"password", stored), known);
        for other in [
            key.of(b"use", b"rpassword", stored),
            key.of(b"user", b"Password", stored),
            key.of(b"user", b"password", Some((Algorithm::Sha256, b"other"))),
            key.of(b"user", b"password", Some((Algorithm::Sha512, b"hash"))),
            key.of(b"user", b"password", None),
            FingerprintKey::random().of(b"user", b"password", stored),
        ] {
            assert_ne!(other, known);
        }
    }
}
