//! Seeded property tests: round trips in both directions, and any input in both directions.

use std::collections::BTreeSet;

use bytes::{BufMut, Bytes, BytesMut};
use message::{
    BasicProperties, Death, Format,
    amqp10::{Items, Section, SectionKind, Sections, Value, put, put_list, put_map, put_section},
};
use proptest::{
    collection::{btree_map, vec},
    option,
    prelude::*,
    sample::select,
    test_runner::RngSeed,
};
use types::{FieldTable, FieldValue, ShortStr, Timestamp};

use crate::{published, short, text, to_amqp10, to_amqp091};

/// The most seconds that AMQP 1.0 can count in milliseconds.
const SECONDS_MAX: u64 = i64::MAX.unsigned_abs() / 1000;

fn short_str(bytes: Vec<u8>) -> ShortStr {
    ShortStr::from_bytes(bytes.into()).unwrap()
}

fn any_short() -> impl Strategy<Value = ShortStr> {
    vec(any::<u8>(), 0..4).prop_map(short_str)
}

/// Returns texts that are too short to be the name of a header with a meaning.
fn words(prefix: &'static str) -> impl Strategy<Value = ShortStr> {
    let letters = vec(select(&['a', 'b', ' ', '%', '/', '-', 'ä'][..]), 0..6);
    letters.prop_map(move |letters| ShortStr::truncated(&prefix.chars().chain(letters).collect::<String>()))
}

/// Returns the values without others inside that both formats have.
fn common_scalars() -> BoxedStrategy<FieldValue> {
    let integers = prop_oneof![
        any::<u8>().prop_map(FieldValue::U8),
        any::<u16>().prop_map(FieldValue::U16),
        any::<u32>().prop_map(FieldValue::U32),
        any::<i8>().prop_map(FieldValue::I8),
        any::<i16>().prop_map(FieldValue::I16),
        any::<i32>().prop_map(FieldValue::I32),
        any::<i64>().prop_map(FieldValue::I64),
    ];
    prop_oneof![
        integers,
        Just(FieldValue::Void),
        any::<bool>().prop_map(FieldValue::Bool),
        (-1e9_f32..1e9).prop_map(FieldValue::F32),
        (-1e99_f64..1e99).prop_map(FieldValue::F64),
        (0..SECONDS_MAX).prop_map(FieldValue::Timestamp),
        vec(any::<u8>(), 0..300).prop_map(|bytes| FieldValue::LongStr(bytes.into())),
        words("").prop_map(|word| FieldValue::LongStr(word.bytes())),
    ]
    .boxed()
}

fn common_values() -> impl Strategy<Value = FieldValue> {
    common_scalars().prop_recursive(3, 12, 3, |inner| {
        prop_oneof![
            vec(inner.clone(), 0..3).prop_map(FieldValue::Array),
            btree_map(words(""), inner, 0..3).prop_map(|map| FieldValue::Table(FieldTable(map.into_iter().collect()))),
        ]
    })
}

/// Returns properties without anything that the manual lists as lost.
fn lossless_properties() -> impl Strategy<Value = BasicProperties> {
    let headers = (btree_map(words(""), common_scalars(), 0..4), btree_map(words("x-"), common_values(), 0..4));
    let copies = option::of(vec(words("").prop_map(|key| FieldValue::LongStr(key.bytes())), 0..3));
    let numbers = (1..3_u8, any::<Option<u8>>(), any::<Option<u32>>(), option::of(0..SECONDS_MAX));
    let texts = vec(option::of(words("")), 6);
    (headers, copies, numbers, texts, option::of(any_short())).prop_map(
        |((mut headers, annotations), copies, (mode, priority, ttl, timestamp), texts, reply_to)| {
            headers.extend(annotations);
            headers.extend(copies.map(|keys| (ShortStr::from_static("CC"), FieldValue::Array(keys))));
            headers.insert(ShortStr::from_static("x-exchange"), text("x"));
            headers.insert(ShortStr::from_static("x-routing-key"), text("k"));
            BasicProperties {
                content_type: texts[0].clone(),
                content_encoding: texts[1].clone(),
                headers: Some(FieldTable(headers.into_iter().collect())),
                delivery_mode: Some(mode),
                priority,
                correlation_id: texts[2].clone(),
                reply_to,
                expiration: ttl.map(|ms| ShortStr::truncated(&ms.to_string())),
                message_id: texts[3].clone(),
                timestamp,
                type_: texts[4].clone(),
                user_id: short("ann"),
                app_id: texts[5].clone(),
                cluster_id: None,
            }
        },
    )
}

