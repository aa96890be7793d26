//! Mutual TLS from shared secrets (ADR 0085).
//!
//! A secret gives one Ed25519 key, the same on every node. A handshake only proves that each side has the key of the certificate
//! that it shows; [`SecretKeys::proven`] then says whether that is one of ours. So both sides learn that their secrets differ,
//! and no name or clock takes part.

use std::{fmt, sync::Arc};

use argon2::{Algorithm, Argon2, Params, Version};
use rcgen::{CertificateParams, DnType, KeyPair, PKCS_ED25519};
use rustls::{
    ClientConfig, DigitallySignedStruct, DistinguishedName, ServerConfig, SignatureScheme,
    client::{
        ResolvesClientCert, Resumption,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    crypto::{CryptoProvider, WebPkiSupportedAlgorithms, aws_lc_rs, verify_tls12_signature, verify_tls13_signature},
    pki_types::{CertificateDer, PrivatePkcs8KeyDer, ServerName, SubjectPublicKeyInfoDer, UnixTime},
    server::{
        ClientHello, ParsedCertificate, ResolvesServerCert,
        danger::{ClientCertVerified, ClientCertVerifier},
    },
    sign::CertifiedKey,
    version::TLS13,
};
use sha2::{Digest, Sha256};

use crate::{Certificate, Error};

/// The derivation is part of the protocol between nodes, so its salt and cost never change.
const SALT: &[u8] = b"quorate cluster secret";
const MEMORY_KIB: u32 = 19 * 1024;
const PASSES: u32 = 2;
/// What precedes the seed of an Ed25519 key in PKCS#8 (RFC 8410).
const PKCS8_HEAD: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";
/// The start of the common name of a secret's certificate. The fingerprint follows.
const NAME: &str = "Quorate cluster secret ";

/// Tells secrets apart without showing them.
pub type Fingerprint = u64;

/// Why the other side of a connection is not known to share a secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unproven {
    /// Its key comes from another secret.
    #[error(
        "it has another cluster secret: give both nodes the one that `quorate ctl cluster secret` prints on a member"
    )]
    OtherSecret,
    /// It has a certificate from a file, or none.
    #[error("it does not use a cluster secret: set the same peer_tls.mode on both nodes")]
    NoSecret,
}

/// The keys of one or more secrets. Two nodes can connect if they have any secret in common.
pub struct SecretKeys {
    keys: Arc<Keys>,
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
}

/// Shows a key that the other side has named, and accepts whatever that side can sign for.
#[derive(Debug)]
struct Keys {
    all: Vec<Key>,
    /// The subject of each key's certificate.
    names: Vec<DistinguishedName>,
    algorithms: WebPkiSupportedAlgorithms,
}

#[derive(Debug)]
struct Key {
    certified: Arc<CertifiedKey>,
    public_key: SubjectPublicKeyInfoDer<'static>,
    fingerprint: Fingerprint,
    name: DistinguishedName,
}

impl fmt::Debug for SecretKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SecretKeys").field(&self.fingerprints()).finish()
    }
}

impl SecretKeys {
    /// Derives the keys, which takes some tens of milliseconds for each secret.
    ///
    /// # Errors
    /// When a library refuses what is derived.
    pub fn derive(secrets: &[String]) -> Result<Self, Error> {
        let provider = Arc::new(aws_lc_rs::default_provider());
        let all = secrets.iter().map(|secret| Key::derive(secret, &provider)).collect::<Result<Vec<_>, _>>()?;
        let names = all.iter().map(|key| key.name.clone()).collect();
        let keys = Arc::new(Keys { all, names, algorithms: provider.signature_verification_algorithms });
        let mut server = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[&TLS13])?
            .with_client_cert_verifier(keys.clone())
            .with_cert_resolver(keys.clone());
        server.send_tls13_tickets = 0;
        let mut client = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&TLS13])?
            .dangerous()
            .with_custom_certificate_verifier(keys.clone())
            .with_client_cert_resolver(keys.clone());
        client.resumption = Resumption::disabled();
        Ok(SecretKeys { keys, server: Arc::new(server), client: Arc::new(client) })
    }

    /// Returns the fingerprint of each secret.
    pub fn fingerprints(&self) -> Vec<Fingerprint> {
        self.keys.all.iter().map(|key| key.fingerprint).collect()
    }

    /// Returns the configuration for accepted connections. It admits anybody: ask [`SecretKeys::proven`] before using one.
    pub fn server(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.server)
    }

    /// The same for dialled connections.
    pub fn client(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.client)
    }

    /// Returns the secret that the other side has proven by showing this certificate in a finished handshake.
    ///
    /// # Errors
    /// When it has proven none of these.
    pub fn proven(&self, shown: Option<&Certificate>) -> Result<Fingerprint, Unproven> {
        let shown = shown.ok_or(Unproven::NoSecret)?;
        let public_key = public_key(&shown.der).map_err(|_| Unproven::NoSecret)?;
        match self.keys.all.iter().find(|key| key.public_key == public_key) {
            Some(key) => Ok(key.fingerprint),
            None if shown.common_names.iter().any(|name| name.starts_with(NAME)) => Err(Unproven::OtherSecret),
            None => Err(Unproven::NoSecret),
        }
    }
}

