//! Single cases of the mapping, and its bounds.

use bytes::{BufMut, Bytes, BytesMut};
use message::{
    BasicProperties,
    amqp10::{DEPTH_MAX, Section, SectionKind, Sections, Value, put, put_list, put_map, put_section},
};
use types::FieldValue;

use crate::{short, text, to_amqp10, to_amqp091, with_headers};

const DATA: &[u8] = b"\0\x53\x75\xa0\x02hi";

fn with_properties(fields: &[Value<'_>]) -> BytesMut {
    let mut out = BytesMut::new();
    put_list(put_section(&mut out, SectionKind::Properties), fields.len(), |out| {
        fields.iter().for_each(|field| put(out, *field));
    });
    out.put_slice(DATA);
    out
}

/// Returns a message whose application property `k` has this encoded value.
fn with_property(value: &[u8]) -> BytesMut {
    let mut out = BytesMut::new();
    put_map(put_section(&mut out, SectionKind::ApplicationProperties), 1, |out| {
        put(out, Value::String(b"k"));
        out.put_slice(value);
    });
    out.put_slice(DATA);
    out
}

fn is_opaque(message: &[u8]) -> bool {
    to_amqp091(message) == (BasicProperties::default(), Bytes::copy_from_slice(message))
}

#[test]
fn ids_that_fit_no_short_string_become_headers() {
    let long = "m".repeat(256);
    let cases =
        [(Value::Binary(b"\xff"), FieldValue::Bytes(vec![0xff].into())), (Value::String(long.as_bytes()), text(&long))];
    for (id, header) in cases {
        let message = with_properties(&[id, Value::Null, Value::Null, Value::Null, Value::Null, id]);
        let expected = with_headers([("x-correlation-id", header.clone()), ("x-message-id", header)]);
        assert_eq!(to_amqp091(&message).0, expected);
    }
}

#[test]
fn uuids_and_queue_addresses_have_rabbitmqs_texts() {
    let properties = BasicProperties {
        message_id: short("urn:uuid:00010203-0405-0607-0809-0a0b0c0d0e0f"),
        reply_to: short("a b/~"),
        ..BasicProperties::default()
    };
    let message = to_amqp10(&properties, b"");
    let [id, _, _, _, address] = Section::items(Sections::scan(&[&message[..]]).unwrap().properties).fields().unwrap();
    assert_eq!(id, Value::Uuid(0x0001_0203_0405_0607_0809_0a0b_0c0d_0e0f_u128.to_be_bytes()));
    assert_eq!(address, Value::String(b"/queues/a%20b%2F~"));
    let (back, _) = to_amqp091(&message);
    assert_eq!((back.message_id, back.reply_to), (properties.message_id, properties.reply_to));
}

#[test]
fn a_user_id_is_only_passed_on_for_that_user() {
    let user_id = |user: &[u8]| to_amqp091(&with_properties(&[Value::Null, Value::Binary(user)])).0.user_id;
    assert_eq!((user_id(b"ann"), user_id(b"bob")), (short("ann"), None));
}

#[test]
fn an_encoded_body_is_only_restored_if_it_is_a_valid_body() {
    let typed = BasicProperties { type_: short("amqp-1.0"), ..BasicProperties::default() };
    let is_restored = |body: &[u8]| {
        let message = to_amqp10(&typed, body);
        let (properties, back) = to_amqp091(&message);
        assert_eq!((properties.type_, &back[..]), (short("amqp-1.0"), body));
        Sections::scan(&[&message[..]]).unwrap().has_typed_body
    };
    assert!(is_restored(b"\0\x53\x77\xa1\x01t"));
    assert!(is_restored(b"\0\x53\x76\x45\0\x53\x76\x45\0\x53\x78\xc1\x01\0"));
    assert!(!is_restored(b""));
    assert!(!is_restored(b"\0\x53\x77\x41\0\x53\x77\x41"));
    assert!(!is_restored(b"\0\x53\x77\xc0\x02\x01\x01"));
    assert!(!is_restored(b"\0\x53\x73\xc0\x07\x02\x40\xa0\x03bob\0\x53\x77\x41"));
}

#[test]
fn symbolic_descriptors_and_arrays_are_read() {
    let message = b"\0\xa3\x1famqp:application-properties:map\xc1\x0a\x02\xa1\x01k\xe0\x04\x02\x54\x01\xff\0\xa3\x10amqp:data:binary\xa0\x02hi";
    let array = FieldValue::Array(vec![FieldValue::I32(1), FieldValue::I32(-1)]);
    assert_eq!(to_amqp091(message), (with_headers([("k", array)]), Bytes::from("hi")));
}

#[test]
fn bytes_that_are_no_message_become_a_body() {
    let (twice, descriptors) = (with_properties(&[]).repeat(2), [0; 100_000]);
    for message in [&b"plain"[..], &DATA[..DATA.len() - 1], &twice[..], &descriptors[..]] {
        assert!(is_opaque(message));
    }
}

#[test]
fn nesting_is_bounded() {
    let nested = |depth: u32| {
        (0..depth).fold(BytesMut::from(&b"\x40"[..]), |inner, _| {
            let mut list = BytesMut::new();
            put_list(&mut list, 1, |out| out.put_slice(&inner));
            list
        })
    };
    assert!(!is_opaque(&with_property(&nested(DEPTH_MAX))));
    assert!(is_opaque(&with_property(&nested(DEPTH_MAX + 1))));
}

#[test]
fn converted_properties_fit_a_frame() {
    // Each of these zeros has one byte, and nine after the conversion.
    let zeros = |count: usize| {
        let mut list = BytesMut::new();
        put_list(&mut list, count, |out| out.put_bytes(0x44, count));
        with_property(&list)
    };
    assert!(!is_opaque(&zeros(7_000)));
    assert!(is_opaque(&zeros(8_000)));
}

#[test]
fn a_few_bytes_cannot_stand_for_very_many_values() {
    let nulls = b"\xe0\x02\xff\x40";
    assert!(!is_opaque(&with_property(nulls)));
    assert!(is_opaque(&with_property(b"\xf0\0\0\0\x05\xff\xff\xff\xff\x40")));
    assert!(is_opaque(&with_property(&[&b"\xc0\x09\x02"[..], nulls, nulls].concat())));
}
