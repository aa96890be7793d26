//! Puts failed handshakes into words that say who has to change what.

use std::{error::Error as _, io};

use rustls::{AlertDescription, CertRevocationListError, CertificateError, Error, PeerIncompatible};

/// How to get a certificate of version 3 with a host name.
const SIGN_AGAIN: &str = "create one with `quorate certs`, or sign it again with \
                          `openssl x509 -req ... -extfile <(echo subjectAltName=DNS:NAME)`";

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
        CertificateError::NotValidForNameContext { expected, presented } if presented.is_empty() => {
            format!("has no subject alternative name, so it is not for {}: {SIGN_AGAIN}", expected.to_str())
        }
        CertificateError::NotValidForNameContext { expected, presented } => {
            let names: Vec<&str> = presented.iter().map(String::as_str).map(bare_name).collect();
            format!("is for {}, not for {}", names.join(", "), expected.to_str())
        }
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
            "lacks the required extended key usage (serverAuth or clientAuth)".to_owned()
        }
        CertificateError::BadEncoding => "is not a well-formed X.509 certificate".to_owned(),
        CertificateError::UnsupportedSignatureAlgorithmContext { .. }
        | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
            "is signed with an unsupported algorithm, such as SHA-1: sign it again with -sha256".to_owned()
        }
        CertificateError::Other(other) => {
            other.0.downcast_ref::<webpki::Error>().map_or_else(|| format!("is not valid: {other}"), of_webpki)
        }
        other => format!("is not valid: {other}"),
    }
}

/// Says what `webpki` has found, as the rest of a sentence about the certificate.
pub(crate) fn of_webpki(error: &webpki::Error) -> String {
    match error {
        webpki::Error::UnsupportedCertVersion => {
            return format!("is X.509 version 1, and version 3 is needed: {SIGN_AGAIN}");
        }
        webpki::Error::CaUsedAsEndEntity => {
            "is that of a CA (CA:TRUE), as `openssl req -x509` makes it: create one with `quorate certs`, or add \
             `-addext basicConstraints=critical,CA:FALSE` to that command"
        }
        webpki::Error::EndEntityUsedAsCa => {
            "is signed by an intermediate that is not a CA: sign the intermediate again with basicConstraints=CA:TRUE"
        }
        webpki::Error::PathLenConstraintViolated => "has more intermediate CAs than the pathlen of a CA allows",
        webpki::Error::NameConstraintViolation => "has a name that the name constraints of its CA exclude",
        webpki::Error::UnsupportedCriticalExtension => {
            "has a critical extension that is not supported: issue it again without that extension"
        }
        webpki::Error::BadDer | webpki::Error::BadDerTime | webpki::Error::TrailingData(_) => {
            "is not a well-formed X.509 certificate"
        }
        other => return format!("is not valid: {other}"),
    }
    .to_owned()
}

/// Returns a name without its kind, which `webpki` writes as `DnsName("host")` or `IpAddress(10.0.0.1)`.
fn bare_name(name: &str) -> &str {
    name.split_once('(').map_or(name, |(_, value)| value.trim_end_matches(')').trim_matches('"'))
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
