//! The server's side of SCRAM-SHA-256 (RFC 5802, RFC 7677), as values: the client proves that it knows the password, and
//! neither its messages nor what is stored tell it.
//!
//! ```text
//! client                                                     server
//!   n,,n=USER,r=NONCE                                 ──▶    [`ScramFirst::parse`]
//!   [`ScramFirst::challenge`]                         ◀──    r=NONCE+MORE,s=SALT,i=ITERATIONS
//!   c=biws,r=NONCE+MORE,p=PROOF                       ──▶    [`ScramExchange::check`]
//!                                                     ◀──    v=SIGNATURE: the server knows the password, too
//! ```

use base64::{Engine, engine::general_purpose::STANDARD};
use bytes::Bytes;
use hmac::{Hmac, KeyInit, Mac};
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;
use types::ShortStr;

use crate::{SaslError, argon2id::BESIDE, credentials::user_name};

/// Length of a salt. Unit: bytes.
pub const SCRAM_SALT_LEN: usize = 16;
/// What a new verifier costs whoever tries passwords on it, and each client at its login: OWASP's cheat sheet on password
/// storage recommends as much for PBKDF2 as 19 MiB and 2 passes for argon2id.
const ITERATIONS: u32 = 600_000;
/// The most that an imported verifier may ask of clients.
const ITERATIONS_MAX: u32 = 10_000_000;
/// What the text of a verifier begins with. It is the one that PostgreSQL uses.
const PREFIX: &str = "SCRAM-SHA-256$";

type Key = [u8; 32];

/// What the server keeps of a password to check proofs with.
#[derive(Clone, PartialEq, Eq)]
pub struct ScramVerifier {
    salt: Vec<u8>,
    iterations: u32,
    stored_key: Key,
    server_key: Key,
}

/// A client's first message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScramFirst {
    /// Whom the client claims to be.
    pub user: ShortStr,
    /// What stands before the message itself: nothing about channel binding, as a rule.
    header: String,
    bare: String,
    nonce: String,
}

/// A login whose client has been sent the challenge.
#[derive(Clone, Debug)]
pub struct ScramExchange {
    first: ScramFirst,
    nonce: String,
    challenge: String,
    verifier: ScramVerifier,
}

/// Returns the salt of a user's verifier. It depends on the name and a secret of the cluster only, so that the challenge
/// is the same whether the user exists or not, and when the password is changed.
pub fn scram_salt(secret: &[u8], user: &[u8]) -> [u8; SCRAM_SALT_LEN] {
    let key = hmac(secret, user);
    std::array::from_fn(|at| key[at])
}

impl ScramVerifier {
    /// Makes the verifier of a password, which takes a tenth of a second or more.
    pub fn new(password: &[u8], salt: &[u8]) -> Self {
        Self::with_iterations(password, salt, ITERATIONS)
    }

    fn with_iterations(password: &[u8], salt: &[u8], iterations: u32) -> Self {
        let salted: Key = pbkdf2::pbkdf2_hmac_array::<Sha256, 32>(password, salt, iterations);
        let stored_key = Sha256::digest(hmac(&salted, b"Client Key")).into();
        ScramVerifier { salt: salt.to_vec(), iterations, stored_key, server_key: hmac(&salted, b"Server Key") }
    }

    /// Returns a verifier that no password fits, for a user that has none.
    pub fn of_nobody(salt: &[u8]) -> Self {
        let (stored_key, server_key) = (rand::random(), rand::random());
        ScramVerifier { salt: salt.to_vec(), iterations: ITERATIONS, stored_key, server_key }
    }

    /// Returns the verifier that is stored beside a hash of argon2id, if there is one.
    pub fn of_hash(stored: &[u8]) -> Option<Self> {
        let (_, verifier) = std::str::from_utf8(stored).ok()?.split_once(BESIDE)?;
        Self::parse(verifier)
    }

    /// Reads a verifier from its text.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (cost, keys) = text.strip_prefix(PREFIX)?.split_once('$')?;
        let ((iterations, salt), (stored, server)) = (cost.split_once(':')?, keys.split_once(':')?);
        let iterations = iterations.parse().ok().filter(|count| (1..=ITERATIONS_MAX).contains(count))?;
        let key = |text| STANDARD.decode(text).ok()?.try_into().ok();
        let salt = STANDARD.decode(salt).ok().filter(|salt| !salt.is_empty())?;
        Some(ScramVerifier { salt, iterations, stored_key: key(stored)?, server_key: key(server)? })
    }

    /// Writes the verifier as text.
    pub(crate) fn to_text(&self) -> String {
        let ScramVerifier { salt, iterations, stored_key, server_key } = self;
        let [salt, stored, server] = [&salt[..], stored_key, server_key].map(|bytes| STANDARD.encode(bytes));
        format!("{PREFIX}{iterations}:{salt}${stored}:{server}")
    }
}