/// Returns properties with any bytes as texts, any values, and names that repeat or have a meaning.
fn any_properties() -> impl Strategy<Value = BasicProperties> {
    let known = select(&["CC", "x-cc", "x-death", "x-opt-deaths", "x-exchange", "x-basic-type", "k"][..]);
    let names = prop_oneof![known.prop_map(ShortStr::from_static), any_short()];
    let values = prop_oneof![
        common_values(),
        any::<(u8, u32)>().prop_map(|(scale, digits)| FieldValue::Decimal(scale, digits)),
        any::<u64>().prop_map(FieldValue::Timestamp),
        any::<u64>().prop_map(|bits| FieldValue::F64(f64::from_bits(bits))),
        any_short().prop_map(|bytes| FieldValue::Bytes(bytes.bytes())),
    ];
    (vec((names, values), 0..6), option::of(any_short()), any::<(Option<u64>, bool)>()).prop_map(
        |(headers, text, (timestamp, is_encoded))| BasicProperties {
            content_type: text.clone(),
            headers: Some(FieldTable(headers)),
            reply_to: text.clone(),
            expiration: text.clone(),
            message_id: text.clone(),
            timestamp,
            type_: if is_encoded { short("amqp-1.0") } else { text.clone() },
            app_id: text,
            ..BasicProperties::default()
        },
    )
}

/// Returns bytes among which small sizes and the codes of compound values are frequent.
fn likely_bytes() -> impl Strategy<Value = Vec<u8>> {
    let codes = select(&[0x40_u8, 0x44, 0x45, 0x53, 0xa1, 0xa3, 0xc0, 0xc1, 0xe0][..]);
    vec(prop_oneof![3 => 0..6_u8, 3 => codes, 1 => any::<u8>()], 0..40)
}

/// Returns a section whose size is right and whose content is not, as a rule.
fn likely_section() -> impl Strategy<Value = Vec<u8>> {
    (0x70..0x79_u8, 0..8_u8, likely_bytes()).prop_map(|(section, count, content)| {
        let code = match section {
            0x70 | 0x73 | 0x76 => 0xc0,
            0x75 => 0xa0,
            _ => 0xc1,
        };
        [vec![0, 0x53, section, code, u8::try_from(content.len() + 1).unwrap(), count], content].concat()
    })
}

/// Checks that every section is valid, that they are in order, and that no map has a key twice.
fn assert_valid(message: &[u8]) {
    let sections: Vec<_> = Section::all(message).map(Result::unwrap).collect();
    assert!(sections.is_sorted_by_key(|section| section.kind));
    assert!(!Sections::scan(&[message]).unwrap().body.is_empty());
    for section in sections {
        section.value.validate().unwrap();
        if matches!(section.kind, SectionKind::MessageAnnotations | SectionKind::ApplicationProperties) {
            let keys: Vec<_> = entries(Section::items(Some(section))).into_iter().map(|(key, _)| key).collect();
            assert_eq!(keys.iter().collect::<BTreeSet<_>>().len(), keys.len());
        }
    }
}

fn entries(map: Items<'_>) -> Vec<(&str, Value<'_>)> {
    let entries = map.entries().map(Result::unwrap);
    entries.map(|(key, value)| (str::from_utf8(key.as_bytes().unwrap()).unwrap(), value)).collect()
}

