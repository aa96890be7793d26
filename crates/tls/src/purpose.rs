//! Makes rustls' configurations out of files.

use std::sync::Arc;

use rustls::{
    ClientConfig, ServerConfig, SupportedProtocolVersion,
    client::{WebPkiServerVerifier, danger::ServerCertVerifier},
    crypto::{CryptoProvider, aws_lc_rs},
    server::{ParsedCertificate, VerifierBuilderError, WebPkiClientVerifier, danger::ClientCertVerifier},
    version::{TLS12, TLS13},
};

use crate::{
    Certificate, ClientCertificates, Error, Purpose, Settings, VersionMin,
    files::Files,
    lenient::{AnyClient, AnyServer},
    roots,
    server_keys::{ByName, Own},
    trust::Trust,
    verifiers::{ClientVerifier, ServerVerifier},
    words,
};

const CLIENTS_NEED_CA: &str =
    "tls.client_certificates needs tls.ca: the file with the CAs that sign client certificates";
const PEERS_NEED_CA: &str = "peer_tls.mode needs peer_tls.ca: the file with the CA that signs node certificates";

/// Everything that was made out of one reading of the files.
#[derive(Debug)]
pub(crate) struct Made {
    pub(crate) own: Vec<Own>,
    /// Those who sign the certificates of others, as far as any are believed.
    pub(crate) authorities: Vec<Certificate>,
    pub(crate) server: Arc<ServerConfig>,
    /// Only for connections to other nodes.
    pub(crate) client: Option<Arc<ClientConfig>>,
    /// Verifies nodes as those with the same files do. `None` for clients, and while invalid certificates are accepted.
    pub(crate) nodes: Option<Arc<dyn ClientCertVerifier>>,
}

/// Makes the configurations.
pub(crate) fn make(settings: &Settings, files: &Files) -> Result<Made, Error> {
    let provider = Arc::new(aws_lc_rs::default_provider());
    let authorities = roots::certificates(settings, files)?;
    let own = |at, key_at| Own::read(files, &provider, at, key_at, &authorities);
    let first = own(&settings.certificate, &settings.key)?;
    let others = settings.others.iter().map(|path| own(path, path)).collect::<Result<Vec<_>, _>>()?;
    let all: Vec<Own> = [first].into_iter().chain(others).collect();
    let (verifier, client) = match settings.purpose {
        Purpose::Clients(asked) => (clients_verifier(settings, files, asked, &provider)?, None),
        Purpose::Peers { is_lenient } => {
            let (server, client) = peers(settings, files, is_lenient, &all[0], &provider)?;
            (Some(server), Some(Arc::new(client)))
        }
    };
    let nodes = verifier.clone().filter(|_| settings.purpose == Purpose::Peers { is_lenient: false });
    let server = ServerConfig::builder_with_provider(Arc::clone(&provider));
    let server = server.with_protocol_versions(versions(settings.version_min))?;
    let server = match verifier {
        Some(verifier) => server.with_client_cert_verifier(verifier),
        None => server.with_no_client_auth(),
    };
    let mut server = server.with_cert_resolver(Arc::new(ByName(all.clone())));
    server.ticketer = aws_lc_rs::Ticketer::new()?;
    Ok(Made { own: all, authorities, server: Arc::new(server), client, nodes })
}

/// All versions that rustls speaks.
static FROM_TLS12: [&SupportedProtocolVersion; 2] = [&TLS13, &TLS12];
static FROM_TLS13: [&SupportedProtocolVersion; 1] = [&TLS13];

fn versions(min: VersionMin) -> &'static [&'static SupportedProtocolVersion] {
    match min {
        VersionMin::Tls12 => &FROM_TLS12,
        VersionMin::Tls13 => &FROM_TLS13,
    }
}

/// Makes the verifier of client certificates, if clients are asked for one.
pub(crate) fn clients_verifier(
    settings: &Settings,
    files: &Files,
    asked: ClientCertificates,
    provider: &Arc<CryptoProvider>,
) -> Result<Option<Arc<dyn ClientCertVerifier>>, Error> {
    if asked == ClientCertificates::Off {
        return Ok(None);
    }
    let trust = Trust::read(settings, files, provider, CLIENTS_NEED_CA)?;
    let builder = WebPkiClientVerifier::builder_with_provider(trust.store(), Arc::clone(provider));
    let builder = if asked == ClientCertificates::Requested { builder.allow_unauthenticated() } else { builder };
    let inner = builder.build().map_err(|error| refused(settings, &error))?;
    Ok(Some(Arc::new(ClientVerifier { inner, trust, version1: Some(provider.signature_verification_algorithms) })))
}

/// Verifies other nodes, both those that connect and those that are connected to.
fn peers(
    settings: &Settings,
    files: &Files,
    is_lenient: bool,
    own: &Own,
    provider: &Arc<CryptoProvider>,
) -> Result<(Arc<dyn ClientCertVerifier>, ClientConfig), Error> {
    // Other nodes would refuse it in every handshake.
    ParsedCertificate::try_from(&own.certificate.der).map_err(|error| Error::Unusable {
        path: settings.certificate.clone(),
        what: "the certificate",
        why: format!("other nodes would report that {}", words::of(&error)),
    })?;
    let trust = Trust::read(settings, files, provider, PEERS_NEED_CA)?;
    let inner = WebPkiClientVerifier::builder_with_provider(trust.store(), Arc::clone(provider)).build();
    let inner = inner.map_err(|error| refused(settings, &error))?;
    let mut server: Arc<dyn ClientCertVerifier> =
        Arc::new(ClientVerifier { inner, trust: Arc::clone(&trust), version1: None });
    let inner = WebPkiServerVerifier::builder_with_provider(trust.store(), Arc::clone(provider)).build();
    let inner = inner.map_err(|error| refused(settings, &error))?;
    let mut client: Arc<dyn ServerCertVerifier> = Arc::new(ServerVerifier { inner, trust });
    if is_lenient {
        server = Arc::new(AnyClient(server));
        client = Arc::new(AnyServer::reporting(provider, client));
    }
    let config = ClientConfig::builder_with_provider(Arc::clone(provider));
    let config = config.with_protocol_versions(versions(settings.version_min))?;
    let config = config.dangerous().with_custom_certificate_verifier(client);
    Ok((server, config.with_client_cert_resolver(Arc::new(rustls::sign::SingleCertAndKey::from(Arc::clone(&own.key))))))
}

fn refused(settings: &Settings, error: &VerifierBuilderError) -> Error {
    let path = settings.authorities.clone().unwrap_or_default();
    Error::Unusable { path, what: "a CA certificate", why: error.to_string() }
}
