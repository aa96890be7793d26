//! The addresses that frameworks use.

use amqp10_codec::Target;

use super::{addressed, data, source, start, target};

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
