//! Reads the hashes of passwords from requests and documents.

use auth::{Algorithm, HashError};
use base64::{Engine, engine::general_purpose::STANDARD};
use broker_core::passwords;
use metadata::PasswordHash;

/// Longest hash that no password fits. Unit: bytes.
const USELESS_BYTES_MAX: usize = 128;

/// The hash of a password.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Hash {
    /// As the metadata keeps it.
    pub(crate) password: PasswordHash,
    /// Whether some password can fit.
    pub(crate) is_useful: bool,
}

/// What whoever sets a hash that no password fits is told.
pub(crate) const USELESS: &str = "nobody can log in with this password hash: it has the wrong length for its algorithm";

/// Reads a hash. Without the name of its algorithm it is of `default`, unless the text says otherwise. RabbitMQ takes
/// any text in base64, and documents with hashes of another algorithm than they name have to be taken as a whole.
///
/// # Errors
/// What is wrong with the text.
pub(crate) fn read(text: &str, algorithm: Option<&str>, default: Algorithm) -> Result<Hash, String> {
    let algorithm = match algorithm {
        Some(name) => Algorithm::parse(name).ok_or_else(|| format!("unknown hashing algorithm '{name}'"))?,
        None if Algorithm::of_text(text) == Algorithm::Argon2id => Algorithm::Argon2id,
        None => default,
    };
    match auth::decode_hash(algorithm, text) {
        Ok(salted) => Ok(Hash { password: passwords::to_metadata(algorithm, salted), is_useful: true }),
        Err(HashError::WrongLength) if text.len() <= USELESS_BYTES_MAX => {
            let salted = STANDARD.decode(text).map_err(|_| HashError::NotBase64.to_string())?;
            Ok(Hash { password: passwords::to_metadata(algorithm, salted.into()), is_useful: false })
        }
        Err(error) => Err(error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hash_that_no_password_fits_is_taken_and_said_to_be_useless() {
        let useful = |text: &str, algorithm| read(text, algorithm, Algorithm::Sha256).map(|hash| hash.is_useful);
        // The first is of MD5: four bytes of salt, and sixteen.
        let md5 = "IECV6PZI/Invh0DL187KFpkO5Jc=";
        assert_eq!(useful(md5, Some("rabbit_password_hashing_md5")), Ok(true));
        assert_eq!(useful(md5, None), Ok(false));
        assert_eq!(useful("kI3GCqW5JLMJa4iX1lo7X4D6XbYqlLgxIs30+P6tENUV2POR", None), Ok(true));
        assert!(useful("not_hash", None).unwrap_err().contains("base64"));
        assert!(useful(md5, Some("crc32")).unwrap_err().contains("crc32"));
        assert!(useful(&"AAAA".repeat(100), None).is_err(), "what is useless is short");
        assert!(useful("$argon2id$x", None).unwrap_err().contains("argon2id"));
    }
}
