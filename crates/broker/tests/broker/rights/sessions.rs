//! MQTT sessions, wills and client ids that belong to a user, and pass to another when that is deleted.

use std::sync::Arc;

use amqp_codec::{
    BasicProperties, ReplyCode,
    methods::{channel, queue},
};
use broker_core::Broker;
use metadata::{Command, Permissions, PutUser, SetPermissions};
use mqtt_codec::{Connect, Packet, Property, Publish, Qos, Reason, Version, Will, properties::Value};
use protocol_mqtt::Config;
use types::{FieldTable, FieldValue};

use super::{
    over_time::{app, as_app, binding, deliveries, permit_topics, publish, publishes, start},
    permit,
};
use crate::{
    client::{Client, short},
    fake::{Fake, password},
    mqtt::peer::{Peer, message, persistent, subscribe},
};

/// Returns the reason code, whether the session was present, and the number of messages that follow.
pub(super) async fn visit(broker: &Arc<Broker>, config: Config, connect: Connect) -> (Reason, bool, usize) {
    let (mut peer, mut answers) = Peer::connect(broker, config, connect).await;
    answers.extend(peer.take().await);
    let Packet::ConnAck { reason, session_present, .. } = answers[0] else { panic!("{answers:?}") };
    (reason, session_present, publishes(&answers))
}

/// Creates a user with all rights, and returns its login to the session.
pub(super) fn as_former(fake: &Fake) -> Connect {
    let (user, all) = (short("former"), || ".*".to_owned());
    fake.change(Command::PutUser(PutUser { user: user.clone(), password: Some(password("pw")), tags: Vec::new() }));
    let permissions = Permissions { configure: all(), write: all(), read: all() };
    fake.change(Command::SetPermissions(SetPermissions { user, vhost: short("/"), permissions }));
    Connect { user_name: Some("former".into()), ..as_app() }
}

/// Deletes that user, which frees its client id.
pub(super) fn delete_former(fake: &Fake) {
    fake.change(Command::DeleteUser { user: short("former") });
}

async fn watcher(broker: &Arc<Broker>) -> Client {
    let mut client = Client::connect(broker).await;
    client.declare("wills").await;
    client.send(1, binding("wills"));
    client.expect::<queue::BindOk>().await;
    client.consume("wills", "tag").await;
    client
}

fn will(delay_s: u32) -> Option<Will> {
    let properties = [(Property::WillDelay, Value::Number(delay_s))].into_iter().collect();
    Some(Will { topic: "a/b".into(), properties, ..Will::default() })
}

#[tokio::test(start_paused = true)]
async fn a_client_id_belongs_to_its_user() {
    let (_fake, broker) = start().await;
    let (mut owner, _) = Peer::connect(&broker, Config::default(), persistent(Version::V5)).await;
    owner.ask(&subscribe("a/#", Qos::AtLeastOnce)).await;
    owner.hang_up().await;
    publish(&broker).await;
    for clean_start in [false, true] {
        let other = Connect { clean_start, ..as_app() };
        assert_eq!(visit(&broker, Config::default(), other).await, (Reason::NOT_AUTHORIZED, false, 0));
    }
    assert_eq!(visit(&broker, Config::default(), persistent(Version::V5)).await, (Reason::SUCCESS, true, 1));
}

#[tokio::test(start_paused = true)]
async fn the_default_exchange_takes_no_message_into_a_session() {
    const QUEUE: &str = "mqtt-subscription-cqos1";
    let (_fake, broker) = start().await;
    let (mut owner, _) = Peer::connect(&broker, Config::default(), persistent(Version::V5)).await;
    owner.ask(&subscribe("a/#", Qos::AtLeastOnce)).await;
    let mut forger = app(&broker).await;
    for header in ["CC", "BCC"] {
        let keys = FieldValue::Array(vec![FieldValue::LongStr(QUEUE.into())]);
        let properties =
            BasicProperties { headers: Some(FieldTable(vec![(short(header), keys)])), ..Default::default() };
        forger.publish_with("", "a.b", false, &properties, "m");
        forger.work();
        forger.heard_so_far().await;
    }
    forger.publish("", QUEUE, "m");
    assert_eq!(forger.expect::<channel::Close>().await.reply_code, ReplyCode::AccessRefused.code());
    let mut forger = app(&broker).await;
    forger.send(1, binding(QUEUE));
    assert_eq!(forger.expect::<channel::Close>().await.reply_code, ReplyCode::AccessRefused.code());
    assert_eq!(publishes(&owner.take().await), 0);
}

