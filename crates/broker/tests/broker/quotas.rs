//! Quotas slow, block or refuse their own tenant. The clock of these tests is simulated.

use std::time::Duration;

use amqp_codec::{
    BasicProperties, ReplyCode,
    methods::{basic, connection, queue},
};
use amqp10_codec::{Map, Modified, Outcome, Value};
use metadata::{Command, Quota, SetUserLimit, SetVhostLimit, UserLimit, VhostLimit};
use mqtt_codec::{Packet, Publish, Qos, Version};
use tokio::time::Instant;

use crate::{
    amqp10,
    client::{Client, consume, short},
    dead_letter,
    fake::Fake,
    mqtt::peer as mqtt,
};

pub(crate) const VHOST: &str = "vhost '/'";
const USER: &str = "user 'guest'";

/// The tenants, with the suffixes of their quotas.
pub(crate) const SCOPES: [(&str, &str); 3] = [(VHOST, ""), (USER, ""), (USER, "-per-connection")];

pub(crate) fn set(fake: &Fake, tenant: &str, name: &str, value: Option<i64>) {
    let quota = Quota::parse(name.as_bytes()).unwrap();
    fake.change(match tenant {
        VHOST => Command::SetVhostLimit(SetVhostLimit { vhost: short("/"), limit: VhostLimit::Quota(quota), value }),
        _ => Command::SetUserLimit(SetUserLimit { user: short("guest"), limit: UserLimit::Quota(quota), value }),
    });
}

/// Lets the simulated time pass in which stored bytes are measured.
async fn run_meter() {
    tokio::time::timeout(Duration::from_secs(1), std::future::pending::<()>()).await.unwrap_err();
}

fn assert_two_seconds_since(began: Instant) {
    let elapsed = began.elapsed();
    assert!(elapsed.abs_diff(Duration::from_secs(2)) <= Duration::from_millis(210), "{elapsed:?}");
}