fn put_fields(out: &mut BytesMut, kind: SectionKind, fields: &[Value<'_>]) {
    put_list(put_section(out, kind), fields.len(), |out| fields.iter().for_each(|field| put(out, *field)));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1_000, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_message_of_amqp_091_survives_both_conversions(properties in lossless_properties(), body in likely_bytes()) {
        prop_assert_eq!(to_amqp091(&to_amqp10(&properties, &body)), (properties, Bytes::from(body)));
    }

    #[test]
    fn a_message_of_amqp_10_survives_both_conversions(
        (is_durable, priority, ttl, uuid, ms) in any::<(bool, u8, u32, [u8; 16], u32)>(),
        word in words(""),
        numbers in btree_map(words(""), any::<i32>(), 0..4),
        kind in select(&[SectionKind::Data, SectionKind::Value][..]),
    ) {
        let header = [Value::Bool(is_durable), Value::Ubyte(priority), Value::Uint(ttl)];
        let (string, symbol, null) = (Value::String(word.as_bytes()), Value::Symbol(word.as_bytes()), Value::Null);
        let address = format!("/queues/q%20{priority}");
        let properties = |ms: i64| [
            Value::Uuid(uuid), Value::Binary(b"ann"), null, null, Value::String(address.as_bytes()), string, symbol,
            symbol, null, Value::Timestamp(ms), string,
        ];
        let (mut message, mut body) = (BytesMut::new(), BytesMut::new());
        put_fields(&mut message, SectionKind::Header, &header);
        put_fields(&mut message, SectionKind::Properties, &properties(i64::from(ms)));
        put_map(put_section(&mut message, SectionKind::ApplicationProperties), numbers.len(), |out| {
            for (name, number) in &numbers {
                put(out, Value::String(name.as_bytes()));
                put(out, Value::Int(*number));
            }
        });
        put(put_section(&mut body, kind), Value::Binary(word.as_bytes()));
        message.put_slice(&body);

        let (converted, converted_body) = to_amqp091(&message);
        let back = to_amqp10(&converted, &converted_body);
        let sections = Sections::scan(&[&back[..]]).unwrap();
        prop_assert_eq!(Section::items(sections.header).fields::<3>(), Ok(header));
        // The milliseconds are lost.
        prop_assert_eq!(Section::items(sections.properties).fields::<11>(), Ok(properties(i64::from(ms - ms % 1000))));
        let expected: Vec<_> = numbers.iter().map(|(name, number)| (name.as_str().unwrap(), Value::Int(*number))).collect();
        prop_assert_eq!(entries(Section::items(sections.application_properties)), expected);
        prop_assert_eq!(sections.body, &body[..]);
    }

    #[test]
    fn any_message_of_amqp_091_becomes_a_valid_one(properties in any_properties(), body in likely_section()) {
        assert_valid(&to_amqp10(&properties, &body));
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 10_000, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn any_bytes_become_a_valid_message_and_are_kept_for_their_own_protocol(
        sections in vec(likely_section(), 0..3),
        tail in option::weighted(0.2, likely_bytes()),
    ) {
        let message: Vec<u8> = sections.into_iter().chain(tail).flatten().collect();
        let (properties, body) = to_amqp091(&message);
        assert_valid(&to_amqp10(&properties, &body));

        let (stored, mut delivered) = (published(Format::Amqp10, b"", &message), BytesMut::new());
        stored.put_amqp10(&mut delivered).unwrap();
        prop_assert_eq!(&delivered[..], &message[..]);
        prop_assert!(stored.view().options().is_ok());
        let queue = ShortStr::from_static("q");
        let death = Death { queue: &queue, reason: "expired", time: Timestamp(0), delivery_count: 0, exchange: &queue, routing_key: None };
        let letter = stored.dead_letter(&death).unwrap().stored;
        prop_assert!(Sections::scan(&[&letter.message.properties[..], &letter.message.body[..]]).is_ok());
    }

    #[test]
    fn a_value_is_written_as_it_was_read(bytes in likely_bytes()) {
        if let Ok(value) = Value::read(&mut &bytes[..]) {
            let (mut once, mut twice) = (BytesMut::new(), BytesMut::new());
            put(&mut once, value);
            let mut rest = &once[..];
            let read = Value::read(&mut rest).unwrap();
            put(&mut twice, read);
            prop_assert!(rest.is_empty() && read.validate() == value.validate());
            prop_assert_eq!(&once[..], &twice[..]);
        }
    }
}