#[tokio::test(start_paused = true)]
async fn another_user_resumes_a_deleted_users_session_only_with_the_rights_to_its_topics() {
    for (topics, configure, outcome) in [
        (r"^a\.", "", (Reason::SUCCESS, true, 1)),
        (r"^b\.", ".*", (Reason::SUCCESS, false, 0)),
        (r"^b\.", "", (Reason::NOT_AUTHORIZED, false, 0)),
    ] {
        let (fake, broker) = start().await;
        permit(&fake, "/", [configure, ".*", ".*"].map(str::to_owned));
        permit_topics(&fake, "app", topics);
        let (mut owner, _) = Peer::connect(&broker, Config::default(), as_former(&fake)).await;
        owner.ask(&subscribe("a/#", Qos::AtLeastOnce)).await;
        owner.hang_up().await;
        publish(&broker).await;
        delete_former(&fake);
        assert_eq!(visit(&broker, Config::default(), as_app()).await, outcome);
        if outcome.0.is_failure() {
            assert_eq!(visit(&broker, Config::default(), as_former(&fake)).await, (Reason::SUCCESS, true, 1));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_permission_for_exactly_one_filter_covers_its_messages() {
    let (fake, broker) = start().await;
    permit_topics(&fake, "app", r"^a\.#$");
    let (mut peer, _) = Peer::connect(&broker, Config::default(), as_app()).await;
    peer.ask(&subscribe("a/#", Qos::AtLeastOnce)).await;
    publish(&broker).await;
    assert_eq!(publishes(&peer.take().await), 1);
}

#[tokio::test(start_paused = true)]
async fn a_will_is_dropped_with_the_right_to_publish_it() {
    for (topics, count) in [(r"^[ab]\.", 1), (r"^b\.", 0)] {
        let (fake, broker) = start().await;
        let mut watcher = watcher(&broker).await;
        let (mut peer, _) = Peer::connect(&broker, Config::default(), Connect { will: will(0), ..as_app() }).await;
        permit_topics(&fake, "app", topics);
        peer.hang_up().await;
        fake.pass_ms(1);
        assert_eq!(deliveries(&mut watcher).await, count, "{topics}");
    }
}

#[tokio::test(start_paused = true)]
async fn only_its_own_user_cancels_a_delayed_will() {
    for (next, count) in [(persistent(Version::V5), 0), (Connect { will: will(60), ..as_app() }, 1), (as_app(), 1)] {
        let (fake, broker) = start().await;
        let mut watcher = watcher(&broker).await;
        visit(&broker, Config::default(), Connect { will: will(60), ..persistent(Version::V5) }).await;
        visit(&broker, Config::default(), next).await;
        fake.pass_ms(61_000);
        assert_eq!(deliveries(&mut watcher).await, count);
    }
}

#[tokio::test(start_paused = true)]
async fn a_pattern_ties_client_ids_to_their_user() {
    let (_fake, broker) = start().await;
    for (id, reason) in
        [("app:1", Reason::SUCCESS), ("", Reason::SUCCESS), ("guest:1", Reason::CLIENT_IDENTIFIER_NOT_VALID)]
    {
        let config = Config { client_id_pattern: Some("^{username}:".to_owned()), ..Config::default() };
        assert_eq!(visit(&broker, config, Connect { client_id: id.into(), ..as_app() }).await.0, reason, "{id}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_may_publish_only_its_own_bridge_state_below_sys() {
    let (_fake, broker) = start().await;
    for (topic, is_allowed) in [
        ("$SYS", false),
        ("$SYS/broker/connection/d/state", false),
        ("$SYS/broker/connection/c/state", true),
        ("$SYSTEM", true),
    ] {
        for retain in [false, true] {
            let (mut peer, _) = Peer::connect(&broker, Config::default(), persistent(Version::V311)).await;
            let publish = Publish { topic: topic.into(), retain, ..message(Qos::AtLeastOnce, "m") };
            assert_eq!(peer.ask(&Packet::Publish(publish)).await.len(), usize::from(is_allowed), "{topic}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_messages_of_an_ended_subscription_do_not_go_to_another_user() {
    let (fake, broker) = start().await;
    permit_topics(&fake, "app", r"^b\.");
    let (mut owner, _) = Peer::connect(&broker, Config::default(), as_former(&fake)).await;
    owner.ask(&subscribe("a/b", Qos::AtLeastOnce)).await;
    assert_eq!(publishes(&owner.ask(&Packet::Publish(message(Qos::AtLeastOnce, "m"))).await), 1);
    owner.ask(&Packet::Unsubscribe { id: 3, properties: Default::default(), filters: vec!["a/b".into()] }).await;
    owner.hang_up().await;
    delete_former(&fake);
    assert_eq!(visit(&broker, Config::default(), as_app()).await, (Reason::SUCCESS, true, 0));
}

#[tokio::test(start_paused = true)]
async fn an_operators_binding_is_a_grant_to_a_session_and_does_not_end_a_share() {
    for (filter, queue) in [("b/c", "mqtt-subscription-cqos1"), ("$share/g/b/c", "mqtt-share-g/b/c")] {
        let (fake, broker) = start().await;
        permit_topics(&fake, "app", r"^b\.");
        let (mut peer, _) = Peer::connect(&broker, Config::default(), as_app()).await;
        peer.ask(&subscribe(filter, Qos::AtLeastOnce)).await;
        let mut operator = Client::connect(&broker).await;
        operator.send(1, binding(queue));
        operator.expect::<queue::BindOk>().await;
        publish(&broker).await;
        assert_eq!(publishes(&peer.take().await), 1, "{filter}");
        peer.hang_up().await;
        publish(&broker).await;
        assert_eq!(visit(&broker, Config::default(), as_app()).await, (Reason::SUCCESS, true, 1), "{filter}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_session_stays_discarded_if_the_connection_ends_before_its_queues() {
    // Without an expiry, the client id is forgotten long before the queues expire.
    for connect in [as_app(), Connect { properties: Default::default(), ..as_app() }] {
        let (fake, broker) = start().await;
        permit_topics(&fake, "app", r"^b\.");
        let (mut owner, _) = Peer::connect(&broker, Config::default(), as_former(&fake)).await;
        owner.ask(&subscribe("a/#", Qos::AtLeastOnce)).await;
        owner.hang_up().await;
        delete_former(&fake);
        publish(&broker).await;
        for attempt in 0..2 {
            // The claim is committed, and the look for its queues waits for the metadata.
            fake.hold_metadata();
            let mut other = Peer::open(&broker, Config::default(), connect.clone());
            assert_eq!(other.take().await, [], "attempt {attempt}");
            other.hang_up().await;
            drop(other);
            fake.release_metadata();
            publish(&broker).await;
            fake.pass_ms(60_000);
        }
        assert!(broker.read_metadata().queue(b"/", b"mqtt-subscription-cqos1").is_some());
        assert_eq!(visit(&broker, Config::default(), as_app()).await, (Reason::SUCCESS, false, 0));
        assert_eq!(visit(&broker, Config::default(), as_app()).await, (Reason::SUCCESS, true, 0));
    }
}
