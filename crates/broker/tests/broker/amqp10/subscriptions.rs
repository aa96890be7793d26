//! Topics of JMS: plain, durable and shared subscriptions.

use amqp10_codec::{Attach, Durability, ExpiryPolicy, Role, Source, Target, Value};

use super::{Peer, filter, numbered, selector, source, start, symbols, target};

fn topic() -> Source {
    Source { capabilities: symbols(&["topic"]), ..source("news") }
}

fn durable(selected: &str) -> Source {
    Source {
        durable: Durability::UnsettledState,
        expiry_policy: ExpiryPolicy::Never,
        filter: selector(selected),
        ..topic()
    }
}

async fn publish(peer: &mut Peer, numbers: std::ops::Range<i32>) {
    let link = peer.sender(Target { capabilities: symbols(&["topic"]), ..target("news") }).await;
    for n in numbers {
        assert_eq!(peer.publish(link, numbered(n)).await, "accepted");
    }
}

#[tokio::test(start_paused = true)]
async fn skipped_messages_use_no_credit_and_do_not_end_a_drain() {
    let (_fake, broker, _client, mut peer) = start().await;
    let link = peer.receiver(Source { filter: selector("n > 2"), ..topic() }).await;
    publish(&mut peer, 0..5).await;
    peer.flow(link, 1, true, false);
    assert_eq!(peer.take(link).await[0].body(), "3");
    assert_eq!(peer.bodies(link, 5).await, ["4"]);
    peer.detach(link, true).await;
    assert_eq!(broker.read_metadata().bindings(b"/").count(), 0);
}

#[tokio::test(start_paused = true)]
async fn no_local_skips_the_messages_of_the_own_connection() {
    let (_fake, broker, _client, mut peer) = start().await;
    let no_local = filter("apache.org:no-local-filter:list", Value::String(b""));
    let link = peer.receiver(Source { filter: no_local, ..topic() }).await;
    publish(&mut peer, 0..1).await;
    publish(&mut Peer::connect(&broker).await, 1..2).await;
    assert_eq!(peer.bodies(link, 5).await, ["1"]);
}

#[tokio::test(start_paused = true)]
async fn a_durable_subscription_lasts_until_it_is_closed_or_changed() {
    let (_fake, _broker, _client, mut peer) = start().await;
    let link = peer.named_receiver("s", durable("n > 0")).await;
    peer.detach(link, false).await;
    publish(&mut peer, 0..2).await;
    let link = peer.named_receiver("s", durable("n > 0")).await;
    assert_eq!(peer.bodies(link, 5).await, ["1"]);
    peer.detach(link, false).await;
    let changed = peer.named_receiver("s", durable("n >= 0")).await;
    assert!(peer.bodies(changed, 5).await.is_empty());
    peer.detach(changed, false).await;
    let unsubscribe = Attach { name: "s".to_owned(), role: Role::Receiver, ..Attach::default() };
    let found = peer.attach(unsubscribe.clone()).await;
    assert_eq!(peer.link(found).answer.clone().unwrap().source.unwrap().address.unwrap(), "news");
    peer.detach(found, true).await;
    let gone = peer.attach(unsubscribe).await;
    assert_eq!(peer.condition(gone).unwrap(), "amqp:not-found");
}

#[tokio::test(start_paused = true)]
async fn the_consumers_of_a_shared_subscription_take_turns() {
    let (_fake, broker, _client, mut peer) = start().await;
    let shared = Source { capabilities: symbols(&["topic", "shared", "global"]), ..topic() };
    let mut other = Peer::log_in(&broker, "guest", "guest", "other").await;
    let one = peer.named_receiver("s|global-volatile1", shared.clone()).await;
    let two = other.named_receiver("s|global-volatile2", shared).await;
    publish(&mut peer, 0..2).await;
    assert_eq!([peer.bodies(one, 1).await, other.bodies(two, 5).await], [["0"], ["1"]]);
    peer.detach(one, true).await;
    assert_eq!(other.take(two).await[0].body(), "0");
    other.detach(two, true).await;
    assert_eq!(broker.read_metadata().bindings(b"/").count(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_refused_subscription_leaves_no_queue() {
    let (_fake, broker, _client, mut peer) = start().await;
    let link = peer.named_receiver("s", Source { address: Some("/exchanges/none/k".to_owned()), ..durable("") }).await;
    assert_eq!(peer.condition(link).unwrap(), "amqp:not-found");
    assert!(broker.read_metadata().queue(b"/", b"subscription.container.s").is_none());
}

#[tokio::test(start_paused = true)]
async fn a_durable_subscriber_does_not_contest_its_own_connection() {
    let (_fake, _broker, _client, mut peer) = start().await;
    let first = peer.named_receiver("s", durable("n >= 0")).await;
    let second = peer.named_receiver("s", durable("n >= 0")).await;
    assert_eq!((peer.condition(first), peer.condition(second).unwrap().as_str()), (None, "amqp:resource-locked"));
}

#[tokio::test(start_paused = true)]
async fn only_a_subscriber_that_does_not_answer_loses_its_subscription() {
    for (answers, seconds, of_first, of_second) in
        [(true, 12, None, Some("amqp:resource-locked")), (false, 11, Some("amqp:link:stolen"), None)]
    {
        let (_fake, broker, _client, mut peer) = start().await;
        peer.answers_echo = answers;
        let first = peer.named_receiver("s", durable("n >= 0")).await;
        publish(&mut peer, 0..1).await;
        assert_eq!(peer.bodies(first, 5).await, ["0"]);
        let mut twin = Peer::connect(&broker).await;
        let second = twin.named_receiver("s", durable("n >= 0")).await;
        for _ in 0..seconds {
            assert!(twin.link(second).answer.is_none());
            for one in [&mut twin, &mut peer] {
                one.now = one.now.plus_ms(1000);
                one.sync().await;
            }
        }
        assert_eq!((peer.condition(first).as_deref(), twin.condition(second).as_deref()), (of_first, of_second));
        if !answers {
            assert_eq!(twin.bodies(second, 5).await, ["0"]);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_declined_message_stays_only_where_another_link_can_get_it() {
    let (_fake, _broker, _client, mut peer) = start().await;
    let declined = amqp10_codec::Modified { undeliverable_here: true, ..Default::default() };
    let shared = Source { capabilities: symbols(&["topic", "shared"]), ..durable("n >= 0") };
    for (name, source, left) in [("own", durable("n >= 0"), 0), ("shared", shared, 1)] {
        let link = peer.named_receiver(name, source.clone()).await;
        publish(&mut peer, 0..1).await;
        let message = peer.receive(link, 1).await.remove(0);
        peer.settle(&message, amqp10_codec::Outcome::from(declined.clone()), true);
        peer.detach(link, false).await;
        let next = peer.named_receiver(name, source).await;
        assert_eq!(peer.bodies(next, 5).await.len(), left, "{name}");
    }
}
