//! Alarms block connections that publish.

use amqp_codec::methods::{basic, channel, connection, tx};

use crate::{
    client::{Client, consume, short},
    fake::Fake,
};

#[tokio::test(start_paused = true)]
async fn an_alarm_blocks_publishers_until_it_is_cleared() {
    let (_fake, broker) = Fake::start();
    let mut publisher = Client::connect(&broker).await;
    let mut consumer = Client::connect(&broker).await;
    publisher.declare("q").await;
    publisher.publish("", "q", "m");
    broker.set_alarm(Some("low on disk"));
    assert_eq!(publisher.expect::<connection::Blocked>().await.reason, short("low on disk"));
    assert!(publisher.handler.wants_input(), "acknowledgements may come");
    (0..100).for_each(|_| publisher.publish("", "q", &"m".repeat(3000)));
    assert!(!publisher.handler.wants_input());
    assert_eq!(consumer.declare("q").await.message_count, 1);
    assert!(consumer.heard_so_far().await.is_empty());
    assert!(consumer.handler.wants_input());
    broker.set_alarm(None);
    publisher.expect::<connection::Unblocked>().await;
    assert_eq!(publisher.declare("q").await.message_count, 101);
    assert!(publisher.handler.wants_input());
}

#[tokio::test(start_paused = true)]
async fn the_first_publish_under_an_alarm_is_taken_and_blocks() {
    let (_fake, broker) = Fake::start();
    broker.set_alarm(Some("low on memory"));
    let mut client = Client::connect(&broker).await;
    client.declare("q").await;
    client.publish("", "q", "m");
    client.expect::<connection::Blocked>().await;
    assert_eq!(client.declare("q").await.message_count, 1);
    broker.set_alarm(None);
    client.expect::<connection::Unblocked>().await;
    assert_eq!(client.declare("q").await.message_count, 1);
}

#[tokio::test(start_paused = true)]
async fn a_committed_acknowledgement_waits_for_a_blocked_publish_on_another_channel() {
    let (_fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    client.declare("results").await;
    client.declare("q").await;
    client.publish("", "q", "task");
    client.open_channel(2).await;
    client.send(2, tx::Select {});
    client.expect::<tx::SelectOk>().await;
    client.send(2, consume("q", "c"));
    client.expect::<basic::ConsumeOk>().await;
    client.expect_delivery().await;
    broker.set_alarm(Some("low on memory"));
    client.expect::<connection::Blocked>().await;

    client.publish("", "results", "m");
    client.send(2, basic::Ack { delivery_tag: 1, multiple: false });
    client.send(2, tx::Commit {});
    assert!(client.heard_so_far().await.is_empty());
    broker.set_alarm(None);
    client.expect::<connection::Unblocked>().await;
    client.expect::<tx::CommitOk>().await;
    assert_eq!(client.declare("results").await.message_count, 1);
}

#[tokio::test(start_paused = true)]
async fn acknowledgements_and_a_close_get_past_a_blocked_publish() {
    let (_fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    client.declare("results").await;
    client.declare("q").await;
    client.publish("", "q", "first");
    client.publish("", "q", "second");
    client.qos(1, false).await;
    client.consume("q", "c").await;
    client.expect_delivery().await;
    broker.set_alarm(Some("low on memory"));
    client.expect::<connection::Blocked>().await;

    client.publish("", "results", "m");
    client.ack(1, false);
    assert_eq!(client.expect_delivery().await.1, "second");
    let mut other = Client::connect(&broker).await;
    assert_eq!(other.declare("results").await.message_count, 1, "the result is stored before its task is gone");

    client.publish("", "results", "m");

    client.send(1, channel::Close { reply_code: 200, reply_text: short(""), class_id: 0, method_id: 0 });
    client.expect::<channel::CloseOk>().await;
    assert_eq!(other.declare("results").await.message_count, 2);
}
