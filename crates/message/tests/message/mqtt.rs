//! Records of MQTT, their topics and their conversions.

use bytes::Bytes;
use message::{
    BasicProperties, Death, Format, Stored,
    mqtt::{Head, routing_key, topic},
};
use mqtt_codec::{Property, Qos, properties::Value};
use proptest::prelude::*;
use types::{FieldValue, MessageRecord, ShortStr, Timestamp};

const NAME: ShortStr = ShortStr::from_static("q");

fn stored(properties: impl IntoIterator<Item = (Property, Value)>) -> Stored {
    let head = Head {
        qos: Qos::ExactlyOnce,
        retain: true,
        publisher: 1,
        serial: 2,
        received_at: Some(Timestamp(3)),
        properties: properties.into_iter().collect(),
    };
    assert_eq!(Head::decode(&head.encode()).as_ref(), Some(&head));
    Stored::new(
        Format::Mqtt,
        MessageRecord { exchange: NAME, routing_key: NAME, properties: head.encode(), body: "body".into() },
    )
}

fn user(name: &'static str, value: &'static str) -> (Property, Value) {
    (Property::User, Value::Pair(name.into(), value.into()))
}

#[test]
fn a_record_keeps_its_bytes() {
    let golden = [5, 0, 0, 0, 0, 0, 0, 0, 1, 0, 2, 0, 0, 0, 0, 0, 0, 0, 3, 2, 0, 0, 0, 9];
    let message = stored([(Property::MessageExpiry, Value::Number(9))]);
    assert_eq!((&message.message.properties[..], Format::Mqtt.meta(&[]).format), (&golden[..], 4));
    assert_eq!(message.view().options().unwrap().ttl_ms, Some(9000));
}

#[test]
fn properties_come_back_from_both_versions_of_amqp() {
    let bytes = |name, text: &'static [u8]| (name, Value::Bytes(Bytes::from_static(text)));
    let kept = [
        (Property::MessageExpiry, Value::Number(9)),
        bytes(Property::ContentType, b"a/b"),
        bytes(Property::ResponseTopic, b"r/v1.2"),
        bytes(Property::CorrelationData, b"\0\xff"),
        user("k", "1"),
    ];
    let annotations = vec![user("x-exchange", "q"), user("x-routing-key", "q")];
    for (format, added) in [(Format::Amqp091, vec![]), (Format::Amqp10, annotations)] {
        let there =
            stored(kept.iter().cloned().chain([user("k", "2"), user("CC", "q")])).into_format(format, &NAME).unwrap();
        let back = Stored::new(format, there.message).into_format(Format::Mqtt, &NAME).unwrap().message;
        let head = Head::decode(&back.properties).unwrap();
        assert_eq!(
            (head.qos, Vec::from_iter(head.properties.iter()), &back.body[..]),
            (Qos::AtLeastOnce, [kept.to_vec(), added].concat(), &b"body"[..])
        );
    }
}

#[test]
fn a_dead_letter_has_its_history_and_no_expiry() {
    let death = Death {
        queue: &NAME,
        reason: "expired",
        time: Timestamp(0),
        delivery_count: 0,
        exchange: &NAME,
        routing_key: None,
    };
    let letter = stored([(Property::MessageExpiry, Value::Number(u32::MAX)), user("x-death", "forged")])
        .dead_letter(&death)
        .unwrap()
        .stored;
    let properties = BasicProperties::decode(letter.message.properties).unwrap();
    assert!(matches!(properties.headers.unwrap().get("x-death"), Some(FieldValue::Array(deaths)) if deaths.len() == 1));
    assert_eq!((letter.format, properties.expiration), (Format::Amqp091, None));
}

#[test]
fn filters_become_binding_keys() {
    assert_eq!(routing_key(b"a/+/v1.2/*/x*/#").unwrap(), "a.*.v1/2.+.x*.#");
    assert_eq!(routing_key(&[b'a'; 256]), None);
}

proptest! {
    #[test]
    fn a_topic_arrives_unchanged(name in "[a/.*é]{1,8}") {
        prop_assert_eq!(topic(routing_key(name.as_bytes()).unwrap().as_bytes()), name);
    }

    #[test]
    fn any_routing_key_gives_a_valid_topic(key in prop::collection::vec(prop::sample::select(&b"a./*+#\0\xff"[..]), 0..8)) {
        prop_assert!(mqtt_codec::topic::is_name(&topic(&key)) && mqtt_codec::properties::is_text(&topic(&key)));
    }
}
