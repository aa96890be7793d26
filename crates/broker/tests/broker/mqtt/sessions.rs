//! The order of a client id's connections, and what its session keeps.

use std::num::NonZeroU64;

use ::queue::{CancelReason, Cancelled};
use bytes::Bytes;
use mqtt_codec::{Options, Properties, Will};
use replication::Sessions as _;

use super::*;

fn named(id: &'static str) -> Connect {
    Connect { client_id: id.into(), ..persistent(Version::V5) }
}

async fn connect(broker: &Arc<Broker>, connect: Connect) -> Peer {
    Peer::connect(broker, Config::default(), connect).await.0
}

fn payloads(packets: Vec<Packet>) -> Vec<Bytes> {
    let payload = |packet| if let Packet::Publish(publish) = packet { Some(publish.payload) } else { None };
    packets.into_iter().filter_map(payload).collect()
}

#[tokio::test(start_paused = true)]
async fn the_first_connects_of_a_virtual_host_need_no_lease_on_the_metadata() {
    let (fake, broker) = Fake::start();
    fake.lose_lease();
    fake.hold_metadata();
    let mut declarer = Peer::open(&broker, Config::default(), named("declarer"));
    assert_eq!(declarer.take().await, []);
    fake.release_metadata();
    // It finds the state queue in the metadata before the declarer has created it.
    let mut second = Peer::open(&broker, Config::default(), named("second"));
    for peer in [&mut second, &mut declarer] {
        assert!(matches!(peer.next_answers().await[..], [Packet::ConnAck { reason: Reason::SUCCESS, .. }]));
    }
}

#[tokio::test(start_paused = true)]
async fn a_connect_does_not_bring_back_a_state_queue_that_was_deleted_meanwhile() {
    let (fake, broker) = Fake::start();
    drop(connect(&broker, named("first")).await);
    let queue = broker.read_metadata().queue(b"/", b"amq.state").unwrap().id;
    fake.hold();
    let mut peer = Peer::open(&broker, Config::default(), named("second"));
    assert_eq!(peer.take().await, []);
    // The session sends its claim again before it hears of the deletion.
    fake.release_without_answers();
    fake.change(metadata::Command::DeleteQueue { queue });
    fake.clear_log();
    peer.take().await;
    let commands: Vec<_> = fake.log().into_iter().flat_map(|chunk| chunk.commands).collect();
    assert!(matches!(commands[0], ::queue::Command::Attach { .. }), "{commands:?}");
}