#[tokio::test(start_paused = true)]
async fn a_publish_rate_slows_a_connected_client_and_loses_nothing() {
    for (tenant, suffix) in SCOPES {
        for (name, value) in [("max-publish-rate", 50), ("max-publish-byte-rate", 50_000)] {
            let (fake, broker) = Fake::start();
            let mut client = Client::connect(&broker).await;
            client.declare("q").await;
            set(&fake, tenant, &format!("{name}{suffix}"), Some(value));
            let began = Instant::now();
            (0..100).for_each(|_| client.publish("", "q", &"m".repeat(1000)));
            assert_eq!(client.declare("q").await.message_count, 100);
            assert_two_seconds_since(began);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn removing_a_rate_releases_what_waits_for_it() {
    for (tenant, suffix) in SCOPES {
        let (fake, broker) = Fake::start();
        let (mut client, mut other) = (Client::connect(&broker).await, Client::connect(&broker).await);
        client.declare("q").await;
        let name = format!("max-publish-rate{suffix}");
        set(&fake, tenant, &name, Some(0));
        client.publish("", "q", "m");
        assert_eq!(other.declare("q").await.message_count, 0);
        set(&fake, tenant, &name, None);
        assert_eq!(client.declare("q").await.message_count, 1);
    }
}

#[tokio::test(start_paused = true)]
async fn declarations_and_connections_are_slowed() {
    let (fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    set(&fake, VHOST, "max-declare-rate", Some(10));
    set(&fake, USER, "max-connection-rate", Some(10));
    let began = Instant::now();
    for number in 0..21 {
        client.declare(&number.to_string()).await;
    }
    assert_two_seconds_since(began);
    let began = Instant::now();
    for _ in 0..21 {
        Client::connect(&broker).await;
    }
    assert_two_seconds_since(began);
}

#[tokio::test(start_paused = true)]
async fn full_storage_blocks_publishers_with_the_reason_until_there_is_room() {
    for (tenant, suffix) in SCOPES {
        let (fake, broker) = Fake::start();
        let (mut client, mut other) = (Client::connect(&broker).await, Client::connect(&broker).await);
        client.declare("q").await;
        set(&fake, tenant, &format!("max-stored-bytes{suffix}"), Some(10_000));
        (0..15).for_each(|_| client.publish("", "q", &"m".repeat(1000)));

        let reason = client.expect::<connection::Blocked>().await.reason.to_string();
        assert_eq!(reason, format!("the limit max-stored-bytes{suffix} (10000) of {tenant} is reached"));
        other.send(1, queue::Purge { queue: short("q"), ..queue::Purge::default() });
        assert_eq!(other.expect::<queue::PurgeOk>().await.message_count, 10);

        client.expect::<connection::Unblocked>().await;
        assert_eq!(client.declare("q").await.message_count, 5);
    }
}

#[tokio::test(start_paused = true)]
async fn reconnecting_gets_nothing_past_a_full_quota() {
    let (fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    client.declare("q").await;
    set(&fake, VHOST, "max-stored-bytes", Some(0));
    client.publish("", "q", "m");
    client.expect::<connection::Blocked>().await;
    client.hang_up();
    client.heard_so_far().await;
    assert!(client.handler.is_finished());
    assert_eq!(Client::connect(&broker).await.declare("q").await.message_count, 0);
}

#[tokio::test(start_paused = true)]
async fn a_new_binding_beyond_the_quota_is_refused_and_a_deleted_one_makes_room() {
    let bind = |key| queue::Bind {
        queue: short("q"),
        exchange: short("amq.direct"),
        routing_key: short(key),
        ..queue::Bind::default()
    };
    for (tenant, suffix) in SCOPES {
        let (fake, broker) = Fake::start();
        set(&fake, tenant, &format!("max-bindings{suffix}"), Some(2));
        let mut client = Client::connect(&broker).await;
        for keys in [["a", "b", "a"], ["c", "d", "d"]] {
            client.send(1, queue::Delete { queue: short("q"), ..queue::Delete::default() });
            client.expect::<queue::DeleteOk>().await;
            client.declare("q").await;
            for key in keys {
                client.send(1, bind(key));
                client.expect::<queue::BindOk>().await;
            }
        }
        client.send(1, bind("e"));
        let text =
            format!("{tenant} has reached its limit max-bindings{suffix} (2): delete unused ones, or raise the limit");
        client.expect_channel_error(ReplyCode::PreconditionFailed, &text).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_ack_on_another_channel_is_dropped_with_the_unconfirmed_result_before_it() {
    for has_confirms in [false, true] {
        let (fake, broker) = Fake::start();
        let mut worker = Client::connect(&broker).await;
        worker.declare("results").await;
        worker.declare("tasks").await;
        worker.publish("", "tasks", "m");
        worker.open_channel(2).await;
        if has_confirms {
            worker.select_confirms().await;
        }
        worker.send(2, consume("tasks", "c"));
        worker.expect::<basic::ConsumeOk>().await;
        worker.expect_delivery().await;
        set(&fake, VHOST, "max-stored-bytes", Some(0));

        worker.publish("", "results", &"m".repeat(70_000));
        worker.send(2, basic::Ack { delivery_tag: 1, multiple: false });
        worker.hang_up();
        while !worker.handler.is_finished() {
            worker.mail().await;
        }

        let left = Client::connect(&broker).await.declare("tasks").await.message_count;
        assert_eq!(left, 1);
    }
}

#[tokio::test(start_paused = true)]
async fn annotations_count_as_stored_bytes_and_are_refused_beyond_the_allowance() {
    let (fake, _broker, mut client, mut peer) = amqp10::start().await;
    (0..4).for_each(|_| client.publish("", "q", "m"));
    set(&fake, VHOST, "max-stored-bytes", Some(10_000));
    let link = peer.receiver(amqp10::source("/queues/q")).await;
    let note = vec![b'n'; 30_000];
    // The first fills the quota, and the next two use up the allowance.
    let conditions = [None, None, None, Some("amqp:precondition-failed")];
    for (message, condition) in peer.receive(link, 4).await.iter().zip(conditions) {
        let message_annotations = Map::of_symbols([("x-opt-note", Value::String(&note))]);
        peer.settle(message, Outcome::from(Modified { message_annotations, ..Modified::default() }), true);
        peer.sync().await;
        assert_eq!(peer.condition(link).as_deref(), condition);
        run_meter().await;
    }
    assert_eq!(client.declare("q").await.message_count, 4);
}

#[tokio::test(start_paused = true)]
async fn far_beyond_the_quota_a_letter_that_dies_again_is_not_copied() {
    let (fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    let source = dead_letter::declare(&fake, "q", &[("x-dead-letter-exchange", "amq.fanout")]);
    for name in ["a", "b"] {
        client.declare(name).await;
        client.send(1, queue::Bind { queue: short(name), exchange: short("amq.fanout"), ..queue::Bind::default() });
        client.expect::<queue::BindOk>().await;
    }
    client.publish("", "a", &"m".repeat(10_000));
    for (number, limit, has_died_before, waits) in
        [(1, 5000, false, false), (2, 5000, true, true), (3, 9000, true, false)]
    {
        set(&fake, VHOST, "max-stored-bytes", Some(limit));
        run_meter().await;
        let (letter, record) = dead_letter::died(number, ::queue::DeathReason::Rejected, "k", "x");
        let mut stored = message::Stored::decode(record).unwrap();
        stored.is_dead_letter = has_died_before;
        let mut blob = types::BlobBuilder::default();
        blob.push_with_meta(&stored.parts(), &stored.meta(&stored.stamp));
        dead_letter::tell(&broker, source, vec![(letter, blob.finish().record(0).unwrap())]);
        let expected =
            if waits { dead_letter::retried(source, number) } else { dead_letter::settled(source, number, number) };
        assert_eq!(dead_letter::told(&fake).await, [expected]);
    }
}

#[tokio::test(start_paused = true)]
async fn large_properties_count_as_stored_bytes() {
    let (fake, broker) = Fake::start();
    let (mut client, mut other) = (Client::connect(&broker).await, Client::connect(&broker).await);
    client.declare("q").await;
    set(&fake, VHOST, "max-stored-bytes", Some(10_000));
    let headers = types::FieldTable(vec![(short("h"), types::FieldValue::LongStr("m".repeat(5100).into()))]);
    let properties = BasicProperties { headers: Some(headers), ..BasicProperties::default() };
    (0..5).for_each(|_| client.publish_with("", "q", false, &properties, ""));
    client.work();
    client.expect::<connection::Blocked>().await;
    assert_eq!(other.declare("q").await.message_count, 2);
}

#[tokio::test(start_paused = true)]
async fn a_full_quota_admits_the_deletion_of_a_retained_message() {
    let (fake, broker) = Fake::start();
    let (mut peer, _) =
        mqtt::Peer::connect(&broker, protocol_mqtt::Config::default(), mqtt::persistent(Version::V311)).await;
    set(&fake, VHOST, "max-stored-bytes", Some(0));
    for (payload, acks) in [("", 1), ("m", 0)] {
        let publish = Publish { retain: true, ..mqtt::message(Qos::AtLeastOnce, payload) };
        assert_eq!(peer.ask(&Packet::Publish(publish)).await.len(), acks, "{payload:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_detach_waits_for_the_settled_messages_that_a_quota_holds() {
    let (fake, _broker, mut client, mut peer) = amqp10::start().await;
    let handle = peer.sender(amqp10::target("/queues/q")).await;
    set(&fake, VHOST, "max-stored-bytes", Some(0));
    let delivery_tag = amqp10_codec::DeliveryTag::new(b"t");
    peer.transfer_as(
        amqp10_codec::Transfer { handle, delivery_tag, settled: Some(true), ..Default::default() },
        amqp10::data("m"),
    );
    peer.detach(handle, true).await;
    assert!(peer.link(handle).detach.is_none());

    set(&fake, VHOST, "max-stored-bytes", None);
    tokio::time::advance(Duration::from_secs(1)).await;
    peer.sync().await;
    assert!(peer.link(handle).detach.is_some());
    client.send(1, queue::Purge { queue: short("q"), ..queue::Purge::default() });
    assert_eq!(client.expect::<queue::PurgeOk>().await.message_count, 1);
}
