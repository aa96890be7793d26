//! What can be wrong with what an authority is asked for.

/// Why there is no certificate.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A name that no client could ask for.
    #[error("{0:?} is not a DNS name, IP address, e-mail address or URI")]
    Name(String),
    /// A DNS name in letters that DNS does not have.
    #[error("{0:?} contains non-ASCII characters: give the name in Punycode (xn--)")]
    Unicode(String),
    /// A text without a certificate.
    #[error("no valid PEM certificate found")]
    NoCertificate,
    /// A damaged list of revoked certificates.
    #[error("the certificate revocation list is damaged")]
    NoList,
    /// A text without a private key.
    #[error("no valid PEM private key found")]
    NoKey,
    /// A key behind a passphrase.
    #[error("the private key is encrypted: `openssl pkey -in FILE -out FILE` decrypts it")]
    EncryptedKey,
    /// A certificate and a key of two pairs.
    #[error("the private key belongs to another certificate")]
    OtherKey,
    /// A certificate that may not sign others.
    #[error(
        "the certificate is not a CA certificate (basicConstraints CA:TRUE), so certificates that it signs would be rejected"
    )]
    NoAuthority,
    /// What the library of certificates says.
    #[error("{0}")]
    Library(#[from] rcgen::Error),
}
