//! Recognizes secrets that are bearer tokens, so that they are not sent to a service that they were not issued for.
//!
//! The test is lenient on purpose: a token that is malformed, quoted, or has `Bearer` before it is still a secret.

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};

/// Every fernet token begins so: its version, and the high bytes of its time.
pub(crate) const FERNET: &[u8] = b"gAAAAA";

/// Returns whether the secret contains a JSON Web Token or a fernet token.
pub(crate) fn contains_token(secret: &[u8]) -> bool {
    words(secret).any(|word| word.starts_with(FERNET) || is_jwt(word))
}

/// Returns whether the secret contains a JSON Web Token.
pub(crate) fn contains_jwt(secret: &[u8]) -> bool {
    words(secret).any(is_jwt)
}

fn words(secret: &[u8]) -> impl Iterator<Item = &[u8]> {
    secret.split(|byte| !byte.is_ascii_alphanumeric() && !b"-_.".contains(byte))
}

/// Every JWT, signed or encrypted, begins with a header in JSON that names an algorithm.
fn is_jwt(word: &[u8]) -> bool {
    let header = word.split(|byte| *byte == b'.').next().and_then(|header| URL_SAFE_NO_PAD.decode(header).ok());
    header.is_some_and(|json| json.trim_ascii().starts_with(b"{") && json.windows(5).any(|key| key == br#""alg""#))
}