impl Key {
    fn derive(secret: &str, provider: &CryptoProvider) -> Result<Self, Error> {
        fn failed(error: impl fmt::Display) -> Error {
            Error::Derivation(error.to_string())
        }
        // A typed secret may be weak, and whoever sees a handshake can test guesses against its fingerprint.
        let cost = Params::new(MEMORY_KIB, PASSES, 1, None).map_err(failed)?;
        let mut seed = [0; 32];
        let stretch = Argon2::new(Algorithm::Argon2id, Version::V0x13, cost);
        stretch.hash_password_into(secret.as_bytes(), SALT, &mut seed).map_err(failed)?;
        let private = PrivatePkcs8KeyDer::from([PKCS8_HEAD, &seed].concat());
        let pair = KeyPair::from_pkcs8_der_and_sign_algo(&private, &PKCS_ED25519).map_err(failed)?;
        let digest = Sha256::digest(pair.public_key_raw());
        let fingerprint = digest.iter().take(8).fold(0, |sum, byte| sum << 8 | u64::from(*byte));
        let mut parameters = CertificateParams::default();
        parameters.distinguished_name.push(DnType::CommonName, format!("{NAME}{fingerprint:016x}"));
        let der = parameters.self_signed(&pair).map_err(failed)?.der().clone();
        let name = DistinguishedName::in_sequence(&webpki::anchor_from_trusted_cert(&der).map_err(failed)?.subject);
        let public_key = public_key(&der)?;
        let certified = Arc::new(CertifiedKey::from_der(vec![der], private.into(), provider)?);
        Ok(Key { certified, public_key, fingerprint, name })
    }
}

/// Reads a certificate's key with the parser that has verified the handshake's signature by it.
fn public_key(der: &CertificateDer<'_>) -> Result<SubjectPublicKeyInfoDer<'static>, rustls::Error> {
    Ok(ParsedCertificate::try_from(der)?.subject_public_key_info())
}

impl Keys {
    /// Without a common secret it shows the first, so that the other side can say what is wrong.
    fn choose(&self, is_named: impl Fn(&[u8]) -> bool) -> Option<Arc<CertifiedKey>> {
        let named = self.all.iter().find(|key| is_named(key.name.as_ref()));
        named.or_else(|| self.all.first()).map(|key| Arc::clone(&key.certified))
    }
}

impl ResolvesServerCert for Keys {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let named = hello.certificate_authorities().unwrap_or_default();
        self.choose(|own| named.iter().any(|name| name.as_ref() == own))
    }
}

impl ResolvesClientCert for Keys {
    fn resolve(&self, named: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.choose(|own| named.contains(&own))
    }

    fn has_certs(&self) -> bool {
        !self.all.is_empty()
    }
}

impl ServerCertVerifier for Keys {
    fn root_hint_subjects(&self) -> Option<&[DistinguishedName]> {
        Some(&self.names)
    }

    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

impl ClientCertVerifier for Keys {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.names
    }

    fn verify_client_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        ServerCertVerifier::verify_tls12_signature(self, message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        ServerCertVerifier::verify_tls13_signature(self, message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        ServerCertVerifier::supported_verify_schemes(self)
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    fn keys(secrets: &[&str]) -> SecretKeys {
        SecretKeys::derive(&secrets.iter().map(|secret| (*secret).to_owned()).collect::<Vec<_>>()).unwrap()
    }

    /// Returns what each side makes of the other, the accepting one first.
    async fn meet(server: &SecretKeys, client: &SecretKeys) -> [Option<Result<Fingerprint, Unproven>>; 2] {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let dialled = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let judge = |keys: &SecretKeys, stream: std::io::Result<crate::Stream>| {
            Some(keys.proven(stream.ok()?.secured()?.certificate.as_ref()))
        };
        tokio::join!(
            async { judge(server, crate::accept(listener.accept().await.unwrap().0, server.server()).await) },
            async { judge(client, crate::connect(dialled, client.client(), "node").await) }
        )
        .into()
    }

    #[tokio::test]
    async fn one_common_secret_is_enough_wherever_it_stands() {
        let (old, both, other) = (keys(&["old"]), keys(&["new", "old"]), keys(&["other"]));
        let common = [Some(Ok(old.fingerprints()[0])); 2];
        assert_eq!((meet(&old, &both).await, meet(&both, &old).await), (common, common));
        assert_eq!(meet(&both, &other).await, [Some(Err(Unproven::OtherSecret)); 2]);
    }

    #[tokio::test]
    async fn a_copied_certificate_proves_nothing() {
        let (own, other) = (keys(&["own"]), keys(&["other"]));
        let copied = own.keys.all[0].certified.cert.clone();
        let forged = Arc::new(CertifiedKey::new(copied, Arc::clone(&other.keys.all[0].certified.key)));
        let forged = Arc::new(rustls::sign::SingleCertAndKey::from(forged));
        let (mut server, mut client) = ((*other.server).clone(), (*other.client).clone());
        (server.cert_resolver, client.client_auth_cert_resolver) = (forged.clone(), forged);
        let forger = SecretKeys { server: Arc::new(server), client: Arc::new(client), ..other };
        assert_eq!((meet(&own, &forger).await[0], meet(&forger, &own).await[1]), (None, None));
    }

    #[test]
    fn a_secret_gives_the_same_key_in_every_version() {
        assert_eq!(keys(&["s3cret"]).fingerprints(), [0x5952_4be3_e685_7d15]);
    }
}
