//! TLS for links and the command line tools, which read their files as a node does.

use std::{path::Path, sync::Arc};

use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme,
    client::{
        WebPkiServerVerifier,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    crypto::{CryptoProvider, WebPkiSupportedAlgorithms, aws_lc_rs},
    pki_types::{CertificateDer, ServerName, UnixTime},
    sign::SingleCertAndKey,
};

use crate::{AnyServer, Certificate, Error, files::Files, pem, server_keys::Own, version1::Version1};

/// The servers that a client accepts.
#[derive(Clone, Copy, Debug)]
pub enum ServerTrust<'a> {
    /// Those whose certificate is signed by a CA in this file, or is itself in the file.
    File(&'a Path),
    /// Those whose certificate is signed by one of these CAs, which are the system's.
    System(&'a [CertificateDer<'static>]),
    /// All, so the server is not authenticated.
    Unverified,
}

/// Returns the configuration of a client. `own` names the files with its certificate and its private key.
///
/// # Errors
/// When a file cannot be read or used; the message names it.
pub fn client_config(trust: ServerTrust<'_>, own: Option<(&Path, &Path)>) -> Result<ClientConfig, Error> {
    let provider = Arc::new(aws_lc_rs::default_provider());
    let verifier: Arc<dyn ServerCertVerifier> = match trust {
        ServerTrust::File(path) => Arc::new(FileVerifier::read(path, &provider)?),
        ServerTrust::System(trusted) => {
            Arc::new(FileVerifier::new(trusted.to_vec(), Path::new("/etc/ssl/certs"), &provider)?)
        }
        ServerTrust::Unverified => Arc::new(AnyServer::new(&provider)),
    };
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider)).with_safe_default_protocol_versions()?;
    let builder = builder.dangerous().with_custom_certificate_verifier(verifier);
    let Some((certificate, key)) = own else { return Ok(builder.with_no_client_auth()) };
    let own = Own::read(&Files::read([certificate, key].into_iter())?, &provider, certificate, key, &[])?;
    Ok(builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(own.key))))
}

/// Verifies servers by a CA file. `webpki` refuses most self-signed certificates, because `openssl req -x509` marks them
/// as CAs. A certificate that is itself in the file needs no path, so only its validity and name are checked.
#[derive(Debug)]
struct FileVerifier {
    inner: Arc<WebPkiServerVerifier>,
    trusted: Vec<CertificateDer<'static>>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl FileVerifier {
    fn read(path: &Path, provider: &Arc<CryptoProvider>) -> Result<Self, Error> {
        Self::new(pem::certificates(path, Files::read([path].into_iter())?.get(path))?, path, provider)
    }

    fn new(trusted: Vec<CertificateDer<'static>>, path: &Path, provider: &Arc<CryptoProvider>) -> Result<Self, Error> {
        let mut roots = RootCertStore::empty();
        // A system's bundle can have a few old certificates that cannot be parsed.
        roots.add_parsable_certificates(trusted.iter().cloned());
        let inner = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::clone(provider)).build();
        let inner = inner.map_err(|_| Error::Unusable {
            path: path.to_owned(),
            what: "a CA certificate",
            why: "it is not an X.509 certificate".to_owned(),
        })?;
        Ok(FileVerifier { inner, trusted, algorithms: provider.signature_verification_algorithms })
    }
}

/// Checks a certificate that is trusted as it is. Without alternative names, its common name counts, as in OpenSSL.
fn check_trusted(der: &CertificateDer<'_>, server: &ServerName<'_>, now: UnixTime) -> Result<(), CertificateError> {
    let certificate = Certificate::parse(der).map_err(|_| CertificateError::BadEncoding)?;
    let now_s = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
    if now_s < certificate.not_before_s {
        return Err(CertificateError::NotValidYet);
    }
    if now_s > certificate.not_after_s {
        return Err(CertificateError::Expired);
    }
    let (host, mut presented) = (server.to_str(), certificate.hosts());
    if presented.is_empty() {
        presented.clone_from(&certificate.common_names);
    }
    if certificate.is_for(&host) || presented.iter().any(|name| name.eq_ignore_ascii_case(&host)) {
        return Ok(());
    }
    Err(CertificateError::NotValidForNameContext { expected: server.to_owned(), presented })
}

impl ServerCertVerifier for FileVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        if self.trusted.iter().any(|trusted| trusted[..] == end_entity[..]) {
            check_trusted(end_entity, server_name, now)?;
            return Ok(ServerCertVerified::assertion());
        }
        self.inner.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        match Version1::parse(certificate) {
            Some(certificate) => certificate.verify_tls12_signature(message, signature, &self.algorithms),
            None => self.inner.verify_tls12_signature(message, certificate, signature),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        match Version1::parse(certificate) {
            Some(certificate) => certificate.verify_tls13_signature(message, signature, &self.algorithms),
            None => self.inner.verify_tls13_signature(message, certificate, signature),
        }
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.inner.supported_verify_schemes()
    }
}
