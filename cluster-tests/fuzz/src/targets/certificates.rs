//! Client certificates and revocation lists. `certificates.sh` makes the CA and both corpora.

use std::{
    sync::{Arc, LazyLock},
    time::Duration,
};

use rustls::{CertificateError, pki_types::UnixTime, server::danger::ClientCertVerifier};
use tls::{Certificate, fuzzing};

use crate::memory;

const CA: &[u8] = include_bytes!("../../corpus/certificates/ca");
const VALID: [&[u8]; 2] = [
    include_bytes!("../../corpus/certificates/version1-valid"),
    include_bytes!("../../corpus/certificates/version3-valid"),
];
const REVOKED: [&[u8]; 2] = [
    include_bytes!("../../corpus/certificates/version1-revoked"),
    include_bytes!("../../corpus/certificates/version3-revoked"),
];
/// The only usable list that the CA has signed.
const LIST: &[u8] = include_bytes!("../../corpus/revocation_lists/der");
/// A time in 2033.
const NOW: Duration = Duration::from_secs(2_000_000_000);

static VERIFIER: LazyLock<Arc<dyn ClientCertVerifier>> =
    LazyLock::new(|| fuzzing::verifier(CA, &[LIST]).expect("the files are valid"));

/// Presents the input as a client's certificate. Exactly the two valid ones have to be accepted.
pub fn certificates(data: &[u8]) {
    let verifier = &**VERIFIER;
    memory::bounded(data.len(), 0, || {
        let verdict = verify(verifier, data);
        assert_eq!(verdict.is_ok(), VALID.contains(&data), "{verdict:?}");
        let described = Certificate::parse(&data.into()).map(|parsed| (parsed.validity(), parsed.hosts()));
        assert!(described.is_ok() || verdict.is_err(), "an accepted certificate names nobody");
    });
}

/// Loads the input as a file of revocation lists. It must not undo a revocation: neither beside the CA's own list, nor
/// in place of it under the CA's name.
pub fn revocation_lists(data: &[u8]) {
    memory::bounded(data.len(), 0, || {
        let Ok(alone) = fuzzing::verifier(CA, &[data]) else { return };
        let both = fuzzing::verifier(CA, &[data, LIST]).expect("each file is usable");
        for certificate in REVOKED {
            assert_eq!(verify(&*both, certificate), Err(CertificateError::Revoked.into()));
            assert!(verify(&*alone, certificate).is_err() || !fuzzing::has_list_of(data, CA), "a forged list counts");
        }
    });
}

fn verify(verifier: &dyn ClientCertVerifier, certificate: &[u8]) -> Result<(), rustls::Error> {
    verifier.verify_client_cert(&certificate.into(), &[], UnixTime::since_unix_epoch(NOW)).map(drop)
}
