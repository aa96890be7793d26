//! Packets that break a rule or a limit.

use bytes::BytesMut;
use mqtt_codec::{
    Packet, Properties, Property, Publish, Reason,
    Version::{V5, V31, V311},
    properties::Value,
};

use crate::{decode, encode, hex};

#[test]
fn malformed_packets_are_refused() {
    for (version, text, fault) in [
        (V5, "0000", "the type 0"),
        (V311, "f000", "the type 15"),
        (V5, "30 80808080", "a length of five bytes"),
        (V5, "c001 00", "a byte after the last field"),
        (V311, "4003 0001 00", "a reason code in MQTT 3"),
        (V5, "6002 0001", "PUBREL without its flag"),
        (V311, "3605 000174 0001", "QoS 3"),
        (V311, "3803 000174", "DUP at QoS 0"),
        (V311, "3003 000100", "NUL"),
        (V311, "3005 0003eda080", "a surrogate"),
        (V311, "3003 000274", "a string beyond the packet"),
        (V5, "3005 000174 02 01", "properties beyond the packet"),
        (V5, "3006 000174 01 0101", "a value beyond the properties"),
        (V5, "3006 000174 02 ff00", "an unknown property"),
        (V5, "3006 000174 02 2401", "a property of another packet"),
        (V5, "8207 0001 00 000174 40", "a reserved option"),
        (V311, "8206 0001 000174 04", "No Local in MQTT 3"),
        (V311, "100c 00044d515858 04 02 0000 0000", "another protocol"),
        (V311, "100c 00044d515454 04 03 0000 0000", "the reserved flag"),
        (V311, "100c 00044d515454 04 22 0000 0000", "Will Retain without a will"),
        (V311, "100e 00044d515454 04 42 0000 0000 0000", "only a password in MQTT 3"),
    ] {
        assert_eq!(decode(&hex(text), version), Err(Reason::MALFORMED_PACKET), "{fault}");
    }
}

#[test]
fn protocol_errors_are_refused() {
    for (text, fault) in [
        ("f000", "AUTH"),
        ("4002 0000", "the packet id 0"),
        ("8203 0001 00", "no filter"),
        ("8207 0001 00 000174 03", "a subscription at QoS 3"),
        ("8207 0001 00 000174 30", "Retain Handling 3"),
        ("8209 0001 02 0b00 000174 00", "the subscription identifier 0"),
        ("820b 0001 04 0b01 0b02 000174 00", "two subscription identifiers"),
        ("3006 000174 02 0102", "the flag 2"),
        ("2006 0000 03 210000", "Receive Maximum 0"),
    ] {
        assert_eq!(decode(&hex(text), V5), Err(Reason::PROTOCOL_ERROR), "{fault}");
    }
    assert_eq!(decode(&hex("1007 00044d515454 06"), V5), Err(Reason::UNSUPPORTED_PROTOCOL_VERSION));
}

#[test]
fn only_mqtt_3_1_sets_dup_in_other_packets_than_publish() {
    for text in ["6a02 0001", "8a06 0001 000174 00", "aa05 0001 000174"] {
        assert!(decode(&hex(text), V31).unwrap().is_some());
        assert_eq!(decode(&hex(text), V311), Err(Reason::MALFORMED_PACKET));
    }
}

#[test]
fn an_announced_size_is_checked_at_once_and_reserves_nothing() {
    let mut bytes = BytesMut::from(&hex("30 ffffff7f")[..]);
    assert_eq!(Packet::decode(&mut bytes, V5, Packet::BYTES_MAX), Ok(None));
    assert_eq!(bytes.capacity(), 5);
    assert_eq!(Packet::decode(&mut bytes, V5, Packet::BYTES_MAX - 1).unwrap_err().reason, Reason::PACKET_TOO_LARGE);
}

#[test]
fn properties_and_filters_are_limited() {
    let refusal = |packet| decode(&encode(&packet, V5), V5).err();
    for excess in [0, 1] {
        let pair = Value::Pair("k".repeat(65_535).into(), "v".repeat(65_532 + excess).into());
        let properties: Properties = [(Property::User, pair)].into_iter().collect();
        assert_eq!(properties.0.len(), 128 * 1024 + excess);
        let publish = Packet::Publish(Publish { properties, ..Publish::default() });
        assert_eq!(refusal(publish), (excess > 0).then_some(Reason::PACKET_TOO_LARGE));
        let filters = vec!["t".into(); 10_000 + excess];
        let unsubscribe = Packet::Unsubscribe { id: 1, properties: Properties::default(), filters };
        assert_eq!(refusal(unsubscribe), (excess > 0).then_some(Reason::PROTOCOL_ERROR));
    }
}
