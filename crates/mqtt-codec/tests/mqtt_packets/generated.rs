//! Round trips of generated packets.

use bytes::{BufMut, Bytes, BytesMut};
use mqtt_codec::{
    Ack, AckKind, Connect, Options, Packet, Properties, Property, Publish, Qos, Reason, Version, Will,
    properties::Value,
};
use proptest::{collection::vec, option, prelude::*, sample::select};

fn text() -> impl Strategy<Value = Bytes> {
    vec(proptest::char::range('\x01', char::MAX), 0..20).prop_map(|chars| String::from_iter(chars).into())
}

fn binary() -> impl Strategy<Value = Bytes> {
    vec(any::<u8>(), 0..200).prop_map(Bytes::from)
}

fn properties(version: Version) -> impl Strategy<Value = Properties> {
    let pair = (text(), text()).prop_map(|(name, value)| (Property::User, Value::Pair(name, value)));
    vec(pair, if version == Version::V5 { 0..4 } else { 0..1 }).prop_map(Properties::from_iter)
}

prop_compose! {
    fn publish(version: Version)(
        qos in 0..3_u8, (dup, retain) in any::<(bool, bool)>(), id in 1..=u16::MAX,
        topic in text(), properties in properties(version), payload in binary(),
    ) -> Publish {
        let (dup, id) = if qos == 0 { (false, 0) } else { (dup, id) };
        Publish { dup, qos: Qos::from_number(qos).unwrap(), retain, topic, id, properties, payload }
    }
}

prop_compose! {
    fn connect(version: Version)(
        (clean_start, keep_alive_s) in any::<(bool, u16)>(), properties in properties(version), client_id in text(),
        will in option::of(publish(version)), user_name in option::of(text()), password in option::of(binary()),
    ) -> Packet {
        let will = will.map(|Publish { qos, retain, properties, topic, payload, .. }| {
            Will { qos, retain, properties, topic, payload }
        });
        let password = password.filter(|_| version == Version::V5 || user_name.is_some());
        let connect = Connect { version, clean_start, keep_alive_s, properties, client_id, will, user_name, password };
        Packet::Connect(Box::new(connect))
    }
}

fn packet(version: Version) -> impl Strategy<Value = Packet> {
    let (reason_max, options_max) = if version == Version::V5 { (u8::MAX, u8::MAX) } else { (0, 2) };
    let options = select((0..=options_max).filter_map(Options::from_byte).collect::<Vec<_>>());
    let (id, reason) = (|| 1..=u16::MAX, || (0..=reason_max).prop_map(Reason));
    let kind = select(vec![AckKind::PubAck, AckKind::PubRec, AckKind::PubRel, AckKind::PubComp]);
    prop_oneof![
        connect(version),
        publish(version).prop_map(Packet::Publish),
        (kind, id(), reason(), properties(version)).prop_map(|(kind, id, reason, properties)| Packet::Ack(Ack {
            kind,
            id,
            reason,
            properties
        })),
        (id(), properties(version), vec((text(), options), 1..5))
            .prop_map(|(id, properties, filters)| Packet::Subscribe { id, properties, filters }),
        (id(), properties(version), vec(reason(), 1..5)).prop_map(|(id, properties, reasons)| Packet::SubAck {
            id,
            properties,
            reasons
        }),
        (id(), properties(version), vec(text(), 1..5)).prop_map(|(id, properties, filters)| Packet::Unsubscribe {
            id,
            properties,
            filters
        }),
        (reason(), properties(version)).prop_map(|(reason, properties)| Packet::Disconnect { reason, properties }),
    ]
}

fn packets() -> impl Strategy<Value = (Version, Vec<Packet>)> {
    select(vec![Version::V31, Version::V311, Version::V5])
        .prop_flat_map(|version| (Just(version), vec(packet(version), 1..8)))
}

proptest! {
    #[test]
    fn packets_are_read_back_whether_they_arrive_at_once_or_byte_by_byte((version, packets) in packets()) {
        let mut bytes = BytesMut::new();
        for packet in &packets {
            packet.encode(version, &mut bytes);
        }
        for size in [1, bytes.len()] {
            let (mut input, mut read) = (BytesMut::new(), Vec::new());
            for piece in bytes.chunks(size) {
                input.put_slice(piece);
                read.extend(std::iter::from_fn(|| Packet::decode(&mut input, version, usize::MAX).unwrap()));
            }
            prop_assert_eq!(&read, &packets);
            prop_assert!(input.is_empty());
        }
    }
}
