//! Requests to a node with TLS, right and wrong.

use std::{
    fs,
    io::{Read, Write},
    net::TcpListener,
    thread::{self, JoinHandle},
    time::Duration,
};

use certs::{Authority, Request, Signed};
use rustls::{
    RootCertStore, ServerConfig, ServerConnection, StreamOwned,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
    server::WebPkiClientVerifier,
};

use super::*;
use crate::{client::Client, target::Target};

fn target(node: String, tls: Certificates) -> Target {
    Target { node, user: Some("u".to_owned()), password: String::new(), data_dir: "nowhere".into(), tls }
}

/// A node with TLS that answers one request with `{"a":1}`, from a client that shows a certificate.
fn serve(authority: &Authority, node: &Signed) -> (String, JoinHandle<()>) {
    let provider = Arc::new(default_provider());
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(authority.certificate().as_bytes()).unwrap()).unwrap();
    let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&provider)).build().unwrap();
    let certificate = CertificateDer::from_pem_slice(node.certificate.as_bytes()).unwrap();
    let key = PrivateKeyDer::from_pem_slice(node.key.as_bytes()).unwrap();
    let config = ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
    let config = config.with_client_cert_verifier(verifier).with_single_cert(vec![certificate], key).unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("https://{}", listener.local_addr().unwrap());
    let server = thread::spawn(move || {
        let stream = listener.accept().unwrap().0;
        let mut stream = StreamOwned::new(ServerConnection::new(Arc::new(config)).unwrap(), stream);
        let mut request = Vec::new();
        let mut byte = [0];
        // A client that is refused, or that refuses, sends no request.
        while !request.ends_with(b"\r\n\r\n") {
            if stream.read(&mut byte).unwrap_or(0) == 0 {
                return;
            }
            request.push(byte[0]);
        }
        stream.write_all(b"HTTP/1.1 200 x\r\ncontent-length: 7\r\nconnection: close\r\n\r\n{\"a\":1}").unwrap();
    });
    (address, server)
}

struct Files {
    folder: tempfile::TempDir,
}

impl Files {
    fn new(files: &[(&str, &str)]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        for (name, text) in files {
            fs::write(folder.path().join(name), text).unwrap();
        }
        Files { folder }
    }

    fn at(&self, name: &str) -> Option<PathBuf> {
        Some(self.folder.path().join(name))
    }
}

#[test]
fn both_sides_show_their_certificates() {
    let authority = Authority::new("CA").unwrap();
    let node = authority.sign(&Request::node("n1").names(["127.0.0.1"])).unwrap();
    let client = authority.sign(&Request::client("admin")).unwrap();
    let files = Files::new(&[
        ("ca.pem", authority.certificate()),
        ("admin.pem", &client.certificate),
        ("admin.key", &client.key),
    ]);
    let (address, server) = serve(&authority, &node);
    let tls = Certificates { ca: files.at("ca.pem"), certificate: files.at("admin.pem"), key: files.at("admin.key") };
    let client = Client::new(&target(address, tls), Duration::from_secs(60)).unwrap();
    assert_eq!(client.get("overview").unwrap()["a"], 1);
    server.join().unwrap();
}

#[test]
fn a_self_signed_certificate_is_its_own_ca() {
    let authority = Authority::new("127.0.0.1").unwrap();
    let client = authority.sign(&Request::client("admin")).unwrap();
    let node = Signed { certificate: authority.certificate().to_owned(), key: authority.key(), serial: client.serial };
    let files = Files::new(&[("self.pem", &node.certificate), ("admin.pem", &(client.certificate + &client.key))]);
    let (address, server) = serve(&authority, &node);
    let tls = Certificates { ca: files.at("self.pem"), certificate: files.at("admin.pem"), key: None };
    let client = Client::new(&target(address, tls), Duration::from_secs(60)).unwrap();
    assert_eq!(client.get("overview").unwrap()["a"], 1);
    server.join().unwrap();
}

#[test]
fn a_node_of_another_authority_is_not_believed() {
    let [authority, other] = ["CA", "Other"].map(|name| Authority::new(name).unwrap());
    let node = authority.sign(&Request::node("n1").names(["127.0.0.1"])).unwrap();
    let files = Files::new(&[("ca.pem", other.certificate())]);
    let (address, server) = serve(&authority, &node);
    let tls = Certificates { ca: files.at("ca.pem"), ..Certificates::default() };
    let error = Client::new(&target(address, tls), Duration::from_secs(60)).unwrap().get("overview").unwrap_err();
    assert!(error.to_string().contains("is not signed by a trusted CA"), "{error}");
    server.join().unwrap();
}

#[test]
fn what_is_missing_or_wrong_is_said_before_anything_is_sent() {
    let authority = Authority::new("CA").unwrap();
    let [alice, bob] = ["alice", "bob"].map(|name| authority.sign(&Request::client(name)).unwrap());
    let files = Files::new(&[
        ("ca.pem", authority.certificate()),
        ("alice.pem", &alice.certificate),
        ("bob.key", &bob.key),
        ("empty", ""),
    ]);
    let refused = |tls: Certificates| tls.agent("https://h", Agent::config_builder()).unwrap_err();
    let ca = |name| Certificates { ca: files.at(name), ..Certificates::default() };
    assert!(refused(Certificates::default()).contains("https://h needs --ca FILE"));
    assert!(refused(ca("nowhere.pem")).contains("cannot read"));
    assert!(refused(ca("empty")).contains("contains no certificate"));
    let swapped = Certificates { certificate: files.at("alice.pem"), key: files.at("bob.key"), ..ca("ca.pem") };
    assert!(refused(swapped).contains("does not belong to the certificate"));
    assert!(Certificates::default().agent("http://h", Agent::config_builder()).is_ok());
    let socks = Agent::config_builder().proxy(Some(ureq::Proxy::new("socks5://127.0.0.1:1").unwrap()));
    assert!(Certificates::default().agent("http://h", socks).unwrap_err().contains("SOCKS"));
}
