//! Messages whose bodies are being repaired, or that no replica has.

use std::sync::Arc;

use amqp_codec::methods::{basic, channel};
use broker_core::{AdminError, Broker, Moved};

use crate::{
    client::{Client, short},
    fake::Fake,
    messages::{bodies, open, queues},
};

async fn queue_with_lost_messages(fake: &Fake, broker: &Arc<Broker>) -> Client {
    fake.lose_bodies("lost");
    let mut client = Client::connect(broker).await;
    client.declare("q").await;
    for body in ["lost", "first", "lost", "lost", "second"] {
        client.publish("", "q", body);
    }
    client
}

#[tokio::test(start_paused = true)]
async fn a_consumer_gets_the_messages_behind_lost_ones_whatever_limits_it() {
    for is_global in [false, true] {
        let (fake, broker) = Fake::start();
        let mut client = queue_with_lost_messages(&fake, &broker).await;
        client.qos(1, is_global).await;
        client.consume("q", "c").await;
        for (tag, expected) in (1..).zip(["first", "second"]) {
            let (deliver, body) = client.expect_delivery().await;
            assert_eq!((deliver.delivery_tag, &*body), (tag, expected));
            client.ack(tag, false);
        }
        assert!(client.heard_so_far().await.is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn a_get_passes_over_lost_messages() {
    let (fake, broker) = Fake::start();
    let mut client = queue_with_lost_messages(&fake, &broker).await;
    let get = || basic::Get { queue: short("q"), no_ack: false };
    for left in [3, 0] {
        client.send(1, get());
        assert_eq!(client.expect::<basic::GetOk>().await.message_count, left);
    }
    client.send(1, get());
    client.expect::<basic::GetEmpty>().await;
}

#[tokio::test(start_paused = true)]
async fn a_get_waits_for_a_repair_and_its_message_is_not_marked() {
    let (fake, broker) = Fake::start();
    let mut client = queue_with_lost_messages(&fake, &broker).await;
    fake.damage_bodies("lost", 3);
    client.send(1, basic::Get { queue: short("q"), no_ack: true });
    let got = client.expect::<basic::GetOk>().await;
    assert_eq!((got.message_count, got.redelivered), (4, false));
}

#[tokio::test(start_paused = true)]
async fn a_channel_closes_while_its_get_waits_and_gives_the_message_back() {
    let (fake, broker) = Fake::start();
    let mut client = queue_with_lost_messages(&fake, &broker).await;
    fake.damage_bodies("lost", u32::MAX);
    client.send(1, basic::Get { queue: short("q"), no_ack: true });
    client.send(1, channel::Close::default());
    client.expect::<channel::CloseOk>().await;
    client.open_channel(1).await;
    assert_eq!(client.declare("q").await.message_count, 5);
}

#[tokio::test(start_paused = true)]
async fn an_operator_sees_all_messages_after_a_repair_or_is_told_that_it_takes_too_long() {
    let (fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    let [queue, _] = queues(&fake, &mut client, &["a", "b"]).await;
    fake.damage_bodies("a", 15);
    assert_eq!(broker.look_at(queue, 0, 10, 1000).await, Err(AdminError::Unrepaired));
    assert_eq!(bodies(&broker, queue).await, [b"a", b"b"]);
}

#[tokio::test(start_paused = true)]
async fn a_move_takes_the_messages_behind_more_than_a_page_of_lost_ones() {
    let (fake, broker) = Fake::start();
    let mut client = queue_with_lost_messages(&fake, &broker).await;
    let messages = [&["lost"; queue::PEEKED_MAX + 1][..], &["a", "lost", "b"]].concat();
    let [source, target] = queues(&fake, &mut client, &messages).await;
    assert_eq!(broker.move_messages(source, target, None).await, Ok(Moved { messages: 2, stopped: None }));
    assert_eq!(bodies(&broker, target).await, [b"a", b"b"]);
}

#[tokio::test(start_paused = true)]
async fn a_get_without_a_socket_names_the_repair_when_it_gives_up() {
    let (fake, broker) = Fake::start();
    queue_with_lost_messages(&fake, &broker).await;
    fake.damage_bodies("lost", u32::MAX);
    let error = open(&broker, "guest", "/").await.unwrap().get(short("q")).await.unwrap_err();
    assert!(error.to_string().contains("not repaired yet"), "{error}");
}
