//! The verifiers of rustls, extended by the checks of [`Trust`].

use std::sync::Arc;

use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, SignatureScheme,
    client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    crypto::WebPkiSupportedAlgorithms,
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::danger::{ClientCertVerified, ClientCertVerifier},
};
use webpki::KeyUsage;

use crate::{trust::Trust, version1::Version1};

/// Verifies the certificates of clients, and of nodes that connect to this one.
#[derive(Debug)]
pub(crate) struct ClientVerifier {
    pub inner: Arc<dyn ClientCertVerifier>,
    pub trust: Arc<Trust>,
    /// The algorithms for the handshakes of version 1 certificates; `None` refuses such certificates.
    pub version1: Option<WebPkiSupportedAlgorithms>,
}

/// Verifies the certificates of the nodes that this one connects to.
#[derive(Debug)]
pub(crate) struct ServerVerifier {
    pub inner: Arc<dyn ServerCertVerifier>,
    pub trust: Arc<Trust>,
}

impl ClientVerifier {
    /// Returns the certificate if rustls has refused it only because it is of version 1; otherwise rustls' error.
    fn as_version1<'a>(
        &'a self,
        certificate: &'a CertificateDer<'_>,
        error: Error,
    ) -> Result<(Version1<'a>, &'a WebPkiSupportedAlgorithms), Error> {
        self.version1.as_ref().and_then(|supported| Some((Version1::parse(certificate)?, supported))).ok_or(error)
    }
}

impl ClientCertVerifier for ClientVerifier {
    fn client_auth_mandatory(&self) -> bool {
        self.inner.client_auth_mandatory()
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.inner.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        match self.inner.verify_client_cert(end_entity, intermediates, now) {
            Ok(_) => self.trust.check_revocation(end_entity, intermediates, now, KeyUsage::client_auth())?,
            Err(error) => match self.trust.verify_version1(&self.as_version1(end_entity, error.clone())?.0, now) {
                // The path may be valid, but it cannot be followed from a certificate of version 1.
                Err(Error::InvalidCertificate(CertificateError::UnknownIssuer)) if !intermediates.is_empty() => {
                    return Err(error);
                }
                verified => verified?,
            },
        }
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.inner.verify_tls12_signature(message, certificate, signature).or_else(|error| {
            let (certificate, supported) = self.as_version1(certificate, error)?;
            certificate.verify_tls12_signature(message, signature, supported)
        })
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.inner.verify_tls13_signature(message, certificate, signature).or_else(|error| {
            let (certificate, supported) = self.as_version1(certificate, error)?;
            certificate.verify_tls13_signature(message, signature, supported)
        })
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.inner.supported_verify_schemes()
    }
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let verified = self.inner.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now)?;
        self.trust.check_revocation(end_entity, intermediates, now, KeyUsage::server_auth())?;
        Ok(verified)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.inner.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.inner.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.inner.supported_verify_schemes()
    }
}
