//! Subscriptions: where they begin, credit, filters and the form of chunks.

use test_streams::{Code, Entry, Frame, Request, Start};

use super::{
    Client, FORMATS, Link, STREAM, chunks, code, connect, content, declare_publisher, expect_confirm, expect_nothing,
    messages, publish, start, start_in, subscription,
};

#[tokio::test(start_paused = true)]
async fn a_subscription_begins_where_it_asks_to_and_follows_the_stream() {
    for format in FORMATS {
        for (from, first, expected) in [
            (Start::First, 0, "0=1 1=2 2=3 3=4 4=5"),
            (Start::Offset(1), 1, "1=2 2=3 3=4 4=5"),
            (Start::Last, 2, "2=3 3=4 4=5"),
            (Start::Time(500), 2, "2=3 3=4 4=5"),
            (Start::Next, 4, "4=5"),
            (Start::Offset(99), 4, "4=5"),
        ] {
            let (fake, broker, mut client) = start_in(format).await;
            publish(&broker, &[&[1, 2]]).await;
            fake.pass_ms(1000);
            publish(&broker, &[&[3, 4]]).await;
            let resolved = client.query(Request::ResolveOffsetSpec { stream: STREAM, start: from }).await;
            assert_eq!(resolved, Ok(Some(first)), "{from:?}");
            client.call(subscription(from, 10, &[])).await.unwrap();
            let mut received = vec![messages(&mut client).await];
            publish(&broker, &[&[5]]).await;
            received.push(messages(&mut client).await);
            assert_eq!(received.join(" ").trim(), expected, "{from:?} in format {format:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn each_chunk_takes_one_credit() {
    let (_fake, broker, mut client) = start().await;
    publish(&broker, &[&[1, 2], &[3], &[4], &[5]]).await;
    client.call(subscription(Start::First, 0, &[])).await.unwrap();
    expect_nothing(&mut client).await;
    for (credit, expected) in [(1, "0=1 1=2"), (2, "2=3 3=4"), (5, "4=5")] {
        client.send(Request::Credit { id: 0, credit }).unwrap();
        assert_eq!(messages(&mut client).await, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn ids_of_subscriptions_are_checked_and_can_be_used_again() {
    let (_fake, broker, mut client) = start().await;
    let missing = Request::Subscribe { id: 0, stream: "missing", start: Start::First, credit: 1, properties: &[] };
    for (request, expected) in [
        (missing, Code::StreamDoesNotExist),
        (subscription(Start::First, 10, &[]), Code::Ok),
        (subscription(Start::First, 10, &[]), Code::SubscriptionIdAlreadyExists),
        (Request::Unsubscribe { id: 0 }, Code::Ok),
        (Request::Unsubscribe { id: 0 }, Code::SubscriptionIdDoesNotExist),
    ] {
        assert_eq!(code(&mut client, request).await, expected, "{request:?}");
    }
    publish(&broker, &[&[1]]).await;
    client.send(Request::Credit { id: 0, credit: 1 }).unwrap();
    let refusal = Frame::CreditError { subscription: 0, code: Code::SubscriptionIdDoesNotExist };
    assert_eq!(client.expect().await, Ok(refusal));
    client.call(subscription(Start::First, 10, &[])).await.unwrap();
    assert_eq!(messages(&mut client).await, "0=1");
}

#[tokio::test(start_paused = true)]
async fn a_filter_skips_batches_without_a_match_and_takes_no_credit_for_them() {
    for format in FORMATS {
        let (_fake, broker, mut publisher) = start_in(format).await;
        declare_publisher(&mut publisher, "").await;
        for (id, filter) in (0..).zip([Some("red"), Some("green"), None, Some("blue")]) {
            let entry = Entry { filter: filter.map(str::to_owned), ..Entry::new(id, filter.unwrap_or("none")) };
            publisher.send(Request::Publish { publisher: 0, entries: &[entry] }).unwrap();
            expect_confirm(&mut publisher, &[id]).await;
        }
        for (properties, expected) in [
            ([("filter.0", "red"), ("filter.1", "blue")], "0=red 3=blue"),
            ([("filter.0", "green"), ("match-unfiltered", "true")], "1=green 2=none"),
            ([("filter.0", "black"), ("match-unfiltered", "false")], ""),
        ] {
            let mut client = connect(&broker).await;
            client.call(subscription(Start::First, 2, &properties)).await.unwrap();
            assert_eq!(messages(&mut client).await, expected, "{format:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_that_takes_version_2_learns_the_offset_of_the_last_chunk() {
    let (_fake, broker, _) = start().await;
    publish(&broker, &[&[1, 2], &[3, 4]]).await;
    for (version, expected) in [(1, None), (2, Some(2))] {
        let mut client = connect(&broker).await;
        client.call(Request::ExchangeCommandVersions { versions: &[[0x08, 1, version]] }).await.unwrap();
        client.call(subscription(Start::First, 1, &[])).await.unwrap();
        assert_eq!(chunks(&mut client).await[0].last_chunk, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_batch_is_split_to_fit_the_clients_frames() {
    let (_fake, broker, mut publisher) = start().await;
    declare_publisher(&mut publisher, "").await;
    let entries = [1, 2, 3].map(|id| Entry::new(id, &"x".repeat(1500)));
    publisher.send(Request::Publish { publisher: 0, entries: &entries }).unwrap();
    expect_confirm(&mut publisher, &[1, 2, 3]).await;
    let mut client = Client::new(Link::open(&broker));
    client.call(Request::SaslAuthenticate { mechanism: "PLAIN", response: "\0guest\0guest" }).await.unwrap();
    client.expect().await.unwrap();
    client.send(Request::Tune { frame_max: 4096, heartbeat_s: 0 }).unwrap();
    client.call(Request::Open { vhost: "/" }).await.unwrap();
    client.call(subscription(Start::First, 10, &[])).await.unwrap();
    let sizes: Vec<_> = chunks(&mut client).await.iter().map(|chunk| (chunk.offset, chunk.bodies.len())).collect();
    assert_eq!(sizes, [(0, 2), (2, 1)]);
}

#[tokio::test(start_paused = true)]
async fn clients_of_both_protocols_share_a_stream() {
    for format in FORMATS {
        let (_fake, broker, _) = start_in(format).await;
        let mut amqp = crate::client::Client::connect(&broker).await;
        amqp.qos(10, false).await;
        amqp.consume(STREAM, "reader").await;
        publish(&broker, &[&[1]]).await;
        assert_eq!(amqp.expect_delivery().await.1, "1");
        amqp.publish("", STREAM, "from AMQP");
        assert_eq!(amqp.expect_delivery().await.1, "from AMQP");
        assert_eq!(content(&broker).await, "0=1 1=from AMQP");
    }
}
