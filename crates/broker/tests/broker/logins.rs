//! How clients log in, by password or by certificate, and what operators read when they may not.

use std::{
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
};

use amqp_codec::{Method, ReplyCode, methods::connection};
use aws_lc_rs::pbkdf2;
use base64::{Engine, engine::general_purpose::STANDARD};
use broker_core::{Broker, ClientCertificate, Secured, passwords};
use hmac::{Hmac, KeyInit, Mac};
use metadata::{Command, HashAlgorithm, PasswordHash, PutUser};
use sha2::{Digest, Sha256};

use crate::{
    client::{Client, short},
    fake::{Fake, password},
    log::Log,
};

const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
const HERE: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));
const THERE: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 2));

fn put_user(fake: &Fake, name: &str, password: Option<PasswordHash>) {
    fake.change(Command::PutUser(PutUser { user: short(name), password, tags: vec![] }));
}

fn argon2id(password: &str) -> PasswordHash {
    let algorithm = auth::Algorithm::Argon2id;
    passwords::to_metadata(algorithm, auth::hash_password(algorithm, password.as_bytes()))
}

fn refused(mechanism: &str) -> String {
    format!("Login was refused using authentication mechanism {mechanism}. For details see the broker logfile.")
}

/// Whether the client that has sent its credentials gets in. Those that do not all hear the same.
async fn gets_in(mut client: Client, mechanism: &str) -> bool {
    let answer = client.hear().await;
    if let Method::ConnectionTune(_) = answer.method {
        return true;
    }
    let Method::ConnectionClose(close) = answer.method else { panic!("{answer:?}") };
    assert_eq!(close.reply_text, ReplyCode::AccessRefused.reply_text(&refused(mechanism)));
    false
}

async fn logs_in(broker: &Arc<Broker>, user: &str, password: &str, from: IpAddr) -> bool {
    gets_in(Client::start(broker, "PLAIN", &format!("\0{user}\0{password}"), from).await, "PLAIN").await
}

#[tokio::test(start_paused = true)]
async fn a_password_that_takes_long_to_check_keeps_nobody_waiting() {
    let (fake, broker) = Fake::start();
    put_user(&fake, "app", Some(argon2id("s3cret")));
    let mut busy = Client::connect(&broker).await;
    let mut waiting = Client::start(&broker, "PLAIN", "\0app\0s3cret", HERE).await;
    busy.declare("q").await;
    assert!(matches!(waiting.hear().await.method, Method::ConnectionTune(_)));
    // The second time it is known: the answer is there at once.
    let mut again = Client::start(&broker, "PLAIN", "\0app\0s3cret", THERE).await;
    again.tune().await;
    assert!(!logs_in(&broker, "app", "wrong", HERE).await);
}

#[tokio::test(start_paused = true)]
async fn a_user_that_changes_while_the_password_is_checked_is_looked_at_anew() {
    let (fake, broker) = Fake::start();
    put_user(&fake, "app", Some(argon2id("s3cret")));
    let client = Client::start(&broker, "PLAIN", "\0app\0s3cret", HERE).await;
    put_user(&fake, "app", Some(argon2id("another")));
    assert!(!gets_in(client, "PLAIN").await);
    assert!(!logs_in(&broker, "app", "s3cret", HERE).await);
    assert!(logs_in(&broker, "app", "another", HERE).await);
}

#[tokio::test(start_paused = true)]
async fn a_client_that_hangs_up_while_its_password_is_checked_is_forgotten() {
    let (fake, broker) = Fake::start();
    put_user(&fake, "app", Some(argon2id("s3cret")));
    let mut client = Client::start(&broker, "PLAIN", "\0app\0s3cret", HERE).await;
    client.hang_up();
    client.mail().await;
    assert_eq!(client.heard_so_far().await, []);
    assert!(logs_in(&broker, "app", "s3cret", HERE).await);
}

#[tokio::test(start_paused = true)]
async fn who_guesses_is_stopped_and_others_are_not() {
    let (log, _guard) = Log::start();
    let (fake, broker) = Fake::start();
    for user in ["app", "other"] {
        put_user(&fake, user, Some(password("s3cret")));
    }
    for guess in 0..5 {
        assert!(!logs_in(&broker, "app", &guess.to_string(), HERE).await);
    }
    log.lines();
    assert!(!logs_in(&broker, "app", "s3cret", HERE).await, "it is not looked at");
    let lines = log.lines();
    assert!(lines[0].contains("too many wrong passwords for user 'app' from this address"), "{lines:?}");
    assert!(logs_in(&broker, "app", "s3cret", THERE).await);
    assert!(logs_in(&broker, "other", "s3cret", HERE).await);
}

