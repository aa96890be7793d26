//! The start and the end of a connection: login, virtual host, limits and timers.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use broker_core::Broker;
use metadata::{ClearPermissions, Command, PutUser, PutVhost, SetUserLimit, SetVhostLimit, UserLimit, VhostLimit};
use protocol_stream::Config;
use test_streams::{Code, Content, Error, Frame, Request};
use tokio::time::Instant;

use super::{
    Client, Link, code, connect, connect_app, declare_publisher, expect_confirm, expect_nothing, send,
    server::{LOOPBACK, config},
    start,
};
use crate::{client::short, fake::Fake, logins::prove};

const OPEN: Request<'static> = Request::Open { vhost: "/" };
const AS_GUEST: Request<'static> = plain("\0guest\0guest");

const fn plain(response: &str) -> Request<'_> {
    Request::SaslAuthenticate { mechanism: "PLAIN", response }
}

fn properties(pairs: &[(&str, &str)]) -> Content {
    let pairs = pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    Content::Properties(pairs.collect::<BTreeMap<_, _>>())
}

async fn logged_in(broker: &Arc<Broker>) -> Client {
    let mut client = Client::new(Link::open(broker));
    client.log_in("guest", "guest").await.unwrap();
    client
}

/// Expects that the request is refused, and the connection closed.
async fn expect_rejected(mut client: Client, request: Request<'_>, expected: Code) {
    assert_eq!(code(&mut client, request).await, expected, "{request:?}");
    assert_eq!(client.expect().await, Err(Error::Lost), "{request:?}");
}

#[tokio::test(start_paused = true)]
async fn the_server_describes_itself_and_offers_its_limits() {
    let (_fake, broker) = Fake::start();
    let mut client = Client::new(Link::open(&broker));
    assert_eq!(client.call(Request::PeerProperties { properties: &[] }).await, Ok(properties(&[("product", "test")])));
    let mechanisms = Content::Names(vec!["PLAIN".to_owned(), "SCRAM-SHA-256".to_owned()]);
    assert_eq!(client.call(Request::SaslHandshake).await, Ok(mechanisms));
    assert_eq!(client.call(AS_GUEST).await, Ok(Content::Empty));
    assert_eq!(client.expect().await, Ok(Frame::Tune { frame_max: 1024 * 1024, heartbeat_s: 60 }));
    client.send(Request::Tune { frame_max: 0, heartbeat_s: 0 }).unwrap();
    assert_eq!(client.call(OPEN).await, Ok(properties(&[("advertised_host", "node1"), ("advertised_port", "5552")])));
    let versions = client.call(Request::ExchangeCommandVersions { versions: &[] }).await;
    assert!(matches!(&versions, Ok(Content::Versions(all)) if all.contains(&[0x02, 1, 2])), "{versions:?}");
}

#[tokio::test(start_paused = true)]
async fn nothing_is_served_before_the_vhost_is_open() {
    let (_fake, broker) = Fake::start();
    let create = Request::Create { stream: "early", arguments: &[] };
    let fresh = || Client::new(Link::open(&broker));
    for (mut client, request) in [
        (fresh(), create),
        (fresh(), Request::Tune { frame_max: 0, heartbeat_s: 0 }),
        (logged_in(&broker).await, create),
        (logged_in(&broker).await, Request::PeerProperties { properties: &[] }),
    ] {
        client.send(request).unwrap();
        assert!(matches!(client.expect().await, Err(Error::Closed(Code::UnknownFrame, _))), "{request:?}");
        assert_eq!(client.expect().await, Err(Error::Lost));
    }
    assert!(broker.read_metadata().queue(b"/", b"early").is_none());
}

#[tokio::test(start_paused = true)]
async fn a_client_logs_in_and_opens_once_and_in_that_order() {
    let (_fake, broker) = Fake::start();
    expect_rejected(Client::new(Link::open(&broker)), OPEN, Code::VirtualHostAccessFailure).await;
    expect_rejected(logged_in(&broker).await, AS_GUEST, Code::AuthenticationFailure).await;
    expect_rejected(connect(&broker).await, OPEN, Code::VirtualHostAccessFailure).await;
}

