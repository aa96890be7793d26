//! What a certificate says: whose it is, who signed it, how long it is valid.

use std::net::IpAddr;

use rustls::pki_types::{CertificateDer, ServerName};
use sha2::{Digest, Sha256};
use time::{OffsetDateTime, macros::format_description};
use x509_parser::{certificate::X509Certificate, extensions::GeneralName, prelude::FromDer};

use crate::distinguished_name;

/// What is known of a certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Certificate {
    /// Whose it is, after RFC 4514.
    pub subject: String,
    /// Who signed it, after RFC 4514.
    pub issuer: String,
    /// Its common names; one as a rule.
    pub common_names: Vec<String>,
    /// Its alternative names, in its order.
    pub names: Vec<Name>,
    /// From when it is valid. Unit: seconds since 1970.
    pub not_before_s: i64,
    /// Until when it is valid. Unit: seconds since 1970.
    pub not_after_s: i64,
    /// Whether it may be shown by a server. Those of clients may not, as a rule.
    pub is_for_servers: bool,
    pub(crate) der: CertificateDer<'static>,
    /// Its SubjectPublicKeyInfo in DER.
    pub(crate) public_key: Vec<u8>,
}

/// An alternative name of a certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Name {
    /// A host name, perhaps with a wildcard.
    Dns(String),
    /// An IP address.
    Address(IpAddr),
    /// An e-mail address.
    Email(String),
    /// A URI.
    Uri(String),
}

impl Certificate {
    /// Reads a certificate.
    ///
    /// # Errors
    /// When it is none; the error says why.
    pub fn parse(der: &CertificateDer<'_>) -> Result<Self, String> {
        let (_, parsed) = X509Certificate::from_der(der).map_err(|error| error.to_string())?;
        let common_names = parsed.subject().iter_common_name().map(|name| distinguished_name::text(name.attr_value()));
        let names = parsed.subject_alternative_name().ok().flatten();
        Ok(Certificate {
            subject: distinguished_name::written(parsed.subject()),
            issuer: distinguished_name::written(parsed.issuer()),
            common_names: common_names.collect(),
            names: names.into_iter().flat_map(|names| names.value.general_names.iter().filter_map(name)).collect(),
            not_before_s: parsed.validity().not_before.timestamp(),
            not_after_s: parsed.validity().not_after.timestamp(),
            is_for_servers: parsed
                .extended_key_usage()
                .ok()
                .flatten()
                .is_none_or(|usage| usage.value.server_auth || usage.value.any),
            der: der.clone().into_owned(),
            public_key: parsed.public_key().raw.to_vec(),
        })
    }

    /// From when until when it is valid, as RabbitMQ writes it.
    pub fn validity(&self) -> String {
        format!("{} - {}", written(self.not_before_s), written(self.not_after_s))
    }

    /// When it expires, as RabbitMQ's health check writes it.
    pub fn expires(&self) -> String {
        written(self.not_after_s).replace('T', " ").trim_end_matches('Z').to_owned()
    }

    /// Whether it was made for this host: a name, which may match a wildcard, or an address.
    pub fn is_for(&self, host: &str) -> bool {
        let host = host.trim_start_matches('[').trim_end_matches(']');
        let Ok(name) = ServerName::try_from(host) else { return false };
        let Ok(certificate) = rustls::server::ParsedCertificate::try_from(&self.der) else { return false };
        rustls::client::verify_server_name(&certificate, &name).is_ok()
    }

    /// Returns its SHA-256.
    pub fn digest(&self) -> [u8; 32] {
        Sha256::digest(&self.der).into()
    }

    /// Its host names and addresses.
    pub fn hosts(&self) -> Vec<String> {
        let hosts = self.names.iter().filter_map(|name| match name {
            Name::Dns(host) => Some(host.clone()),
            Name::Address(address) => Some(address.to_string()),
            Name::Email(_) | Name::Uri(_) => None,
        });
        hosts.collect()
    }
}

fn name(name: &GeneralName<'_>) -> Option<Name> {
    Some(match name {
        GeneralName::DNSName(host) => Name::Dns((*host).to_owned()),
        GeneralName::RFC822Name(address) => Name::Email((*address).to_owned()),
        GeneralName::URI(uri) => Name::Uri((*uri).to_owned()),
        GeneralName::IPAddress(bytes) => Name::Address(match bytes.len() {
            4 => IpAddr::from(<[u8; 4]>::try_from(*bytes).ok()?),
            _ => IpAddr::from(<[u8; 16]>::try_from(*bytes).ok()?),
        }),
        _ => return None,
    })
}

/// A time as `2026-12-31T23:59:59Z`.
pub(crate) fn written(seconds: i64) -> String {
    let format = format_description!("[year]-[month]-[day]T[hour]:[minute]:[second]Z");
    let time = OffsetDateTime::from_unix_timestamp(seconds).ok().and_then(|time| time.format(format).ok());
    time.unwrap_or_else(|| "an unknown time".to_owned())
}
