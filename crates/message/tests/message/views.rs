//! The view and the edits give the same results in both formats.

use bytes::{Bytes, BytesMut};
use message::{BasicProperties, Edits, Format, Options, Stored, set_stream_offset};
use routing::Properties;
use types::{FieldValue, ShortStr, Timestamp};

use crate::{published, short, text, to_amqp10, with_headers};

fn in_both_formats(properties: &BasicProperties) -> [Stored; 2] {
    let amqp091 = published(Format::Amqp091, &properties.to_bytes(), b"body");
    let amqp10 = amqp091.clone().into_format(Format::Amqp10, &ShortStr::EMPTY).unwrap().message;
    [amqp091, published(Format::Amqp10, &amqp10.properties, &amqp10.body)]
}

fn asking() -> BasicProperties {
    BasicProperties {
        priority: Some(3),
        expiration: short("250"),
        user_id: short("ann"),
        reply_to: short("a b"),
        message_id: short("m"),
        correlation_id: short("c"),
        timestamp: Some(9),
        ..with_headers([
            ("CC", FieldValue::Array(vec![text("copy")])),
            ("x-delay", text("500")),
            ("x-opt-delivery-time", FieldValue::Timestamp(7)),
            ("own", FieldValue::I32(1)),
        ])
    }
}

#[test]
fn options_and_properties_are_read() {
    let expected = Options {
        has_group: false,
        ttl_ms: Some(250),
        priority: Some(3),
        delivery_time: Some(Timestamp(7000)),
        more_keys: vec!["copy".into()],
        has_bcc: false,
        user_id: short("ann"),
        reply_to: short("a b"),
    };
    for stored in in_both_formats(&asking()) {
        let view = stored.view();
        assert!(view.may_have_options() && view.asks_for_delay() && view.may_be_kept());
        assert_eq!(view.options().unwrap(), expected);
        assert_eq!((view.message_id(), view.correlation_id(), view.timestamp()), (short("m"), short("c"), Some(9)));
        assert_eq!((view.header(b"own"), view.header(b"none")), (Some(FieldValue::I32(1)), None));
        assert_eq!(view.cc_keys(), ["copy"]);
        assert_eq!(view.to_table().get("reply_to"), Some(&text("a b")));
        assert_eq!(view.payload().to_vec(), ["body"]);
    }
}

#[test]
fn a_durable_message_without_other_properties_asks_nothing() {
    let persistent = BasicProperties { delivery_mode: Some(2), ..BasicProperties::default() };
    assert!(!published(Format::Amqp091, &persistent.to_bytes(), b"").view().may_have_options());
    assert!(!published(Format::Amqp10, b"\0\x53\x70\xc0\x02\x01\x41", b"\0\x53\x75\xa0\0").view().may_have_options());
}

#[test]
fn routing_keys_that_are_no_array_are_refused_in_rabbitmqs_words() {
    let stored = published(Format::Amqp091, &with_headers([("BCC", text("k"))]).to_bytes(), b"");
    let refusal = stored.view().options().unwrap_err();
    assert_eq!(refusal.to_string(), "invalid message: {unacceptable_type_in_header,\"BCC\",longstr}");
}

#[test]
fn bcc_is_stripped_and_reply_to_is_replaced() {
    let blind = BasicProperties { reply_to: short("old"), ..with_headers([("BCC", FieldValue::Array(Vec::new()))]) };
    let stored = published(Format::Amqp091, &blind.to_bytes(), b"");
    assert_eq!(Edits::default().apply(stored.view()), None);
    let edited = Edits { strips_bcc: true, passed_delay_ms: None, reply_to: short("new") }.apply(stored.view());
    assert_eq!(edited, Some(BasicProperties { reply_to: short("new"), ..with_headers([]) }.to_bytes()));
}

#[test]
fn a_passed_delay_and_an_offset_leave_the_body_alone() {
    for mut stored in in_both_formats(&asking()) {
        let body: Bytes = stored.message.body.clone();
        assert_eq!(stored.take_delay_ms(), Some(500));
        for offset in [1, 2] {
            set_stream_offset(stored.format, &mut stored.message, offset, &mut BytesMut::new()).unwrap();
        }
        let number = |name: &[u8]| stored.view().header(name).and_then(|value| value.as_i64());
        assert_eq!((number(b"x-delay"), number(b"x-stream-offset"), number(b"own")), (Some(-500), Some(2), Some(1)));
        assert_eq!(stored.message.body, body);
    }
}

#[test]
fn a_delay_in_an_application_property_or_a_user_property_passes_once() {
    let application_properties = b"\0\x53\x74\xc1\x0c\x02\xa1\x07x-delay\x54\x32\0\x53\x75\xa0\0";
    let properties = mqtt_codec::Properties(Bytes::from_static(b"\x26\0\x07x-delay\0\x0250"));
    let head = message::mqtt::Head { properties, ..Default::default() }.encode();
    for mut stored in [published(Format::Amqp10, b"", application_properties), published(Format::Mqtt, &head, b"")] {
        assert_eq!([stored.take_delay_ms(), stored.take_delay_ms()], [Some(50), None], "{:?}", stored.format);
    }
}

#[test]
fn an_expiration_can_be_removed() {
    let properties = mqtt_codec::Properties(Bytes::from_static(b"\x02\0\0\0\x05"));
    let head = message::mqtt::Head { properties, ..Default::default() }.encode();
    for mut stored in in_both_formats(&asking()).into_iter().chain([published(Format::Mqtt, &head, b"")]) {
        let before = stored.view().options().unwrap();
        stored.remove_expiration().unwrap();
        assert!(before.ttl_ms.is_some());
        assert_eq!(stored.view().options().unwrap(), Options { ttl_ms: None, ..before });
    }
}

#[test]
fn an_offset_goes_into_the_annotations_of_a_stream_clients_message() {
    let mut stored = published(Format::Amqp10, b"", &to_amqp10(&asking(), b"body"));
    set_stream_offset(stored.format, &mut stored.message, 5, &mut BytesMut::new()).unwrap();
    assert_eq!(stored.view().header(b"x-stream-offset"), Some(FieldValue::I64(5)));
    assert_eq!(stored.message.body, in_both_formats(&asking())[1].message.body);
}
