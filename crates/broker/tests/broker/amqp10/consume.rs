//! Sources, and the outcomes of delivered messages.

use amqp10_codec::{Attach, Map, Modified, Outcome, ReceiverSettleMode, Role, Source, Value};
use broker_core::ProtocolConnection;
use bytes::BytesMut;
use message::amqp10::{SectionKind, put, put_map, put_section};

use super::{Peer, data, filter, numbered, ready, selector, source, start, target, with_properties};

fn annotated(name: &str) -> Outcome {
    let message_annotations = Map::of_symbols([(name, Value::String(b"busy"))]);
    Modified { delivery_failed: true, undeliverable_here: false, message_annotations }.into()
}

fn with_view(view: &str) -> Attach {
    let properties = Map::of_symbols([("x-sender-identity", Value::String(view.as_bytes()))]);
    Attach { role: Role::Receiver, source: Some(source("/queues/q")), properties, ..Attach::default() }
}

#[tokio::test(start_paused = true)]
async fn only_a_failed_delivery_and_a_lost_connection_count() {
    let (_fake, broker, mut client, mut peer) = start().await;
    client.publish("", "q", "m");
    let link = peer.receiver(source("/queues/q")).await;
    let mut seen = Vec::new();
    for outcome in [Outcome::RELEASED, Modified { delivery_failed: true, ..Modified::default() }.into()] {
        let message = peer.receive(link, 1).await.remove(0);
        seen.push(message.acquisition());
        peer.settle(&message, outcome, true);
    }
    seen.push(peer.receive(link, 1).await[0].acquisition());
    peer.detach(link, true).await;
    let link = peer.receiver(source("/queues/q")).await;
    seen.push(peer.receive(link, 1).await[0].acquisition());
    peer.server.disconnect();
    peer.sync().await;
    let mut other = Peer::connect(&broker).await;
    let link = other.receiver(source("/queues/q")).await;
    seen.push(other.receive(link, 1).await[0].acquisition());
    assert_eq!(seen, [(true, 0), (false, 0), (false, 1), (false, 1), (false, 2)]);
}

#[tokio::test(start_paused = true)]
async fn annotations_stay_with_a_message_of_either_format_and_show_in_its_sender() {
    let (_fake, _broker, mut client, mut peer) = start().await;
    client.publish("", "q", "old");
    let sender = peer.sender(target("/queues/q")).await;
    peer.publish(sender, data("new")).await;
    let link = peer.attach(with_view("headers")).await;
    for message in peer.receive(link, 2).await {
        peer.settle(&message, annotated("x-opt-why"), true);
    }
    let again = peer.receive(link, 2).await;
    assert_eq!([again[0].body(), again[1].body()], ["old", "new"]);
    for message in again {
        assert_eq!(message.annotation("x-opt-why"), Some(Value::String(b"busy")));
        assert_eq!(message.annotation("x-sender-hop"), Some(Value::String(b"modified/q")));
        assert_eq!(message.acquisition(), (false, 1));
    }
}

#[tokio::test(start_paused = true)]
async fn a_message_that_is_returned_with_a_time_waits_and_another_value_is_refused() {
    for (time, is_time) in [(Value::Timestamp(i64::MAX), true), (Value::String(b"soon"), false)] {
        let (_fake, _broker, mut client, mut peer) = start().await;
        client.publish("", "q", "m");
        let link = peer.receiver(source("/queues/q")).await;
        let message = peer.receive(link, 1).await.remove(0);
        let message_annotations = Map::of_symbols([("x-opt-delivery-time", time)]);
        peer.settle(&message, Outcome::from(Modified { message_annotations, ..Modified::default() }), true);
        peer.sync().await;
        assert_eq!(peer.condition(link).is_none(), is_time);
        assert_eq!(ready(&mut client).await, u32::from(!is_time));
    }
}

#[tokio::test(start_paused = true)]
async fn a_reserved_annotation_ends_the_link_and_keeps_the_message() {
    let (_fake, _broker, mut client, mut peer) = start().await;
    client.publish("", "q", "m");
    for name in ["why", "x-cc", "x-opt-deaths", "X-Sender", "x-sender", "x-first-death-queue"] {
        let link = peer.receiver(source("/queues/q")).await;
        let message = peer.receive(link, 1).await.remove(0);
        peer.settle(&message, annotated(name), true);
        peer.sync().await;
        assert_eq!(peer.condition(link).as_deref(), Some("amqp:invalid-field"), "{name}");
    }
    assert_eq!(ready(&mut client).await, 1);
}

#[tokio::test(start_paused = true)]
async fn in_the_mode_second_the_server_settles_when_the_queue_has() {
    let (fake, _broker, mut client, mut peer) = start().await;
    ["0", "1"].into_iter().for_each(|body| client.publish("", "q", body));
    let (role, rcv_settle_mode) = (Role::Receiver, ReceiverSettleMode::Second);
    let link =
        peer.attach(Attach { role, rcv_settle_mode, source: Some(source("/queues/q")), ..Attach::default() }).await;
    let messages = peer.receive(link, 2).await;
    fake.hold();
    messages.iter().for_each(|message| peer.settle(message, Outcome::ACCEPTED, false));
    peer.sync().await;
    assert!(peer.settled.is_empty());
    fake.release();
    peer.detach(link, true).await;
    assert_eq!(peer.settled, [messages[0].id, messages[1].id]);
    assert_eq!(ready(&mut client).await, 0);
}

