//! Salted password hashes: RabbitMQ's, in the form in which it stores, imports and exports them (four bytes of salt,
//! then the digest of salt and password; as text, both together in base64), and those of [`argon2id`], which are text.

use base64::{Engine, engine::general_purpose::STANDARD};
use bytes::Bytes;
use md5::Md5;
use sha2::{Digest, Sha256, Sha512};
use subtle::ConstantTimeEq;

use crate::{ScramVerifier, argon2id};

/// Length of a salt in RabbitMQ's hashes. Unit: bytes.
const SALT_LEN: usize = 4;

/// The algorithm with which a password is hashed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Algorithm {
    /// `rabbit_password_hashing_sha256`, the default.
    #[default]
    Sha256,
    /// `rabbit_password_hashing_sha512`.
    Sha512,
    /// `rabbit_password_hashing_md5`: only to verify hashes that were imported.
    Md5,
    /// `argon2id`, which RabbitMQ does not have: it takes time and memory on purpose, so that whoever has the hash
    /// cannot try many passwords.
    Argon2id,
}

/// Why a text is not a salted hash of the expected algorithm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HashError {
    /// The text is not base64.
    #[error("password hash is not base64")]
    NotBase64,
    /// The decoded text is not four bytes of salt and a digest of the algorithm's length.
    #[error("password hash has the wrong length for its algorithm")]
    WrongLength,
    /// The text is not a PHC string of argon2id, or checking a password with it would cost too much.
    #[error("password hash is not a PHC string of argon2id with up to 128 MiB, 10 passes and 16 lanes")]
    NotArgon2id,
}

impl Algorithm {
    /// All algorithms.
    pub const ALL: [Algorithm; 4] = [Algorithm::Sha256, Algorithm::Sha512, Algorithm::Md5, Algorithm::Argon2id];

    /// The algorithm's name, as definitions and the HTTP API write it: RabbitMQ's, where it has one.
    pub fn as_str(self) -> &'static str {
        match self {
            Algorithm::Sha256 => "rabbit_password_hashing_sha256",
            Algorithm::Sha512 => "rabbit_password_hashing_sha512",
            Algorithm::Md5 => "rabbit_password_hashing_md5",
            Algorithm::Argon2id => "argon2id",
        }
    }

    /// Returns the algorithm with that [name](Algorithm::as_str), if there is one.
    pub fn parse(name: &str) -> Option<Self> {
        Algorithm::ALL.into_iter().find(|algorithm| algorithm.as_str() == name)
    }

    /// Returns the algorithm of a hash whose text comes without a name: RabbitMQ's default, unless the text says that it
    /// is argon2id.
    pub fn of_text(text: &str) -> Self {
        if text.starts_with(argon2id::PREFIX) { Algorithm::Argon2id } else { Algorithm::default() }
    }

    /// Whether a check takes so long (tens of milliseconds) that a thread which serves others must not do it.
    pub fn is_costly(self) -> bool {
        self == Algorithm::Argon2id
    }

    /// Whether `stored` has the form of a hash of this algorithm.
    fn has_form(self, stored: &[u8]) -> bool {
        match self {
            Algorithm::Sha256 => stored.len() == SALT_LEN + 32,
            Algorithm::Sha512 => stored.len() == SALT_LEN + 64,
            Algorithm::Md5 => stored.len() == SALT_LEN + 16,
            Algorithm::Argon2id => argon2id::is_hash(stored),
        }
    }

    fn hash(self, salt: &[u8], password: &[u8]) -> Vec<u8> {
        let digest = match self {
            Algorithm::Sha256 => Sha256::new().chain_update(salt).chain_update(password).finalize().to_vec(),
            Algorithm::Sha512 => Sha512::new().chain_update(salt).chain_update(password).finalize().to_vec(),
            Algorithm::Md5 => Md5::new().chain_update(salt).chain_update(password).finalize().to_vec(),
            Algorithm::Argon2id => return argon2id::hash(salt, password).into_bytes(),
        };
        [salt, &digest].concat()
    }
}

