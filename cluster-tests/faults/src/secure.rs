//! TLS everywhere: for the clients of a run, for its questions over HTTP, and between the nodes.
//!
//! It is a matter of the whole process, so that no scenario has to know of it: [`enable`] is called before the first one,
//! and then nodes, clients and [`Api`](crate::api::Api) have it.

use std::{
    fs,
    net::{SocketAddr, TcpStream},
    path::{Path, PathBuf},
    process::Command,
    sync::{Arc, OnceLock},
};

use anyhow::{Context, Result, ensure};
use rustls::{
    ClientConfig, ClientConnection, RootCertStore, StreamOwned,
    crypto::aws_lc_rs::default_provider,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
};
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use xtask::shell;

use crate::world::net;

/// The most nodes that a scenario has.
const NODES_MAX: usize = 7;
/// The name of the clients' certificate.
const CLIENT: &str = "client";

/// What all connections of the run need.
#[derive(Debug)]
struct Secure {
    folder: PathBuf,
    client: Arc<ClientConfig>,
    http: TlsConfig,
}

static SECURE: OnceLock<Secure> = OnceLock::new();

/// Lets the broker make certificates in a folder, and turns TLS on for this process.
///
/// # Errors
/// When the broker cannot make them, or it is on already.
pub fn enable(broker: &Path, folder: &Path) -> Result<()> {
    fs::remove_dir_all(folder).ok();
    let make = |what: &[&str]| {
        let done = shell::capture(Command::new(broker).arg("certs").arg("--dir").arg(folder).args(what));
        done.map(drop).context("the broker cannot make certificates")
    };
    make(&["ca"])?;
    for number in 1..=NODES_MAX {
        make(&["node", &format!("node{number}"), &net::address(number)])?;
    }
    make(&["client", CLIENT])?;
    let file = |name: &str| folder.join(name);
    let ca = fs::read(file("ca.pem"))?;
    let provider = Arc::new(default_provider());
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(&ca)?)?;
    let certificate = CertificateDer::from_pem_file(file("client.pem"))?;
    let key = PrivateKeyDer::from_pem_file(file("client.key"))?;
    let config = ClientConfig::builder_with_provider(Arc::clone(&provider)).with_safe_default_protocol_versions()?;
    let client = config.with_root_certificates(roots).with_client_auth_cert(vec![certificate], key)?;
    let http = TlsConfig::builder().unversioned_rustls_crypto_provider(provider);
    let http = http.root_certs(RootCerts::new_with_certs(&[Certificate::from_pem(&ca)?])).build();
    let secure = Secure { folder: folder.to_owned(), client: Arc::new(client), http };
    ensure!(SECURE.set(secure).is_ok(), "TLS is on already");
    Ok(())
}

/// The folder with the certificates of the run; `None` in a run without.
pub(crate) fn folder() -> Option<&'static Path> {
    SECURE.get().map(|secure| &*secure.folder)
}

/// A connection's TLS over its socket; `None` in a run without.
///
/// # Errors
/// When rustls refuses the settings.
pub(crate) fn client(
    address: SocketAddr,
    stream: &TcpStream,
) -> Result<Option<StreamOwned<ClientConnection, TcpStream>>> {
    let Some(secure) = SECURE.get() else { return Ok(None) };
    let connection = ClientConnection::new(Arc::clone(&secure.client), address.ip().into())?;
    Ok(Some(StreamOwned::new(connection, stream.try_clone()?)))
}

/// The scheme of nodes' HTTP API, and how to speak TLS with it.
pub(crate) fn http() -> (&'static str, TlsConfig) {
    SECURE.get().map_or_else(|| ("http", TlsConfig::default()), |secure| ("https", secure.http.clone()))
}

/// The lines of a node's configuration that say where it listens for clients, and its further sections.
pub(crate) fn settings(node: &str, amqp: SocketAddr, http: &str) -> (String, String) {
    let Some(secure) = SECURE.get() else {
        return (format!("amqp = \"{amqp}\"\nhttp = {http:?}\n"), String::new());
    };
    let file = |name: &str| secure.folder.join(name).to_string_lossy().into_owned();
    let tls = format!(
        "[tls]\ncertificate = {:?}\nkey = {:?}\nca = {:?}\nclient_certificates = \"requested\"\n[peer_tls]\nmode = \"required\"\n",
        file(&format!("{node}.pem")),
        file(&format!("{node}.key")),
        file("ca.pem"),
    );
    (format!("amqp = \"off\"\namqps = \"{amqp}\"\nhttp = \"off\"\nhttps = {http:?}\n"), tls)
}