#[tokio::test(start_paused = true)]
async fn all_failed_logins_get_the_same_answer() {
    let (_fake, broker) = Fake::start();
    let elsewhere = "10.0.0.1:40000".parse().unwrap();
    for (response, peer) in [
        ("\0guest\0wrong", LOOPBACK),
        ("\0nobody\0guest", LOOPBACK),
        ("no separators", LOOPBACK),
        ("\0guest\0guest", elsewhere),
    ] {
        let client = Client::new(Link::open_with(&broker, config(), peer));
        expect_rejected(client, plain(response), Code::AuthenticationFailure).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_may_try_another_mechanism_after_one_that_is_not_offered() {
    let (_fake, broker) = Fake::start();
    let mut client = Client::new(Link::open(&broker));
    let request = Request::SaslAuthenticate { mechanism: "RABBIT-CR-DEMO", response: "guest" };
    assert_eq!(code(&mut client, request).await, Code::SaslMechanismNotSupported);
    assert_eq!(code(&mut client, AS_GUEST).await, Code::Ok);
}

#[tokio::test(start_paused = true)]
async fn the_vhost_must_exist_and_be_open_to_the_user() {
    let (fake, broker) = Fake::start();
    fake.change(Command::PutVhost(PutVhost { vhost: short("closed"), ..PutVhost::default() }));
    for vhost in ["missing", "closed", &"v".repeat(256)] {
        expect_rejected(logged_in(&broker).await, Request::Open { vhost }, Code::VirtualHostAccessFailure).await;
    }
}

/// The clock runs, since passwords are hashed on other threads.
#[tokio::test(start_paused = true)]
async fn with_scram_both_sides_prove_that_they_know_the_password() {
    let (_fake, broker) = Fake::start_with(|config| config.has_scram = true);
    let password = broker.hash_password(&short("app"), b"s3cret").await;
    broker.change(Command::PutUser(PutUser { user: short("app"), password, tags: vec![] })).await.unwrap();
    for password in ["s3cret", "wrong"] {
        let config = Config { handshake_timeout_ms: 3_600_000, ..config() };
        let mut client = Client::new(Link::open_with(&broker, config, LOOPBACK));
        let first = "n,,n=app,r=nonce";
        let Ok(Content::Challenge(challenge)) = client.call(scram(first)).await else { panic!("no challenge") };
        let (proof, signature) = prove(first, &challenge, password);
        if password == "wrong" {
            expect_rejected(client, scram(&proof), Code::AuthenticationFailure).await;
            continue;
        }
        assert_eq!(client.call(scram(&proof)).await, Ok(Content::Challenge(signature)));
        assert_eq!(client.call(scram("")).await, Ok(Content::Empty));
        assert!(matches!(client.expect().await, Ok(Frame::Tune { .. })));
    }
}

fn scram(response: &str) -> Request<'_> {
    Request::SaslAuthenticate { mechanism: "SCRAM-SHA-256", response }
}

#[tokio::test(start_paused = true)]
async fn a_new_secret_keeps_the_user_and_the_mechanism_and_rechecks_the_vhost() {
    let (fake, broker) = Fake::start();
    let mut client = connect_app(&fake, &broker, [".*"; 3]).await;
    for (request, expected) in [
        (AS_GUEST, Code::SaslCannotChangeUsername),
        (scram("n,,n=app,r=nonce"), Code::SaslCannotChangeMechanism),
        (plain("no separators"), Code::SaslError),
        (plain("\0app\0pw"), Code::Ok),
    ] {
        assert_eq!(code(&mut client, request).await, expected);
    }
    fake.change(Command::ClearPermissions(ClearPermissions { user: short("app"), vhost: short("/") }));
    expect_rejected(client, plain("\0app\0pw"), Code::AuthenticationFailure).await;
}

#[tokio::test(start_paused = true)]
async fn a_wrong_new_secret_ends_the_connection() {
    let (fake, broker) = Fake::start();
    let client = connect_app(&fake, &broker, [".*"; 3]).await;
    expect_rejected(client, plain("\0app\0wrong"), Code::AuthenticationFailure).await;
}

#[tokio::test(start_paused = true)]
async fn a_client_that_does_not_finish_its_handshake_is_disconnected() {
    let (_fake, broker) = Fake::start();
    for mut client in [Client::new(Link::open(&broker)), logged_in(&broker).await] {
        assert_eq!(client.receive(Duration::from_secs(11)).await, Err(Error::Lost));
    }
    let mut open = connect(&broker).await;
    assert_eq!(open.receive(Duration::from_secs(3600)).await, Ok(None), "no heartbeats were agreed on");
}

#[tokio::test(start_paused = true)]
async fn heartbeats_keep_a_connection_open_and_three_silent_intervals_end_it() {
    let (_fake, broker) = Fake::start();
    let mut client = Client::new(Link::open(&broker));
    client.call(AS_GUEST).await.unwrap();
    client.expect().await.unwrap();
    client.send(Request::Tune { frame_max: 0, heartbeat_s: 10 }).unwrap();
    client.call(OPEN).await.unwrap();
    for _ in 0..20 {
        assert_eq!(client.receive(Duration::from_secs(10)).await, Ok(Some(Frame::Heartbeat)));
        client.send(Request::Heartbeat).unwrap();
    }
    let silent_since = Instant::now();
    for _ in 0..20 {
        match client.expect().await {
            Ok(frame) => assert_eq!(frame, Frame::Heartbeat),
            Err(error) => return assert_eq!((error, silent_since.elapsed().as_secs()), (Error::Lost, 30)),
        }
    }
    panic!("the silent client is still connected");
}

#[tokio::test(start_paused = true)]
async fn connection_limits_count_the_clients_of_both_protocols() {
    let (vhost, user, value) = (short("/"), short("guest"), Some(1));
    for limit in [
        None,
        Some(Command::SetVhostLimit(SetVhostLimit { vhost, limit: VhostLimit::MaxConnections, value })),
        Some(Command::SetUserLimit(SetUserLimit { user, limit: UserLimit::MaxConnections, value })),
    ] {
        let (fake, broker) = Fake::start_with(|config| config.connections_max = limit.is_none().then_some(1));
        if let Some(limit) = limit {
            fake.change(limit);
        }
        let amqp = crate::client::Client::connect(&broker).await;
        expect_rejected(logged_in(&broker).await, OPEN, Code::VirtualHostAccessFailure).await;
        drop(amqp);
        let mut only = connect(&broker).await;
        expect_rejected(logged_in(&broker).await, OPEN, Code::VirtualHostAccessFailure).await;
        only.call(Request::Close).await.unwrap();
        assert_eq!(only.expect().await, Err(Error::Lost));
        assert!(fake.counts_nothing());
        connect(&broker).await;
    }
}

#[tokio::test(start_paused = true)]
async fn close_is_answered_after_the_last_confirm() {
    let (fake, _broker, mut client) = start().await;
    declare_publisher(&mut client, "").await;
    fake.hold();
    send(&mut client, &[1]);
    client.send(Request::Close).unwrap();
    expect_nothing(&mut client).await;
    fake.release();
    expect_confirm(&mut client, &[1]).await;
    assert!(matches!(client.expect().await, Ok(Frame::Response(response)) if response.code == Code::Ok));
    assert_eq!(client.expect().await, Err(Error::Lost));
}
