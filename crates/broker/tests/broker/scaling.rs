//! What bindings, exchanges, routing keys and consumers cost at N and at 10 N, from the client's frames to the routing
//! table.

use std::sync::Arc;

use amqp_codec::{
    BasicProperties,
    methods::{basic, channel, connection, exchange, queue, tx},
};
use broker_core::Broker;
use test_support::Cost;
use types::{FieldTable, FieldValue};

use crate::{
    client::{Client, consume, short},
    fake::Fake,
};

/// Asserts that what a client does with a new broker costs about ten times as much at ten times the size.
#[track_caller]
fn assert_linear(size: usize, work: impl AsyncFn(&mut Client, &Arc<Broker>, usize)) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
    Cost::assert_linear(size, |size| {
        let _in_runtime = runtime.enter();
        let (_fake, broker) = Fake::start();
        let mut client = runtime.block_on(Client::connect(&broker));
        Cost::of(|| runtime.block_on(work(&mut client, &broker, size))).1
    });
}

async fn declare_exchange(client: &mut Client, name: &str, kind: &str) {
    client.send(1, exchange::Declare { exchange: short(name), type_: short(kind), ..exchange::Declare::default() });
    client.expect::<exchange::DeclareOk>().await;
}

/// Binds the queue `q` to the exchange `x` so many times, in an order that is not that of the bindings' keys.
async fn bind_many(client: &mut Client, kind: &str, count: usize) {
    declare_exchange(client, "x", kind).await;
    client.declare("q").await;
    for number in (1..=count).rev() {
        let text = number.to_string();
        let routing_key = short(if kind == "headers" { "" } else { &text });
        let arguments = FieldTable(vec![(short("number"), FieldValue::LongStr(text.into()))]);
        client.send(1, queue::Bind { queue: short("q"), exchange: short("x"), routing_key, no_wait: false, arguments });
        client.expect::<queue::BindOk>().await;
    }
}

#[test]
fn bindings_of_every_type_of_exchange_are_added_and_deleted_in_linear_cost() {
    for kind in ["direct", "fanout", "topic", "headers", "x-consistent-hash"] {
        assert_linear(50, async |client, _, size| {
            bind_many(client, kind, size).await;
            client.send(1, exchange::Delete { exchange: short("x"), ..exchange::Delete::default() });
            client.expect::<exchange::DeleteOk>().await;
            bind_many(client, kind, size).await;
            client.send(1, queue::Delete { queue: short("q"), ..queue::Delete::default() });
            client.expect::<queue::DeleteOk>().await;
        });
    }
}

#[test]
fn a_message_with_a_key_for_each_binding_is_routed_in_linear_cost() {
    assert_linear(50, async |client, _, size| {
        bind_many(client, "topic", size).await;
        let keys = (1..=size).map(|number| FieldValue::LongStr(number.to_string().into())).collect();
        let headers = Some(FieldTable(vec![(short("CC"), FieldValue::Array(keys))]));
        client.publish_with("x", "", false, &BasicProperties { headers, ..BasicProperties::default() }, "m");
        assert_eq!(client.declare("q").await.message_count, 1);
    });
}

#[test]
fn consumers_of_one_channel_come_and_go_in_linear_cost() {
    assert_linear(50, async |client, broker, size| {
        client.declare("q").await;
        for number in 0..size {
            client.qos(0, false).await;
            client.consume("q", &number.to_string()).await;
        }
        for number in 0..size / 2 {
            client.send(1, basic::Cancel { consumer_tag: short(&number.to_string()), no_wait: false });
            client.expect::<basic::CancelOk>().await;
        }
        let listed = broker.clients()[0].channel(1).unwrap().consumers;
        assert!(listed.iter().map(|consumer| consumer.tag.to_string()).eq((size / 2..size).map(|at| at.to_string())));
        client.send(1, channel::Close::default());
        client.expect::<channel::CloseOk>().await;
    });
}

#[test]
fn an_acknowledgement_costs_the_same_however_many_consumers_wait_for_the_shared_prefetch() {
    assert_linear(20, async |client, _, size| {
        client.declare("q").await;
        client.qos(1, true).await;
        for number in 0..size {
            client.send(1, consume("q", &number.to_string()));
            client.expect::<basic::ConsumeOk>().await;
        }
        (0..size).for_each(|_| client.batch_publish("", "q", "m"));
        client.work();
        for _ in 0..size {
            let (deliver, _) = client.expect_delivery().await;
            client.ack(deliver.delivery_tag, false);
        }
    });
}

#[test]
fn a_rollback_costs_the_same_however_many_deliveries_the_client_holds() {
    assert_linear(100, async |client, _, size| {
        client.declare("q").await;
        (0..size).for_each(|_| client.batch_publish("", "q", "m"));
        client.consume("q", "c").await;
        for _ in 0..size {
            client.expect_delivery().await;
        }
        client.send(1, tx::Select {});
        client.expect::<tx::SelectOk>().await;
        for tag in (1..).take(size) {
            client.ack(tag, false);
            client.send(1, tx::Rollback {});
            client.expect::<tx::RollbackOk>().await;
        }
    });
}

#[test]
fn the_rights_of_many_consumers_to_many_bindings_are_checked_in_linear_cost() {
    const QUEUE: &str = "stomp-subscription-s";
    assert_linear(12, async |client, _, size| {
        client.declare(QUEUE).await;
        for number in 0..size {
            client.consume(QUEUE, &number.to_string()).await;
        }
        for number in 0..size {
            let (exchange, routing_key) = (short("amq.topic"), short(&number.to_string()));
            client.send(1, queue::Bind { queue: short(QUEUE), exchange, routing_key, ..queue::Bind::default() });
            client.expect::<queue::BindOk>().await;
        }
        client.send(0, connection::UpdateSecret { new_secret: "guest".into(), reason: short("renewed") });
        client.expect::<connection::UpdateSecretOk>().await;
    });
}
