//! Certificates and keys are read however they were saved, and what is wrong is said with the file's name.

use std::{error::Error as _, path::Path};

use crate::site::{Site, settings_of};
use certs::{Authority, Lifetime, Request};
use tls::{ClientCertificates, Identity, Settings};

fn error(settings: Settings) -> String {
    let error = Identity::load(settings).unwrap_err();
    error.source().map_or_else(|| error.to_string(), |source| format!("{error}: {source}"))
}

fn utf16(text: &str) -> Vec<u8> {
    [0xff, 0xfe].into_iter().chain(text.encode_utf16().flat_map(u16::to_le_bytes)).collect()
}

#[test]
fn certificates_are_read_however_they_were_saved() {
    let site = Site::new();
    let signed = site.sign("node", &Request::node("node1"));
    let certs::Signed { certificate, key, .. } = signed;
    let forms: [fn(&str) -> Vec<u8>; 9] = [
        |text| text.replace('\n', "\r\n").into_bytes(),
        |text| text.replace('\n', "\r").into_bytes(),
        |text| format!("\u{feff}{text}").into_bytes(),
        |text| format!("Bag Attributes\n    friendlyName: node\n{}", text.replace('\n', "\n    ")).into_bytes(),
        |text| text.trim_end().as_bytes().to_vec(),
        |text| format!("\n\n{}\n\n", text.replace('\n', "  \n")).into_bytes(),
        utf16,
        |text| text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        |text| format!("another file\n\u{feff}{text}").into_bytes(),
    ];
    for (number, form) in forms.into_iter().enumerate() {
        site.write("node.pem", form(&certificate));
        site.write("node.key", form(&key));
        let identity = Identity::load(site.clients("node", ClientCertificates::Off));
        assert!(identity.is_ok(), "form {number}: {:?}", identity.unwrap_err());
    }
}

#[test]
fn keys_of_all_usual_kinds_are_read() {
    let keys = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/keys");
    for (certificate, key) in [
        ("rsa.pem", "rsa_pkcs1.key"),
        ("rsa.pem", "rsa_pkcs8.key"),
        ("ec.pem", "ec_sec1.key"),
        ("ed25519.pem", "ed25519.key"),
    ] {
        let identity = Identity::load(settings_of(&keys.join(certificate), &keys.join(key)));
        assert!(identity.is_ok(), "{key}: {:?}", identity.unwrap_err());
    }
    for key in ["rsa_encrypted.key", "rsa_encrypted_pkcs1.key"] {
        let told = error(settings_of(&keys.join("rsa.pem"), &keys.join(key)));
        assert!(told.contains(key) && told.contains("is encrypted") && told.contains("openssl pkey"), "{told}");
    }
}

#[test]
fn a_chain_may_be_in_any_order_and_in_one_file_with_the_key() {
    let root = Authority::root("Root").unwrap();
    let middle = root.authority("Middle").unwrap();
    let signed = middle.sign(&Request::node("node1")).unwrap();
    let site = Site::new();
    let pieces = [signed.certificate.as_str(), middle.certificate(), root.certificate(), &signed.key];
    for order in [[0, 1, 2, 3], [2, 1, 0, 3], [3, 1, 2, 0]] {
        // Files that lack their last line end stick together when they are joined.
        let joined = order.map(|piece| pieces[piece].trim_end());
        let path = site.write("all.pem", joined.concat());
        let identity = Identity::load(settings_of(&path, &path)).unwrap();
        assert_eq!(identity.certificates()[0].common_names, ["node1"], "{order:?}");
    }
}

#[test]
fn what_is_wrong_is_said_with_the_file() {
    let site = Site::new();
    let signed = site.sign("node", &Request::node("node1"));
    site.sign("other", &Request::node("node2"));
    let with = |certificate: &str, key: &str| error(settings_of(&site.path(certificate), &site.path(key)));
    site.write("empty.pem", "");
    site.write("text.pem", "hello");
    site.write("damaged.pem", signed.certificate.replace("MII", "M!I"));
    site.write("cut.pem", signed.certificate.replace("-----END CERTIFICATE-----", ""));
    site.write("secret.pem", "LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0t");
    site.write("node.pfx", [0x30, 0x82, 9, 9, 2, 1, 3, 0x30]);
    for (told, expected) in [
        (with("none.pem", "node.key"), &["cannot read", "none.pem", "No such file"][..]),
        (with("node.pem", "other.key"), &["other.key", "does not belong to the certificate in", "node.pem"]),
        (with("node.key", "node.pem"), &["node.key contains no certificate", "swapped"]),
        (with("node.pem", "ca.pem"), &["ca.pem contains no private key", "but a certificate"]),
        (with("empty.pem", "node.key"), &["empty.pem contains no certificate", "it is empty"]),
        (with("text.pem", "node.key"), &["text.pem contains no certificate", "-----BEGIN"]),
        (with("cut.pem", "node.key"), &["cut.pem", "-----END line is missing"]),
        (with("secret.pem", "node.key"), &["secret.pem", "base64 -d"]),
        (with("node.pfx", "node.pfx"), &["node.pfx", "openssl pkcs12"]),
        (with("damaged.pem", "node.key"), &["damaged.pem cannot be used"]),
    ] {
        assert!(expected.iter().all(|part| told.contains(part)), "{told}");
    }
    let mut settings = site.clients("node", ClientCertificates::Required);
    settings.authorities = None;
    assert!(error(settings).contains("needs tls.ca"));
}

#[test]
fn an_expired_certificate_is_taken_at_the_start_and_told() {
    let site = Site::new();
    site.sign("node", &Request::node("node1").lifetime(Lifetime::over()));
    let identity = Identity::load(site.clients("node", ClientCertificates::Off)).unwrap();
    let told = identity.expired().unwrap().to_string();
    assert!(told.contains("node.pem has expired on"), "{told}");
}
