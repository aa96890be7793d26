//! Messages that meet a queue which has just ended, or is only just coming into being: whoever is told what becomes of them is told the truth.

use std::sync::Arc;

use amqp_codec::{
    BasicProperties,
    methods::{basic, exchange, queue, tx},
};
use broker_core::Broker;
use metadata::{DeclareQueue, Home};
use types::{FieldTable, FieldValue, GroupId};

use crate::{
    client::{Client, short},
    fake::{Fake, NODE, SHARDS},
};

const DELETE: fn(&mut Client) =
    |client| client.send(1, queue::Delete { queue: short("q"), ..queue::Delete::default() });

/// What the client publishes meets `q` when it was just deleted, and metadata has it still.
fn meets_a_deleted_queue(fake: &Fake, other: &mut Client, publish: impl FnOnce(&mut Client), client: &mut Client) {
    fake.hold();
    DELETE(other);
    publish(client);
    fake.release();
}

async fn two(broker: &Arc<Broker>) -> (Client, Client) {
    let (mut client, other) = (Client::connect(broker).await, Client::connect(broker).await);
    client.declare("q").await;
    (client, other)
}

/// A message comes back that no queue takes.
async fn returned(client: &mut Client, body: &str) {
    let heard = client.hear().await;
    let amqp_codec::Method::BasicReturn(basic::Return { reply_code, .. }) = heard.method else { panic!("{heard:?}") };
    assert_eq!((reply_code, &heard.body[..]), (312, body.as_bytes()));
}

async fn depth(client: &mut Client, queue: &str) -> u32 {
    client.send(1, queue::Declare { queue: short(queue), passive: true, ..queue::Declare::default() });
    client.expect::<queue::DeclareOk>().await.message_count
}

#[tokio::test(start_paused = true)]
async fn a_mandatory_message_for_a_queue_that_was_just_deleted_is_returned_before_it_is_confirmed() {
    let (fake, broker) = Fake::start();
    let (mut client, mut other) = two(&broker).await;
    client.select_confirms().await;
    meets_a_deleted_queue(&fake, &mut other, |client| client.publish_mandatory("", "q", "m"), &mut client);
    returned(&mut client, "m").await;
    assert_eq!(client.expect::<basic::Ack>().await.delivery_tag, 1);
    other.expect::<queue::DeleteOk>().await;
    assert_eq!(client.handler.publish_bytes_in_flight(), 0);
}

