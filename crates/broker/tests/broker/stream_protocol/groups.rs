//! Consumer groups with a single active member.

use std::{sync::Arc, time::Duration};

use broker_core::Broker;
use test_streams::{Code, Error, Frame, Request, Start};

use super::{Client, FORMATS, STREAM, code, connect, expect_nothing, messages, publish, start_in, subscription};

const SINGLE: (&str, &str) = ("single-active-consumer", "true");

async fn join(broker: &Arc<Broker>, group: &str) -> Client {
    let mut client = connect(broker).await;
    client.call(subscription(Start::First, 100, &[SINGLE, ("name", group)])).await.unwrap();
    client
}

/// Expects a `ConsumerUpdate`, and returns its correlation id.
async fn expect_update(client: &mut Client, expected: bool) -> u32 {
    match client.expect().await {
        Ok(Frame::ConsumerUpdate { correlation, subscription: 0, is_active }) if is_active == expected => correlation,
        other => panic!("instead of an update to {expected}: {other:?}"),
    }
}

async fn activate(client: &mut Client, start: Option<Start>) {
    let correlation = expect_update(client, true).await;
    client.send(Request::ConsumerUpdateResponse { correlation, start }).unwrap();
}

#[tokio::test(start_paused = true)]
async fn the_oldest_member_is_active_and_the_next_follows_when_it_leaves() {
    for format in FORMATS {
        let (_fake, broker, _) = start_in(format).await;
        publish(&broker, &[&[1], &[2], &[3]]).await;
        let mut first = join(&broker, "app").await;
        let mut second = join(&broker, "app").await;
        let mut third = join(&broker, "app").await;
        let correlation = expect_update(&mut first, true).await;
        expect_nothing(&mut first).await;
        first.send(Request::ConsumerUpdateResponse { correlation, start: None }).unwrap();
        assert_eq!(messages(&mut first).await, "0=1 1=2 2=3");
        expect_nothing(&mut second).await;
        first.call(Request::Unsubscribe { id: 0 }).await.unwrap();
        activate(&mut second, Some(Start::Offset(2))).await;
        assert_eq!(messages(&mut second).await, "2=3");
        expect_nothing(&mut third).await;
        drop(second);
        activate(&mut third, Some(Start::Next)).await;
        expect_nothing(&mut third).await;
        publish(&broker, &[&[4]]).await;
        assert_eq!(messages(&mut third).await, "3=4");
        expect_nothing(&mut first).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_group_needs_a_name_and_is_independent_of_other_groups() {
    for format in FORMATS {
        let (_fake, broker, mut client) = start_in(format).await;
        assert_eq!(code(&mut client, subscription(Start::First, 1, &[SINGLE])).await, Code::PreconditionFailed);
        for mut member in [join(&broker, "a").await, join(&broker, "b").await].into_iter().rev() {
            expect_update(&mut member, true).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_member_that_does_not_answer_loses_its_connection_to_the_next() {
    for format in FORMATS {
        let (_fake, broker, _) = start_in(format).await;
        let mut silent = join(&broker, "app").await;
        let mut next = join(&broker, "app").await;
        expect_update(&mut silent, true).await;
        assert_eq!(next.receive(Duration::from_secs(59)).await, Ok(None));
        assert!(matches!(silent.expect().await, Err(Error::Closed(Code::PreconditionFailed, _))));
        expect_update(&mut next, true).await;
    }
}

#[tokio::test(start_paused = true)]
async fn in_the_second_partition_the_second_member_takes_over_once_the_first_has_stopped() {
    for format in FORMATS {
        let (_fake, broker, mut first) = start_in(format).await;
        first.call(Request::Delete { stream: STREAM }).await.unwrap();
        let create = Request::CreateSuperStream { name: "orders", partitions: &["zero", STREAM], keys: &["0", "1"] };
        first.call(create).await.unwrap();
        let join = subscription(Start::First, 100, &[SINGLE, ("name", "app"), ("super-stream", "orders")]);
        first.call(join).await.unwrap();
        activate(&mut first, None).await;
        expect_nothing(&mut first).await;
        let mut second = connect(&broker).await;
        second.call(join).await.unwrap();
        let correlation = expect_update(&mut first, false).await;
        publish(&broker, &[&[1]]).await;
        expect_nothing(&mut second).await;
        first.send(Request::ConsumerUpdateResponse { correlation, start: None }).unwrap();
        activate(&mut second, None).await;
        assert_eq!(messages(&mut second).await, "0=1");
        expect_nothing(&mut first).await;
    }
}
