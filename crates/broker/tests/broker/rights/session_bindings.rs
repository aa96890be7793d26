//! The bindings by which a message reaches an MQTT session, beside the filters that its user may read.

use std::sync::Arc;

use amqp_codec::{BasicProperties, Method, methods::basic};
use broker_core::Broker;
use metadata::{Bind, Command, ConnectionId, Creator, SetTopicPermissions, Target, TopicPermissions, Unbind};
use mqtt_codec::{Packet, Qos, Reason};
use protocol_mqtt::Config;
use types::{FieldTable, FieldValue, NodeId};

use super::{
    over_time::{app, as_app, permit_topics, publish, publishes, start},
    sessions::{as_former, delete_former, visit},
};
use crate::{
    client::{Client, short},
    fake::Fake,
    mqtt::peer::{Peer, subscribe},
};

const QUEUE: &str = "mqtt-subscription-cqos1";

fn bind(fake: &Fake, creator: Option<Creator>, source: &str, destination: Target, key: &str) {
    let (arguments, connection) = (FieldTable::default(), ConnectionId::default());
    let bind = Command::Bind(Bind {
        vhost: short("/"),
        source: short(source),
        destination,
        routing_key: short(key),
        arguments,
        connection,
    });
    fake.change(match creator {
        Some(creator) => Command::Attributed(creator, Box::new(bind)),
        None => bind,
    });
}

fn session() -> Target {
    Target::Queue(short(QUEUE))
}

fn client_of(user: &str) -> Creator {
    Creator { user: short(user), connection: Some(ConnectionId { node: NodeId(1), serial: 999 }) }
}

async fn subscriber(broker: &Arc<Broker>, filter: &'static str) -> Peer {
    let (mut peer, _) = Peer::connect(broker, Config::default(), as_app()).await;
    peer.ask(&subscribe(filter, Qos::AtLeastOnce)).await;
    peer
}

/// Returns how often the peer gets a message with these keys. The further ones are in `CC`.
async fn received(broker: &Arc<Broker>, peer: &mut Peer, exchange: &str, keys: &[&'static str]) -> usize {
    let cc = FieldValue::Array(keys[1..].iter().map(|key| FieldValue::LongStr((*key).into())).collect());
    let properties = BasicProperties { headers: Some(FieldTable(vec![(short("CC"), cc)])), ..Default::default() };
    let mut client = Client::connect(broker).await;
    client.publish_with(exchange, keys[0], false, &properties, "m");
    client.work();
    client.heard_so_far().await;
    publishes(&peer.take().await)
}

#[tokio::test(start_paused = true)]
async fn a_grant_outlasts_the_end_of_a_withdrawn_subscription() {
    for creator in [Creator::TOKEN, client_of("guest")] {
        let (fake, broker) = start().await;
        let mut peer = subscriber(&broker, "a/old").await;
        bind(&fake, Some(creator), "amq.topic", session(), "#.b");
        permit_topics(&fake, "app", "^$");
        peer.ask(&Packet::Unsubscribe { id: 3, properties: Default::default(), filters: vec!["a/old".into()] }).await;
        assert_eq!(received(&broker, &mut peer, "amq.topic", &["a.b"]).await, 1);
        peer.hang_up().await;
        publish(&broker).await;
        assert_eq!(visit(&broker, Config::default(), as_app()).await, (Reason::SUCCESS, true, 1));
    }
}

#[tokio::test(start_paused = true)]
async fn removing_a_withdrawn_binding_does_not_release_its_messages() {
    let (fake, broker) = start().await;
    subscriber(&broker, "a/#").await.hang_up().await;
    bind(&fake, Some(Creator::TOKEN), "amq.topic", session(), "other");
    bind(&fake, None, "y", session(), "");
    permit_topics(&fake, "app", "^$");
    publish(&broker).await;
    fake.change(Command::Unbind(Unbind {
        vhost: short("/"),
        source: short("amq.topic"),
        destination: session(),
        routing_key: short("a.#"),
        arguments: FieldTable::default(),
        connection: ConnectionId::default(),
    }));
    assert_eq!(visit(&broker, Config::default(), as_app()).await, (Reason::SUCCESS, true, 0));
}

#[tokio::test(start_paused = true)]
async fn a_users_own_binding_to_another_exchange_needs_its_topic() {
    for (creator, count) in [(Some(client_of("app")), 0), (Some(client_of("guest")), 1), (None, 1)] {
        let (fake, broker) = start().await;
        // Its filter matches the key, but on another exchange.
        let mut peer = subscriber(&broker, "a/#").await;
        bind(&fake, creator, "t", session(), "a.*");
        assert_eq!(received(&broker, &mut peer, "t", &["a.b"]).await, 1);
        let permissions = TopicPermissions { write: "^$".to_owned(), read: "^$".to_owned() };
        let (user, vhost, exchange) = (short("app"), short("/"), short("t"));
        fake.change(Command::SetTopicPermissions(SetTopicPermissions { user, vhost, exchange, permissions }));
        assert_eq!(received(&broker, &mut peer, "t", &["a.b"]).await, count);

        permit_topics(&fake, "app", ".*");
        assert_eq!(received(&broker, &mut peer, "t", &["a.b"]).await, count);
        let mut client = app(&broker).await;
        client.send(1, basic::Get { queue: short(QUEUE), no_ack: true });
        assert_eq!(matches!(client.hear().await.method, Method::ChannelClose(_)), count == 0);
    }
}

#[tokio::test(start_paused = true)]
async fn messages_arrive_by_cc_by_name_and_through_other_exchanges() {
    let (fake, broker) = start().await;
    let mut peer = subscriber(&broker, "a/#").await;
    bind(&fake, None, "amq.topic", Target::Exchange(short("y")), "fleet.#");
    bind(&fake, None, "y", session(), "");
    let ways: [(&str, &[&str]); 5] = [
        ("amq.topic", &["b.c", "a.b"]),
        ("", &[QUEUE]),
        ("y", &["b.c"]),
        ("amq.topic", &["fleet.c"]),
        ("alt", &["b.c"]),
    ];
    for (exchange, keys) in ways {
        assert_eq!(received(&broker, &mut peer, exchange, keys).await, 1, "{exchange} {keys:?}");
    }
    permit_topics(&fake, "app", "^$");
    assert_eq!(received(&broker, &mut peer, "amq.topic", &["b.c", "a.b"]).await, 0);
}

#[tokio::test(start_paused = true)]
async fn the_subscriptions_of_a_sessions_earlier_user_are_no_grants() {
    for (creator, count) in [(client_of("former"), 0), (Creator::TOKEN, 1)] {
        let (fake, broker) = start().await;
        let (mut owner, _) = Peer::connect(&broker, Config::default(), as_former(&fake)).await;
        owner.ask(&subscribe("a/c", Qos::AtLeastOnce)).await;
        owner.hang_up().await;
        bind(&fake, Some(creator), "amq.topic", session(), "a.b");
        delete_former(&fake);
        let (mut peer, _) = Peer::connect(&broker, Config::default(), as_app()).await;
        assert_eq!(received(&broker, &mut peer, "amq.topic", &["a.b"]).await, 1);
        permit_topics(&fake, "app", "^$");
        assert_eq!(received(&broker, &mut peer, "amq.topic", &["a.b"]).await, count);
    }
}
