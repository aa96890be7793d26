//! The permissions that each request needs: one table over all requests.

use std::collections::BTreeSet;

use auth::Access::{self, Configure, Read, Write};
use test_streams::{Code, Content, Request, Start};
use tokio::time::sleep;

use super::{
    QUIET, STREAM, code, connect_app, content, declare_publisher, expect_confirm, expect_nothing, expect_unavailable,
    messages, permit, publish, send, start, subscription,
};

type Right = (Access, &'static str);

/// The streams and super streams that the requests name. Those that begin with `new` do not exist.
const NAMES: [&str; 5] = [STREAM, "orders", "orders-0", "new", "new-0"];

/// `Publish`, `Credit` and their like act on a publisher or subscription, whose rights the last tests withdraw.
const TABLE: &[(Request<'static>, &[Right])] = &[
    (Request::DeclarePublisher { id: 0, name: "app", stream: STREAM }, &[(Write, STREAM)]),
    (Request::Publish { publisher: 0, entries: &[] }, &[]),
    (Request::QueryPublisherSequence { name: "app", stream: STREAM }, &[(Read, STREAM)]),
    (Request::DeletePublisher { id: 0 }, &[]),
    (subscription(Start::First, 1, &[]), &[(Read, STREAM)]),
    (Request::Credit { id: 0, credit: 1 }, &[]),
    (Request::StoreOffset { name: "app", stream: STREAM, offset: 1 }, &[(Read, STREAM)]),
    (Request::QueryOffset { name: "app", stream: STREAM }, &[(Read, STREAM)]),
    (Request::Unsubscribe { id: 0 }, &[]),
    (Request::Create { stream: "new", arguments: &[] }, &[(Configure, "new")]),
    (Request::Delete { stream: STREAM }, &[(Configure, STREAM)]),
    (Request::Metadata { streams: &[STREAM] }, &[]),
    (Request::Close, &[]),
    (Request::Heartbeat, &[]),
    (Request::Route { key: "0", super_stream: "orders" }, &[]),
    (Request::Partitions { super_stream: "orders" }, &[]),
    (Request::ExchangeCommandVersions { versions: &[] }, &[]),
    (Request::StreamStats { stream: STREAM }, &[(Read, STREAM)]),
    (
        Request::CreateSuperStream { name: "new", partitions: &["new-0"], keys: &["0"] },
        &[(Configure, "new"), (Read, "new"), (Configure, "new-0"), (Write, "new-0")],
    ),
    (Request::DeleteSuperStream { name: "orders" }, &[(Configure, "orders"), (Configure, "orders-0")]),
    (Request::ResolveOffsetSpec { stream: STREAM, start: Start::First }, &[(Read, STREAM)]),
];

/// Returns whether a user with the rights for which `has` holds may make the request.
async fn is_allowed(request: Request<'_>, has: impl Fn(Right) -> bool) -> bool {
    let (fake, broker, mut guest) = start().await;
    guest.call(Request::CreateSuperStream { name: "orders", partitions: &["orders-0"], keys: &["0"] }).await.unwrap();
    let patterns = [Configure, Write, Read].map(|access| {
        let names: Vec<_> = NAMES.into_iter().filter(|name| has((access, *name))).collect();
        if names.is_empty() { "^$".to_owned() } else { format!("^({})$", names.join("|")) }
    });
    let mut client = connect_app(&fake, &broker, patterns.each_ref().map(String::as_str)).await;
    if let Request::StoreOffset { name, stream, .. } = request {
        client.send(request).unwrap();
        sleep(QUIET).await;
        return guest.query(Request::QueryOffset { name, stream }).await.unwrap().is_some();
    }
    if !request.has_response() {
        client.send(request).unwrap();
        return code(&mut client, Request::SaslHandshake).await == Code::Ok;
    }
    match code(&mut client, request).await {
        Code::Ok | Code::NoOffset | Code::PublisherDoesNotExist | Code::SubscriptionIdDoesNotExist => true,
        Code::AccessRefused => {
            let metadata = broker.read_metadata();
            let streams = NAMES.map(|name| metadata.queue(b"/", name.as_bytes()).is_some());
            assert_eq!(streams, [true, false, true, false, false], "the refused {request:?} has changed something");
            false
        }
        other => panic!("{request:?}: {other:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn the_table_has_every_request_that_the_server_announces() {
    let (_fake, _broker, mut client) = start().await;
    let versions = client.call(Request::ExchangeCommandVersions { versions: &[] }).await;
    let Ok(Content::Versions(versions)) = versions else { panic!("{versions:?}") };
    let announced: BTreeSet<_> = versions.iter().map(|[key, ..]| *key).collect();
    assert_eq!(announced, TABLE.iter().map(|(request, _)| request.key()).collect::<BTreeSet<_>>());
}

#[tokio::test(start_paused = true)]
async fn each_request_needs_all_of_its_rights_and_no_other() {
    for (request, needs) in TABLE {
        assert!(is_allowed(*request, |right| needs.contains(&right)).await, "{request:?} needs more than {needs:?}");
        for missing in *needs {
            assert!(!is_allowed(*request, |right| right != *missing).await, "{request:?} does not need {missing:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_publisher_ends_before_its_next_message_when_its_user_loses_the_right() {
    let (fake, broker, _) = start().await;
    let mut client = connect_app(&fake, &broker, [".*"; 3]).await;
    declare_publisher(&mut client, "").await;
    permit(&fake, ["^$", ".*", "^$"]);
    send(&mut client, &[1]);
    expect_confirm(&mut client, &[1]).await;
    permit(&fake, [".*", "^$", ".*"]);
    send(&mut client, &[2]);
    expect_unavailable(&mut client, STREAM).await;
    assert_eq!(content(&broker).await, "0=1");
}

#[tokio::test(start_paused = true)]
async fn a_subscription_ends_before_its_next_chunk_when_its_user_loses_the_right() {
    let (fake, broker, _) = start().await;
    let mut client = connect_app(&fake, &broker, [".*"; 3]).await;
    client.call(subscription(Start::First, 10, &[])).await.unwrap();
    permit(&fake, ["^$", "^$", ".*"]);
    publish(&broker, &[&[1]]).await;
    assert_eq!(messages(&mut client).await, "0=1");
    permit(&fake, [".*", ".*", "^$"]);
    publish(&broker, &[&[2]]).await;
    expect_unavailable(&mut client, STREAM).await;
    expect_nothing(&mut client).await;
}
