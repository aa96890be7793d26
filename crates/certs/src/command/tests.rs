//! Certificates as the command writes them, in handshakes that the product's own library verifies.

use std::{fs, sync::Arc};

use clap::Parser;
use rustls::{
    ClientConfig, ClientConnection, RootCertStore, ServerConfig, ServerConnection,
    crypto::aws_lc_rs::default_provider,
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject},
    server::WebPkiClientVerifier,
};

use super::*;

#[derive(Debug, Parser)]
struct Cli {
    #[command(flatten)]
    args: Args,
}

fn certs(folder: &Path, line: &str) -> anyhow::Result<String> {
    let folder = folder.to_str().unwrap();
    let words = ["certs", "--dir", folder].into_iter().chain(line.split_whitespace());
    act(&Cli::try_parse_from(words)?.args)
}

type Files = (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>);

fn read(folder: &Path, name: &str) -> Files {
    let certificate = CertificateDer::pem_file_iter(folder.join(format!("{name}.pem"))).unwrap();
    let key = PrivateKeyDer::from_pem_file(folder.join(format!("{name}.key"))).unwrap();
    (certificate.collect::<Result<_, _>>().unwrap(), key)
}

/// A handshake in memory, in which both sides verify the other.
fn handshake(folder: &Path, server: &str, client: &str, host: &str) -> Result<(), rustls::Error> {
    let mut roots = RootCertStore::empty();
    roots.add(read(folder, "ca").0.remove(0)).unwrap();
    let (roots, provider) = (Arc::new(roots), Arc::new(default_provider()));
    let verifier = WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider));
    let (certificates, key) = read(folder, server);
    let server = ServerConfig::builder_with_provider(Arc::clone(&provider)).with_safe_default_protocol_versions()?;
    let server = server.with_client_cert_verifier(verifier.build().unwrap()).with_single_cert(certificates, key)?;
    let (certificates, key) = read(folder, client);
    let client = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions()?;
    let client = client.with_root_certificates(roots).with_client_auth_cert(certificates, key)?;
    let host = ServerName::try_from(host.to_owned()).unwrap();
    let (mut client, mut server) =
        (ClientConnection::new(Arc::new(client), host)?, ServerConnection::new(Arc::new(server))?);
    while client.is_handshaking() || server.is_handshaking() {
        let mut bytes = Vec::new();
        while client.wants_write() {
            client.write_tls(&mut bytes).unwrap();
        }
        server.read_tls(&mut &*bytes).unwrap();
        server.process_new_packets()?;
        bytes.clear();
        while server.wants_write() {
            server.write_tls(&mut bytes).unwrap();
        }
        client.read_tls(&mut &*bytes).unwrap();
        client.process_new_packets()?;
    }
    Ok(())
}

#[test]
fn nodes_and_clients_believe_each_other() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    certs(folder, "ca").unwrap();
    certs(folder, "node node1 10.0.0.1 *.example.org").unwrap();
    certs(folder, "node node2").unwrap();
    certs(folder, "client alice").unwrap();
    for host in ["node1", "localhost", "127.0.0.1", "::1", "10.0.0.1", "broker.example.org"] {
        handshake(folder, "node1", "alice", host).unwrap_or_else(|error| panic!("{host}: {error}"));
    }
    handshake(folder, "node1", "node2", "node1").unwrap();
    for host in ["node2", "10.0.0.2", "example.org"] {
        assert!(handshake(folder, "node1", "alice", host).is_err(), "{host}");
    }
    assert!(handshake(folder, "alice", "node1", "alice").is_err(), "a client is no server");
}

#[test]
fn nothing_is_overwritten_unasked() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    for line in ["ca", "node node1", "client alice"] {
        certs(folder, line).unwrap();
        let refused = certs(folder, line).unwrap_err().to_string();
        assert!(refused.contains("exists: --replace overwrites it"), "{refused}");
        certs(folder, &format!("{line} --replace")).unwrap();
    }
    let refused = certs(folder, "client ca --replace").unwrap_err().to_string();
    assert!(refused.contains("reserved for the CA's files"), "{refused}");
}

#[test]
fn who_has_no_authority_is_told_how_to_make_one() {
    let folder = tempfile::tempdir().unwrap();
    let refused = certs(folder.path(), "node node1").unwrap_err().to_string();
    let expected = format!("create a CA with `quorate certs --dir {} ca`", folder.path().display());
    assert!(refused.contains(&expected), "{refused}");
    assert_eq!(advice::command(Path::new("certs"), "ca"), "quorate certs ca");
}

#[test]
fn nothing_is_valid_longer_than_its_authority() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    certs(folder, "ca --days 30").unwrap();
    let said = certs(folder, "node node1").unwrap();
    let month = date(Lifetime::days(30).until);
    assert!(said.contains(&format!("valid until {month}")), "{said}");
}

#[test]
fn the_advice_names_the_files_and_the_user() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    certs(folder, "ca").unwrap();
    let said = certs(folder, "node node1").unwrap();
    for (setting, file) in [("certificate", "node1.pem"), ("key", "node1.key"), ("ca", "ca.pem")] {
        let line = format!("{setting} = \"{}\"\n", folder.join(file).display());
        assert!(said.contains(&line), "{said}");
    }
    let said = certs(folder, "client alice --organization Example,Ltd").unwrap();
    assert!(said.contains(r"users add 'CN=alice,O=Example\,Ltd' --without-password"), "{said}");
    assert!(said.contains("\"common_name\", the user is alice instead"), "{said}");
}

#[test]
fn the_list_of_revoked_certificates_grows() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    for line in ["ca", "client alice", "client bob", "node node1", "revoke alice"] {
        certs(folder, line).unwrap();
    }
    let serials = || Serial::revoked(&fs::read_to_string(folder.join(REVOKED)).unwrap()).unwrap();
    let of = |name: &str| Serial::of(&fs::read_to_string(folder.join(format!("{name}.pem"))).unwrap()).unwrap();
    assert_eq!(serials(), [of("alice")]);
    // By its path, and one of them again.
    certs(folder, &format!("revoke {} alice", folder.join("bob.pem").display())).unwrap();
    assert_eq!(serials(), [of("alice"), of("bob")]);
    assert!(certs(folder, "revoke nobody").unwrap_err().to_string().contains("nobody.pem"));
}
