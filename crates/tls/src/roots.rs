//! The CAs that are trusted.

use std::path::Path;

use rustls::pki_types::{CertificateDer, SubjectPublicKeyInfoDer, TrustAnchor};
use x509_parser::{certificate::X509Certificate, prelude::FromDer};

use crate::{
    Certificate, Error, Settings,
    files::Files,
    pem,
    signed::{Algorithms, is_signed_by, name_content},
    words,
};

/// A certificate of the CA file. It may be that of an intermediate CA, which the CA above it can revoke.
#[derive(Clone, Debug)]
pub(crate) struct Root {
    pub anchor: TrustAnchor<'static>,
    pub der: CertificateDer<'static>,
    pub issuer: Vec<u8>,
    pub serial: Vec<u8>,
}

impl Root {
    fn parse(der: CertificateDer<'static>) -> Result<Self, String> {
        let anchor = webpki::anchor_from_trusted_cert(&der)
            .map_err(|error| format!("it {}", words::of_webpki(&error)))?
            .to_owned();
        let (_, parsed) = X509Certificate::from_der(&der).map_err(|error| error.to_string())?;
        let (issuer, serial) = (name_content(parsed.issuer()).to_vec(), parsed.raw_serial().to_vec());
        Ok(Root { anchor, der, issuer, serial })
    }

    pub(crate) fn key(&self) -> SubjectPublicKeyInfoDer<'static> {
        webpki::spki_for_anchor(&self.anchor)
    }

    /// Returns whether this CA has signed `der`, a certificate or a revocation list that names `issuer`.
    pub(crate) fn has_signed(&self, issuer: &[u8], der: &[u8], algorithms: Algorithms) -> bool {
        self.anchor.subject.as_ref() == issuer && is_signed_by(der, &self.key(), algorithms)
    }
}

/// Reads the authorities that sign the certificates of others.
pub(crate) fn authorities(settings: &Settings, files: &Files, unset: &'static str) -> Result<Vec<Root>, Error> {
    let path = settings.authorities.as_ref().ok_or(Error::Unset(unset))?;
    pem::certificates(path, files.get(path))?.into_iter().map(|der| Root::parse(der).map_err(unusable(path))).collect()
}

/// What the certificates of the authorities say; nothing when none are set.
pub(crate) fn certificates(settings: &Settings, files: &Files) -> Result<Vec<Certificate>, Error> {
    let Some(path) = &settings.authorities else { return Ok(Vec::new()) };
    pem::certificates(path, files.get(path))?
        .iter()
        .map(|der| Certificate::parse(der).map_err(unusable(path)))
        .collect()
}

fn unusable(path: &Path) -> impl Fn(String) -> Error {
    move |why| Error::Unusable { path: path.to_owned(), what: "a CA certificate", why }
}
