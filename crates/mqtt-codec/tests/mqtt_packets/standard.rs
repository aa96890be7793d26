//! Bytes that are written by hand from the standards. The sections are those of MQTT 5.

use mqtt_codec::{
    Ack, AckKind, Connect, Options, Packet, Properties, Property, Publish, Qos, Reason, RetainHandling,
    Version::{self, V5, V31, V311},
    Will,
    properties::Value,
    topic,
};

use crate::{decode, encode, hex};

#[track_caller]
fn check(version: Version, text: &str, packet: Packet) {
    assert_eq!(encode(&packet, version), hex(text));
    assert_eq!(decode(&hex(text), version), Ok(Some(packet)));
}

fn none() -> Properties {
    Properties::default()
}

#[test]
fn connect_has_the_header_of_figure_3_6_and_names_its_own_version() {
    let expiry = [(Property::SessionExpiry, Value::Number(10))].into_iter().collect();
    for (version, properties, head) in [
        (V5, expiry, "1028 0004 4d515454 05 ce 000a 05 110000000a 000163 00"),
        (V311, none(), "1021 0004 4d515454 04 ce 000a 000163"),
        (V31, none(), "1023 0006 4d5149736470 03 ce 000a 000163"),
    ] {
        let packet = Packet::Connect(Box::new(Connect {
            version,
            clean_start: true,
            keep_alive_s: 10,
            properties,
            client_id: "c".into(),
            will: Some(Will { qos: Qos::AtLeastOnce, topic: "a/b".into(), payload: "hi".into(), ..Will::default() }),
            user_name: Some("u".into()),
            password: Some("secret".into()),
        }));
        assert!(!format!("{packet:?}").contains("secret"));
        assert_eq!(Version::of_connect(&hex(head)), Some(version));
        check(V311, &format!("{head} 0003612f62 00026869 000175 0006736563726574"), packet);
    }
}

#[test]
fn publish_and_its_answers_have_the_bytes_of_sections_3_3_to_3_7() {
    let plain = Publish { topic: "a/b".into(), payload: "hi".into(), ..Publish::default() };
    check(
        V5,
        "320a 0003612f62 000a 00 6869",
        Packet::Publish(Publish { qos: Qos::AtLeastOnce, id: 10, ..plain.clone() }),
    );
    check(V311, "3107 0003612f62 6869", Packet::Publish(Publish { retain: true, ..plain.clone() }));
    check(
        V311,
        "3c09 0003612f62 000a 6869",
        Packet::Publish(Publish { dup: true, qos: Qos::ExactlyOnce, id: 10, ..plain }),
    );
    for (first, kind) in
        [("40", AckKind::PubAck), ("50", AckKind::PubRec), ("62", AckKind::PubRel), ("70", AckKind::PubComp)]
    {
        check(V5, &format!("{first}02 0102"), Packet::Ack(Ack::new(kind, 258, Reason::SUCCESS)));
    }
}

#[test]
fn the_other_packets_have_the_bytes_of_their_sections() {
    let options = Options { qos: Qos::AtLeastOnce, no_local: true, ..Options::default() };
    let others = Options { retain_as_published: true, retain_handling: RetainHandling::Never, ..Options::default() };
    let filters = vec![("a/b".into(), options), ("c/d".into(), others)];
    check(V5, "820f 000a 00 0003612f62 05 0003632f64 28", Packet::Subscribe { id: 10, properties: none(), filters });
    check(
        V311,
        "9005 000a 000280",
        Packet::SubAck { id: 10, properties: none(), reasons: [0, 2, 0x80].map(Reason).into() },
    );
    check(
        V311,
        "a207 000a 0003612f62",
        Packet::Unsubscribe { id: 10, properties: none(), filters: vec!["a/b".into()] },
    );
    let reasons = vec![Reason::NO_SUBSCRIPTION_EXISTED];
    check(V5, "b004 000a 00 11", Packet::UnsubAck { id: 10, properties: none(), reasons });
    check(V5, "2003 01 00 00", Packet::ConnAck { session_present: true, reason: Reason::SUCCESS, properties: none() });
    check(V5, "c000", Packet::PingReq);
    check(V5, "d000", Packet::PingResp);
    check(V5, "e002 8e 00", Packet::Disconnect { reason: Reason::SESSION_TAKEN_OVER, properties: none() });
}

