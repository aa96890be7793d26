//! Password hashes, as the metadata keeps them and as [`auth`] makes and checks them.

use auth::Algorithm;
use bytes::Bytes;
use metadata::{HashAlgorithm, PasswordHash};

/// Returns a hash that [`auth`] has made or read, as the metadata keeps it.
pub fn to_metadata(algorithm: Algorithm, salted: Bytes) -> PasswordHash {
    let algorithm = match algorithm {
        Algorithm::Sha256 => HashAlgorithm::Sha256,
        Algorithm::Sha512 => HashAlgorithm::Sha512,
        Algorithm::Md5 => HashAlgorithm::Md5,
        Algorithm::Argon2id => HashAlgorithm::Argon2id,
    };
    PasswordHash { algorithm, salted }
}

/// Returns the algorithm of a hash that the metadata keeps.
pub fn algorithm(hash: &PasswordHash) -> Algorithm {
    match hash.algorithm {
        HashAlgorithm::Sha256 => Algorithm::Sha256,
        HashAlgorithm::Sha512 => Algorithm::Sha512,
        HashAlgorithm::Md5 => Algorithm::Md5,
        HashAlgorithm::Argon2id => Algorithm::Argon2id,
    }
}

/// Returns a hash as [`auth`] checks it.
pub(crate) fn parts(hash: &PasswordHash) -> (Algorithm, &[u8]) {
    (algorithm(hash), &hash.salted)
}
