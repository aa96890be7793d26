//! Atomic commits and deduplication, which need data format 4.

use std::sync::Arc;

use amqp_codec::{
    BasicProperties, ReplyCode,
    methods::{basic, connection, queue, tx},
};
use broker_core::Broker;
use types::{FieldTable, FieldValue};

use crate::{
    client::{Client, short},
    fake::Fake,
};

fn text(text: &'static str) -> FieldValue {
    FieldValue::LongStr(text.into())
}

fn table(fields: &[(&str, FieldValue)]) -> FieldTable {
    FieldTable(fields.iter().map(|(name, value)| (short(name), value.clone())).collect())
}

async fn declare(client: &mut Client, name: &str, arguments: &[(&str, FieldValue)]) {
    client.send(
        1,
        queue::Declare { queue: short(name), durable: true, arguments: table(arguments), ..Default::default() },
    );
    client.expect::<queue::DeclareOk>().await;
}

async fn depth(broker: &Arc<Broker>, name: &str) -> u32 {
    let mut client = Client::connect(broker).await;
    client.send(1, queue::Declare { queue: short(name), passive: true, ..Default::default() });
    client.expect::<queue::DeclareOk>().await.message_count
}

/// Returns a worker that has acknowledged the message of `in` and published one to `out`, which is in another group and has
/// room for two.
async fn worker() -> (Arc<Fake>, Arc<Broker>, Client) {
    let (fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    client.declare("in").await;
    let limited = [
        ("x-max-length", FieldValue::I32(2)),
        ("x-overflow", text("reject-publish")),
        ("x-queue-leader-locator", text("balanced")),
    ];
    declare(&mut client, "out", &limited).await;
    client.publish("", "in", "job");
    client.send(1, tx::Select {});
    client.expect::<tx::SelectOk>().await;
    client.send(1, basic::Get { queue: short("in"), no_ack: false });
    assert_eq!(client.hear().await.body, "job");
    client.ack(1, false);
    client.publish("", "out", "result");
    fake.clear_log();
    (fake, broker, client)
}

#[tokio::test(start_paused = true)]
async fn a_commit_takes_six_chunks_over_two_groups_and_one_within_a_group() {
    let (fake, broker, mut client) = worker().await;
    for chunks in [6, 1] {
        client.send(1, tx::Commit {});
        client.expect::<tx::CommitOk>().await;
        assert_eq!((fake.log().len(), client.handler.publish_bytes_in_flight()), (chunks, 0));
        fake.clear_log();
        client.publish("", "out", "more");
    }
    drop(client);
    assert_eq!([depth(&broker, "in").await, depth(&broker, "out").await], [0, 2]);
}

#[tokio::test(start_paused = true)]
async fn a_commit_goes_on_without_its_client() {
    let (fake, broker, mut client) = worker().await;
    fake.hold();
    client.send(1, tx::Commit {});
    client.hang_up();
    fake.release();
    (0..4).for_each(|_| client.take_mail());
    drop(client);
    assert_eq!([depth(&broker, "in").await, depth(&broker, "out").await], [0, 1]);
}

#[tokio::test(start_paused = true)]
async fn a_full_queue_rolls_all_back_before_a_queue_in_memory_gets_anything() {
    let (_fake, broker, mut client) = worker().await;
    client.send(1, queue::Declare { queue: short("memory"), ..Default::default() });
    client.expect::<queue::DeclareOk>().await;
    for name in ["memory", "in", "out", "out"] {
        client.publish("", name, "more");
    }
    client.send(1, tx::Commit {});
    let text = "the transaction was rolled back: queue 'out' in vhost '/' is full: repeat it later";
    client.expect_channel_error(ReplyCode::PreconditionFailed, text).await;
    drop(client);
    assert_eq!([depth(&broker, "in").await, depth(&broker, "out").await, depth(&broker, "memory").await], [1, 0, 0]);
}

#[tokio::test(start_paused = true)]
async fn lost_answers_of_the_first_phase_roll_all_back() {
    let (fake, broker, mut client) = worker().await;
    fake.hold();
    client.send(1, tx::Commit {});
    fake.release_without_answers();
    assert!(client.expect::<connection::Close>().await.reply_text.to_string().contains("rolled back"));
    drop(client);
    assert_eq!([depth(&broker, "in").await, depth(&broker, "out").await], [1, 0]);
}

#[tokio::test(start_paused = true)]
async fn a_deleted_queue_rolls_back_unless_only_a_binding_has_led_to_it() {
    for (exchange, stored) in [("", 0), ("amq.direct", 1)] {
        let (_fake, broker, mut client) = worker().await;
        client.declare("gone").await;
        let name = short("gone");
        client.send(
            1,
            queue::Bind {
                queue: name.clone(),
                exchange: short("amq.direct"),
                routing_key: name.clone(),
                ..Default::default()
            },
        );
        client.expect::<queue::BindOk>().await;
        client.publish(exchange, "gone", "copy");
        client.send(1, queue::Delete { queue: name, ..Default::default() });
        client.expect::<queue::DeleteOk>().await;
        client.send(1, tx::Commit {});
        client.hear().await;
        drop(client);
        assert_eq!([depth(&broker, "in").await, depth(&broker, "out").await], [1 - stored, stored]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_duplicate_is_confirmed_and_a_counted_retry_is_none() {
    let (_fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    declare(&mut client, "q", &[("x-message-deduplication", FieldValue::Bool(true))]).await;
    client.select_confirms().await;
    let key = ("x-deduplication-header", text("7"));
    for (headers, stored) in [
        (vec![key.clone()], 1),
        (vec![key.clone()], 1),
        (vec![("_AMQ_DUPL_ID", FieldValue::I32(7))], 1),
        (vec![key, ("x-retry-count", FieldValue::I32(1))], 2),
        (vec![], 3),
        (vec![], 4),
    ] {
        client.publish_with(
            "",
            "q",
            false,
            &BasicProperties { headers: Some(table(&headers)), ..Default::default() },
            "m",
        );
        client.work();
        client.expect::<basic::Ack>().await;
        assert_eq!(depth(&broker, "q").await, stored, "{headers:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_that_is_published_again_after_its_ack_is_no_duplicate() {
    let (_fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    declare(&mut client, "q", &[("x-message-deduplication", FieldValue::Bool(true))]).await;
    let keyed =
        BasicProperties { headers: Some(table(&[("x-deduplication-header", text("k"))])), ..Default::default() };
    client.publish_with("", "q", false, &keyed, "job");
    client.send(1, basic::Get { queue: short("q"), no_ack: false });
    client.hear().await;
    client.batch_publish("", "q", "other");
    client.batch(1, basic::Ack { delivery_tag: 1, multiple: false });
    client.publish_with("", "q", false, &keyed, "job");
    client.work();
    assert_eq!(depth(&broker, "q").await, 2);
}

#[tokio::test(start_paused = true)]
async fn an_input_is_released_only_when_its_output_is_in_place() {
    let (fake, broker, mut client) = worker().await;
    fake.clear_log();
    client.send(1, tx::Commit {});
    client.expect::<tx::CommitOk>().await;
    let finishes = fake.log().into_iter().flat_map(|chunk| chunk.commands).filter_map(|command| match command {
        ::queue::Command::Transaction(step) => match *step {
            ::queue::TransactionStep::Finish(finish) => Some(finish.keeps_locks),
            _ => None,
        },
        _ => None,
    });
    assert_eq!(finishes.collect::<Vec<_>>(), [true, false]);
    assert_eq!((depth(&broker, "in").await, depth(&broker, "out").await), (0, 1));
}

#[tokio::test(start_paused = true)]
async fn only_a_client_that_the_broker_has_left_alone_fails_a_delivery() {
    for (ending, left) in [("rollback", 1), ("operator", 1), ("client", 0)] {
        let (_fake, broker) = Fake::start();
        let mut client = Client::connect(&broker).await;
        declare(&mut client, "in", &[("x-delivery-limit", FieldValue::I32(0))]).await;
        declare(&mut client, "out", &[("x-max-length", FieldValue::I32(0)), ("x-overflow", text("reject-publish"))])
            .await;
        client.publish("", "in", "job");
        client.send(1, tx::Select {});
        client.expect::<tx::SelectOk>().await;
        client.send(1, basic::Get { queue: short("in"), no_ack: false });
        client.hear().await;
        if ending == "rollback" {
            client.publish("", "out", "result");
            client.send(1, tx::Commit {});
        } else if ending == "operator" {
            broker.close_connections("maintenance");
        }
        client.heard_so_far().await;
        drop(client);
        assert_eq!(depth(&broker, "in").await, left, "{ending}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_commit_reaches_a_queue_that_this_node_had_not_heard_of() {
    let (fake, broker, mut client) = worker().await;
    let mut declarer = Client::connect(&broker).await;
    fake.hold_metadata();
    declarer.send(1, queue::Declare { queue: short("late"), durable: true, ..Default::default() });
    declarer.heard_so_far().await;
    client.publish("", "late", "result");
    client.send(1, tx::Commit {});
    assert!(client.heard_so_far().await.is_empty());
    fake.release_metadata();
    declarer.expect::<queue::DeclareOk>().await;
    client.expect::<tx::CommitOk>().await;
    assert_eq!(depth(&broker, "late").await, 1);
}

#[tokio::test(start_paused = true)]
async fn a_connection_is_marked_for_small_reads_by_its_first_small_message_with_a_key() {
    let (_fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    declare(&mut client, "q", &[("x-message-deduplication", FieldValue::Bool(true))]).await;
    client.publish("", "q", "m");
    let headers = Some(table(&[("x-deduplication-header", FieldValue::I32(1))]));
    let keyed = BasicProperties { headers, ..BasicProperties::default() };
    client.publish_with("", "q", false, &keyed, &"m".repeat(1000));
    client.work();
    assert!(!client.handler.client().has_dense_keys());
    client.publish_with("", "q", false, &keyed, "m");
    client.work();
    assert!(client.handler.client().has_dense_keys());
}
