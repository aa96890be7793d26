//! Who gets a connection, and what both sides are told when there is none.

use std::{io::ErrorKind, sync::Arc};

use crate::site::{Site, meet};
use certs::{Authority, Lifetime, Request};
use rustls::{
    ClientConfig, RootCertStore,
    crypto::aws_lc_rs,
    pki_types::{CertificateDer, pem::PemObject},
};
use tls::{ClientCertificates, Identity, LoginFrom, Purpose, VersionMin};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
};

/// A client that believes the site's authority and shows no certificate.
fn anonymous(site: &Site, versions: &[&'static rustls::SupportedProtocolVersion]) -> Arc<ClientConfig> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(site.authority.certificate().as_bytes()).unwrap()).unwrap();
    let config = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()));
    Arc::new(config.with_protocol_versions(versions).unwrap().with_root_certificates(roots).with_no_client_auth())
}

#[tokio::test]
async fn nodes_of_one_authority_talk_and_strangers_do_not() {
    let site = Site::new();
    site.sign("a", &Request::node("node1").names(["10.0.0.1", "*.cluster.example", "localhost", "127.0.0.1", "::1"]));
    site.sign("b", &Request::node("node2"));
    let (server, client) = (site.peer("a"), site.peer("b").client().unwrap());
    for host in ["node1", "10.0.0.1", "x.cluster.example", "localhost", "127.0.0.1", "[::1]"] {
        let (served, connected) = meet(&server, Arc::clone(&client), host).await;
        assert_eq!(served.unwrap().certificate.unwrap().common_names, ["node2"], "{host}");
        assert!(connected.unwrap().certificate.unwrap().is_for(host), "{host}");
    }
    let (_, connected) = meet(&server, client, "node3").await;
    assert!(connected.as_ref().unwrap_err().contains("not for node3"), "{connected:?}");

    let stranger = Site::new();
    stranger.sign("x", &Request::node("node2"));
    stranger.write("ca.pem", site.authority.certificate());
    let (served, connected) = meet(&server, stranger.peer("x").client().unwrap(), "node1").await;
    assert!(served.as_ref().unwrap_err().contains("not signed by a trusted CA"), "{served:?}");
    assert!(connected.as_ref().unwrap_err().contains("does not trust the CA"), "{connected:?}");
    let (served, connected) = meet(&server, anonymous(&site, rustls::ALL_VERSIONS), "node1").await;
    assert!(served.as_ref().unwrap_err().contains("presented no certificate"), "{served:?}");
    assert!(connected.as_ref().unwrap_err().contains("requires a certificate"), "{connected:?}");
}

#[tokio::test]
async fn wrong_certificates_of_clients_are_refused_with_the_reason() {
    let site = Site::new();
    site.sign("node", &Request::node("node1"));
    let revoked = site.sign("revoked", &Request::client("bob"));
    site.sign("alice", &Request::client("alice"));
    site.sign("old", &Request::client("old").lifetime(Lifetime::over()));
    site.sign("early", &Request::client("early").lifetime(Lifetime::ahead()));
    let other = Authority::new("Other CA").unwrap();
    site.put("foreign", &other.sign(&Request::client("eve")).unwrap());
    let mut settings = site.clients("node", ClientCertificates::Required);
    settings.revoked = vec![site.write("revoked.crl", site.authority.revoke([&revoked.serial]).unwrap())];
    let server = Identity::load(settings).unwrap();
    for (name, reason) in [
        ("revoked", "its certificate is revoked"),
        ("old", "its certificate has expired"),
        ("early", "is not valid yet"),
        ("foreign", "not signed by a trusted CA"),
    ] {
        let (served, connected) = meet(&server, site.peer(name).client().unwrap(), "node1").await;
        assert!(served.as_ref().unwrap_err().contains(reason), "{name}: {served:?}");
        assert!(connected.is_err(), "{name}");
    }
    let (served, _) = meet(&server, site.peer("alice").client().unwrap(), "node1").await;
    let certificate = served.unwrap().certificate.unwrap();
    assert_eq!(certificate.login_name(LoginFrom::CommonName).unwrap(), "alice");
    assert_eq!(certificate.login_name(LoginFrom::DistinguishedName).unwrap(), certificate.subject);
    assert!(!certificate.is_for_servers);
}

