//! `basic.qos`.

use amqp_codec::{
    BasicProperties,
    methods::{Method, basic},
};

use crate::{
    client::{Client, consume, short},
    fake::Fake,
};

async fn with_messages(client: &mut Client, queue: &str, count: usize) {
    client.declare(queue).await;
    for _ in 0..count {
        client.batch_publish("", queue, "m");
    }
    client.work();
}

async fn deliveries(client: &mut Client) -> usize {
    let heard = client.heard_so_far().await;
    heard.iter().filter(|heard| matches!(heard.method, Method::BasicDeliver(_))).count()
}

#[tokio::test(start_paused = true)]
async fn the_prefetch_holds_for_each_later_consumer() {
    let (_fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    with_messages(&mut client, "q", 20).await;
    client.qos(3, false).await;
    client.send(1, consume("q", "c"));
    client.expect::<basic::ConsumeOk>().await;
    assert_eq!(deliveries(&mut client).await, 3);
    client.qos(5, false).await;
    client.send(1, consume("q", "d"));
    client.expect::<basic::ConsumeOk>().await;
    assert_eq!(deliveries(&mut client).await, 5);
    client.ack(2, true);
    assert_eq!(deliveries(&mut client).await, 2);
}

#[tokio::test(start_paused = true)]
async fn a_global_prefetch_is_shared_by_all_consumers_of_the_channel() {
    let (_fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    with_messages(&mut client, "a", 10).await;
    with_messages(&mut client, "b", 10).await;
    client.qos(4, true).await;
    for queue in ["a", "b"] {
        client.send(1, consume(queue, queue));
    }
    assert_eq!(deliveries(&mut client).await, 4);
    for tag in 1..=16 {
        client.ack(tag, false);
        assert_eq!(deliveries(&mut client).await, 1, "each ack makes room for one");
    }
    for tag in 17..=20 {
        client.ack(tag, false);
        assert_eq!(deliveries(&mut client).await, 0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_raised_global_prefetch_brings_more_to_consumers_that_are_there() {
    let (_fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    with_messages(&mut client, "q", 300).await;
    client.qos(1, true).await;
    client.consume("q", "c").await;
    assert_eq!(deliveries(&mut client).await, 1);
    for (prefetch, more) in [(3, 2), (4, 1), (100, 96), (101, 1), (0, 199)] {
        client.qos(prefetch, true).await;
        assert_eq!(deliveries(&mut client).await, more, "raised to {prefetch}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_lowered_global_prefetch_brings_no_more_until_the_client_holds_less() {
    let (_fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    with_messages(&mut client, "q", 20).await;
    client.qos(4, true).await;
    client.consume("q", "c").await;
    assert_eq!(deliveries(&mut client).await, 4);
    client.qos(2, true).await;
    for (tag, more) in [(1, 0), (2, 0), (3, 1), (4, 1)] {
        client.ack(tag, false);
        assert_eq!(deliveries(&mut client).await, more, "after the ack of {tag}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_queue_gives_a_consumer_no_more_than_the_global_prefetch_of_the_moment() {
    let (_fake, broker) = Fake::start();
    let mut busy = Client::connect(&broker).await;
    let mut idle = Client::connect(&broker).await;
    busy.declare("q").await;
    busy.qos(1, true).await;
    busy.consume("q", "busy").await;
    busy.qos(3, true).await;
    busy.qos(2, true).await;
    with_messages(&mut busy, "q", 10).await;
    assert_eq!(deliveries(&mut busy).await, 2);
    idle.consume("q", "idle").await;
    // One was granted before the limit was lowered, and waits for the client that may not have it yet.
    assert_eq!(deliveries(&mut idle).await, 7);
}

#[tokio::test(start_paused = true)]
async fn a_global_prefetch_holds_for_a_consumer_that_had_none() {
    let (_fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    client.declare("q").await;
    client.consume("q", "c").await;
    client.qos(1, true).await;
    with_messages(&mut client, "q", 3).await;
    for tag in 1..=3 {
        assert_eq!(deliveries(&mut client).await, 1);
        client.ack(tag, false);
    }
}

#[tokio::test(start_paused = true)]
async fn what_needs_no_ack_waits_for_a_place_in_the_global_prefetch_and_takes_none() {
    let (_fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    with_messages(&mut client, "a", 2).await;
    with_messages(&mut client, "b", 5).await;
    client.qos(1, true).await;
    client.consume("a", "held").await;
    assert_eq!(deliveries(&mut client).await, 1);
    client.send(1, basic::Consume { no_ack: true, ..consume("b", "free") });
    client.expect::<basic::ConsumeOk>().await;
    assert_eq!(deliveries(&mut client).await, 0);
    client.qos(2, true).await;
    assert_eq!(deliveries(&mut client).await, 6);
}

#[tokio::test(start_paused = true)]
async fn replies_come_to_a_client_that_holds_as_much_as_it_may() {
    let (_fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    with_messages(&mut client, "q", 2).await;
    client.qos(1, true).await;
    client.send(1, basic::Consume { no_ack: true, ..consume("amq.rabbitmq.reply-to", "replies") });
    client.expect::<basic::ConsumeOk>().await;
    client.consume("q", "c").await;
    assert_eq!(deliveries(&mut client).await, 1);
    let reply_to = BasicProperties { reply_to: Some(short("amq.rabbitmq.reply-to")), ..BasicProperties::default() };
    client.declare("requests").await;
    client.publish_with("", "requests", false, &reply_to, "?");
    client.send(1, basic::Get { queue: short("requests"), no_ack: true });
    let request = client.hear().await;
    let address = request.properties.reply_to.expect("the request says where its reply goes");
    client.publish("", address.as_str().unwrap(), "!");
    assert_eq!(client.expect_delivery().await.1, "!");
}

/// kombu takes us for a broker that follows the specification, since we are not RabbitMQ.
#[tokio::test(start_paused = true)]
async fn a_prefetch_that_celery_raises_is_that_of_its_channel() {
    let (_fake, broker) = Fake::start();
    let mut client = Client::connect_as(&broker, &[("product", "py-amqp")]).await;
    with_messages(&mut client, "a", 20).await;
    with_messages(&mut client, "b", 20).await;
    client.qos(4, false).await;
    for queue in ["a", "b"] {
        client.send(1, consume(queue, queue));
    }
    assert_eq!(deliveries(&mut client).await, 8, "each has its own");
    client.qos(9, false).await;
    assert_eq!(deliveries(&mut client).await, 1, "a change is meant for the channel");
    let ready = client.declare("a").await.message_count + client.declare("b").await.message_count;
    assert_eq!(ready, 30, "only one more is assigned to the channel");
    client.qos(8, false).await;
    client.ack(1, false);
    assert_eq!(deliveries(&mut client).await, 0);
    client.ack(2, false);
    assert_eq!(deliveries(&mut client).await, 1);
}

#[tokio::test(start_paused = true)]
async fn what_a_global_prefetch_keeps_back_returns_uncounted_when_the_channel_ends() {
    let (_fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    with_messages(&mut client, "a", 1).await;
    with_messages(&mut client, "b", 1).await;
    client.qos(1, true).await;
    client.send(1, consume("a", "a"));
    client.send(1, consume("b", "b"));
    assert_eq!(deliveries(&mut client).await, 1);
    client.open_channel(2).await;
    client.send(1, amqp_codec::methods::channel::Close { reply_code: 200, ..Default::default() });
    client.expect::<amqp_codec::methods::channel::CloseOk>().await;
    client.send(2, basic::Get { queue: short("b"), no_ack: true });
    let heard = client.hear().await;
    assert!(matches!(heard.method, Method::BasicGetOk(_)));
    assert_eq!(heard.properties.headers, None, "a delivery that the client never saw has not failed");
}

#[tokio::test(start_paused = true)]
async fn a_reply_without_an_ack_passes_the_limit_that_celery_has_changed() {
    let (_fake, broker) = Fake::start();
    let mut client = Client::connect_as(&broker, &[("product", "py-amqp")]).await;
    with_messages(&mut client, "tasks", 5).await;
    client.qos(1, false).await;
    client.send(1, consume("tasks", "tasks"));
    assert_eq!(deliveries(&mut client).await, 1);
    client.qos(2, false).await;
    assert_eq!(deliveries(&mut client).await, 1);
    with_messages(&mut client, "replies", 1).await;
    client.send(1, basic::Consume { no_ack: true, ..consume("replies", "replies") });
    assert_eq!(deliveries(&mut client).await, 1);
}
