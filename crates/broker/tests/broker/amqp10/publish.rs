//! Targets, and the outcomes of published messages.

use std::{sync::Arc, time::Duration};

use amqp10_codec::{Attach, DeliveryTag, Error, Map, Source, Target, TargetKind, Transfer, Value};
use broker_core::ProtocolConnection;
use bytes::Bytes;

use super::{Peer, addressed, data, source, start, symbols, target, with_properties};
use crate::{client::Client, fake::Fake, history::bind, log::Log};

#[tokio::test(start_paused = true)]
async fn a_message_is_accepted_only_when_its_group_has_answered() {
    let (fake, _broker, _client, mut peer) = start().await;
    let link = peer.sender(target("/queues/q")).await;
    fake.hold();
    let id = peer.transfer(link, data("m"), None);
    peer.detach(link, true).await;
    assert!(peer.outcomes.is_empty() && peer.link(link).detach.is_none());
    fake.release();
    peer.sync().await;
    assert_eq!(peer.outcome(id), "accepted");
    assert!(peer.link(link).detach.is_some());
}

#[tokio::test(start_paused = true)]
async fn a_message_of_unknown_fate_is_rejected() {
    let (fake, _broker, _client, mut peer) = start().await;
    let link = peer.sender(target("/queues/q")).await;
    fake.hold();
    let id = peer.transfer(link, data("m"), None);
    fake.fail_held();
    peer.sync().await;
    assert_eq!(peer.outcome(id), "amqp:resource-limit-exceeded");
}

#[tokio::test(start_paused = true)]
async fn an_unroutable_message_is_released_but_a_topic_accepts_it() {
    let (_fake, _broker, _client, mut peer) = start().await;
    let exchange = peer.sender(target("/exchanges/amq.topic/news")).await;
    assert_eq!(peer.publish(exchange, data("m")).await, "released");
    let topic = peer.sender(Target { capabilities: symbols(&["topic"]), ..target("news") }).await;
    assert_eq!(peer.publish(topic, data("m")).await, "accepted");
}

#[tokio::test(start_paused = true)]
async fn a_bad_message_costs_neither_its_link_nor_the_messages_behind_it() {
    let (_fake, _broker, _client, mut peer) = start().await;
    let link = peer.sender(Target::default()).await;
    let as_user = |user: &[u8]| with_properties(&[Value::Null, Value::Binary(user), Value::String(b"/queues/q")], "m");
    let cases = [
        (addressed("/exchanges/none"), "amqp:not-found"),
        (addressed("/queues/none"), "released"),
        (addressed("none"), "amqp:not-found"),
        (addressed("q"), "accepted"),
        (addressed("/nonsense"), "amqp:precondition-failed"),
        (data("no address"), "amqp:precondition-failed"),
        (Bytes::from_static(b"no sections"), "amqp:decode-error"),
        ([data("body first"), addressed("/queues/q")].concat().into(), "amqp:decode-error"),
        (as_user(b"admin"), "amqp:unauthorized-access"),
        (as_user(&[b'a'; 256]), "amqp:unauthorized-access"),
        (as_user(b"guest"), "accepted"),
        (as_user(b""), "accepted"),
    ];
    let ids: Vec<_> = cases.iter().map(|(message, _)| peer.transfer(link, message.clone(), None)).collect();
    peer.sync().await;
    assert_eq!(ids.into_iter().map(|id| peer.outcome(id)).collect::<Vec<_>>(), cases.map(|(_, outcome)| outcome));
    assert_eq!(peer.condition(link), None);
}

#[tokio::test(start_paused = true)]
async fn targets_that_cannot_be_used_cost_only_their_link() {
    let (_fake, _broker, _client, mut peer) = start().await;
    for (address, condition) in [
        ("/queues/none", "amqp:not-found"),
        ("/exchanges/none", "amqp:not-found"),
        ("/exchanges/", "amqp:invalid-field"),
        ("/queues/%zz", "amqp:invalid-field"),
    ] {
        let link = peer.sender(target(address)).await;
        assert_eq!(peer.condition(link).as_deref(), Some(condition), "{address}");
    }
    assert_eq!(peer.error, None);
}

#[tokio::test(start_paused = true)]
async fn a_bare_name_declares_a_durable_queue() {
    let (_fake, broker, _client, mut peer) = start().await;
    let link = peer.sender(target("orders")).await;
    assert_eq!(peer.publish(link, data("m")).await, "accepted");
    assert!(broker.read_metadata().queue(b"/", b"orders").unwrap().durable);
}

#[tokio::test(start_paused = true)]
async fn a_link_ends_when_a_message_finds_its_queue_deleted() {
    let (_fake, _broker, _client, mut peer) = start().await;
    let (link, pair) = (peer.sender(target("/queues/q")).await, peer.management().await);
    peer.ask(pair, "DELETE /queues/q", &[]).await;
    assert_eq!(peer.publish(link, data("m")).await, "None");
    assert_eq!(peer.condition(link).unwrap(), "amqp:resource-deleted");
}