#[tokio::test(start_paused = true)]
async fn a_view_replaces_forged_senders_and_leaves_the_bare_message_alone() {
    let (_fake, _broker, _client, mut peer) = start().await;
    let bare =
        with_properties(&[Value::Uuid([1; 16]), Value::Null, Value::String(b"to"), Value::String(b"subject")], "m");
    let mut forged = BytesMut::new();
    put_map(put_section(&mut forged, SectionKind::MessageAnnotations), 2, |out| {
        for name in ["x-sender", "X-Sender-Cert"] {
            put(out, Value::Symbol(name.as_bytes()));
            put(out, Value::String(b"admin"));
        }
    });
    let sender = peer.sender(target("/queues/q")).await;
    peer.publish(sender, [&forged[..], &bare[..]].concat().into()).await;
    let link = peer.attach(with_view("signed")).await;
    let message = peer.receive(link, 1).await.remove(0);
    assert!(message.bytes.ends_with(&bare));
    assert_eq!(message.annotation("x-sender"), Some(Value::String(b"guest")));
    assert_eq!(message.annotation("X-Sender-Cert"), None);
    assert!(message.annotation("x-sender-signature").is_some());
}

#[tokio::test(start_paused = true)]
async fn a_browser_reads_all_pages_and_leaves_the_queue_alone() {
    let (_fake, _broker, mut client, mut peer) = start().await;
    let sender = peer.sender(target("/queues/q")).await;
    for n in 0..150 {
        peer.transfer(sender, numbered(n), None);
    }
    let browsing = Source { distribution_mode: Some("copy".into()), ..source("/queues/q") };
    let all = peer.receiver(browsing.clone()).await;
    assert_eq!(peer.bodies(all, 1000).await, (0..150).map(|n| n.to_string()).collect::<Vec<_>>());
    let some = peer.receiver(Source { filter: selector("n IN ('x') OR n >= 148"), ..browsing }).await;
    peer.flow(some, 10, true, false);
    assert_eq!(peer.take(some).await.len(), 2);
    assert_eq!(peer.link(some).flow.as_ref().unwrap().link_credit, Some(0));
    assert_eq!(ready(&mut client).await, 150);
}

#[tokio::test(start_paused = true)]
async fn a_queue_keeps_the_messages_that_a_selector_skips() {
    let (_fake, _broker, mut client, mut peer) = start().await;
    let sender = peer.sender(target("/queues/q")).await;
    for n in 0..3 {
        peer.transfer(sender, numbered(n), None);
    }
    let link = peer.receiver(Source { filter: selector("n = 1"), ..source("/queues/q") }).await;
    assert_eq!(peer.bodies(link, 10).await, ["1"]);
    assert_eq!(ready(&mut client).await, 2);
}

#[tokio::test(start_paused = true)]
async fn a_filter_that_cannot_be_applied_refuses_the_link() {
    let (_fake, _broker, _client, mut peer) = start().await;
    for (filter, condition) in [
        (selector("n = "), "amqp:invalid-field"),
        (filter("amqp:sql-filter", Value::String(b"n = 1")), "amqp:not-implemented"),
        (filter("rabbitmq:stream-offset-spec", Value::String(b"first")), "amqp:not-implemented"),
        (filter("example:unknown", Value::Bool(true)), "amqp:not-implemented"),
    ] {
        let link = peer.receiver(Source { filter, ..source("/queues/q") }).await;
        assert_eq!(peer.condition(link).as_deref(), Some(condition));
    }
}

#[tokio::test(start_paused = true)]
async fn a_message_that_is_too_large_for_a_link_stays_in_its_queue() {
    let (_fake, _broker, mut client, mut peer) = start().await;
    ["0", "1"].into_iter().for_each(|body| client.publish("", "q", body));
    let small =
        Attach { role: Role::Receiver, source: Some(source("/queues/q")), max_message_size: 10, ..Attach::default() };
    let link = peer.attach(small).await;
    assert!(peer.receive(link, 2).await.is_empty());
    assert_eq!(peer.condition(link).unwrap(), "amqp:link:message-size-exceeded");
    let other = peer.receiver(source("/queues/q")).await;
    assert_eq!(peer.receive(other, 2).await.iter().map(|it| it.acquisition().1).collect::<Vec<_>>(), [0, 0]);
}

#[tokio::test(start_paused = true)]
async fn a_fault_of_the_cluster_closes_the_connection_of_a_consumer() {
    let (fake, _broker, mut client, mut peer) = start().await;
    client.publish("", "q", "m");
    let link = peer.receiver(source("/queues/q")).await;
    let message = peer.receive(link, 1).await.remove(0);
    fake.hold();
    peer.settle(&message, Outcome::ACCEPTED, true);
    fake.fail_held();
    peer.sync().await;
    assert_eq!(peer.error.unwrap().condition, amqp10_codec::condition::CONNECTION_FORCED);
}
