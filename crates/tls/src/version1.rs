//! Certificates of X.509 version 1, which `openssl x509 -req` makes without extensions before OpenSSL 3.2.
//!
//! `webpki` reads only version 3. Version 1 has no extensions, so issuer, signature, validity and revocation are all that
//! there is to check. It is never accepted from a CA or from another node, whose roles depend on extensions.

use rustls::{
    CertificateError, DigitallySignedStruct, Error, PeerMisbehaved,
    client::danger::HandshakeSignatureValid,
    crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key},
    pki_types::{CertificateDer, SubjectPublicKeyInfoDer, UnixTime},
};
use webpki::RawPublicKeyEntity;
use x509_parser::{certificate::X509Certificate, prelude::FromDer, x509::X509Version};

use crate::{
    revocation::Issued,
    signed::{has_strict_envelope, name_content},
};

/// A certificate of version 1.
pub(crate) struct Version1<'a> {
    der: &'a [u8],
    parsed: X509Certificate<'a>,
}

impl<'a> Version1<'a> {
    /// Returns `None` for anything but a well-formed certificate of version 1.
    pub(crate) fn parse(der: &'a CertificateDer<'_>) -> Option<Self> {
        let (_, parsed) = X509Certificate::from_der(der).ok()?;
        let is_version1 = parsed.version() == X509Version::V1 && parsed.extensions().is_empty();
        let is_well_formed = has_strict_envelope(der) && parsed.signature_algorithm == parsed.tbs_certificate.signature;
        (is_version1 && is_well_formed).then_some(Version1 { der, parsed })
    }

    pub(crate) fn der(&self) -> &[u8] {
        self.der
    }

    pub(crate) fn issued(&self) -> Issued<'_> {
        Issued { issuer: name_content(self.parsed.issuer()), serial: self.parsed.raw_serial() }
    }

    pub(crate) fn check_validity(&self, now: UnixTime) -> Result<(), CertificateError> {
        let validity = self.parsed.validity();
        match i64::try_from(now.as_secs()).unwrap_or(i64::MAX) {
            now if now < validity.not_before.timestamp() => Err(CertificateError::NotValidYet),
            now if now > validity.not_after.timestamp() => Err(CertificateError::Expired),
            _ => Ok(()),
        }
    }

    /// Verifies the other side's proof that it has the key. In TLS 1.2 a scheme can stand for several curves.
    pub(crate) fn verify_tls12_signature(
        &self,
        message: &[u8],
        signature: &DigitallySignedStruct,
        supported: &WebPkiSupportedAlgorithms,
    ) -> Result<HandshakeSignatureValid, Error> {
        let scheme = supported.mapping.iter().find(|(scheme, _)| *scheme == signature.scheme);
        let (_, algorithms) = scheme.ok_or(PeerMisbehaved::SignedHandshakeWithUnadvertisedSigScheme)?;
        let key = self.key();
        let key = RawPublicKeyEntity::try_from(&key).map_err(|_| CertificateError::BadEncoding)?;
        if algorithms.iter().any(|algorithm| key.verify_signature(*algorithm, message, signature.signature()).is_ok()) {
            return Ok(HandshakeSignatureValid::assertion());
        }
        Err(CertificateError::BadSignature.into())
    }

    /// Verifies the other side's proof that it has the key.
    pub(crate) fn verify_tls13_signature(
        &self,
        message: &[u8],
        signature: &DigitallySignedStruct,
        supported: &WebPkiSupportedAlgorithms,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature_with_raw_key(message, &self.key(), signature, supported)
    }

    fn key(&self) -> SubjectPublicKeyInfoDer<'_> {
        self.parsed.public_key().raw.into()
    }
}
