//! The Ed25519 keys of a cluster: as they are stored, as they are published (RFC 8037), and at work.

use std::fmt;

use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

/// A key as it is stored. One that signs no more has lost its private part.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Key {
    /// The time at which the key was made. Unit: seconds since 1970.
    pub created_s: u64,
    public: String,
    seed: Option<[u8; 32]>,
}

/// A key that is ready to sign.
#[derive(Debug)]
pub struct Signer {
    pair: Ed25519KeyPair,
    /// The protected header of all its signatures, encoded.
    header: String,
}

impl Key {
    /// Makes a key of random bytes.
    pub fn new(seed: [u8; 32], created_s: u64) -> Self {
        Key { created_s, public: URL_SAFE_NO_PAD.encode(pair(&seed).public_key()), seed: Some(seed) }
    }

    /// Returns the name by which signatures refer to the key.
    pub fn id(&self) -> String {
        Sha256::digest(&self.public)[..6].iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// Returns the key without its private part.
    pub fn retired(&self) -> Self {
        Key { seed: None, ..self.clone() }
    }

    /// Returns the public part as a JSON Web Key.
    pub fn jwk(&self) -> Value {
        json!({
            "kty": "OKP", "crv": "Ed25519", "alg": "EdDSA", "use": "sig", "kid": self.id(), "x": self.public,
            "iat": self.created_s,
        })
    }

    /// Returns a signer, unless the key is retired.
    pub fn signer(&self) -> Option<Signer> {
        let header = URL_SAFE_NO_PAD.encode(format!(r#"{{"alg":"EdDSA","kid":"{}"}}"#, self.id()));
        Some(Signer { pair: pair(self.seed.as_ref()?), header })
    }
}

impl Signer {
    /// Returns a JSON Web Signature in its compact form (RFC 7515).
    pub(crate) fn sign(&self, claims: &impl Serialize) -> String {
        let mut token = format!("{}.", self.header);
        URL_SAFE_NO_PAD.encode_string(serde_json::to_vec(claims).expect("claims have a JSON form"), &mut token);
        let signature = self.pair.sign(token.as_bytes());
        token.push('.');
        URL_SAFE_NO_PAD.encode_string(signature, &mut token);
        token
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Key").field("id", &self.id()).finish_non_exhaustive()
    }
}

fn pair(seed: &[u8; 32]) -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(seed).expect("any 32 bytes are a seed")
}
