//! What comes out, read by another library than the one that writes it.

use std::io::Cursor;

use x509_parser::{extensions::GeneralName, pem::Pem, prelude::X509Certificate};

use super::*;

fn with<T>(pem: &str, read: impl FnOnce(&X509Certificate<'_>) -> T) -> T {
    let (block, _) = Pem::read(Cursor::new(pem)).unwrap();
    read(&block.parse_x509().unwrap())
}

fn names(pem: &str) -> Vec<String> {
    with(pem, |certificate| {
        let names = certificate.subject_alternative_name().unwrap().unwrap();
        let text = |name: &GeneralName<'_>| match name {
            GeneralName::DNSName(name) | GeneralName::RFC822Name(name) | GeneralName::URI(name) => (*name).to_owned(),
            GeneralName::IPAddress(bytes) => format!("{bytes:?}"),
            _ => panic!("{name:?}"),
        };
        names.value.general_names.iter().map(text).collect()
    })
}

#[test]
fn an_authority_may_sign_certificates_and_lists_but_no_authorities() {
    let authority = Authority::new("Example CA").unwrap();
    with(authority.certificate(), |certificate| {
        assert_eq!(certificate.subject().to_string(), "CN=Example CA");
        let constraints = certificate.basic_constraints().unwrap().unwrap();
        assert!(constraints.critical && constraints.value.ca);
        assert_eq!(constraints.value.path_len_constraint, Some(0));
        let usage = certificate.key_usage().unwrap().unwrap();
        assert!(usage.critical && usage.value.key_cert_sign() && usage.value.crl_sign());
        assert!(!usage.value.digital_signature());
        certificate.verify_signature(None).unwrap();
    });
}

#[test]
fn a_node_is_server_and_client_a_client_is_client_only() {
    let authority = Authority::new("Example CA").unwrap();
    let purposes = |request: &Request| {
        let signed = authority.sign(request).unwrap();
        with(&signed.certificate, |certificate| {
            assert!(!certificate.is_ca());
            assert!(certificate.key_usage().unwrap().unwrap().value.digital_signature());
            let usage = certificate.extended_key_usage().unwrap().unwrap().value;
            (usage.server_auth, usage.client_auth)
        })
    };
    assert_eq!(purposes(&Request::node("node1")), (true, true));
    assert_eq!(purposes(&Request::client("alice")), (false, true));
}

#[test]
fn a_certificate_has_each_name_once() {
    let authority = Authority::new("Example CA").unwrap();
    let request = Request::node("node1").names(["10.0.0.1", "*.example.org", "node1", "::1", "a@example.org"]);
    let signed = authority.sign(&request).unwrap();
    let v6 = "[0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1]";
    assert_eq!(names(&signed.certificate), ["node1", "[10, 0, 0, 1]", "*.example.org", v6, "a@example.org"]);
    let error = authority.sign(&Request::client("alice").names(["a b"])).unwrap_err();
    assert_eq!(error.to_string(), r#""a b" is not a DNS name, IP address, e-mail address or URI"#);
}

#[test]
fn a_clients_subject_reads_from_the_name_up() {
    let authority = Authority::new("Example CA").unwrap();
    let signed = authority.sign(&Request::client("alice").organization("Example")).unwrap();
    with(&signed.certificate, |certificate| assert_eq!(certificate.subject().to_string(), "O=Example, CN=alice"));
}

#[test]
fn lifetimes_may_be_over_or_ahead() {
    let authority = Authority::new("Example CA").unwrap();
    let is_valid = |request: Request| {
        with(&authority.sign(&request).unwrap().certificate, |certificate| certificate.validity().is_valid())
    };
    assert!(is_valid(Request::client("alice")));
    assert!(!is_valid(Request::client("alice").lifetime(Lifetime::over())));
    assert!(!is_valid(Request::client("alice").lifetime(Lifetime::ahead())));
}

#[test]
fn a_list_revokes_the_certificates_it_was_given() {
    let authority = Authority::new("Example CA").unwrap();
    let [alice, bob] = ["alice", "bob"].map(|name| authority.sign(&Request::client(name)).unwrap());
    assert_eq!(Serial::of(&alice.certificate).unwrap(), alice.serial);
    let list = authority.revoke([&alice.serial]).unwrap();
    let (block, _) = Pem::read(Cursor::new(&list)).unwrap();
    let (_, list) = x509_parser::parse_x509_crl(&block.contents).unwrap();
    let revoked = list.iter_revoked_certificates().map(|one| Serial(one.raw_serial().to_vec())).collect::<Vec<_>>();
    assert_eq!(revoked, [alice.serial]);
    assert!(!revoked.contains(&bob.serial));
    with(authority.certificate(), |certificate| list.verify_signature(certificate.public_key()).unwrap());
}

#[test]
fn a_loaded_authority_signs_as_before() {
    let made = Authority::new("Example CA").unwrap();
    let windows = made.certificate().replace('\n', "\r\n");
    let loaded = Authority::load(&windows, &made.key()).unwrap();
    let signed = loaded.sign(&Request::client("alice")).unwrap();
    with(made.certificate(), |authority| {
        with(&signed.certificate, |certificate| {
            certificate.verify_signature(Some(authority.public_key())).unwrap();
            assert_eq!(certificate.issuer().as_raw(), authority.subject().as_raw());
        });
    });
    assert_eq!(signed.certificate.matches("BEGIN").count(), 1, "who trusts the authority has its certificate");
}

#[test]
fn a_certificate_comes_with_the_authorities_between() {
    let root = Authority::root("Example Root").unwrap();
    let between = root.authority("Example CA").unwrap();
    // The root's certificate stands first: the order does not matter.
    let both = format!("{}{}", root.certificate(), between.certificate());
    let loaded = Authority::load(&both, &between.key()).unwrap();
    for authority in [between, loaded] {
        let signed = authority.sign(&Request::node("node1")).unwrap();
        let (own, above) = signed.certificate.split_once("-----END CERTIFICATE-----\n").unwrap();
        assert_eq!(above, authority.certificate());
        assert!(own.starts_with("-----BEGIN CERTIFICATE-----"));
    }
}

#[test]
fn what_is_no_authority_is_refused() {
    let authority = Authority::new("Example CA").unwrap();
    let client = authority.sign(&Request::client("alice")).unwrap();
    let refused = |certificate: &str, key: &str| Authority::load(certificate, key).unwrap_err();
    assert!(matches!(refused(&client.certificate, &client.key), Error::NoAuthority));
    assert!(matches!(refused(authority.certificate(), &client.key), Error::OtherKey));
    assert!(matches!(refused("", &client.key), Error::NoCertificate));
    assert!(matches!(refused(authority.certificate(), ""), Error::NoKey));
}
