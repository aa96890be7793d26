//! Seeds for the packets of MQTT.

use bytes::BytesMut;
use mqtt_codec::{
    Ack, AckKind, Connect, Options, Packet, Properties, Property, Publish, Qos, Reason, Version, Will,
    properties::Value,
};

use super::Seed;

pub(super) fn seeds() -> [Seed; 3] {
    [("v31", Version::V31), ("v311", Version::V311), ("v5", Version::V5)].map(|(name, version)| {
        let mut bytes = BytesMut::new();
        packets(version).iter().for_each(|packet| packet.encode(version, &mut bytes));
        Seed::new("mqtt_packets", name, bytes)
    })
}

fn packets(version: Version) -> Vec<Packet> {
    let user = || Properties::from_iter([(Property::User, Value::Pair("k".into(), "v".into()))]);
    let properties = Properties::from_iter([
        (Property::PayloadFormat, Value::Number(1)),
        (Property::TopicAlias, Value::Number(2)),
        (Property::MessageExpiry, Value::Number(60)),
        (Property::SubscriptionId, Value::Number(300)),
        (Property::ResponseTopic, Value::Bytes("r".into())),
        (Property::CorrelationData, Value::Bytes("c".into())),
    ]);
    let will = Some(Will { topic: "w".into(), properties: user(), ..Will::default() });
    let (user_name, password) = (Some("u".into()), Some("p".into()));
    vec![
        Packet::Connect(Box::new(Connect { version, will, user_name, password, ..Connect::default() })),
        Packet::ConnAck { session_present: true, reason: Reason::SUCCESS, properties: user() },
        Packet::Subscribe { id: 1, properties: user(), filters: vec![("a/#".into(), Options::default())] },
        Packet::SubAck { id: 1, properties: user(), reasons: vec![Reason::NOT_AUTHORIZED] },
        Packet::Publish(Publish { qos: Qos::ExactlyOnce, id: 2, topic: "a".into(), properties, ..Publish::default() }),
        Packet::Ack(Ack::new(AckKind::PubRec, 2, Reason::NO_MATCHING_SUBSCRIBERS)),
        Packet::Unsubscribe { id: 3, properties: user(), filters: vec!["a/#".into()] },
        Packet::UnsubAck { id: 3, properties: user(), reasons: vec![Reason::SUCCESS] },
        Packet::PingReq,
        Packet::Disconnect { reason: Reason::DISCONNECT_WITH_WILL, properties: user() },
    ]
}
