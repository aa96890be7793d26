//! Certificates and lists as plain `openssl` commands and other CAs deliver them.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use certs::{Authority, Lifetime, Request};
use rustls::{
    ClientConfig,
    pki_types::{PrivateKeyDer, pem::PemObject},
};
use tls::{ClientCertificates, Identity, Purpose, ServerTrust, Settings};

use crate::site::{Site, meet, settings_of};

fn fixture(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/keys").join(name)
}

fn trusting(file: &Path) -> Arc<ClientConfig> {
    Arc::new(tls::client_config(ServerTrust::File(file), None).unwrap())
}

#[tokio::test]
async fn a_certificate_of_version_1_serves_clients_and_not_other_nodes() {
    let settings = settings_of(&fixture("version1.pem"), &fixture("version1.key"));
    let server = Identity::load(settings.clone()).unwrap();
    let unverified = Arc::new(tls::client_config(ServerTrust::Unverified, None).unwrap());
    for client in [unverified, trusting(&fixture("version1.pem"))] {
        let (_, connected) = meet(&server, client, "old").await;
        assert_eq!(connected.unwrap().certificate.unwrap().common_names, ["old"]);
    }
    let (_, connected) = meet(&server, trusting(&fixture("version1_ca.pem")), "old").await;
    let purpose = Purpose::Peers { is_lenient: false };
    let as_peer = Identity::load(Settings { purpose, authorities: Some(fixture("version1_ca.pem")), ..settings });
    for reason in [connected.unwrap_err(), as_peer.unwrap_err().to_string()] {
        assert!(reason.contains("is X.509 version 1") && reason.contains("-extfile"), "{reason}");
    }
}

#[tokio::test]
async fn a_tool_presents_a_client_certificate_of_version_1() {
    let site = Site::new();
    site.sign("node", &Request::node("node"));
    let settings = site.clients("node", ClientCertificates::Required);
    let server = Identity::load(Settings { authorities: Some(fixture("version1_ca.pem")), ..settings }).unwrap();
    let (ca, certificate, key) = (site.path("ca.pem"), fixture("version1.pem"), fixture("version1.key"));
    let client = tls::client_config(ServerTrust::File(&ca), Some((certificate.as_path(), key.as_path()))).unwrap();
    let (served, _) = meet(&server, Arc::new(client), "node").await;
    assert_eq!(served.unwrap().certificate.unwrap().common_names, ["old"]);
}

#[tokio::test]
async fn the_intermediate_in_the_ca_file_is_sent_and_not_another_of_its_name() {
    let root = Authority::root("Root").unwrap();
    let [old, middle] = [(); 2].map(|()| root.authority("Middle").unwrap());
    let site = Site::new();
    let signed = middle.sign(&Request::node("node")).unwrap();
    site.write("node.pem", signed.certificate.strip_suffix(middle.certificate()).unwrap());
    site.write("node.key", &signed.key);
    let client = trusting(&site.write("root.pem", root.certificate()));
    for (last, is_complete) in [("", false), (middle.certificate(), true)] {
        site.write("ca.pem", [root.certificate(), old.certificate(), last].concat());
        let server = Identity::load(site.clients("node", ClientCertificates::Off)).unwrap();
        let (_, connected) = meet(&server, Arc::clone(&client), "node").await;
        assert_eq!(connected.is_ok(), is_complete, "{connected:?}");
    }
}

#[tokio::test]
async fn a_self_signed_certificate_is_trusted_for_its_name_and_lifetime() {
    let site = Site::new();
    let serve = |authority: Authority| {
        site.write("self.pem", authority.certificate());
        site.write("self.key", authority.key());
        (Identity::load(site.clients("self", ClientCertificates::Off)).unwrap(), trusting(&site.path("self.pem")))
    };
    let (server, client) = serve(Authority::new("node").unwrap());
    let (impostor, _) = serve(Authority::new("node").unwrap());
    let (expired, of_expired) = serve(Authority::with_lifetime("node", Lifetime::over()).unwrap());
    assert!(meet(&server, Arc::clone(&client), "node").await.1.is_ok());
    for (server, client, host, expected) in [
        (&server, &client, "other", "is for node, not for other"),
        (&impostor, &client, "node", "is that of a CA"),
        (&expired, &of_expired, "node", "has expired"),
    ] {
        let reason = meet(server, Arc::clone(client), host).await.1.unwrap_err();
        assert!(reason.contains(expected), "{reason}");
    }
}

#[tokio::test]
async fn the_names_of_a_certificate_for_another_host_are_listed_plainly() {
    let site = Site::new();
    site.sign("node", &Request::node("node").names(["10.0.0.1"]));
    let server = Identity::load(site.clients("node", ClientCertificates::Off)).unwrap();
    let reason = meet(&server, trusting(&site.path("ca.pem")), "other").await.1.unwrap_err();
    assert!(reason.contains("10.0.0.1") && !reason.contains(['(', '"']), "{reason}");
}

#[test]
fn a_short_key_is_read_from_der() {
    let key = PrivateKeyDer::from_pem_slice(&fs::read(fixture("ed25519.key")).unwrap()).unwrap();
    let site = Site::new();
    Identity::load(settings_of(&fixture("ed25519.pem"), &site.write("key.der", key.secret_der()))).unwrap();
}

#[test]
fn a_list_of_version_1_is_refused_with_the_setting_that_it_lacks() {
    let site = Site::new();
    site.sign("node", &Request::node("node"));
    let settings = site.clients("node", ClientCertificates::Required);
    let error = Identity::load(Settings { revoked: vec![fixture("version1.crl")], ..settings }).unwrap_err();
    assert!(error.to_string().contains("set `crlnumber`"), "{error}");
}
