//! The addresses that frameworks use, and the queues that links declare.

use amqp10_codec::{Modified, Outcome, Target};
use protocol_amqp10::{Config, DeliveryLimit};

use super::{Peer, addressed, data, source, start, target};

#[tokio::test]
async fn prefixes_and_qualified_names_reach_their_topics_and_queues() {
    let (_fake, _broker, mut client, mut peer) = start().await;
    client.declare("topic://old").await;
    for (to, from) in [
        ("topic://a", "/topic/a"),
        ("/topic/b", "topic://b"),
        ("topic://bound", "/topic/topic:%2F%2Fbound"),
        ("queue://c", "c"),
        ("x::d", "d"),
        ("topic://y", "y::e"),
        ("topic://old", "/queues/topic%3A%2F%2Fold"),
    ] {
        let (receiver, sender) = (peer.receiver(source(from)).await, peer.sender(target(to)).await);
        assert_eq!(peer.publish(sender, data("m")).await, "accepted");
        assert_eq!(peer.bodies(receiver, 5).await, ["m"], "{to}");
    }
}

#[tokio::test]
async fn an_anonymous_sender_reaches_a_topic_that_has_subscribers_and_no_queue() {
    let (_fake, _broker, _client, mut peer) = start().await;
    let sender = peer.sender(Target::default()).await;
    peer.receiver(source("/topic/#")).await;
    assert_eq!(peer.publish(sender, addressed("news")).await, "amqp:not-found");
    for (name, count) in [("news", 1), ("q", 0)] {
        let subscriber = peer.receiver(source(&format!("/topic/{name}"))).await;
        assert_eq!(peer.publish(sender, addressed(name)).await, "accepted");
        assert_eq!(peer.bodies(subscriber, 5).await.len(), count);
    }
}

#[tokio::test]
async fn a_declared_queue_moves_a_message_beyond_the_configured_limit_to_its_dead_letter_queue() {
    let (_fake, broker, _client, _) = start().await;
    let delivery_limit = Some(DeliveryLimit { redeliveries_max: 2, dead_letter_queue: "{queue}.dlq".to_owned() });
    let config = Config { delivery_limit, ..Config::default() };
    let mut peer = Peer::log_in_with(&broker, config.into(), "guest", "guest", "c").await;
    let (dead, receiver) = (peer.receiver(source("work.dlq")).await, peer.receiver(source("work")).await);
    let sender = peer.sender(target("work")).await;
    peer.publish(sender, data("poison")).await;
    for _ in 0..3 {
        let message = peer.receive(receiver, 1).await.remove(0);
        peer.settle(&message, Outcome::from(Modified { delivery_failed: true, ..Modified::default() }), true);
    }
    assert!(peer.bodies(receiver, 1).await.is_empty());
    assert_eq!(peer.bodies(dead, 1).await, ["poison"]);
    assert!(broker.read_metadata().queue(b"/", b"work.dlq.dlq").is_none());
}
