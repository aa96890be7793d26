//! Transactions.

use amqp_codec::{
    ReplyCode,
    methods::{basic, connection, queue, tx},
};
use types::{FieldTable, FieldValue};

use crate::{
    client::{Client, short},
    fake::Fake,
};

/// The error of a commit with a message for the queue `full`. Commits are atomic from data format 4 on.
const REJECTION: &str = "the transaction was rolled back: queue 'full' in vhost '/' is full: repeat it later";

/// Declares the queue `full`, which rejects every message.
pub(crate) async fn declare_full(client: &mut Client) {
    let arguments = FieldTable(vec![
        (short("x-max-length"), FieldValue::I32(0)),
        (short("x-overflow"), FieldValue::LongStr("reject-publish".into())),
    ]);
    client.send(1, queue::Declare { queue: short("full"), durable: true, arguments, ..Default::default() });
    client.expect::<queue::DeclareOk>().await;
}

async fn transactional(broker: &std::sync::Arc<broker_core::Broker>) -> Client {
    let mut client = Client::connect(broker).await;
    client.declare("q").await;
    client.send(1, tx::Select {});
    client.expect::<tx::SelectOk>().await;
    client
}

async fn depth(broker: &std::sync::Arc<broker_core::Broker>) -> u32 {
    Client::connect(broker).await.declare("q").await.message_count
}

#[tokio::test(start_paused = true)]
async fn what_is_published_comes_to_its_queue_at_the_commit() {
    let (fake, broker) = Fake::start();
    let mut client = transactional(&broker).await;
    client.publish("", "q", "a");
    client.publish("", "q", "b");
    assert_eq!(depth(&broker).await, 0);
    fake.hold();
    client.send(1, tx::Commit {});
    assert!(client.heard_so_far().await.is_empty(), "the answer waits for the queues");
    fake.release();
    client.expect::<tx::CommitOk>().await;
    assert_eq!(depth(&broker).await, 2);
    // The next transaction has begun.
    client.publish("", "q", "c");
    assert_eq!(depth(&broker).await, 2);
    client.send(1, tx::Commit {});
    client.expect::<tx::CommitOk>().await;
    assert_eq!(depth(&broker).await, 3);
}

#[tokio::test(start_paused = true)]
async fn an_empty_commit_is_answered_at_once() {
    let (_fake, broker) = Fake::start();
    let mut client = transactional(&broker).await;
    client.send(1, tx::Commit {});
    client.expect::<tx::CommitOk>().await;
}

#[tokio::test(start_paused = true)]
async fn what_is_rolled_back_has_not_happened() {
    let (_fake, broker) = Fake::start();
    let mut client = transactional(&broker).await;
    client.publish("", "q", "dropped");
    client.send(1, tx::Rollback {});
    client.expect::<tx::RollbackOk>().await;
    client.publish("", "q", "kept");
    client.send(1, tx::Commit {});
    client.expect::<tx::CommitOk>().await;
    client.consume("q", "c").await;
    let (delivery, body) = client.expect_delivery().await;
    assert_eq!(body, "kept");
    client.ack(delivery.delivery_tag, false);
    client.send(1, tx::Rollback {});
    client.expect::<tx::RollbackOk>().await;
    assert!(client.heard_so_far().await.is_empty(), "a rollback does not requeue");
    client.ack(delivery.delivery_tag, false);
    client.send(1, tx::Commit {});
    client.expect::<tx::CommitOk>().await;
    client.hang_up();
    drop(client);
    assert_eq!(depth(&broker).await, 0);
}

#[tokio::test(start_paused = true)]
async fn what_is_acknowledged_is_done_at_the_commit() {
    let (_fake, broker) = Fake::start();
    let mut client = transactional(&broker).await;
    client.publish("", "q", "m");
    client.send(1, tx::Commit {});
    client.expect::<tx::CommitOk>().await;
    client.qos(1, false).await;
    client.consume("q", "c").await;
    let (first, _) = client.expect_delivery().await;
    client.publish("", "q", "n");
    client.ack(first.delivery_tag, false);
    assert!(client.heard_so_far().await.is_empty(), "the acknowledged message still counts as held");
    client.send(1, tx::Commit {});
    let heard = [client.hear().await.method.name(), client.hear().await.method.name()];
    assert!(heard.contains(&"tx.commit-ok") && heard.contains(&"basic.deliver"), "{heard:?}");
}