impl ScramFirst {
    /// Reads the client's first message.
    ///
    /// # Errors
    /// When it is none, asks for channel binding, or wants to act for another user.
    pub fn parse(response: &[u8]) -> Result<Self, SaslError> {
        Self::read(response).ok_or(SaslError::Scram)
    }

    fn read(response: &[u8]) -> Option<Self> {
        let text = std::str::from_utf8(response).ok()?;
        let mut parts = text.splitn(3, ',');
        let (binding, acts_for, bare) = (parts.next()?, parts.next()?, parts.next()?);
        let (name, rest) = bare.strip_prefix("n=")?.split_once(',')?;
        let nonce = rest.strip_prefix("r=")?.split(',').next().filter(|nonce| !nonce.is_empty())?;
        let is_plain =
            matches!(binding, "n" | "y") && (acts_for.is_empty() || acts_for.strip_prefix("a=") == Some(name));
        let user = user_name(unescaped(name)?.as_bytes()).ok()?;
        let header = format!("{binding},{acts_for},");
        is_plain.then(|| ScramFirst { user, header, bare: bare.to_owned(), nonce: nonce.to_owned() })
    }

    /// Begins the exchange. Returns it with the challenge for the client.
    pub fn challenge(self, verifier: ScramVerifier) -> (ScramExchange, Bytes) {
        self.challenge_with(verifier, &STANDARD.encode(rand::random::<[u8; 18]>()))
    }

    fn challenge_with(self, verifier: ScramVerifier, more: &str) -> (ScramExchange, Bytes) {
        let nonce = format!("{}{more}", self.nonce);
        let challenge = format!("r={nonce},s={},i={}", STANDARD.encode(&verifier.salt), verifier.iterations);
        let bytes = Bytes::copy_from_slice(challenge.as_bytes());
        (ScramExchange { first: self, nonce, challenge, verifier }, bytes)
    }
}

impl ScramExchange {
    /// Checks the client's proof. Returns the server's own when it is right.
    ///
    /// # Errors
    /// When the message has another form or belongs to another exchange.
    pub fn check(&self, response: &[u8]) -> Result<Option<Bytes>, SaslError> {
        let (unproved, proof) = self.read(response).ok_or(SaslError::Scram)?;
        let ScramVerifier { stored_key, server_key, .. } = &self.verifier;
        let signed = format!("{},{},{unproved}", self.first.bare, self.challenge);
        let mut client_key = hmac(stored_key, signed.as_bytes());
        client_key.iter_mut().zip(proof).for_each(|(byte, of_proof)| *byte ^= of_proof);
        let is_right = bool::from(Sha256::digest(client_key)[..].ct_eq(&stored_key[..]));
        let signature = STANDARD.encode(hmac(server_key, signed.as_bytes()));
        Ok(is_right.then(|| Bytes::from(format!("v={signature}"))))
    }

    /// Returns the message without the proof, and the proof.
    fn read<'a>(&self, response: &'a [u8]) -> Option<(&'a str, Key)> {
        let (unproved, proof) = std::str::from_utf8(response).ok()?.rsplit_once(",p=")?;
        let mut parts = unproved.split(',');
        let binding = STANDARD.decode(parts.next()?.strip_prefix("c=")?).ok()?;
        let nonce = parts.next()?.strip_prefix("r=")?;
        let is_ours = binding == self.first.header.as_bytes() && nonce == self.nonce;
        let proof = STANDARD.decode(proof).ok()?.try_into().ok()?;
        is_ours.then_some((unproved, proof))
    }
}

/// Reads a name in which `,` is written as `=2C` and `=` as `=3D`.
fn unescaped(name: &str) -> Option<String> {
    let mut parts = name.split('=');
    let mut plain = parts.next()?.to_owned();
    for part in parts {
        let (letter, rest) = match (part.strip_prefix("2C"), part.strip_prefix("3D")) {
            (Some(rest), _) => (',', rest),
            (None, rest) => ('=', rest?),
        };
        plain.push(letter);
        plain.push_str(rest);
    }
    Some(plain)
}

fn hmac(key: &[u8], text: &[u8]) -> Key {
    let mut mac = Hmac::<Sha256>::new_from_slice(key).expect("HMAC takes keys of any length");
    mac.update(text);
    mac.finalize().into_bytes().into()
}

impl std::fmt::Debug for ScramVerifier {
    /// Leaves out the keys, which are secret.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ScramVerifier").field("iterations", &self.iterations).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