#[tokio::test]
async fn a_refused_client_that_writes_on_still_reads_why() {
    let site = Site::new();
    site.sign("node", &Request::node("node1"));
    let server = Identity::load(site.clients("node", ClientCertificates::Required)).unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let serving = async { tls::accept(listener.accept().await.unwrap().0, server.server()).await.map(drop) };
    let writing = async {
        let stream = TcpStream::connect(address).await.unwrap();
        let mut stream = tls::connect(stream, anonymous(&site, &[&rustls::version::TLS13]), "node1").await.unwrap();
        // Far more than the buffers of both sockets.
        for _ in 0..200 {
            stream.write_all(&[7; 100_000]).await.unwrap();
        }
        tls::why(&stream.read(&mut [0]).await.unwrap_err())
    };
    let (served, read) = tokio::join!(serving, writing);
    assert!(served.is_err());
    assert!(read.contains("requires a certificate"), "{read}");
}

#[tokio::test]
async fn who_leaves_in_the_middle_of_a_handshake_is_told_from_who_only_looks() {
    let site = Site::new();
    site.sign("node", &Request::node("node1"));
    let server = Identity::load(site.clients("node", ClientCertificates::Off)).unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let leave_after = async |bytes: &[u8]| {
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        client.write_all(bytes).await.unwrap();
        drop(client);
        tls::accept(listener.accept().await.unwrap().0, server.server()).await.unwrap_err()
    };
    assert_eq!(leave_after(&[]).await.kind(), ErrorKind::UnexpectedEof);
    // The head of a handshake record whose rest never comes.
    let error = leave_after(&[0x16, 3, 1, 0, 100]).await;
    assert!(tls::why(&error).contains("during the handshake"), "{error}");
}

#[tokio::test]
async fn certificates_that_are_only_requested_may_be_missing_but_not_wrong() {
    let site = Site::new();
    site.sign("node", &Request::node("node1"));
    site.put("foreign", &Authority::new("Other CA").unwrap().sign(&Request::client("eve")).unwrap());
    let server = Identity::load(site.clients("node", ClientCertificates::Requested)).unwrap();
    let (served, _) = meet(&server, anonymous(&site, rustls::ALL_VERSIONS), "node1").await;
    assert_eq!(served.unwrap().certificate, None);
    let (served, _) = meet(&server, site.peer("foreign").client().unwrap(), "node1").await;
    assert!(served.is_err());
}

#[tokio::test]
async fn both_versions_are_spoken_unless_one_is_too_old() {
    let site = Site::new();
    site.sign("node", &Request::node("node1"));
    let mut settings = site.clients("node", ClientCertificates::Off);
    let server = Identity::load(settings.clone()).unwrap();
    for (version, protocol, exchange) in
        [(&rustls::version::TLS12, "tlsv1.2", "ecdhe_ecdsa"), (&rustls::version::TLS13, "tlsv1.3", "any")]
    {
        let secured = meet(&server, anonymous(&site, &[version]), "node1").await.0.unwrap();
        assert_eq!((&*secured.protocol, &*secured.key_exchange), (protocol, exchange));
        assert_eq!((&*secured.cipher, &*secured.hash), ("aes_256_gcm", "sha384"));
    }
    settings.version_min = VersionMin::Tls13;
    let server = Identity::load(settings).unwrap();
    let (served, connected) = meet(&server, anonymous(&site, &[&rustls::version::TLS12]), "node1").await;
    assert!(served.as_ref().unwrap_err().contains("tls.version_min"), "{served:?}");
    assert!(connected.as_ref().unwrap_err().contains("none of the offered TLS versions"), "{connected:?}");
}

#[tokio::test]
async fn a_client_sees_the_certificate_of_the_name_that_it_connects_to() {
    let site = Site::new();
    site.sign("node", &Request::node("node1").names(["127.0.0.1"]));
    let other = site.authority.sign(&Request::node("mq").names(["mq.example.org"])).unwrap();
    let mut settings = site.clients("node", ClientCertificates::Off);
    settings.others = vec![site.write("other.pem", [other.key, other.certificate].concat())];
    let server = Identity::load(settings).unwrap();
    for (host, name) in [("mq.example.org", "mq"), ("node1", "node1"), ("127.0.0.1", "node1")] {
        let (_, connected) = meet(&server, anonymous(&site, rustls::ALL_VERSIONS), host).await;
        assert_eq!(connected.unwrap().certificate.unwrap().common_names, [name], "{host}");
    }
}

#[tokio::test]
async fn while_a_cluster_is_changed_wrong_certificates_of_nodes_are_only_reported() {
    let (site, stranger) = (Site::new(), Site::new());
    site.sign("a", &Request::node("node1"));
    stranger.sign("b", &Request::node("node2"));
    let lenient = |site: &Site, name| Identity::load(site.settings(name, Purpose::Peers { is_lenient: true })).unwrap();
    let (a, b) = (lenient(&site, "a"), lenient(&stranger, "b"));
    let (served, connected) = meet(&a, b.client().unwrap(), "node9").await;
    assert!(served.is_ok() && connected.is_ok());
}