/// Hashes a password with a random salt. Returns what is stored: the salt, followed by the digest; or for argon2id the
/// text that says all.
pub fn hash_password(algorithm: Algorithm, password: &[u8]) -> Bytes {
    match algorithm {
        Algorithm::Argon2id => algorithm.hash(&rand::random::<[u8; argon2id::SALT_LEN]>(), password).into(),
        _ => hash_with_salt(algorithm, rand::random(), password),
    }
}

/// Hashes a password with argon2id, and puts a verifier for SCRAM-SHA-256 with that salt beside it. Takes a tenth of a
/// second or more.
pub fn hash_password_for_scram(password: &[u8], scram_salt: &[u8]) -> Bytes {
    let hash = argon2id::hash(&rand::random::<[u8; argon2id::SALT_LEN]>(), password);
    let verifier = ScramVerifier::new(password, scram_salt).to_text();
    format!("{hash}{}{verifier}", argon2id::BESIDE).into()
}

/// Hashes a password with the given salt. Argon2id needs a longer one, and gets this one four times.
pub fn hash_with_salt(algorithm: Algorithm, salt: [u8; SALT_LEN], password: &[u8]) -> Bytes {
    match algorithm {
        Algorithm::Argon2id => algorithm.hash(&salt.repeat(argon2id::SALT_LEN / SALT_LEN), password).into(),
        _ => algorithm.hash(&salt, password).into(),
    }
}

/// Whether `password` is the one that the stored hash was made from. A blank password is never right. `None` stands for
/// a user that does not exist or has no password.
///
/// How long this takes tells whether there is a hash, and of which algorithm; [`check_login`] does not.
pub fn check_password(stored: Option<(Algorithm, &[u8])>, password: &[u8]) -> bool {
    let is_right = match stored {
        None => false,
        Some((Algorithm::Argon2id, text)) => argon2id::is_right(text, password),
        Some((algorithm, salted)) => {
            let salt = salted.get(..SALT_LEN).unwrap_or(salted);
            algorithm.hash(salt, password).as_slice().ct_eq(salted).into()
        }
    };
    is_right && !password.is_empty()
}

/// Does the same as [`check_password`], but takes for every refusal as long as for a wrong password with argon2id, so
/// that its duration does not tell which users exist. To be called where nobody else waits.
pub fn check_login(stored: Option<(Algorithm, &[u8])>, password: &[u8]) -> bool {
    let is_right = check_password(stored, password);
    if !is_right && !stored.is_some_and(|(algorithm, _)| algorithm.is_costly()) {
        argon2id::waste_a_check(password);
    }
    is_right
}

/// Writes a stored hash as text: that of argon2id as it is, others in base64.
pub fn encode_hash(salted: &[u8]) -> String {
    match std::str::from_utf8(salted) {
        Ok(text) if text.starts_with(argon2id::PREFIX) => text.to_owned(),
        _ => STANDARD.encode(salted),
    }
}

