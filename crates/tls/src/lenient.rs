//! Verifiers that accept any certificate, but still require proof that the peer has its key.
//!
//! While a cluster migrates to TLS or to another CA, an invalid certificate must be logged and must not cut off a node.

use std::sync::Arc;

use rustls::{
    DigitallySignedStruct, DistinguishedName, Error, SignatureScheme,
    client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    crypto::{CryptoProvider, WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature},
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::danger::{ClientCertVerified, ClientCertVerifier},
};

use crate::{version1::Version1, words};

/// Accepts any server certificate, so the server is not authenticated. Handshake signatures are still verified.
#[derive(Debug)]
pub struct AnyServer {
    algorithms: WebPkiSupportedAlgorithms,
    /// Certificates that this verifier rejects are logged.
    strict: Option<Arc<dyn ServerCertVerifier>>,
}

impl AnyServer {
    /// Creates a verifier that does not check certificates at all.
    pub fn new(provider: &CryptoProvider) -> Self {
        AnyServer { algorithms: provider.signature_verification_algorithms, strict: None }
    }

    /// Creates a verifier that logs the certificates that `strict` rejects.
    pub(crate) fn reporting(provider: &CryptoProvider, strict: Arc<dyn ServerCertVerifier>) -> Self {
        AnyServer { strict: Some(strict), ..Self::new(provider) }
    }
}

/// Accepts any client certificate or none, and logs the certificates that the inner verifier rejects.
#[derive(Debug)]
pub(crate) struct AnyClient(pub(crate) Arc<dyn ClientCertVerifier>);

fn report(certificate: &CertificateDer<'_>, error: &Error) {
    let subject = crate::Certificate::parse(certificate).map_or_else(|_| "?".to_owned(), |known| known.subject);
    tracing::warn!(
        certificate = subject,
        reason = words::of(error),
        "another node has a certificate that will be refused when peer_tls.mode is required"
    );
}

impl ServerCertVerifier for AnyServer {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if let Some(strict) = &self.strict
            && let Err(error) = strict.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now)
        {
            report(end_entity, &error);
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        match Version1::parse(certificate) {
            Some(certificate) => certificate.verify_tls12_signature(message, signature, &self.algorithms),
            None => verify_tls12_signature(message, certificate, signature, &self.algorithms),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        match Version1::parse(certificate) {
            Some(certificate) => certificate.verify_tls13_signature(message, signature, &self.algorithms),
            None => verify_tls13_signature(message, certificate, signature, &self.algorithms),
        }
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

impl ClientCertVerifier for AnyClient {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.0.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let verified = self.0.verify_client_cert(end_entity, intermediates, now);
        Ok(verified.unwrap_or_else(|error| {
            report(end_entity, &error);
            ClientCertVerified::assertion()
        }))
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}
