//! The properties filter, the application properties filter, and combinations of filters.

use filter::{
    EntryErrorKind::{self, KeyType, Malformed, UnknownField, UnknownModifier, ValueType},
    Filter, PropertyFilterError,
};
use message::amqp10::{DecodeError, Items, Value};

use crate::{Message, all_fields, encode_map, string, with_all_fields};

fn properties(entries: &[(&str, Value<'_>)]) -> Result<Filter, PropertyFilterError> {
    let map = encode_map(entries.iter().map(|(key, value)| (Value::Symbol(key.as_bytes()), *value)));
    Filter::properties(decode(&map))
}

fn application(entries: &[(&str, Value<'_>)]) -> Result<Filter, PropertyFilterError> {
    Filter::application_properties(decode(&encode_map(entries.iter().map(|(key, value)| (string(key), *value)))))
}

fn decode(mut bytes: &[u8]) -> Value<'_> {
    Value::read(&mut bytes).unwrap()
}

#[test]
fn every_field_can_be_filtered_and_all_entries_must_match() {
    for field in all_fields() {
        let filter = properties(&[field]).unwrap();
        assert!(with_all_fields().passes(&filter) && !Message::default().passes(&filter), "{field:?}");
    }
    assert!(with_all_fields().passes(&properties(&all_fields()).unwrap()));
    let filter = |subject| properties(&[("to", string("orders")), ("subject", string(subject))]).unwrap();
    assert!(with_all_fields().passes(&filter("&p:Order")) && !with_all_fields().passes(&filter("Order")));
}

#[test]
fn a_reference_value_matches_by_its_modifier_or_by_equality() {
    let cases = [
        (string("&p:ab"), string("abc"), true),
        (string("&p:bc"), string("abc"), false),
        (string("&s:bc"), string("abc"), true),
        (string("&s:ab"), string("abc"), false),
        (string("&p:"), string(""), true),
        (string("&p:"), Value::Int(1), false),
        (string("&p:a"), Value::String(b"a\xff"), true),
        (string("&p:%"), string("abc"), false),
        (string("&&p:a"), string("&p:a"), true),
        (string("&&p:a"), string("abc"), false),
        (string("a"), string("A"), false),
        (string("a"), Value::Symbol(b"a"), true),
        (Value::Symbol(b"&p:a"), string("abc"), false),
        (Value::Binary(b"&x"), Value::Binary(b"&x"), true),
        (Value::Ubyte(5), Value::Long(5), true),
        (Value::Int(5), Value::Float(5.0), true),
        (Value::Long(-1), Value::Ulong(u64::MAX), false),
        (Value::Int(5), string("5"), false),
        (Value::Double(f64::NAN), Value::Double(f64::NAN), false),
        (Value::Char(97), Value::Char(97), true),
        (Value::Bool(false), Value::Bool(false), true),
        (Value::Bool(false), Value::Null, false),
        (Value::Null, Value::Int(1), true),
        (Value::Null, Value::Null, true),
    ];
    for (reference, value, expected) in cases {
        let filter = application(&[("k", reference)]).unwrap();
        assert_eq!(Message::with(&[("k", value)]).passes(&filter), expected, "{reference:?} on {value:?}");
        assert!(!Message::with(&[("other", value)]).passes(&filter), "{reference:?}");
    }
}

#[test]
fn a_filter_is_a_map_of_1_to_16_entries() {
    assert_eq!(Filter::properties(string("a")).unwrap_err(), PropertyFilterError::NotAMap);
    assert_eq!(application(&[]).unwrap_err(), PropertyFilterError::Empty);
    assert!(application(&[("k", Value::Null); 16]).is_ok());
    assert_eq!(application(&[("k", Value::Null); 17]).unwrap_err(), PropertyFilterError::TooManyEntries);
}

#[test]
fn an_invalid_entry_is_refused_with_its_position() {
    let incomparable = ValueType("of a type that can be compared");
    let map_with_key = |key| encode_map([(key, string("a"))].into_iter());
    let cases: [(_, EntryErrorKind, usize); 10] = [
        (properties(&[("to", string("a")), ("reply_to", string("a"))]), UnknownField, 2),
        (properties(&[("user-id", string("a"))]), ValueType("a binary"), 1),
        (properties(&[("to", Value::Null)]), ValueType("a string"), 1),
        (properties(&[("to", string("&"))]), UnknownModifier, 1),
        (application(&[("k", string("&x:a"))]), UnknownModifier, 1),
        (application(&[("k", Value::List(Items::default()))]), incomparable, 1),
        (application(&[("k", Value::Decimal32([0; 4]))]), incomparable, 1),
        (Filter::properties(decode(&map_with_key(string("to")))), KeyType("a symbol"), 1),
        (Filter::application_properties(decode(&map_with_key(Value::Int(1)))), KeyType("a string"), 1),
        (Filter::properties(decode(b"\xc1\x03\x02\xa3\x09")), Malformed(DecodeError::CutShort), 1),
    ];
    for (result, kind, position) in cases {
        assert_eq!(result.unwrap_err(), PropertyFilterError::Entry { kind, position });
    }
    let error = properties(&[("group-sequence", Value::Int(1))]).unwrap_err();
    assert_eq!(error.to_string(), "value is not a uint in entry 1");
}

#[test]
fn combined_filters_must_all_match_and_keep_their_dialects() {
    let filter = Filter::all([
        Filter::all([Filter::jms_selector("n / 2 = 2").unwrap(), Filter::sql("n / 2 = 2.5 AND z").unwrap()]),
        Filter::default(),
        properties(&[("to", string("orders"))]).unwrap(),
        application(&[("a", string("x"))]).unwrap(),
    ]);
    let entries = [("z", Value::Bool(true)), ("a", string("x")), ("n", Value::Int(5))];
    assert!(with_all_fields().application_properties(&entries).passes(&filter));
    assert!(!Message::with(&entries).passes(&filter));
    for missing in 0..entries.len() {
        let mut others = entries.to_vec();
        others.remove(missing);
        assert!(!with_all_fields().application_properties(&others).passes(&filter));
    }
    assert!(Filter::all([Filter::default()]).is_empty());
}
