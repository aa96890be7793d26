//! Takes certificates, keys and revocation lists out of files, however they were saved.
//!
//! PEM may have Windows line ends, indented lines, text around its blocks, a byte order mark, or be UTF-16, as
//! PowerShell writes it; a file may also be the bare DER.

use std::path::Path;

use rustls::pki_types::{
    CertificateDer, CertificateRevocationListDer, PrivateKeyDer,
    pem::{self, PemObject},
};

use crate::Error;

/// The certificates of a file, in its order; at least one.
pub(crate) fn certificates(path: &Path, bytes: &[u8]) -> Result<Vec<CertificateDer<'static>>, Error> {
    refuse_pkcs12(path, bytes, "certificate")?;
    if is_der(bytes) {
        return Ok(vec![CertificateDer::from(bytes.to_vec())]);
    }
    let text = text(bytes);
    let all = CertificateDer::pem_slice_iter(text.as_bytes()).collect::<Result<Vec<_>, _>>();
    let all = all.map_err(|error| unusable(path, "a certificate", &error))?;
    if all.is_empty() { Err(missing(path, &text, "certificate")) } else { Ok(all) }
}

/// The first private key of a file.
pub(crate) fn key(path: &Path, bytes: &[u8]) -> Result<PrivateKeyDer<'static>, Error> {
    refuse_pkcs12(path, bytes, "private key")?;
    if is_der(bytes) {
        let key = PrivateKeyDer::try_from(bytes.to_vec());
        return key.map_err(|why| Error::Unusable {
            path: path.to_owned(),
            what: "the private key",
            why: why.to_owned(),
        });
    }
    let text = text(bytes);
    match PrivateKeyDer::from_pem_slice(text.as_bytes()) {
        Ok(key) => Ok(key),
        Err(_) if text.contains("ENCRYPTED") => Err(Error::Encrypted { path: path.to_owned() }),
        Err(pem::Error::NoItemsFound) => Err(missing(path, &text, "private key")),
        Err(error) => Err(unusable(path, "the private key", &error)),
    }
}

/// The revocation lists of a file; at least one.
pub(crate) fn revocations(path: &Path, bytes: &[u8]) -> Result<Vec<CertificateRevocationListDer<'static>>, Error> {
    if is_der(bytes) {
        return Ok(vec![CertificateRevocationListDer::from(bytes.to_vec())]);
    }
    let text = text(bytes);
    let all = CertificateRevocationListDer::pem_slice_iter(text.as_bytes()).collect::<Result<Vec<_>, _>>();
    let all = all.map_err(|error| unusable(path, "a revocation list", &error))?;
    if all.is_empty() { Err(missing(path, &text, "revocation list")) } else { Ok(all) }
}

/// DER begins with a sequence. Only elliptic curve keys are short enough for a length of one byte; their version follows.
fn is_der(bytes: &[u8]) -> bool {
    matches!(bytes, [0x30, 0x81..=0x84, ..] | [0x30, _, 0x02, 0x01, 0 | 1, ..])
}

/// PKCS#12 is a sequence that begins with the version 3.
fn refuse_pkcs12(path: &Path, bytes: &[u8], wanted: &'static str) -> Result<(), Error> {
    if matches!(bytes, [0x30, 0x82, _, _, 0x02, 0x01, 3, ..] | [0x30, 0x80, 0x02, 0x01, 3, ..]) {
        let found = " in PEM, it is PKCS#12: convert it with `openssl pkcs12 -nodes -in FILE -out FILE.pem`";
        return Err(Error::Missing { path: path.to_owned(), wanted, found });
    }
    Ok(())
}

/// The text with one block line on each line.
fn text(bytes: &[u8]) -> String {
    // PEM is ASCII. Dropping all other bytes decodes UTF-16 and removes byte order marks, also in the middle of a file that
    // was joined from several.
    let text: String = bytes.iter().copied().filter(|byte| matches!(byte, 1..=0x7f)).map(char::from).collect();
    // Files that lack their last line end stick together when they are joined.
    let text = text.replace("----------BEGIN", "-----\n-----BEGIN").replace("X509 CERTIFICATE", "CERTIFICATE");
    let lines = text.split(['\r', '\n']).map(str::trim).filter(|line| !line.is_empty());
    lines.flat_map(|line| [line, "\n"]).collect()
}

/// Says what a file holds instead, as far as that is a frequent mistake.
fn missing(path: &Path, text: &str, wanted: &'static str) -> Error {
    let found = if text.trim().is_empty() {
        ", it is empty"
    } else if text.contains("BEGIN OPENSSH PRIVATE KEY") {
        ", but an SSH key"
    } else if text.contains("PRIVATE KEY-----") {
        ", but a private key: were the files swapped?"
    } else if text.contains("BEGIN CERTIFICATE REQUEST") || text.contains("BEGIN NEW CERTIFICATE REQUEST") {
        ", but a certificate signing request: a CA must sign it first"
    } else if text.contains("BEGIN CERTIFICATE-----") {
        ", but a certificate"
    } else if text.contains("BEGIN PKCS7") {
        ", but PKCS#7: convert it with `openssl pkcs7 -print_certs -in FILE`"
    } else if text.contains("-----BEGIN") {
        ", but something else"
    } else if text.starts_with("LS0tLS1CRUdJT") {
        ", but PEM in base64, as in a Kubernetes Secret: decode it with `base64 -d`"
    } else {
        ": it must be PEM, which begins with -----BEGIN"
    };
    Error::Missing { path: path.to_owned(), wanted, found }
}

fn unusable(path: &Path, what: &'static str, error: &pem::Error) -> Error {
    let why = match error {
        pem::Error::MissingSectionEnd { .. } => {
            "its -----END line is missing: the file is cut short, or has lost its line breaks"
        }
        pem::Error::IllegalSectionStart { .. } => {
            "its -----BEGIN line is damaged, or the file has lost its line breaks"
        }
        _ => "the lines between -----BEGIN and -----END are not base64",
    };
    Error::Unusable { path: path.to_owned(), what, why: why.to_owned() }
}
