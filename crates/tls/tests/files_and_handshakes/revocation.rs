//! Revocation lists, for clients and in both directions between nodes; and client certificates of version 1.

use std::{fs, path::Path, sync::Arc};

use certs::{Authority, Request, Serial};
use rustls::{
    ClientConfig, RootCertStore, SupportedProtocolVersion,
    crypto::aws_lc_rs,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
    sign::{CertifiedKey, SingleCertAndKey},
};
use tls::{ClientCertificates, Identity, Purpose, Settings};

use crate::site::{Site, meet};

const CLIENTS: Purpose = Purpose::Clients(ClientCertificates::Required);
const PEERS: Purpose = Purpose::Peers { is_lenient: false };
const REVOKED: Option<&str> = Some("its certificate is revoked");

/// Returns a site whose node also trusts these CAs.
fn site(authorities: &[&str]) -> Site {
    let site = Site::new();
    site.sign("node", &Request::node("node"));
    site.write("ca.pem", [site.authority.certificate(), &authorities.concat()].concat());
    site
}

fn node(site: &Site, lists: &[&str], purpose: Purpose) -> Identity {
    let revoked = lists.iter().enumerate().map(|(number, list)| site.write(&format!("{number}.crl"), list)).collect();
    Identity::load(Settings { revoked, ..site.settings("node", purpose) }).unwrap()
}

/// Returns why a node with these lists refuses `other`, which has to be the same for a client, a node that connects, and
/// a node that it connects to.
async fn refusal(site: &Site, lists: &[&str], other: &certs::Signed) -> Option<String> {
    site.put("other", other);
    let (other, peer) = (site.peer("other"), node(site, lists, PEERS));
    let as_client = meet(&node(site, lists, CLIENTS), other.client().unwrap(), "node").await.0.err();
    assert_eq!(meet(&peer, other.client().unwrap(), "node").await.0.err(), as_client);
    assert_eq!(meet(&other, peer.client().unwrap(), "other").await.1.err(), as_client);
    as_client
}

fn issue(authority: &Authority) -> certs::Signed {
    authority.sign(&Request::node("other")).unwrap()
}

#[tokio::test]
async fn every_list_of_a_ca_counts_in_any_order_and_in_one_file() {
    let site = site(&[]);
    let [first, second, good] = [(); 3].map(|()| issue(&site.authority));
    let [a, b] = [&first, &second].map(|signed| site.authority.revoke([&signed.serial]).unwrap());
    for lists in [&[&*a, &*b][..], &[&b, &a], &[&format!("{a}{b}")]] {
        assert_eq!(refusal(&site, lists, &first).await.as_deref(), REVOKED);
        assert_eq!(refusal(&site, lists, &second).await.as_deref(), REVOKED);
        assert_eq!(refusal(&site, lists, &good).await, None);
    }
}

#[tokio::test]
async fn a_revoked_intermediate_is_refused_also_when_it_is_in_the_ca_file() {
    let root = Authority::root("Root").unwrap();
    let [bad, good] = ["Bad", "Good"].map(|name| root.authority(name).unwrap());
    let listed = issue(&good);
    let of_root = root.revoke([&Serial::of(bad.certificate()).unwrap()]).unwrap();
    let lists =
        [&*root.revoke([]).unwrap(), &of_root, &good.revoke([]).unwrap(), &good.revoke([&listed.serial]).unwrap()];
    let all = [root.certificate(), bad.certificate(), good.certificate()];
    for trusted in [&all[..1], &all[1..], &all] {
        let site = site(trusted);
        assert_eq!(refusal(&site, &lists, &issue(&bad)).await.as_deref(), REVOKED);
        assert_eq!(refusal(&site, &lists, &listed).await.as_deref(), REVOKED);
        assert_eq!(refusal(&site, &lists, &issue(&good)).await, None);
    }
}

#[tokio::test]
async fn the_ca_file_does_not_shelter_a_ca_below_a_revoked_one() {
    let root = Authority::root("Root").unwrap();
    let middle = root.authority("Middle").unwrap();
    let low = middle.authority("Low").unwrap();
    let site = site(&[low.certificate(), middle.certificate(), root.certificate()]);
    assert_eq!(refusal(&site, &[&root.revoke([]).unwrap()], &issue(&low)).await, None);
    let list = root.revoke([&Serial::of(middle.certificate()).unwrap()]).unwrap();
    assert_eq!(refusal(&site, &[&list], &issue(&low)).await.as_deref(), REVOKED);
}

