//! The header and annotations of deliveries in AMQP 1.0, and the annotations that consumers add.

use bytes::BytesMut;
use message::{
    Acquisition, Annotations, Format, InvalidAnnotations,
    amqp10::{Section, SectionKind, Sections, Value, put, put_map, put_section},
};

use super::published;

const DATA: &[u8] = b"\x00\x53\x75\xa0\x01m";

fn annotation(name: &str, value: &[u8]) -> Result<Annotations, InvalidAnnotations> {
    Annotations::new([(Value::Symbol(name.as_bytes()), Value::Binary(value))].into_iter())
}

#[test]
fn a_delivery_replaces_the_annotations_of_the_broker_wherever_the_record_has_its_head() {
    let mut head = BytesMut::new();
    put_map(put_section(&mut head, SectionKind::MessageAnnotations), 3, |out| {
        for name in ["x-exchange", "x-delivery-count", "x-own"] {
            put(out, Value::Symbol(name.as_bytes()));
            put(out, Value::Int(9));
        }
    });
    for stored in [published(Format::Amqp10, &head, DATA), published(Format::Amqp10, b"", &[&head[..], DATA].concat())]
    {
        let [head, rest] = Acquisition::default().deliver(stored.message, &mut BytesMut::new());
        let annotations = Section::items(Sections::scan(&[&head]).unwrap().annotations);
        let found = annotations.lookup(["x-exchange", "x-delivery-count", "x-own"]).unwrap();
        assert_eq!((found, &rest[..]), ([Some(Value::String(b"x")), None, Some(Value::Int(9))], DATA));
    }
}

#[test]
fn bytes_that_are_no_message_are_delivered_as_data() {
    let stored = published(Format::Amqp10, b"", b"m");
    assert_eq!(Acquisition::default().deliver(stored.message, &mut BytesMut::new())[1], DATA);
}

#[test]
fn repeated_annotations_cannot_make_a_message_grow_without_bound() {
    for mut stored in [published(Format::Amqp10, b"", DATA), published(Format::Amqp091, &[0, 0], b"m")] {
        let results =
            ["x-a", "x-b", "x-c", "x-a"].map(|name| stored.annotate(&annotation(name, &[0; 12_000]).unwrap()));
        assert_eq!(results, [Ok(()), Ok(()), Err(InvalidAnnotations::TooLarge), Ok(())]);
    }
    assert_eq!(annotation("x-a", &[0; 40_000]).unwrap_err(), InvalidAnnotations::TooLarge);
}

#[test]
fn the_filter_value_of_a_routed_message_is_its_annotation() {
    let mut stored = published(Format::Amqp10, b"", DATA);
    assert_eq!(stored.filter_value(), Ok(None));
    stored.annotate(&annotation("x-stream-filter-value", b"red").unwrap()).unwrap();
    assert_eq!(stored.filter_value(), Ok(Some("red".into())));
}