#[tokio::test(start_paused = true)]
async fn an_alarm_withholds_credit_while_consumers_and_management_go_on() {
    let (_fake, broker, mut client, mut peer) = start().await;
    client.publish("", "q", "m");
    broker.set_alarm(Some("low on disk"));
    let link = peer.sender(target("/queues/q")).await;
    assert!(peer.link(link).flow.is_none() && peer.server.wants_input());
    let receiver = peer.receiver(source("/queues/q")).await;
    assert_eq!(peer.bodies(receiver, 1).await, ["m"]);
    let pair = peer.management().await;
    assert_eq!(peer.ask(pair, "DELETE /queues/q/messages", &[]).await.0, 200);
    broker.set_alarm(None);
    peer.sync().await;
    assert_eq!(peer.publish(link, data("m")).await, "accepted");
}

#[tokio::test(start_paused = true)]
async fn a_dynamic_target_is_a_queue_that_ends_with_its_link() {
    let (_fake, _broker, _client, mut peer) = start().await;
    let link = peer.sender(Target { dynamic: true, ..Target::default() }).await;
    let Some(TargetKind::Node(made)) = peer.link(link).answer.clone().unwrap().target else { panic!() };
    let address = made.address.unwrap();
    assert_eq!(peer.publish(link, data("m")).await, "accepted");
    let receiver = peer.receiver(source(&address)).await;
    assert_eq!(peer.bodies(receiver, 1).await, ["m"]);
    peer.detach(link, true).await;
    assert_eq!(peer.condition(receiver).unwrap(), "amqp:resource-deleted");
}

#[tokio::test(start_paused = true)]
async fn a_source_without_the_outcome_rejected_is_detached_instead() {
    let (_fake, _broker, _client, mut peer) = start().await;
    let source = Some(Source { outcomes: symbols(&["amqp:accepted:list"]), ..Source::default() });
    let link = peer.attach(Attach { source, target: Some(Target::default().into()), ..Attach::default() }).await;
    peer.publish(link, addressed("/exchanges/none")).await;
    assert!(peer.outcomes.is_empty());
    assert_eq!(peer.condition(link).unwrap(), "amqp:not-found");
}

#[tokio::test(start_paused = true)]
async fn a_temporary_topic_takes_any_publisher_and_its_owner_as_subscriber_until_its_link_ends() {
    let (_fake, broker, _client, mut peer) = start().await;
    let capabilities = symbols(&["temporary-topic"]);
    let owner = peer.sender(Target { dynamic: true, capabilities, ..Target::default() }).await;
    let made = peer.link(owner).answer.clone().unwrap().target.unwrap();
    let TargetKind::Node(topic) = made else { panic!() };
    let topic = Target { dynamic: false, ..topic };
    let (link, subscriber) =
        (peer.sender(topic.clone()).await, peer.receiver(source(topic.address.as_ref().unwrap())).await);
    peer.publish(link, data("m")).await;
    assert_eq!(peer.bodies(subscriber, 1).await, ["m"]);
    let (mut other, subscription) = (Peer::connect(&broker).await, source(topic.address.as_ref().unwrap()));
    let stranger = other.receiver(subscription.clone()).await;
    assert_eq!(other.condition(stranger).unwrap(), "amqp:resource-locked");
    let named = |name: &str| Source { capabilities: symbols(&["topic"]), ..source(name) };
    let by_name = other.receiver(named(topic.address.as_ref().unwrap().rsplit('/').next().unwrap())).await;
    assert_eq!(other.condition(by_name).unwrap(), "amqp:unauthorized-access");
    let by_wildcard = other.receiver(named("#")).await;
    assert_eq!(peer.publish(link, data("m")).await, "accepted");
    assert!(other.bodies(by_wildcard, 1).await.is_empty());
    peer.detach(owner, true).await;
    for late in [peer.sender(topic).await, peer.receiver(subscription).await] {
        assert_eq!(peer.condition(late).unwrap(), "amqp:not-found");
    }
}

#[tokio::test(start_paused = true)]
async fn credit_that_is_left_under_an_alarm_buys_16_mib_and_the_socket_is_still_read() {
    let (_fake, broker, _client, mut peer) = start().await;
    let link = peer.sender(target("/queues/q")).await;
    let large = data(&"m".repeat(100_000));
    // After some small messages the link has a large credit.
    for _ in 0..8 {
        peer.publish(link, data("small")).await;
    }
    broker.set_alarm(Some("low on disk"));
    peer.sync().await;
    let ids: Vec<_> = (0..170).map(|_| peer.transfer(link, large.clone(), None)).collect();
    peer.sync().await;
    assert_eq!([peer.outcome(ids[167]), peer.outcome(ids[168])], ["accepted", "amqp:resource-limit-exceeded"]);
    assert!(peer.server.wants_input());
}