#[tokio::test]
async fn a_list_of_another_key_does_not_stand_in_for_that_of_the_ca() {
    let [old, new] = [(); 2].map(|()| Authority::new("Same name").unwrap());
    let signed = issue(&new);
    let both = site(&[old.certificate(), new.certificate()]);
    assert_eq!(refusal(&both, &[&old.revoke([&signed.serial]).unwrap()], &signed).await, None);
    let reason = refusal(&site(&[new.certificate()]), &[&old.revoke([]).unwrap()], &signed).await.unwrap();
    assert!(reason.contains("is not signed by that CA"), "{reason}");
}

#[test]
fn a_damaged_list_is_refused_with_the_name_of_its_file() {
    let site = site(&[]);
    // Sequences within sequences, 4 bytes of header each.
    let nested: Vec<u8> =
        (0..16_000_u16).rev().flat_map(|left| [[0x30, 0x82], (left * 4).to_be_bytes()].concat()).collect();
    let revoked = vec![site.write("good.crl", site.authority.revoke([]).unwrap()), site.write("nested.der", nested)];
    let error = Identity::load(Settings { revoked, ..site.settings("node", CLIENTS) }).unwrap_err().to_string();
    assert!(error.contains("a revocation list in") && error.contains("nested.der"), "{error}");
    let authorities = Some(site.path("nested.der"));
    assert!(Identity::load(Settings { authorities, ..site.settings("node", CLIENTS) }).is_err());
}

fn fixture(name: &str) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/keys").join(name)).unwrap()
}

/// Returns a client that shows a certificate and signs with a key, whether or not they belong together.
fn client(site: &Site, [certificate, key]: [&str; 2], version: &'static SupportedProtocolVersion) -> Arc<ClientConfig> {
    let (provider, mut roots) = (aws_lc_rs::default_provider(), RootCertStore::empty());
    roots.add(CertificateDer::from_pem_slice(site.authority.certificate().as_bytes()).unwrap()).unwrap();
    let key = provider.key_provider.load_private_key(PrivateKeyDer::from_pem_slice(fixture(key).as_bytes()).unwrap());
    let shown =
        CertifiedKey::new(vec![CertificateDer::from_pem_slice(fixture(certificate).as_bytes()).unwrap()], key.unwrap());
    let config = ClientConfig::builder_with_provider(Arc::new(provider)).with_protocol_versions(&[version]).unwrap();
    Arc::new(config.with_root_certificates(roots).with_client_cert_resolver(Arc::new(SingleCertAndKey::from(shown))))
}

#[tokio::test]
async fn a_client_certificate_of_version_1_passes_the_same_checks() {
    let authority = Authority::load(&fixture("version1_ca.pem"), &fixture("version1_ca.key")).unwrap();
    let list = authority.revoke([&Serial::of(&fixture("version1.pem")).unwrap()]).unwrap();
    let (own, impostor) =
        (site(&[authority.certificate()]), site(&[Authority::new("Version 1 CA").unwrap().certificate()]));
    let good = ["version1.pem", "version1.key"];
    for version in rustls::ALL_VERSIONS {
        let (served, _) = meet(&node(&own, &[], CLIENTS), client(&own, good, version), "node").await;
        assert_eq!(served.unwrap().certificate.unwrap().common_names, ["old"]);
        for (site, lists, purpose, files, reason) in [
            (&own, &[&*list][..], CLIENTS, good, "is revoked"),
            (&own, &[], CLIENTS, ["version1_expired.pem", "version1.key"], "has expired"),
            (&own, &[], CLIENTS, ["version1.pem", "version1_ca.key"], "is not signed"),
            (&impostor, &[], CLIENTS, good, "is not signed"),
            (&own, &[], PEERS, good, "is X.509 version 1"),
        ] {
            let (served, _) = meet(&node(site, lists, purpose), client(site, files, version), "node").await;
            assert!(served.as_ref().is_err_and(|why| why.contains(reason)), "{files:?}: {served:?}");
        }
    }
}
