//! The checks of client certificates without files or a handshake, for fuzz targets.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use rustls::{crypto::aws_lc_rs, server::danger::ClientCertVerifier};
use x509_parser::{parse_x509_certificate, parse_x509_crl};

use crate::{ClientCertificates, Error, Purpose, Settings, VersionMin, files::Files, pem, purpose};

/// Returns the verifier of a listener whose CA file and revocation lists have these contents.
///
/// # Errors
/// When the node would refuse one of the files.
pub fn verifier(authorities: &[u8], lists: &[&[u8]]) -> Result<Arc<dyn ClientCertVerifier>, Error> {
    let asked = ClientCertificates::Required;
    let settings = Settings {
        certificate: PathBuf::new(),
        key: PathBuf::new(),
        others: Vec::new(),
        authorities: Some("ca".into()),
        revoked: (0..lists.len()).map(|number| number.to_string().into()).collect(),
        version_min: VersionMin::default(),
        purpose: Purpose::Clients(asked),
    };
    let mut files = Files([("ca".into(), authorities.to_vec())].into());
    for (path, list) in settings.revoked.iter().zip(lists) {
        files.0.insert(path.clone(), list.to_vec());
    }
    let verifier = purpose::clients_verifier(&settings, &files, asked, &Arc::new(aws_lc_rs::default_provider()))?;
    Ok(verifier.expect("certificates are required"))
}

/// Returns whether a file has a list in the name of this CA, according to another parser than the verifier's.
pub fn has_list_of(file: &[u8], authority: &[u8]) -> bool {
    let Ok((_, authority)) = parse_x509_certificate(authority) else { return false };
    let lists = pem::revocations(Path::new("list"), file).unwrap_or_default();
    let name = authority.subject().as_raw();
    lists.iter().any(|der| parse_x509_crl(der).is_ok_and(|(_, list)| list.issuer().as_raw() == name))
}
