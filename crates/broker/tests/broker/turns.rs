//! Messages that take more than a turn to route: others go first, and nothing else changes.

use std::sync::Arc;

use ::queue::DeathReason;
use amqp_codec::{
    BasicProperties, ReplyCode,
    methods::{basic, channel, exchange, tx},
};
use broker_core::Broker;
use types::{FieldTable, FieldValue};

use crate::{
    client::{Client, short},
    dead_letter::{bodies, declare, died, died_with, tell},
    fake::Fake,
    history::{bind, declare_with, drain},
};

/// A topic exchange `t` whose bindings every key has to pass. Only the key `last` leads to the queue `q`.
async fn costly_exchange(broker: &Arc<Broker>) -> Client {
    let mut client = Client::connect(broker).await;
    declare_with(&mut client, "t", "topic", Vec::new()).await;
    client.declare("q").await;
    for number in 0..64 {
        let wildcard = |bit: u32| if number >> bit & 1 == 1 { "#.*" } else { "*.*" };
        let start = (0..6).map(wildcard).collect::<Vec<_>>().join(".");
        bind(&mut client, "t", "q", &format!("{start}.{}never", "#.*.".repeat(40))).await;
    }
    bind(&mut client, "t", "q", "last").await;
    client
}

/// Properties with 200 long keys, and then that one.
fn many_keys(last: &str) -> BasicProperties {
    let keys = std::iter::repeat_n(["w"; 100].join("."), 200).chain([last.to_owned()]);
    let keys = FieldValue::Array(keys.map(|key| FieldValue::LongStr(key.into())).collect());
    BasicProperties { headers: Some(FieldTable(vec![(short("CC"), keys)])), ..BasicProperties::default() }
}

fn publish_costly(client: &mut Client, last: &str, body: &str) {
    client.publish_with("t", "first", true, &many_keys(last), body);
    client.work();
}

#[tokio::test(start_paused = true)]
async fn another_client_goes_first_and_the_channel_keeps_its_order() {
    let (_fake, broker) = Fake::start();
    let mut client = costly_exchange(&broker).await;
    let mut other = Client::connect(&broker).await;
    publish_costly(&mut client, "last", "costly");
    client.publish("t", "last", "behind");
    other.publish("t", "last", "other");
    assert_eq!(drain(&mut client, "q").await, ["other", "costly", "behind"]);
}

#[tokio::test(start_paused = true)]
async fn another_channel_of_the_connection_goes_first() {
    let (_fake, broker) = Fake::start();
    let mut client = costly_exchange(&broker).await;
    client.open_channel(2).await;
    client.select_confirms().await;
    publish_costly(&mut client, "last", "costly");
    client.send(2, basic::Qos { prefetch_size: 0, prefetch_count: 1, global: false });
    client.expect::<basic::QosOk>().await;
    client.expect::<basic::Ack>().await;
}

#[tokio::test(start_paused = true)]
async fn what_no_queue_takes_is_returned_and_confirmed() {
    let (_fake, broker) = Fake::start();
    let mut client = costly_exchange(&broker).await;
    client.select_confirms().await;
    publish_costly(&mut client, "other", "lost");
    assert_eq!(client.expect::<basic::Return>().await.reply_code, ReplyCode::NoRoute.code());
    assert_eq!(client.expect::<basic::Ack>().await.delivery_tag, 1);
}

#[tokio::test(start_paused = true)]
async fn a_commit_and_a_close_wait_for_the_message() {
    let (_fake, broker) = Fake::start();
    let mut client = costly_exchange(&broker).await;
    publish_costly(&mut client, "last", "before the close");
    client.send(1, channel::Close { reply_code: 200, reply_text: short(""), class_id: 0, method_id: 0 });
    client.expect::<channel::CloseOk>().await;
    client.open_channel(1).await;
    client.send(1, tx::Select {});
    client.expect::<tx::SelectOk>().await;
    publish_costly(&mut client, "last", "before the commit");
    client.send(1, tx::Commit {});
    client.expect::<tx::CommitOk>().await;
    assert_eq!(drain(&mut client, "q").await, ["before the close", "before the commit"]);
}

#[tokio::test(start_paused = true)]
async fn an_exchange_that_is_deleted_meanwhile_is_not_found() {
    let (_fake, broker) = Fake::start();
    let mut client = costly_exchange(&broker).await;
    let mut other = Client::connect(&broker).await;
    publish_costly(&mut client, "last", "costly");
    other.send(1, exchange::Delete { exchange: short("t"), ..exchange::Delete::default() });
    other.expect::<exchange::DeleteOk>().await;
    client.expect_channel_error(ReplyCode::NotFound, "no exchange 't' in vhost '/'").await;
}

#[tokio::test(start_paused = true)]
async fn dead_letters_of_another_queue_go_first_and_the_queue_keeps_its_order() {
    let (fake, broker) = Fake::start();
    let mut client = costly_exchange(&broker).await;
    let [costly, other] = ["costly", "other"].map(|name| declare(&fake, name, &[("x-dead-letter-exchange", "t")]));
    client.consume("q", "c").await;
    fake.clear_log();
    let reason = DeathReason::Rejected;
    let first = died_with(1, reason, "first", &many_keys("last"), "costly");
    tell(&broker, costly, vec![first.clone(), died(2, reason, "last", "behind")]);
    tell(&broker, costly, vec![first, died(3, reason, "last", "told later")]);
    tell(&broker, other, vec![died(7, reason, "last", "other")]);
    for body in ["other", "costly", "behind", "told later"] {
        assert_eq!(client.expect_delivery().await.1, body);
    }
    assert_eq!(bodies(&fake).into_iter().flat_map(|(_, numbers)| numbers).collect::<Vec<_>>(), [7, 1, 2, 3]);
}

#[tokio::test(start_paused = true)]
async fn a_history_is_routed_whole_and_in_order() {
    let (_fake, broker) = Fake::start();
    let mut client = costly_exchange(&broker).await;
    declare_with(&mut client, "h", "x-recent-history", Vec::new()).await;
    client.publish_with("h", "first", false, &many_keys("last"), "costly");
    client.publish("h", "last", "behind");
    client.send(1, exchange::Bind { destination: short("t"), source: short("h"), ..exchange::Bind::default() });
    client.expect::<exchange::BindOk>().await;
    assert_eq!(drain(&mut client, "q").await, ["costly", "behind"]);
}