#[test]
fn older_versions_get_only_what_they_have() {
    for (new, version, old) in [
        ("2003 01 00 00", V31, "2002 0000"),
        ("2003 00 86 00", V311, "2002 0004"),
        ("2003 00 87 00", V311, "2002 0005"),
        ("2003 00 97 00", V311, "2002 0003"),
        ("3006 000174 02 0101", V311, "3003 000174"),
        ("4003 000a 10", V311, "4002 000a"),
        ("9004 000a 00 87", V311, "9003 000a 80"),
        ("b004 000a 00 11", V311, "b002 000a"),
        ("e001 04", V311, "e000"),
    ] {
        assert_eq!(encode(&decode(&hex(new), V5).unwrap().unwrap(), version), hex(old), "{new}");
    }
}

#[test]
fn lengths_have_the_bytes_of_table_1_1() {
    for (len, text) in [
        (127, "7f"),
        (128, "8001"),
        (16_383, "ff7f"),
        (16_384, "808001"),
        (2_097_151, "ffff7f"),
        (2_097_152, "80808001"),
    ] {
        let publish = Publish { payload: vec![1; len - 2].into(), ..Publish::default() };
        assert_eq!(publish.size(V311), 1 + hex(text).len() + len);
        let sub_ack = Packet::SubAck { id: 1, properties: none(), reasons: vec![Reason(1); len - 2] };
        for packet in [Packet::Publish(publish), sub_ack] {
            let bytes = encode(&packet, V311);
            assert!(bytes[1..].starts_with(&hex(text)) && decode(&bytes, V311) == Ok(Some(packet)), "{len}");
        }
    }
}

#[test]
fn properties_have_the_types_of_table_2_4() {
    let values = [
        (Property::PayloadFormat, Value::Number(1)),
        (Property::TopicAlias, Value::Number(258)),
        (Property::MessageExpiry, Value::Number(3)),
        (Property::SubscriptionId, Value::Number(268_435_455)),
        (Property::ContentType, Value::Bytes("A\u{2a6d4}".into())),
        (Property::CorrelationData, Value::Bytes("\0".into())),
        (Property::User, Value::Pair("a".into(), "b".into())),
    ];
    let properties =
        Properties(hex("0101 230102 0200000003 0bffffff7f 03000541f0aa9b94 09000100 26000161000162").into());
    assert_eq!(properties.iter().collect::<Vec<_>>(), values);
    assert_eq!(properties.number(Property::TopicAlias), Some(258));
    assert_eq!(properties.without(Property::PayloadFormat).0, properties.0[2..]);
    assert_eq!(values.into_iter().collect::<Properties>(), properties);
}

#[test]
fn topics_and_filters_follow_section_4_7() {
    for (texts, expected) in [
        (&["/", "sport/", "Accounts payable", "$SYS"][..], (true, true)),
        (&["#", "+", "sport/tennis/#", "+/tennis/#", "sport/+/player1"], (false, true)),
        (&["", "sport/tennis#", "sport/tennis/#/ranking", "sport+"], (false, false)),
    ] {
        for text in texts {
            assert_eq!((topic::is_name(text.as_bytes()), topic::is_filter(text.as_bytes())), expected, "{text}");
        }
    }
    assert_eq!(topic::split_shared(b"$share/g//finance"), Some((&b"g"[..], &b"/finance"[..])));
    assert_eq!(topic::split_shared(b"$shared/g/t"), None);
}