#[tokio::test(start_paused = true)]
async fn the_log_says_why_and_the_client_does_not_hear_it() {
    const DEFAULT_PASSWORD: &str = "the default password works only via localhost: give the user another one";
    let (log, _guard) = Log::start();
    let (fake, broker) = Fake::start();
    put_user(&fake, "certified", None);
    put_user(&fake, "first", Some(password("guest")));
    log.lines();
    for (user, password, from, reason) in [
        ("nobody", "guest", LOOPBACK, "user 'nobody' does not exist"),
        ("guest", "wrong", LOOPBACK, "the password of user 'guest' is wrong"),
        ("guest", "guest", HERE, DEFAULT_PASSWORD),
        ("first", "guest", HERE, DEFAULT_PASSWORD),
        ("guest", "", LOOPBACK, "the password is empty, which is never accepted"),
        ("certified", "guess", HERE, "user 'certified' has no password and can only log in with a certificate"),
        ("certified", "", HERE, "the password is empty, which is never accepted"),
    ] {
        assert!(!logs_in(&broker, user, password, from).await, "{user}");
        let lines = log.lines();
        assert!(lines[0].ends_with(&format!("reason={reason:?}")), "{lines:?}");
        let refused = broker.log_in(user.as_bytes(), password.as_bytes(), from).await.unwrap_err();
        assert_eq!(refused.to_string(), reason);
    }
}

fn secured(certificate: Option<ClientCertificate>) -> Secured {
    let [protocol, cipher, key_exchange, hash] = ["tlsv1.3", "aes_256_gcm", "any", "sha384"].map(str::to_owned);
    Secured { protocol, cipher, key_exchange, hash, certificate }
}

fn certificate(login_name: Option<&str>) -> ClientCertificate {
    let [subject, issuer, validity] = ["CN=billing,O=Shop", "CN=CA", "2026-01-01T00:00:00Z - 2027-01-01T00:00:00Z"];
    let login_name = login_name.map(str::to_owned);
    ClientCertificate { subject: subject.into(), issuer: issuer.into(), validity: validity.into(), login_name }
}

#[tokio::test(start_paused = true)]
async fn a_certificate_lets_the_user_in_whom_it_names() {
    let (log, _guard) = Log::start();
    let (fake, broker) = Fake::start();
    put_user(&fake, "without", None);
    put_user(&fake, "with", Some(password("s3cret")));
    for user in ["without", "with"] {
        let secured = secured(Some(certificate(Some(user))));
        assert!(gets_in(Client::start_secured(&broker, "EXTERNAL", secured, HERE).await, "EXTERNAL").await, "{user}");
    }
    log.lines();
    let long = "u".repeat(256);
    for (certificate, reason) in [
        (None, "the client presented no certificate"),
        (
            Some(certificate(None)),
            "the certificate of 'CN=billing,O=Shop' has no name of the kind set in auth.certificate_login_from",
        ),
        (Some(certificate(Some(&long))), "the name in the certificate of 'CN=billing,O=Shop' is too long"),
        (Some(certificate(Some("nobody"))), "user 'nobody' does not exist"),
        (Some(certificate(Some("guest"))), "user 'guest' can only connect via localhost"),
    ] {
        let client = Client::start_secured(&broker, "EXTERNAL", secured(certificate), HERE).await;
        assert!(!gets_in(client, "EXTERNAL").await, "{reason}");
        let lines = log.lines();
        assert!(lines[0].ends_with(&format!("reason={reason:?}")), "{lines:?}");
    }
    let client = Client::start(&broker, "EXTERNAL", "", HERE).await;
    assert!(!gets_in(client, "EXTERNAL").await, "without TLS there is no certificate");
}

#[tokio::test(start_paused = true)]
async fn operators_see_how_a_connection_is_secured() {
    let (_fake, broker) = Fake::start();
    let known = secured(Some(certificate(Some("guest"))));
    let mut client = Client::start_secured(&broker, "EXTERNAL", known.clone(), LOOPBACK).await;
    client.tune().await;
    client.open_vhost("/").await;
    assert_eq!(broker.secured(client.handler.serial()).as_deref(), Some(&known));
    let plain = Client::connect(&broker).await;
    assert_eq!(broker.secured(plain.handler.serial()), None);
}

#[tokio::test(start_paused = true)]
async fn new_passwords_are_argon2id() {
    let (_fake, broker) = Fake::start();
    let put = |password| Command::PutUser(PutUser { user: short("app"), password, tags: vec![] });
    let new = broker.hash_password(&short("app"), b"s3cret").await;
    assert_eq!(new.as_ref().map(|hash| hash.algorithm), Some(HashAlgorithm::Argon2id));
    broker.change(put(new)).await.unwrap();
    assert!(logs_in(&broker, "app", "s3cret", HERE).await);
    assert_eq!(broker.hash_password(&short("app"), b"").await, None);
}