#[tokio::test(start_paused = true)]
async fn without_confirms_it_is_returned_too() {
    let (fake, broker) = Fake::start();
    let (mut client, mut other) = two(&broker).await;
    meets_a_deleted_queue(&fake, &mut other, |client| client.publish_mandatory("", "q", "m"), &mut client);
    returned(&mut client, "m").await;
    assert!(client.heard_so_far().await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn of_a_batch_exactly_the_mandatory_messages_without_a_queue_are_returned() {
    let (fake, broker) = Fake::start();
    let (mut client, mut other) = two(&broker).await;
    client.declare("other").await;
    client.select_confirms().await;
    let publish = |client: &mut Client| {
        for (key, mandatory) in [("q", true), ("other", true), ("q", false), ("q", true)] {
            let body = format!("{key} {mandatory}");
            client.publish_with("", key, mandatory, &BasicProperties::default(), &body);
        }
        client.work();
    };
    meets_a_deleted_queue(&fake, &mut other, publish, &mut client);
    returned(&mut client, "q true").await;
    returned(&mut client, "q true").await;
    let ack = client.expect::<basic::Ack>().await;
    assert_eq!((ack.delivery_tag, ack.multiple), (4, true));
    assert_eq!(depth(&mut client, "other").await, 1);
}

#[tokio::test(start_paused = true)]
async fn a_message_after_which_others_were_published_is_returned_so_that_none_is_overtaken() {
    let (fake, broker) = Fake::start();
    let (mut client, mut other) = two(&broker).await;
    client.declare("other").await;
    client.select_confirms().await;
    let publish = |client: &mut Client| {
        client.publish_mandatory("", "q", "first");
        client.publish_mandatory("", "other", "second");
    };
    meets_a_deleted_queue(&fake, &mut other, publish, &mut client);
    assert_eq!(client.expect::<basic::Ack>().await.delivery_tag, 2);
    returned(&mut client, "first").await;
    assert_eq!(client.expect::<basic::Ack>().await.delivery_tag, 1);
}

#[tokio::test(start_paused = true)]
async fn a_mandatory_message_that_another_queue_has_taken_is_not_returned() {
    let (fake, broker) = Fake::start();
    let (mut client, mut other) = two(&broker).await;
    for (name, locator) in [("near", "client-local"), ("far", "balanced")] {
        let arguments = FieldTable(vec![(short("x-queue-leader-locator"), FieldValue::LongStr(locator.into()))]);
        client.send(1, queue::Declare { queue: short(name), durable: true, arguments, ..Default::default() });
        client.expect::<queue::DeclareOk>().await;
    }
    client.select_confirms().await;
    for name in ["near", "far"] {
        for name in ["q", name] {
            client.send(1, queue::Bind { queue: short(name), exchange: short("amq.fanout"), ..Default::default() });
            client.expect::<queue::BindOk>().await;
        }
        let publish = |client: &mut Client| client.publish_mandatory("amq.fanout", "", "m");
        meets_a_deleted_queue(&fake, &mut other, publish, &mut client);
        client.expect::<basic::Ack>().await;
        other.expect::<queue::DeleteOk>().await;
        assert_eq!(depth(&mut client, name).await, 1, "it is there once");
        client.send(1, queue::Delete { queue: short(name), ..queue::Delete::default() });
        client.expect::<queue::DeleteOk>().await;
        client.declare("q").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_message_goes_to_the_alternate_exchange_when_its_queue_was_just_deleted() {
    let (fake, broker) = Fake::start();
    let (mut client, mut other) = two(&broker).await;
    let arguments = FieldTable(vec![(short("alternate-exchange"), FieldValue::LongStr("amq.fanout".into()))]);
    let declare = exchange::Declare { exchange: short("x"), type_: short("direct"), arguments, ..Default::default() };
    client.send(1, declare);
    client.expect::<exchange::DeclareOk>().await;
    client.declare("rest").await;
    for (name, exchange) in [("q", "x"), ("rest", "amq.fanout")] {
        let bind = queue::Bind {
            queue: short(name),
            exchange: short(exchange),
            routing_key: short("k"),
            ..Default::default()
        };
        client.send(1, bind);
        client.expect::<queue::BindOk>().await;
    }
    client.select_confirms().await;
    fake.hold();
    DELETE(&mut other);
    client.publish_mandatory("x", "k", "m");
    fake.release();
    // The deletion is heard of first.
    other.expect::<queue::DeleteOk>().await;
    assert_eq!(client.expect::<basic::Ack>().await.delivery_tag, 1);
    assert_eq!(depth(&mut client, "rest").await, 1);
}

#[tokio::test(start_paused = true)]
async fn a_queue_that_has_expired_or_ended_with_its_last_consumer_takes_no_mandatory_message() {
    for is_expiring in [true, false] {
        let (fake, broker) = Fake::start();
        let mut client = Client::connect(&broker).await;
        let mut declare = queue::Declare { queue: short("q"), ..queue::Declare::default() };
        match is_expiring {
            true => declare.arguments = FieldTable(vec![(short("x-expires"), FieldValue::I32(10))]),
            false => declare.auto_delete = true,
        }
        client.send(1, declare);
        client.expect::<queue::DeclareOk>().await;
        let mut other = Client::connect(&broker).await;
        other.consume("q", "c").await;
        client.select_confirms().await;
        // Metadata has it for a while.
        fake.hold_metadata();
        other.send(1, basic::Cancel { consumer_tag: short("c"), no_wait: false });
        other.heard_so_far().await;
        fake.pass_ms(11);
        client.publish_mandatory("", "q", "m");
        client.heard_so_far().await;
        fake.release_metadata();
        returned(&mut client, "m").await;
        assert_eq!(client.expect::<basic::Ack>().await.delivery_tag, 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_message_for_a_queue_that_is_only_just_being_declared_comes_there() {
    for group in [SHARDS[0], GroupId::local(NODE)] {
        let (fake, broker) = Fake::start();
        let mut client = Client::connect(&broker).await;
        client.select_confirms().await;
        fake.hold();
        // Metadata has it, its group has not heard of it.
        fake.change(metadata::Command::DeclareQueue(DeclareQueue {
            vhost: short("/"),
            name: short("q"),
            default_type: None,
            replicas: None,
            server_named: false,
            durable: group == SHARDS[0],
            auto_delete: false,
            exclusive: false,
            arguments: FieldTable::default(),
            connection: Default::default(),
            home: Home { node: NODE, boot: 1 },
            group,
        }));
        fake.forget_held();
        client.publish("", "q", "m");
        assert_eq!(client.expect::<basic::Ack>().await.delivery_tag, 1);
        client.send(1, basic::Get { queue: short("q"), no_ack: true });
        assert_eq!(client.hear().await.body, "m");
    }
}

#[tokio::test(start_paused = true)]
async fn a_commit_that_meets_a_deleted_queue_is_rolled_back() {
    let (fake, broker) = Fake::start();
    let (mut client, mut other) = two(&broker).await;
    client.send(1, tx::Select {});
    client.expect::<tx::SelectOk>().await;
    client.publish_mandatory("", "q", "m");
    meets_a_deleted_queue(&fake, &mut other, |client| client.send(1, tx::Commit {}), &mut client);
    let close = client.expect::<amqp_codec::methods::channel::Close>().await;
    assert!(
        close.reply_text.to_string().ends_with("rolled back: queue 'q' in vhost '/' has been deleted"),
        "{close:?}"
    );
}
