//! Encrypts one answer to another node, because peer connections need not have TLS.
//!
//! Both sides make an X25519 key for that answer alone, so no stored secret decrypts a capture. Authenticating the
//! other node is left to the transport. An envelope is the sender's public key, followed by AES-256-GCM ciphertext.

use aws_lc_rs::{
    aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey},
    agreement::{EphemeralPrivateKey, PublicKey, UnparsedPublicKey, X25519, agree_ephemeral},
    error::Unspecified,
    hkdf::{HKDF_SHA256, Salt},
    rand::SystemRandom,
};

/// The length of a public key. Unit: bytes.
const PUBLIC_KEY_LEN: usize = 32;

/// A key pair that seals or opens one envelope.
#[derive(Debug)]
pub struct OneTimeKey {
    private: EphemeralPrivateKey,
    public: PublicKey,
}

impl OneTimeKey {
    /// Generates a random key pair.
    ///
    /// # Errors
    /// When the system has no random numbers.
    pub fn generate() -> Result<Self, Unspecified> {
        let private = EphemeralPrivateKey::generate(&X25519, &SystemRandom::new())?;
        let public = private.compute_public_key()?;
        Ok(OneTimeKey { private, public })
    }

    /// Returns the public key.
    pub fn public(&self) -> &[u8] {
        self.public.as_ref()
    }

    /// Encrypts `content` for the owner of the public key `recipient`.
    ///
    /// # Errors
    /// When that key is invalid.
    pub fn seal(self, recipient: &[u8], mut content: Vec<u8>) -> Result<Vec<u8>, Unspecified> {
        let sender = self.public.as_ref();
        let cipher = cipher(self.private, recipient, &[sender, recipient])?;
        cipher.seal_in_place_append_tag(nonce(), Aad::empty(), &mut content)?;
        Ok([sender, &content].concat())
    }

    /// Decrypts an envelope.
    ///
    /// # Errors
    /// When it was altered, or sealed for another key.
    pub fn open(self, envelope: &[u8]) -> Result<Vec<u8>, Unspecified> {
        let (sender, ciphertext) = envelope.split_at_checked(PUBLIC_KEY_LEN).ok_or(Unspecified)?;
        let cipher = cipher(self.private, sender, &[sender, self.public.as_ref()])?;
        let mut content = ciphertext.to_vec();
        let len = cipher.open_in_place(nonce(), Aad::empty(), &mut content)?.len();
        content.truncate(len);
        Ok(content)
    }
}

fn cipher(own: EphemeralPrivateKey, other: &[u8], context: &[&[u8]]) -> Result<LessSafeKey, Unspecified> {
    agree_ephemeral(own, UnparsedPublicKey::new(&X25519, other), Unspecified, |secret| {
        let extracted = Salt::new(HKDF_SHA256, b"quorate login cache").extract(secret);
        let key = UnboundKey::from(extracted.expand(context, &AES_256_GCM)?);
        Ok(LessSafeKey::new(key))
    })
}

/// A constant nonce is safe, because each key encrypts once.
fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; NONCE_LEN])
}
