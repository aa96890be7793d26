//! What TLS knows of a client.

/// How a client's connection is secured, in words for operators, and whose certificate it has shown.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Secured {
    /// The version of TLS, as RabbitMQ writes it: `tlsv1.3`.
    pub protocol: String,
    /// The cipher: `aes_256_gcm`.
    pub cipher: String,
    /// How the keys were agreed on: `ecdhe_rsa`, `any`.
    pub key_exchange: String,
    /// The hash function: `sha384`.
    pub hash: String,
    /// The client's certificate, which TLS has verified.
    pub certificate: Option<ClientCertificate>,
}

/// The certificate that a client has shown.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientCertificate {
    /// Whom it is for, as a distinguished name.
    pub subject: String,
    /// Who has signed it, as a distinguished name.
    pub issuer: String,
    /// From when until when it is valid.
    pub validity: String,
    /// The user that it lets in with the mechanism EXTERNAL: the part of the certificate that the settings choose.
    pub login_name: Option<String>,
}
