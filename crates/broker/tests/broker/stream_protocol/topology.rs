//! Creating, finding and deleting streams and super streams.

use test_streams::{Code, Content, Request, Start};

use super::{
    Client, FORMATS, STREAM, code, connect, content, declare_publisher, expect_confirm, expect_nothing,
    expect_unavailable, send, start, start_in, subscription,
};

const ORDERS: Request<'static> =
    Request::CreateSuperStream { name: "orders", partitions: &["us", "eu"], keys: &["west", "east"] };

async fn find(client: &mut Client, names: &[&str]) -> Vec<Code> {
    match client.call(Request::Metadata { streams: names }).await {
        Ok(Content::Metadata { brokers, streams }) => {
            assert_eq!(brokers, [("node1".to_owned(), 5552)]);
            assert!(streams.iter().map(|(name, _)| name.as_str()).eq(names.iter().copied()), "{streams:?}");
            streams.into_iter().map(|(_, code)| code).collect()
        }
        other => panic!("{other:?}"),
    }
}

fn names(names: &[&str]) -> Content {
    Content::Names(names.iter().map(|name| (*name).to_owned()).collect())
}

#[tokio::test(start_paused = true)]
async fn a_stream_is_created_once_and_with_valid_arguments() {
    let (_fake, _broker, mut client) = start().await;
    for (stream, argument, expected) in [
        (STREAM, ("ignored", ""), Code::StreamAlreadyExists),
        ("", ("ignored", ""), Code::PreconditionFailed),
        ("amq.reserved", ("ignored", ""), Code::PreconditionFailed),
        ("new", ("max-length-bytes", "many"), Code::PreconditionFailed),
        ("new", ("max-age", "soon"), Code::PreconditionFailed),
        ("new", ("max-length-bytes", "1000"), Code::Ok),
    ] {
        let create = Request::Create { stream, arguments: &[argument] };
        assert_eq!(code(&mut client, create).await, expected, "{create:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_queue_is_not_a_stream() {
    let (_fake, broker, mut client) = start().await;
    let mut amqp = crate::client::Client::connect(&broker).await;
    amqp.declare("q").await;
    let found = find(&mut client, &[STREAM, "q", "missing"]).await;
    assert_eq!(found, [Code::Ok, Code::StreamDoesNotExist, Code::StreamDoesNotExist]);
    assert_eq!(code(&mut client, Request::Delete { stream: "q" }).await, Code::StreamDoesNotExist);
    assert!(broker.read_metadata().queue(b"/", b"q").is_some());
}

#[tokio::test(start_paused = true)]
async fn without_a_majority_an_unknown_stream_is_unavailable_and_not_missing() {
    let (fake, _broker, mut client) = start().await;
    fake.set_metadata_down(true);
    assert_eq!(find(&mut client, &[STREAM, "unknown"]).await, [Code::Ok, Code::StreamNotAvailable]);
    assert_eq!(code(&mut client, Request::Create { stream: "new", arguments: &[] }).await, Code::InternalError);
}

#[tokio::test(start_paused = true)]
async fn deleting_a_stream_ends_its_clients_and_a_new_one_has_none_of_its_state() {
    for format in FORMATS {
        let (_fake, broker, mut admin) = start_in(format).await;
        let (mut publisher, mut reader) = (connect(&broker).await, connect(&broker).await);
        declare_publisher(&mut publisher, "app").await;
        send(&mut publisher, &[5]);
        expect_confirm(&mut publisher, &[5]).await;
        let query = Request::QueryOffset { name: "app", stream: STREAM };
        reader.send(Request::StoreOffset { name: "app", stream: STREAM, offset: 0 }).unwrap();
        assert_eq!(reader.query(query).await, Ok(Some(0)));
        reader.call(subscription(Start::Next, 10, &[])).await.unwrap();
        admin.call(Request::Delete { stream: STREAM }).await.unwrap();
        for client in [&mut publisher, &mut reader] {
            expect_unavailable(client, STREAM).await;
            expect_nothing(client).await;
        }
        assert_eq!(code(&mut admin, Request::Delete { stream: STREAM }).await, Code::StreamDoesNotExist);
        admin.call(Request::Create { stream: STREAM, arguments: &[] }).await.unwrap();
        assert_eq!(reader.query(query).await, Ok(None));
        declare_publisher(&mut publisher, "app").await;
        send(&mut publisher, &[1]);
        expect_confirm(&mut publisher, &[1]).await;
        assert_eq!(content(&broker).await, "0=1");
        expect_nothing(&mut reader).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_super_stream_keeps_the_order_of_its_partitions_and_routes_by_key() {
    let (_fake, _broker, mut client) = start().await;
    client.call(ORDERS).await.unwrap();
    assert_eq!(code(&mut client, ORDERS).await, Code::StreamAlreadyExists);
    let partitions = Request::Partitions { super_stream: "orders" };
    assert_eq!(client.call(partitions).await, Ok(names(&["us", "eu"])));
    assert_eq!(client.call(Request::Route { key: "east", super_stream: "orders" }).await, Ok(names(&["eu"])));
    assert_eq!(client.call(Request::Route { key: "north", super_stream: "orders" }).await, Ok(names(&[])));
    client.call(Request::DeleteSuperStream { name: "orders" }).await.unwrap();
    assert_eq!(code(&mut client, partitions).await, Code::StreamDoesNotExist);
    assert_eq!(find(&mut client, &["us", "eu"]).await, [Code::StreamDoesNotExist; 2]);
}

#[tokio::test(start_paused = true)]
async fn a_super_stream_that_is_refused_leaves_nothing_behind() {
    let (_fake, broker, mut client) = start().await;
    let create = |partitions, keys| Request::CreateSuperStream { name: "orders", partitions, keys };
    for (request, expected) in [
        (create(&[], &[]), Code::PreconditionFailed),
        (create(&["a", "b"], &["1"]), Code::PreconditionFailed),
        (create(&["a", "a"], &["1", "2"]), Code::PreconditionFailed),
        (create(&["a", STREAM], &["1", "2"]), Code::StreamAlreadyExists),
    ] {
        assert_eq!(code(&mut client, request).await, expected, "{request:?}");
    }
    assert_eq!(find(&mut client, &["a", STREAM]).await, [Code::StreamDoesNotExist, Code::Ok]);
    assert!(broker.read_metadata().exchange(b"/", b"orders").is_none());
}
