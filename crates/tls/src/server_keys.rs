//! The certificates that a node shows, each with its key, and which of them it shows to whom.

use std::{path::Path, sync::Arc};

use rustls::{
    crypto::CryptoProvider,
    pki_types::SubjectPublicKeyInfoDer,
    server::{ClientHello, ParsedCertificate, ResolvesServerCert},
    sign::CertifiedKey,
};

use crate::{
    Certificate, Error,
    files::Files,
    identity::now_s,
    pem,
    signed::{Algorithms, is_signed_by},
};

const UNSUPPORTED_KEY: &str = "it is damaged or of an unsupported kind: use RSA with 2048 to 8192 bits, ECDSA with P-256, \
                               P-384 or P-521, or Ed25519";

/// A certificate with its chain and key, and what it says.
#[derive(Clone, Debug)]
pub(crate) struct Own {
    pub(crate) key: Arc<CertifiedKey>,
    pub(crate) certificate: Certificate,
}

impl Own {
    /// Finds the certificate that was made for the key, and puts those of its CAs after it. Intermediate CAs that its file
    /// lacks are taken from `authorities`, as OpenSSL and Erlang do.
    pub(crate) fn read(
        files: &Files,
        provider: &CryptoProvider,
        at: &Path,
        key_at: &Path,
        authorities: &[Certificate],
    ) -> Result<Self, Error> {
        let all = pem::certificates(at, files.get(at))?;
        let unusable =
            |what, path: &Path, why: &str| Error::Unusable { path: path.to_owned(), what, why: why.to_owned() };
        let key = provider.key_provider.load_private_key(pem::key(key_at, files.get(key_at))?);
        let key = key.map_err(|_| unusable("the private key", key_at, UNSUPPORTED_KEY))?;
        let known: Vec<Certificate> = all.iter().filter_map(|der| Certificate::parse(der).ok()).collect();
        // The keys are compared here, since rustls cannot parse every certificate that it can present.
        let of_key = known.iter().filter(|one| key.public_key().is_some_and(|public| public[..] == one.public_key[..]));
        let Some(leaf) = of_key.min_by_key(|one| ParsedCertificate::try_from(&one.der).is_err()) else {
            return Err(if known.len() < all.len() {
                unusable("the certificate", at, "it is not an X.509 certificate")
            } else {
                Error::KeyOfAnother { certificate: at.to_owned(), key: key_at.to_owned() }
            });
        };
        let chain = chain(leaf, &known, authorities, provider.signature_verification_algorithms.all);
        let chain = chain.into_iter().map(|one| one.der.clone()).collect();
        Ok(Own { key: Arc::new(CertifiedKey::new(chain, key)), certificate: leaf.clone() })
    }
}

/// The certificate, that of the CA that signed it, and so on, as far as they are in its own file or among `authorities`.
fn chain<'a>(
    leaf: &'a Certificate,
    own_file: &'a [Certificate],
    authorities: &'a [Certificate],
    algorithms: Algorithms,
) -> Vec<&'a Certificate> {
    let (mut chain, mut last) = (vec![leaf], leaf);
    loop {
        let is_next = |next: &&Certificate| next.subject == last.issuer && !chain.contains(next);
        // During a rotation, the CA file has old and new CAs of one name. Roots are not sent: the other side has them.
        let is_intermediate = |next: &&Certificate| {
            next.subject != next.issuer
                && next.not_after_s >= now_s()
                && is_signed_by(&last.der, &SubjectPublicKeyInfoDer::from(next.public_key.as_slice()), algorithms)
        };
        let next = own_file.iter().find(is_next).or_else(|| authorities.iter().filter(is_next).find(is_intermediate));
        let Some(next) = next else { return chain };
        chain.push(next);
        last = next;
    }
}

/// Shows a client the certificate for the name that it connects to, or else the first.
#[derive(Debug)]
pub(crate) struct ByName(pub(crate) Vec<Own>);

impl ResolvesServerCert for ByName {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let named = hello.server_name().and_then(|name| self.0.iter().find(|own| own.certificate.is_for(name)));
        named.or_else(|| self.0.first()).map(|own| Arc::clone(&own.key))
    }
}