#[tokio::test(start_paused = true)]
async fn returns_come_with_the_commit() {
    let (_fake, broker) = Fake::start();
    let mut client = transactional(&broker).await;
    client.publish_mandatory("", "nowhere", "lost");
    assert!(client.heard_so_far().await.is_empty());
    client.send(1, tx::Commit {});
    assert_eq!(client.expect::<basic::Return>().await.reply_code, 312);
    client.expect::<tx::CommitOk>().await;
}

#[tokio::test(start_paused = true)]
async fn a_commit_that_a_group_gives_up_is_in_doubt() {
    let (fake, broker) = Fake::start();
    let mut client = transactional(&broker).await;
    client.publish("", "q", "m");
    fake.hold();
    client.send(1, tx::Commit {});
    fake.fail_held();
    let close = client.expect::<connection::Close>().await;
    assert!(close.reply_code == 541 && close.reply_text.to_string().contains("whole or not at all"), "{close:?}");
}

#[tokio::test(start_paused = true)]
async fn a_commit_of_which_a_queue_rejects_a_message_has_failed() {
    let (_fake, broker) = Fake::start();
    let mut client = transactional(&broker).await;
    declare_full(&mut client).await;
    client.publish("", "q", "a");
    client.publish("", "full", "b");
    client.send(1, tx::Commit {});
    client.expect_channel_error(ReplyCode::PreconditionFailed, REJECTION).await;
    assert_eq!(depth(&broker).await, 0);
}

#[tokio::test(start_paused = true)]
async fn a_transaction_is_bounded_in_bytes() {
    let (_fake, broker) = Fake::start_with(|config| config.transaction_bytes_max = 1000);
    let mut client = transactional(&broker).await;
    client.publish("", "q", &"x".repeat(500));
    client.send(1, tx::Rollback {});
    client.expect::<tx::RollbackOk>().await;
    client.publish("", "q", &"x".repeat(500));
    client.publish("", "q", &"x".repeat(500));
    let text = "transaction holds more than 1000 bytes of messages";
    client.expect_channel_error(ReplyCode::PreconditionFailed, text).await;
}

#[tokio::test(start_paused = true)]
async fn a_transaction_much_larger_than_what_may_be_in_flight_is_committed_in_parts() {
    let (fake, broker) = Fake::start_with(|config| config.in_flight_bytes_max = 1024 * 1024);
    let mut client = transactional(&broker).await;
    client.publish("", "q", "taken");
    client.send(1, tx::Commit {});
    client.expect::<tx::CommitOk>().await;
    client.consume("q", "c").await;
    let (taken, _) = client.expect_delivery().await;
    client.send(1, basic::Cancel { consumer_tag: short("c"), no_wait: false });
    client.expect::<basic::CancelOk>().await;
    let (count, body) = (100, "x".repeat(100 * 1024));
    for _ in 0..count {
        client.publish("", "q", &body);
    }
    client.ack(taken.delivery_tag, false);
    fake.hold();
    client.send(1, tx::Commit {});
    assert!(client.heard_so_far().await.is_empty());
    assert!(client.handler.publish_bytes_in_flight() < 2 * 1024 * 1024, "{}", client.handler.publish_bytes_in_flight());
    fake.release();
    client.expect::<tx::CommitOk>().await;
    assert_eq!(client.handler.publish_bytes_in_flight(), 0);
    assert_eq!(depth(&broker).await, count);
    client.hang_up();
    drop(client);
    assert_eq!(depth(&broker).await, count, "what was settled is done, too");
}

#[tokio::test(start_paused = true)]
async fn nothing_is_settled_when_a_part_of_a_large_commit_has_failed() {
    let (_fake, broker) = Fake::start_with(|config| config.in_flight_bytes_max = 1024 * 1024);
    let mut client = transactional(&broker).await;
    declare_full(&mut client).await;
    client.publish("", "q", "work");
    client.send(1, tx::Commit {});
    client.expect::<tx::CommitOk>().await;
    client.consume("q", "c").await;
    let (work, _) = client.expect_delivery().await;
    client.send(1, basic::Cancel { consumer_tag: short("c"), no_wait: false });
    client.expect::<basic::CancelOk>().await;
    for _ in 0..30 {
        client.publish("", "q", &"x".repeat(100 * 1024));
    }
    client.ack(work.delivery_tag, false);
    client.publish("", "full", "m");
    client.send(1, tx::Commit {});
    client.expect_channel_error(ReplyCode::PreconditionFailed, REJECTION).await;
    client.hang_up();
    drop(client);
    let mut other = Client::connect(&broker).await;
    other.send(1, basic::Get { queue: short("q"), no_ack: true });
    assert_eq!(other.hear().await.body, "work");
}