#[tokio::test(start_paused = true)]
async fn a_routing_error_of_the_anonymous_terminus_names_its_delivery() {
    let (_fake, _broker, _client, mut peer) = start().await;
    let cases = [("none", "amqp:not-found"), ("/exchanges/none", "amqp:not-found"), ("/", "amqp:precondition-failed")];
    for ((to, expected), settled) in cases.into_iter().flat_map(|case| [(case, false), (case, true)]) {
        let source = Some(Source { outcomes: symbols(&["amqp:accepted:list"]), ..Source::default() });
        let handle = peer.attach(Attach { source, target: Some(Target::default().into()), ..Attach::default() }).await;
        let (delivery_tag, settled) = (DeliveryTag::new(b"mine"), Some(settled));
        peer.transfer_as(Transfer { handle, delivery_tag, settled, ..Transfer::default() }, addressed(to));
        peer.sync().await;
        assert_eq!(peer.condition(handle).unwrap(), expected, "{to}");
        let Error { info, .. } = peer.link(handle).detach.clone().unwrap().error.unwrap();
        assert_eq!(info.get("delivery-tag"), Some(Value::Binary(b"mine")), "{to}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_dynamic_node_is_answered_with_its_actual_properties() {
    let (_fake, _broker, _client, mut peer) = start().await;
    let policy = |code: &'static [u8]| Map::of_symbols([("lifetime-policy", Value::read(&mut &*code).unwrap())]);
    let wanted = |dynamic_node_properties| Target { dynamic: true, dynamic_node_properties, ..Target::default() };
    let link = peer.sender(wanted(policy(b"\x00\x53\x2c\x45"))).await;
    let Some(TargetKind::Node(made)) = peer.link(link).answer.clone().unwrap().target else { panic!() };
    assert_eq!(made.dynamic_node_properties, policy(b"\x00\x53\x2b\x45"));
    for key in ["lifetime-policy", "supported-dist-modes"] {
        let dynamic_node_properties = Map::of_symbols([(key, Value::Uint(0))]);
        let sender = peer.sender(wanted(dynamic_node_properties.clone())).await;
        let receiver = peer.receiver(Source { dynamic: true, dynamic_node_properties, ..Source::default() }).await;
        assert_eq!([sender, receiver].map(|link| peer.condition(link).unwrap()), ["amqp:invalid-field"; 2]);
    }
}

#[tokio::test(start_paused = true)]
async fn routing_keys_that_do_not_fit_the_memory_are_refused() {
    let (_fake, broker, _client, mut peer) = start().await;
    broker.watch_memory(|| Some(broker_core::MemoryUse { used: 97 << 20, limit: 100 << 20 }));
    let link = peer.sender(target("/queues/q")).await;
    for (count, outcome) in [(40_000_u32, "accepted"), (60_000, "amqp:not-allowed")] {
        let [map_size, array_size, items] = [count + 20, count + 5, count].map(u32::to_be_bytes);
        let keys = vec![0; count.try_into().unwrap()];
        let parts: [&[u8]; 8] = [
            b"\0\x53\x72\xd1",
            &map_size,
            b"\0\0\0\x02\xa3\x04x-cc\xf0",
            &array_size,
            &items,
            b"\xa1",
            &keys,
            &data("m"),
        ];
        assert_eq!(peer.publish(link, parts.concat().into()).await, outcome);
    }
}

/// Returns 20 links to an exchange with the queues `a`, `b` and `c`. One message is all that may be in flight.
async fn links_with_little_room() -> (Arc<Fake>, Client, Peer, Vec<u32>) {
    let (fake, broker) = Fake::start_with(|config| config.in_flight_bytes_max = 100);
    let mut client = Client::connect(&broker).await;
    for queue in ["a", "b", "c"] {
        client.declare(queue).await;
        bind(&mut client, "amq.fanout", queue, "").await;
    }
    let mut peer = Peer::connect(&broker).await;
    let mut links = Vec::new();
    for _ in 0..20 {
        links.push(peer.sender(target("/exchanges/amq.fanout")).await);
    }
    (fake, client, peer, links)
}

#[tokio::test(start_paused = true)]
async fn links_that_wait_for_room_when_their_connection_closes_lose_no_message() {
    let (fake, mut client, mut peer, links) = links_with_little_room().await;
    // On a node, a link has ended before its group answers.
    fake.hold();
    peer.transfer_and_close(&links, &data("m"));
    let mailbox = Arc::clone(peer.server.client().mailbox());
    while !peer.server.is_finished() {
        tokio::time::timeout(Duration::from_secs(60), mailbox.arrived()).await.expect("no mail wakes the links");
        peer.server.on_mail();
        peer.server.flush(peer.now);
    }
    fake.release();
    assert_eq!(client.declare("c").await.message_count, 20);
}

#[tokio::test(start_paused = true)]
async fn messages_that_wait_for_room_when_their_task_ends_are_logged() {
    let (fake, _client, mut peer, links) = links_with_little_room().await;
    fake.hold();
    peer.transfer_and_close(&[links[0]; 5], &data("m"));
    let (log, _guard) = Log::start();
    drop(peer);
    let lines = log.lines();
    assert!(
        lines.iter().any(|line| line.contains("dropped unconfirmed messages") && line.contains("count=4")),
        "{lines:?}"
    );
}