#[tokio::test(start_paused = true)]
async fn a_connect_waits_until_the_last_connection_has_read_its_socket() {
    for (disconnects, expected) in [(true, &["last", "next"][..]), (false, &["last", "will", "next"])] {
        let (_fake, broker) = Fake::start();
        let mut watcher = connect(&broker, named("watcher")).await;
        watcher.ask(&subscribe("a/b", Qos::AtMostOnce)).await;
        let will = Will {
            qos: Qos::AtMostOnce,
            retain: false,
            properties: Properties::default(),
            topic: "a/b".into(),
            payload: "will".into(),
        };
        let mut old = connect(&broker, Connect { will: Some(will), ..named("c") }).await;
        let mut new = Peer::open(&broker, Config::default(), named("c"));
        assert_eq!(new.ask(&Packet::Publish(message(Qos::AtMostOnce, "next"))).await, []);
        old.server.on_mail();
        old.send(&Packet::Publish(message(Qos::AtMostOnce, "last")));
        if disconnects {
            old.send(&Packet::Disconnect { reason: Reason::SUCCESS, properties: Properties::default() });
        }
        old.take().await;
        assert!(matches!(new.next_answers().await[..], [Packet::ConnAck { session_present: true, .. }]));
        assert_eq!(payloads(watcher.take().await), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_stuck_connection_loses_its_client_id_to_the_last_connect_five_seconds_after_the_first() {
    let (fake, broker) = Fake::start();
    let mut old = connect(&broker, named("c")).await;
    let mut waiting = Vec::new();
    for _ in 0..2 {
        let mut peer = Peer::open(&broker, Config::default(), named("c"));
        assert_eq!(peer.take().await, []);
        waiting.push(peer);
        fake.pass_ms(2500);
    }
    for (peer, expected) in waiting.iter_mut().zip([Reason::SERVER_UNAVAILABLE, Reason::SUCCESS]) {
        assert!(matches!(peer.next_answers().await[..], [Packet::ConnAck { reason, .. }] if reason == expected));
    }
    assert!(matches!(old.take().await[..], [Packet::Disconnect { reason: Reason::SESSION_TAKEN_OVER, .. }]));
}

#[tokio::test(start_paused = true)]
async fn a_waiting_connect_survives_a_move_of_the_state_queue() {
    let (fake, broker) = Fake::start();
    let mut old = connect(&broker, named("c")).await;
    let mut new = Peer::open(&broker, Config::default(), named("c"));
    assert_eq!(new.take().await, []);
    let queue = types::QueueId(1);
    let (_, consumer) = crate::consume::attached(&fake);
    let missing = Cancelled { consumer, queue, reason: CancelReason::SessionLost { queue } };
    broker.cancelled(missing);
    old.take().await;
    assert!(matches!(new.next_answers().await[..], [Packet::ConnAck { reason: Reason::SUCCESS, .. }]));
    broker.cancelled(missing);
    assert!(matches!(new.take().await[..], [Packet::Disconnect { .. }]));
}

#[tokio::test(start_paused = true)]
async fn filters_beyond_a_quota_take_no_commits() {
    for (tenant, suffix) in crate::quotas::SCOPES {
        let (fake, broker) = Fake::start();
        crate::quotas::set(&fake, tenant, &format!("max-bindings{suffix}"), Some(250));
        let mut peer = connect(&broker, named("c")).await;
        let before = fake.proposed();
        let filters = (0..500).map(|n| (format!("t/{n}").into(), Options::default())).collect();
        let answers = peer.ask(&Packet::Subscribe { id: 1, properties: Properties::default(), filters }).await;
        let [Packet::SubAck { reasons, .. }] = &answers[..] else { panic!("{answers:?}") };
        assert_eq!(*reasons, [[Reason::SUCCESS; 250], [Reason::QUOTA_EXCEEDED; 250]].concat());
        assert_eq!(fake.proposed() - before, 2);
    }
}

#[tokio::test(start_paused = true)]
async fn five_hundred_filters_take_two_commits_and_each_gets_its_own_result() {
    let (fake, broker) = Fake::start();
    let mut peer = connect(&broker, named("c")).await;
    for topic in ["t/7", "t/400"] {
        peer.ask(&Packet::Publish(Publish { retain: true, topic: topic.into(), ..message(Qos::AtLeastOnce, topic) }))
            .await;
    }
    let mut filters: Vec<Bytes> = (0..500).map(|n| format!("t/{n}").into()).collect();
    filters[9] = "#/invalid".into();
    let mut expected = vec![Reason::SUCCESS; 500];
    expected[9] = Reason::TOPIC_FILTER_INVALID;
    let before = fake.proposed();
    let with_options = filters.iter().map(|filter| (filter.clone(), Options::default())).collect();
    let answers =
        peer.ask(&Packet::Subscribe { id: 1, properties: Properties::default(), filters: with_options }).await;
    assert!(matches!(&answers[0], Packet::SubAck { reasons, .. } if *reasons == expected));
    assert_eq!(payloads(answers), ["t/7", "t/400"]);
    assert_eq!(fake.proposed() - before, 2);
    assert_eq!(broker.read_metadata().bindings(b"/").count(), 499);
    peer.ask(&Packet::Unsubscribe { id: 2, properties: Properties::default(), filters }).await;
    assert_eq!(fake.proposed() - before, 3);
    assert_eq!(broker.read_metadata().bindings(b"/").count(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_resumed_session_follows_the_present_settings() {
    let (_fake, broker) = Fake::start();
    for (session_expiry_s_max, most, expires_ms) in [(8, 5, Some(8000)), (60, 9, Some(60_000)), (u32::MAX, 0, None)] {
        let config = Config { session_expiry_s_max, session_messages_max: NonZeroU64::new(most), ..Config::default() };
        let (mut peer, _) = Peer::connect(&broker, config, named("c")).await;
        peer.ask(&subscribe("a/b", Qos::AtLeastOnce)).await;
        peer.hang_up().await;
        let machine = broker.read_metadata();
        let settings = machine.effective_queue(machine.queue(b"/", b"mqtt-subscription-cqos1").unwrap());
        assert_eq!((settings.expires_ms, settings.max_length), (expires_ms, (most > 0).then_some(most)));
    }
}

#[tokio::test(start_paused = true)]
async fn an_offline_session_keeps_its_newest_messages_above_qos_0() {
    for (subscribed, expected) in [(Qos::AtLeastOnce, &["2", "3"][..]), (Qos::AtMostOnce, &[])] {
        let (_fake, broker) = Fake::start();
        let config = || Config { session_messages_max: NonZeroU64::new(2), queues_qos0: false, ..Config::default() };
        let (mut device, _) = Peer::connect(&broker, config(), named("c")).await;
        device.ask(&subscribe("a/b", subscribed)).await;
        assert_eq!(payloads(device.ask(&Packet::Publish(message(Qos::AtMostOnce, "online"))).await), ["online"]);
        device.hang_up().await;
        let mut sender = connect(&broker, named("sender")).await;
        for payload in ["1", "2", "3"] {
            sender.ask(&Packet::Publish(message(Qos::AtLeastOnce, payload))).await;
            sender.ask(&Packet::Publish(message(Qos::AtMostOnce, "dropped"))).await;
        }
        assert_eq!(payloads(Peer::connect(&broker, config(), named("c")).await.1), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_shared_subscription_ends_with_its_last_session() {
    let (_fake, broker) = Fake::start();
    for id in ["a", "b", "c"] {
        let mut member = connect(&broker, named(id)).await;
        member.ask(&subscribe("$share/g/a/b", Qos::AtLeastOnce)).await;
        member.hang_up().await;
    }
    let exists = || broker.read_metadata().queue(b"/", b"mqtt-share-g/a/b").is_some();
    let filters = vec!["$share/g/a/b".into()];
    connect(&broker, named("a"))
        .await
        .ask(&Packet::Unsubscribe { id: 1, properties: Properties::default(), filters })
        .await;
    assert_eq!(broker.discard_session(&short("/"), &short("b")).await, Ok(true));
    connect(&broker, named("other")).await;
    assert!(exists());
    connect(&broker, Connect { clean_start: true, ..named("c") }).await;
    assert!(!exists());
}
