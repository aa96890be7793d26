//! MQTT's acknowledgements, while commits are held back or lost.

mod exactly_once;
pub(crate) mod peer;
mod sessions;

use std::{num::NonZeroU16, sync::Arc};

use broker_core::{Broker, ProtocolConnection};
use mqtt_codec::{Ack, AckKind, Connect, Packet, Property, Publish, Qos, Reason, Version};
use protocol_mqtt::Config;

use self::peer::{NOW, Peer, message, persistent, subscribe};
use crate::{client::short, fake::Fake, log::Log};

const VERSIONS: [Version; 2] = [Version::V311, Version::V5];

/// Starts a broker with a persistent client that has subscribed to `a/b`.
async fn subscribed(version: Version) -> (Arc<Fake>, Arc<Broker>, Peer) {
    let (fake, broker) = Fake::start();
    let (mut peer, _) = Peer::connect(&broker, Config::default(), persistent(version)).await;
    let answers = peer.ask(&subscribe("a/b", Qos::ExactlyOnce)).await;
    assert!(matches!(&answers[..], [Packet::SubAck { reasons, .. }] if *reasons == [Reason(2)]), "{answers:?}");
    (fake, broker, peer)
}

fn ack(kind: AckKind, id: u16) -> Packet {
    Packet::Ack(Ack::new(kind, id, Reason::SUCCESS))
}

/// Commits the chunks that are held, and holds the next ones.
fn commit(fake: &Fake) {
    fake.release();
    fake.hold();
}

