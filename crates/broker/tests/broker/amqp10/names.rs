//! The addresses that frameworks use, and the queues that links declare.

use amqp10_codec::{Modified, Outcome, Target};
use protocol_amqp10::{Config, DeliveryLimit};

use super::{Peer, addressed, data, source, start, target};

#[tokio::test(start_paused = true)]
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

#[tokio::test(start_paused = true)]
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

#[tokio::test(start_paused = true)]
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

#[tokio::test(start_paused = true)]
async fn two_qualified_names_never_share_a_queue() {
    for has_short_queue in [false, true] {
        let (_fake, broker, mut client, mut peer) = start().await;
        if has_short_queue {
            client.declare("created").await;
        }
        for name in ["orders::created", "invoices::created"] {
            let sender = peer.sender(target(name)).await;
            peer.publish(sender, data(name)).await;
        }
        for name in ["invoices::created", "orders::created"] {
            let receiver = peer.receiver(source(name)).await;
            assert_eq!(peer.bodies(receiver, 5).await, [name]);
        }
        assert_eq!(broker.read_metadata().queue(b"/", b"orders::created").is_none(), has_short_queue);
    }
}

#[tokio::test(start_paused = true)]
async fn a_consumer_binds_the_queue_that_a_sender_has_declared() {
    let (_fake, _broker, _client, mut peer) = start().await;
    peer.sender(target("news::audit")).await;
    let (receiver, sender) = (peer.receiver(source("news::audit")).await, peer.sender(target("topic://news")).await);
    peer.publish(sender, data("m")).await;
    assert_eq!(peer.bodies(receiver, 5).await, ["m"]);
}

#[tokio::test(start_paused = true)]
async fn a_user_with_rights_to_a_prefix_gets_a_queue_with_the_whole_name() {
    let (fake, broker, mut client, _) = start().await;
    client.declare("orders").await;
    let (user, vhost) = (crate::client::short("guest"), crate::client::short("/"));
    let (own, written) = ("^shop::".to_owned(), "^(shop::|amq.default$)".to_owned());
    let permissions = metadata::Permissions { configure: own.clone(), write: written, read: own };
    fake.change(metadata::Command::SetPermissions(metadata::SetPermissions { user, vhost, permissions }));
    let mut peer = Peer::connect(&broker).await;
    let (receiver, sender) = (peer.receiver(source("shop::orders")).await, peer.sender(target("shop::orders")).await);
    assert_eq!(peer.publish(sender, data("m")).await, "accepted");
    assert_eq!(peer.bodies(receiver, 5).await, ["m"]);
}
