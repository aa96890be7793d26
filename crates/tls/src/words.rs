//! Puts failed handshakes into words that say who has to change what.

use std::{error::Error as _, io};

use rustls::{AlertDescription, CertRevocationListError, CertificateError, Error, PeerIncompatible};

/// Says why a handshake or a TLS connection failed.
pub fn why(error: &io::Error) -> String {
    let source = error.get_ref().and_then(|inner| inner.downcast_ref::<Error>());
    let source = source.or_else(|| error.source().and_then(|inner| inner.downcast_ref::<Error>()));
    match source {
        Some(error) => of(error),
        None if error.kind() == io::ErrorKind::UnexpectedEof => "it closed the connection".to_owned(),
        None => error.to_string(),
    }
}

/// Says what rustls has found.
pub(crate) fn of(error: &Error) -> String {
    match error {
        Error::InvalidCertificate(certificate) => format!("its certificate {}", wrong(certificate)),
        Error::InvalidCertRevocationList(CertRevocationListError::BadSignature) => {
            "the revocation list with the name of its CA is not signed by that CA: replace the list".to_owned()
        }
        Error::NoCertificatesPresented => "it presented no certificate, and one is required".to_owned(),
        Error::InvalidMessage(_) => "it does not speak TLS".to_owned(),
        Error::PeerIncompatible(PeerIncompatible::SupportedVersionsExtensionRequired)
        | Error::PeerIncompatible(PeerIncompatible::Tls12NotOffered)
        | Error::PeerIncompatible(PeerIncompatible::Tls12NotOfferedOrEnabled)
        | Error::PeerIncompatible(PeerIncompatible::Tls13RequiredForQuic) => {
            "it supports no TLS version that is allowed here (tls.version_min)".to_owned()
        }
        Error::AlertReceived(alert) => refusal(*alert),
        other => other.to_string(),
    }
}

fn wrong(error: &CertificateError) -> String {
    match error {
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => "has expired".to_owned(),
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
            "is not valid yet: compare the clocks".to_owned()
        }
        CertificateError::Revoked => "is revoked".to_owned(),
        CertificateError::UnknownIssuer | CertificateError::BadSignature => "is not signed by a trusted CA".to_owned(),
        CertificateError::NotValidForName => "is for another name".to_owned(),
        CertificateError::NotValidForNameContext { expected, presented } => {
            format!("is for {}, not for {}", presented.join(", "), expected.to_str())
        }
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
            "lacks the required extended key usage (serverAuth or clientAuth)".to_owned()
        }
        other => format!("is not valid: {other}"),
    }
}

/// Says why the other side has refused the connection.
fn refusal(alert: AlertDescription) -> String {
    match alert {
        AlertDescription::UnknownCA | AlertDescription::DecryptError => "it does not trust the CA that signed the certificate presented to it",
        AlertDescription::CertificateExpired => "it reports that the certificate presented to it has expired",
        AlertDescription::CertificateRevoked => "it reports that the certificate presented to it is revoked",
        AlertDescription::BadCertificate | AlertDescription::CertificateUnknown => {
            "it rejected the certificate presented to it: it does not trust the CA, or connects to a name that is not in the certificate"
        }
        AlertDescription::CertificateRequired => "it requires a certificate, and none was presented",
        AlertDescription::ProtocolVersion => "it supports none of the offered TLS versions",
        other => return format!("it ended the handshake: {other:?}"),
    }
    .to_owned()
}