#[tokio::test(start_paused = true)]
async fn a_publish_is_acknowledged_only_after_its_last_commit() {
    // A retained message, and the packet id at QoS 2, are committed before the message is routed.
    for (qos, retain, commits, answer) in [
        (Qos::AtLeastOnce, false, 1, AckKind::PubAck),
        (Qos::AtLeastOnce, true, 2, AckKind::PubAck),
        (Qos::ExactlyOnce, false, 2, AckKind::PubRec),
        (Qos::ExactlyOnce, true, 2, AckKind::PubRec),
    ] {
        for version in VERSIONS {
            let (fake, _broker, mut peer) = subscribed(version).await;
            fake.hold();
            peer.send(&Packet::Publish(Publish { retain, ..message(qos, "m") }));
            for _ in 0..commits {
                assert_eq!(peer.take().await, [], "{qos:?}, retained: {retain}");
                commit(&fake);
            }
            assert!(peer.take().await.contains(&ack(answer, 1)), "{qos:?}, retained: {retain}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_answer_to_an_unroutable_publish_waits_for_earlier_ones() {
    let (fake, _broker, mut peer) = subscribed(Version::V311).await;
    fake.hold();
    peer.send(&Packet::Publish(message(Qos::AtLeastOnce, "m")));
    let unroutable = Publish { id: 2, topic: "other".into(), ..message(Qos::AtLeastOnce, "m") };
    assert_eq!(peer.ask(&Packet::Publish(unroutable)).await, []);
    fake.release();
    let mut answers = peer.take().await;
    answers.retain(|packet| matches!(packet, Packet::Ack(_)));
    assert_eq!(answers, [ack(AckKind::PubAck, 1), ack(AckKind::PubAck, 2)]);
}

#[tokio::test(start_paused = true)]
async fn a_publish_without_a_majority_gets_an_error_code_or_ends_the_connection() {
    for version in VERSIONS {
        let (fake, _broker, mut peer) = subscribed(version).await;
        fake.hold();
        assert_eq!(peer.ask(&Packet::Publish(message(Qos::AtLeastOnce, "m"))).await, []);
        fake.fail_held();
        match (version, &peer.take().await[..]) {
            // DISCONNECT follows because the client also consumes from that group.
            (Version::V5, [Packet::Ack(answer), Packet::Disconnect { .. }]) => assert!(answer.reason.is_failure()),
            (Version::V311, []) => assert!(peer.server.is_closed()),
            other => panic!("{other:?}"),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_subscriber_gets_pings_answered_while_a_retained_message_is_repaired_and_then_that_message() {
    let (fake, _broker, mut peer) = subscribed(Version::V311).await;
    peer.ask(&Packet::Publish(Publish { retain: true, topic: "kept".into(), ..message(Qos::AtLeastOnce, "m") })).await;
    fake.damage_bodies("m", 1);
    assert!(matches!(peer.ask(&subscribe("kept", Qos::AtMostOnce)).await[..], [Packet::SubAck { .. }]));
    assert_eq!(peer.ask(&Packet::PingReq).await, [Packet::PingResp]);
    assert_eq!(peer.server.next_timeout(), Some(NOW.plus_ms(1000)));
    peer.server.on_timeout(NOW.plus_ms(1000));
    assert!(matches!(&peer.take().await[..], [Packet::Publish(retained)] if retained.payload == "m"));
}

#[tokio::test(start_paused = true)]
async fn a_connect_waits_for_the_last_packets_of_a_client_that_has_left() {
    let (fake, broker, _) = subscribed(Version::V5).await;
    let config = Config::default();
    let (mut old, _) = Peer::connect(&broker, config.clone(), persistent(Version::V5)).await;
    fake.hold_metadata();
    old.send(&subscribe("new", Qos::AtLeastOnce));
    old.hang_up().await;
    let mut next = Peer::open(&broker, config, Connect { client_id: "next".into(), ..persistent(Version::V5) });
    fake.clear_log();
    let publish = Publish { topic: "new".into(), ..message(Qos::AtLeastOnce, "m") };
    assert_eq!(next.ask(&Packet::Publish(publish)).await, []);
    assert!(fake.log().is_empty());
    fake.release_metadata();
    old.take().await;
    drop(old);
    assert_eq!(next.take().await.last(), Some(&ack(AckKind::PubAck, 1)));
}

#[tokio::test(start_paused = true)]
async fn the_keep_alive_is_limited_only_where_connack_can_announce_it() {
    for (version, limit_s, keep_alive_s, announced_s, timeout_ms) in [
        (Version::V5, 60, 0, Some(60), Some(90_000)),
        (Version::V5, 60, 1, None, Some(1500)),
        (Version::V5, 60, 60, None, Some(90_000)),
        (Version::V5, 60, 61, Some(60), Some(90_000)),
        (Version::V5, 0, 0, None, None),
        (Version::V5, 0, u16::MAX, None, Some(98_302_500)),
        (Version::V311, 60, 0, None, None),
        (Version::V311, 60, 120, None, Some(180_000)),
    ] {
        let (_fake, broker) = Fake::start();
        let config = Config { keep_alive_s_max: NonZeroU16::new(limit_s), ..Config::default() };
        let (mut peer, answers) = Peer::connect(&broker, config, Connect { keep_alive_s, ..persistent(version) }).await;
        let [Packet::ConnAck { reason: Reason::SUCCESS, properties, .. }] = &answers[..] else { panic!("{answers:?}") };
        let deadline = timeout_ms.map(|ms| NOW.plus_ms(ms));
        assert_eq!(
            (properties.number(Property::ServerKeepAlive), peer.server.next_timeout()),
            (announced_s, deadline),
            "{version:?} asks for {keep_alive_s} s with a limit of {limit_s} s"
        );
        if let Some(deadline) = deadline {
            peer.server.on_timeout(deadline);
            assert!(peer.server.is_closed());
            let (log, _guard) = Log::start();
            peer.server.log_end(None);
            assert_eq!(log.lines().concat().contains("mqtt.keep_alive_s_max"), announced_s.is_some());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_ping_passes_a_blocked_publish_and_an_acknowledgement_takes_it_along() {
    let (_fake, broker, mut peer) = subscribed(Version::V311).await;
    let answers = peer.ask(&Packet::Publish(message(Qos::ExactlyOnce, "m"))).await;
    let id = answers
        .iter()
        .find_map(|packet| if let Packet::Publish(publish) = packet { Some(publish.id) } else { None })
        .unwrap();
    broker.set_alarm(Some("low on memory"));
    peer.take().await;

    let retained = Publish { retain: true, id: 2, topic: "other".into(), ..message(Qos::AtLeastOnce, "m") };
    assert_eq!(peer.ask(&Packet::Publish(retained)).await, []);
    assert!(peer.server.wants_input());
    assert_eq!(peer.ask(&Packet::PingReq).await, [Packet::PingResp]);
    assert_eq!(peer.ask(&ack(AckKind::PubRec, id)).await, [ack(AckKind::PubRel, id), ack(AckKind::PubAck, 2)]);
}

#[tokio::test(start_paused = true)]
async fn large_connects_share_a_budget_and_small_ones_need_none() {
    let (_fake, broker, _peer) = subscribed(Version::V311).await;
    let begin = || {
        let address = "127.0.0.1:1883".parse().unwrap();
        let mut server = protocol_mqtt::MqttConnection::new(&broker, Arc::default(), address, address, NOW);
        server.receive(NOW, &mut b"\x10\x80\x80\x08\0\x04MQTT\x04"[..].into(), false);
        server
    };
    let servers: Vec<_> = (0..40).map(|_| begin()).collect();
    assert_eq!(servers.iter().filter(|server| !server.is_closed()).count(), 32, "128 KiB each");
    let small = Connect { client_id: "small".into(), ..persistent(Version::V311) };
    assert!(!Peer::connect(&broker, Config::default(), small).await.0.server.is_closed());
    drop(servers);
    assert!(!begin().is_closed());
}

#[tokio::test(start_paused = true)]
async fn a_refused_publish_leaves_nothing_in_the_session() {
    let (fake, broker, mut peer) = subscribed(Version::V311).await;
    let permissions = metadata::Permissions { configure: ".*".into(), write: "^mqtt".into(), read: ".*".into() };
    fake.change(metadata::Command::SetPermissions(metadata::SetPermissions {
        user: short("guest"),
        vhost: short("/"),
        permissions,
    }));
    let state = broker.read_metadata().queue(b"/", b"amq.state").unwrap().group;
    let before = broker.groups().stored_bytes(state, None);

    peer.ask(&Packet::Publish(message(Qos::ExactlyOnce, "m"))).await;

    assert!(peer.server.is_closed());
    assert_eq!(broker.groups().stored_bytes(state, None), before);
}

#[tokio::test(start_paused = true)]
async fn a_bridge_gets_the_retain_flag_and_none_of_its_own_messages() {
    for (version, level_at) in [(Version::V31, 10), (Version::V311, 8)] {
        let (_fake, broker, mut other) = subscribed(version).await;
        let mut bytes = bytes::BytesMut::new();
        Packet::Connect(Box::new(Connect { client_id: "bridge".into(), ..persistent(version) }))
            .encode(version, &mut bytes);
        bytes[level_at] |= 0x80;
        let mut bridge = Peer::accepted(&broker, Config::default(), version);
        bridge.server.receive(NOW, &mut bytes, false);
        assert!(matches!(bridge.next_answers().await[..], [Packet::ConnAck { reason: Reason::SUCCESS, .. }]));
        bridge.ask(&subscribe("a/#", Qos::AtLeastOnce)).await;
        assert_eq!(bridge.ask(&Packet::Publish(message(Qos::AtLeastOnce, "own"))).await, [ack(AckKind::PubAck, 1)]);
        other.ask(&Packet::Publish(Publish { retain: true, ..message(Qos::AtLeastOnce, "m") })).await;
        assert!(matches!(&bridge.take().await[..], [Packet::Publish(one)] if one.retain && one.payload == "m"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_session_that_was_stored_with_the_old_default_expiry_is_kept() {
    const DAY_S: u32 = 86_400;
    for (expiry_s_max, is_kept) in [(DAY_S, true), (DAY_S - 1, false)] {
        let (fake, broker) = Fake::start();
        let config = Config { session_expiry_s_max: expiry_s_max, ..Config::default() };
        let (mut peer, _) = Peer::connect(&broker, config, persistent(Version::V311)).await;
        peer.ask(&subscribe("a/b", Qos::AtLeastOnce)).await;
        peer.hang_up().await;
        drop(peer);
        for queue in broker.sessions_of_a_day() {
            assert!(broker.keep_session(queue).await.unwrap());
            // The fake does not pass changed settings on to its groups.
            let group = broker.read_metadata().queue_by_id(queue).unwrap().group;
            let config = replication::queue_config(&broker.read_metadata(), queue);
            let commands = vec![queue::Command::ConfigureQueue { queue, config }];
            broker.groups().submit(group, fake.log()[0].session, u64::MAX, commands, types::Blob::default());
        }
        assert_eq!(broker.sessions_of_a_day(), []);
        (0..3).for_each(|_| fake.pass_ms(u64::from(DAY_S) * 1000));
        let (mut peer, answers) = Peer::connect(&broker, Config::default(), persistent(Version::V311)).await;
        assert!(matches!(answers[..], [Packet::ConnAck { session_present, .. }] if session_present == is_kept));
        let answers = peer.ask(&Packet::Publish(message(Qos::AtMostOnce, "m"))).await;
        assert_eq!(answers.len(), usize::from(is_kept), "{answers:?}");
    }
}