/// Reads a hash from its text, as it is stored.
///
/// # Errors
/// When the text has not the form of the algorithm's hashes, or checking a password with it would cost too much.
pub fn decode_hash(algorithm: Algorithm, text: &str) -> Result<Bytes, HashError> {
    if algorithm == Algorithm::Argon2id {
        let is_hash = algorithm.has_form(text.as_bytes());
        return is_hash.then(|| Bytes::copy_from_slice(text.as_bytes())).ok_or(HashError::NotArgon2id);
    }
    let salted = STANDARD.decode(text).map_err(|_| HashError::NotBase64)?;
    if algorithm.has_form(&salted) { Ok(salted.into()) } else { Err(HashError::WrongLength) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hash_is_the_one_of_rabbitmqs_documentation() {
        // "Computing password hash" in its documentation of passwords: salt 908D C60A, password test12.
        let hash = hash_with_salt(Algorithm::Sha256, [0x90, 0x8D, 0xC6, 0x0A], b"test12");
        assert_eq!(encode_hash(&hash), "kI3GCqW5JLMJa4iX1lo7X4D6XbYqlLgxIs30+P6tENUV2POR");
        assert!(check_password(Some((Algorithm::Sha256, &hash)), b"test12"));
    }

    #[test]
    fn an_md5_hash_is_the_salt_and_the_digest_of_salt_and_password() {
        // The digest of "message digest" is a test vector of RFC 1321.
        let digest = 0xf96b_697d_7cb7_938d_525a_2f31_aaf1_61d0_u128.to_be_bytes();
        let hash = hash_with_salt(Algorithm::Md5, *b"mess", b"age digest");
        assert_eq!(hash.to_vec(), [b"mess".as_slice(), digest.as_slice()].concat());
    }

    #[test]
    fn only_the_password_itself_is_right() {
        for algorithm in Algorithm::ALL {
            let hash = hash_password(algorithm, b"s3cret");
            assert!(check_password(Some((algorithm, &hash)), b"s3cret"));
            for wrong in [&b"s3cre"[..], b"s3crett", b"S3cret", b""] {
                assert!(!check_password(Some((algorithm, &hash)), wrong), "{algorithm:?} {wrong:?}");
            }
        }
    }

    #[test]
    fn a_blank_password_is_never_right() {
        let hash = hash_password(Algorithm::Sha256, b"");
        assert!(!check_password(Some((Algorithm::Sha256, &hash)), b""));
    }

    #[test]
    fn nobody_and_damaged_hashes_have_no_right_password() {
        assert!(!check_password(None, b"guest"));
        for damaged in [&b""[..], b"\x01", b"\x01\x02\x03\x04", b"\x01\x02\x03\x04digest"] {
            assert!(!check_password(Some((Algorithm::Sha256, damaged)), b"guest"));
        }
    }

    #[test]
    fn a_login_is_right_or_wrong_whatever_the_algorithm() {
        for algorithm in Algorithm::ALL {
            let hash = hash_with_salt(algorithm, [1, 2, 3, 4], b"s3cret");
            assert!(check_login(Some((algorithm, &hash)), b"s3cret"), "{algorithm:?}");
            assert!(!check_login(Some((algorithm, &hash)), b"wrong"), "{algorithm:?}");
        }
        assert!(!check_login(None, b"s3cret") && !check_login(None, b""));
    }

    #[test]
    fn a_verifier_for_scram_may_stand_beside_the_hash() {
        let hash = hash_password_for_scram(b"s3cret", b"salt");
        assert!(ScramVerifier::of_hash(&hash).is_some());
        assert!(check_password(Some((Algorithm::Argon2id, &hash)), b"s3cret"));
        let text = encode_hash(&hash);
        assert_eq!(decode_hash(Algorithm::Argon2id, &text), Ok(hash));
        let damaged = text.replace("SCRAM", "scram");
        assert_eq!(decode_hash(Algorithm::Argon2id, &damaged), Err(HashError::NotArgon2id));
        assert!(ScramVerifier::of_hash(&hash_password(Algorithm::Argon2id, b"s3cret")).is_none());
    }

    #[test]
    fn salts_differ() {
        let hashes: Vec<_> = (0..4).map(|_| hash_password(Algorithm::Sha256, b"guest")).collect();
        assert!(hashes.iter().any(|hash| *hash != hashes[0]));
    }

    #[test]
    fn text_comes_back_and_wrong_text_is_refused() {
        for algorithm in Algorithm::ALL {
            let hash = hash_password(algorithm, b"pw");
            assert_eq!(decode_hash(algorithm, &encode_hash(&hash)), Ok(hash));
            assert_eq!(Algorithm::parse(algorithm.as_str()), Some(algorithm));
        }
        assert_eq!(decode_hash(Algorithm::Sha256, "not base64!"), Err(HashError::NotBase64));
        assert_eq!(decode_hash(Algorithm::Sha256, "AAAA"), Err(HashError::WrongLength));
        assert_eq!(decode_hash(Algorithm::Argon2id, "AAAA"), Err(HashError::NotArgon2id));
        assert_eq!(Algorithm::parse("rabbit_password_hashing_none"), None);
    }
}
