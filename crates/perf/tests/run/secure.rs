//! Runs against the same broker, behind TLS.

use std::{fs, net::SocketAddr, process::ExitCode, sync::Arc};

use certs::{Authority, Request, Signed};
use rustls::{
    RootCertStore, ServerConfig,
    crypto::aws_lc_rs::default_provider,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
    server::WebPkiClientVerifier,
};
use telemetry::TaskKind;
use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpStream},
};

use crate::{
    broker::{Broker, Script},
    perf_at,
};

/// Listens with TLS, and passes on what comes to the broker. Clients have to show a certificate.
async fn front(authority: &Authority, node: &Signed, broker: SocketAddr) -> SocketAddr {
    let provider = Arc::new(default_provider());
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(authority.certificate().as_bytes()).unwrap()).unwrap();
    let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&provider)).build().unwrap();
    let chain = vec![CertificateDer::from_pem_slice(node.certificate.as_bytes()).unwrap()];
    let key = PrivateKeyDer::from_pem_slice(node.key.as_bytes()).unwrap();
    let config = ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
    let config = Arc::new(config.with_client_cert_verifier(verifier).with_single_cert(chain, key).unwrap());
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    telemetry::spawn(TaskKind::Background, "front", async move {
        while let Ok((stream, _)) = listener.accept().await {
            let config = Arc::clone(&config);
            telemetry::spawn(TaskKind::Connection, "connection", async move {
                // Who is refused is what the test is about.
                if let Ok(mut outside) = tls::accept(stream, config).await {
                    let mut inside = TcpStream::connect(broker).await.unwrap();
                    copy_bidirectional(&mut outside, &mut inside).await.ok();
                }
            });
        }
    });
    address
}

#[tokio::test]
async fn a_run_with_tls_comes_to_the_same_result() {
    let authority = Authority::new("CA").unwrap();
    let node = authority.sign(&Request::node("node1").names(["127.0.0.1"])).unwrap();
    let client = authority.sign(&Request::client("perf")).unwrap();
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str, text: &str| {
        let path = folder.path().join(name);
        fs::write(&path, text).unwrap();
        path.display().to_string()
    };
    let ca = file("ca.pem", authority.certificate());
    let (certificate, key) = (file("perf.pem", &client.certificate), file("perf.key", &client.key));
    let broker = Broker::start(Script::default()).await;
    let address = front(&authority, &node, broker.address).await;

    let uri = format!("amqps://{address}?cacertfile={ca}&certfile={certificate}&keyfile={key}&auth_mechanism=external");
    for size in ["64", "1k", "300k"] {
        let messages = if size == "300k" { 100 } else { 20_000 };
        let line = format!("run --messages {messages} --publishers 2 --consumers 2 --queues 2 --size {size}");
        let ended = perf_at(&uri, &line).await;
        assert_eq!(ended.exit, Ok(ExitCode::SUCCESS), "{size}");
        assert_eq!((ended.queues("confirmed"), ended.queues("received")), (messages, messages), "{size}");
        assert_eq!(ended.report["config"]["uri"][0], format!("amqps://{address}"), "no files, no names");
    }

    let ended = perf_at(&format!("amqps://{address}?cacertfile={ca}"), "run --messages 1").await;
    let refused = ended.exit.unwrap_err();
    assert!(refused.contains("it requires a certificate, and none was presented"), "{refused}");
    let other = file("other.pem", Authority::new("Other").unwrap().certificate());
    let ended = perf_at(&format!("amqps://{address}?cacertfile={other}"), "run --messages 1").await;
    let refused = ended.exit.unwrap_err();
    assert!(refused.contains("is not signed by a trusted CA"), "{refused}");
}