#[tokio::test(start_paused = true)]
async fn the_settings_choose_how_new_passwords_are_stored() {
    let (_fake, broker) = Fake::start_with(|config| config.password_hashing = auth::Algorithm::Sha512);
    let hash = broker.hash_password(&short("app"), b"s3cret").await.unwrap();
    assert_eq!(hash.algorithm, HashAlgorithm::Sha512);
}

/// The client's side of SCRAM-SHA-256: returns the answer to a challenge, and the signature that the server has to show.
pub(crate) fn prove(first: &str, challenge: &str, password: &str) -> (String, String) {
    let mac = |key: &[u8], text: &[u8]| -> [u8; 32] {
        Hmac::<Sha256>::new_from_slice(key).unwrap().chain_update(text).finalize().into_bytes().into()
    };
    let part = |name: &str| challenge.split(',').find_map(|part| part.strip_prefix(name)).unwrap();
    let (salt, iterations) = (STANDARD.decode(part("s=")).unwrap(), part("i=").parse().unwrap());
    let mut salted = [0; 32];
    pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, iterations, &salt, password.as_bytes(), &mut salted);
    let (client_key, server_key) = (mac(&salted, b"Client Key"), mac(&salted, b"Server Key"));
    let unproved = format!("c=biws,r={}", part("r="));
    let signed = format!("{},{challenge},{unproved}", first.strip_prefix("n,,").unwrap());
    let signature = mac(&Sha256::digest(client_key), signed.as_bytes());
    let proof: Vec<u8> = client_key.iter().zip(signature).map(|(key, signature)| key ^ signature).collect();
    let shown = STANDARD.encode(mac(&server_key, signed.as_bytes()));
    (format!("{unproved},p={}", STANDARD.encode(proof)), format!("v={shown}"))
}

async fn secure(client: &mut Client) -> String {
    String::from_utf8(client.expect::<connection::Secure>().await.challenge.to_vec()).unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_client_proves_that_it_knows_the_password_and_so_does_the_server() {
    let (log, _guard) = Log::start();
    let (fake, broker) = Fake::start_with(|config| config.has_scram = true);
    put_user(&fake, "older", Some(argon2id("s3cret")));
    let hash = broker.hash_password(&short("app"), b"s3cret").await;
    broker.change(Command::PutUser(PutUser { user: short("app"), password: hash, tags: vec![] })).await.unwrap();
    assert!(logs_in(&broker, "app", "s3cret", HERE).await, "the other mechanisms work, too");
    let answer = |response: String| connection::SecureOk { response: response.into() };
    for (user, password, reason) in [
        ("app", "s3cret", ""),
        ("app", "wrong", "the password of user 'app' is wrong"),
        ("nobody", "s3cret", "user 'nobody' does not exist"),
        ("guest", "guest", "user 'guest' can only connect via localhost"),
        (
            "older",
            "s3cret",
            "the password of user 'older' was set when SCRAM-SHA-256 was not offered, set it again to use it",
        ),
    ] {
        let first = format!("n,,n={user},r=nonce");
        let mut client = Client::start(&broker, "SCRAM-SHA-256", &first, HERE).await;
        let challenge = secure(&mut client).await;
        assert!(challenge.ends_with(",i=600000"), "{challenge}");
        let (proof, signature) = prove(&first, &challenge, password);
        log.lines();
        client.send(0, answer(proof));
        if reason.is_empty() {
            assert_eq!(secure(&mut client).await, signature);
            client.send(0, answer(String::new()));
        }
        assert_eq!(gets_in(client, "SCRAM-SHA-256").await, reason.is_empty(), "{user}");
        assert!(reason.is_empty() || log.lines()[0].ends_with(&format!("reason={reason:?}")), "{user}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_challenge_does_not_tell_who_there_is() {
    let (_fake, broker) = Fake::start_with(|config| config.has_scram = true);
    // The first password brings the secret that the salts are made from.
    broker.hash_password(&short("somebody"), b"s3cret").await;
    let mut salts = Vec::new();
    for password in [None, Some("s3cret"), Some("another")] {
        if let Some(password) = password {
            let password = broker.hash_password(&short("app"), password.as_bytes()).await;
            broker.change(Command::PutUser(PutUser { user: short("app"), password, tags: vec![] })).await.unwrap();
        }
        let mut client = Client::start(&broker, "SCRAM-SHA-256", "n,,n=app,r=nonce", HERE).await;
        let challenge = secure(&mut client).await;
        salts.push(challenge.split_once(",s=").unwrap().1.to_owned());
    }
    assert!(salts.iter().all(|salt| *salt == salts[0]), "{salts:?}");
}
