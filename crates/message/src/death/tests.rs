//! The headers that a death writes into a message, and the same history in both formats.

use bytes::BytesMut;
use routing::Properties;
use types::{BlobBuilder, FieldTable, RecordParts};

use super::*;
use crate::amqp10::head_len;

static Q: ShortStr = ShortStr::from_static("q");
static OTHER: ShortStr = ShortStr::from_static("other");
static DLX: ShortStr = ShortStr::from_static("dlx");

fn short(text: &'static str) -> ShortStr {
    ShortStr::from_static(text)
}

fn text(text: &'static str) -> FieldValue {
    FieldValue::LongStr(text.into())
}

fn array(keys: &[&'static str]) -> FieldValue {
    FieldValue::Array(keys.iter().copied().map(text).collect())
}

fn table(fields: &[(&'static str, FieldValue)]) -> FieldTable {
    FieldTable(fields.iter().map(|(name, value)| (short(name), value.clone())).collect())
}

fn death(queue: &'static ShortStr, reason: &'static str) -> Death<'static> {
    Death { queue, reason, time: Timestamp(5_999), delivery_count: 0, exchange: &DLX, routing_key: None }
}

fn published(format: Format, properties: &[u8], body: Bytes) -> Stored {
    let mut blob = BlobBuilder::default();
    let parts = RecordParts { exchange: b"x", routing_key: b"k", properties, body: &[body] };
    blob.push_with_meta(&parts, &format.meta(b""));
    Stored::decode(blob.finish().record(0).unwrap()).unwrap()
}

/// Returns the same message in AMQP 0-9-1 and in AMQP 1.0.
fn messages(headers: &[(&'static str, FieldValue)]) -> [Stored; 2] {
    let properties = BasicProperties {
        headers: (!headers.is_empty()).then(|| table(headers)),
        expiration: Some(short("250")),
        priority: Some(3),
        message_id: Some(short("m")),
        ..BasicProperties::default()
    };
    let amqp091 = published(Format::Amqp091, &properties.to_bytes(), "body".into());
    let mut sections = BytesMut::new();
    amqp091.put_amqp10(&mut sections).unwrap();
    let head = sections.split_to(head_len(&sections));
    [amqp091, published(Format::Amqp10, &head, sections.freeze())]
}

/// Returns the dead letter as the next queue reads it.
fn stored_again(letter: &DeadLetter) -> Stored {
    let mut blob = BlobBuilder::default();
    blob.push_with_meta(&letter.stored.parts(), &letter.stored.meta(b""));
    Stored::decode(blob.finish().record(0).unwrap()).unwrap()
}

fn headers_of(letter: &DeadLetter) -> FieldTable {
    letter.stored.view().headers().unwrap()
}

fn entry_at(headers: &FieldTable, at: usize) -> FieldTable {
    let Some(FieldValue::Array(deaths)) = headers.get("x-death") else { panic!("no x-death: {headers:?}") };
    let FieldValue::Table(death) = &deaths[at] else { panic!("no table: {deaths:?}") };
    death.clone()
}

#[test]
fn the_first_death_is_written_as_rabbitmq_does() {
    for message in messages(&[("own", FieldValue::I32(1))]) {
        let letter = message.dead_letter(&death(&Q, "expired")).unwrap();
        let mut headers = headers_of(&letter);
        headers.0.retain(|(name, _)| name != "x-exchange" && name != "x-routing-key");
        let entry = table(&[
            ("original-expiration", text("250")),
            ("count", FieldValue::I64(1)),
            ("reason", text("expired")),
            ("queue", text("q")),
            ("time", FieldValue::Timestamp(5)),
            ("exchange", text("x")),
            ("routing-keys", array(&["k"])),
        ]);
        let expected = table(&[
            ("own", FieldValue::I32(1)),
            ("x-death", FieldValue::Array(vec![FieldValue::Table(entry)])),
            ("x-first-death-exchange", text("x")),
            ("x-first-death-queue", text("q")),
            ("x-first-death-reason", text("expired")),
            ("x-last-death-exchange", text("x")),
            ("x-last-death-queue", text("q")),
            ("x-last-death-reason", text("expired")),
        ]);
        assert_eq!(headers, expected);
        let (view, options) = (letter.stored.view(), letter.stored.view().options().unwrap());
        assert_eq!((options.ttl_ms, options.priority, letter.priority), (None, Some(3), Some(3)));
        assert_eq!(view.message_id(), Some(short("m")));
    }
}

#[test]
fn a_dead_letter_keeps_its_format_and_its_body() {
    for message in messages(&[("own", FieldValue::I32(1))]) {
        let next = stored_again(&message.dead_letter(&death(&Q, "expired")).unwrap());
        assert_eq!((next.format, &next.message.body), (message.format, &message.message.body));
        assert!(next.is_dead_letter && next.message.exchange == DLX);
    }
}

#[test]
fn bytes_that_are_no_message_die_as_its_data() {
    let letter = published(Format::Amqp10, b"", "plain".into()).dead_letter(&death(&Q, "expired")).unwrap();
    assert_eq!(entry_at(&headers_of(&letter), 0).get("queue"), Some(&text("q")));
    assert_eq!(letter.stored.to_amqp091(&Q, b"").body, "plain");
}

#[test]
fn a_second_death_in_the_same_place_is_counted_and_comes_first() {
    for message in messages(&[]) {
        let first = message.dead_letter(&death(&Q, "rejected")).unwrap();
        let second = stored_again(&first).dead_letter(&death(&OTHER, "expired")).unwrap();
        let later = Death { time: Timestamp(9_000), ..death(&Q, "rejected") };
        let headers = headers_of(&stored_again(&second).dead_letter(&later).unwrap());
        assert_eq!(entry_at(&headers, 0).get("queue"), Some(&text("q")));
        assert_eq!(entry_at(&headers, 0).get("count"), Some(&FieldValue::I64(2)));
        assert_eq!(entry_at(&headers, 0).get("time"), Some(&FieldValue::Timestamp(5)));
        assert_eq!(entry_at(&headers, 0).get("exchange"), Some(&text("x")));
        assert_eq!(entry_at(&headers, 1).get("queue"), Some(&text("other")));
        assert_eq!(entry_at(&headers, 1).get("original-expiration"), None);
        assert_eq!(headers.get("x-first-death-queue"), Some(&text("q")));
        assert_eq!(headers.get("x-first-death-exchange"), Some(&text("x")));
        assert_eq!(headers.get("x-last-death-exchange"), Some(&text("dlx")));
    }
}

#[test]
fn deaths_that_a_client_has_made_up_are_overwritten() {
    for message in messages(&[]) {
        let mut copied = stored_again(&message.dead_letter(&death(&OTHER, "expired")).unwrap());
        copied.is_dead_letter = false;
        let letter = copied.dead_letter(&death(&Q, "expired")).unwrap();
        assert_eq!(letter.cycle_queues().collect::<Vec<_>>(), [b"q"]);
        assert_eq!(headers_of(&letter).get("x-first-death-queue"), Some(&text("q")));
    }
}

#[test]
fn the_messages_own_keys_are_used_unless_the_queue_has_one() {
    for message in messages(&[("CC", array(&["c"]))]) {
        let own = message.dead_letter(&death(&Q, "maxlen")).unwrap();
        assert_eq!(own.routing_keys, ["k", "c"].map(short));
        assert_eq!(headers_of(&own).get("CC"), Some(&array(&["c"])));

        let other = message.dead_letter(&Death { routing_key: Some(&OTHER), ..death(&Q, "maxlen") }).unwrap();
        assert_eq!((&other.stored.message.routing_key, &other.routing_keys), (&OTHER, &vec![OTHER.clone()]));
        assert_eq!(headers_of(&other).get("CC"), None);
        assert_eq!(entry_at(&headers_of(&other), 0).get("routing-keys"), Some(&array(&["k", "c"])));
    }
}

#[test]
fn blind_copies_are_routed_and_not_shown() {
    let [message, _] = messages(&[("BCC", array(&["b"]))]);
    let letter = message.dead_letter(&death(&Q, "maxlen")).unwrap();
    assert_eq!(letter.routing_keys, ["k", "b"].map(short));
    assert_eq!(headers_of(&letter).get("BCC"), None);
    assert_eq!(entry_at(&headers_of(&letter), 0).get("routing-keys"), Some(&array(&["k"])));
}

#[test]
fn failed_deliveries_are_counted_in_a_header() {
    for message in messages(&[]) {
        let letter = message.dead_letter(&Death { delivery_count: 21, ..death(&Q, "delivery_limit") }).unwrap();
        assert_eq!(headers_of(&letter).get("x-delivery-count"), Some(&FieldValue::I64(21)));
    }
}

#[test]
fn only_a_rejection_breaks_a_cycle() {
    for message in messages(&[]) {
        let first = stored_again(&message.dead_letter(&death(&Q, "expired")).unwrap());
        assert_eq!(first.dead_letter(&death(&OTHER, "rejected")).unwrap().cycle_queues().count(), 0);
        let expired = first.dead_letter(&death(&OTHER, "expired")).unwrap();
        assert_eq!(expired.cycle_queues().collect::<Vec<_>>(), [&b"other"[..], b"q"]);
    }
}

#[test]
fn an_exchange_that_delays_does_so_once() {
    for message in messages(&[("x-delay", FieldValue::I32(500))]) {
        let mut letter = message.dead_letter(&death(&Q, "rejected")).unwrap();
        assert_eq!(letter.stored.take_delay_ms(), Some(500));
        assert_eq!(headers_of(&letter).get("x-delay").and_then(FieldValue::as_i64), Some(-500));
        assert_eq!(letter.stored.take_delay_ms(), None);
    }
}

#[test]
fn the_brokers_history_becomes_an_annotation_and_comes_back() {
    let [message, _] = messages(&[]);
    let letter = message.dead_letter(&death(&Q, "expired")).unwrap();
    let mut sections = BytesMut::new();
    letter.stored.put_amqp10(&mut sections).unwrap();
    assert!(sections.windows(DEATHS_ANNOTATION.len()).any(|name| name == DEATHS_ANNOTATION.as_bytes()));
    let converted = published(Format::Amqp10, b"", sections.freeze());
    assert_eq!(converted.view().header(b"x-death").as_ref(), headers_of(&letter).get("x-death"));
}
