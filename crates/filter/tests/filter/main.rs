//! Filters through the public interface: tables of examples for each kind, the limits, and comparisons with naive models.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod columns;
mod errors;
mod jms;
mod jms_headers;
mod limits;
mod model;
mod properties;
mod property_filters;
mod sql;
mod text;

use bytes::BytesMut;
use filter::{ExpressionError, Filter};
use message::amqp10::{SectionKind, Sections, Value, put, put_list, put_map, put_section};

const NOW_MS: u64 = 1_800_000_000_000;

const TRUE: Option<bool> = Some(true);
const FALSE: Option<bool> = Some(false);
const UNKNOWN: Option<bool> = None;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Dialect {
    Jms,
    Sql,
}

impl Dialect {
    const BOTH: [Dialect; 2] = [Dialect::Jms, Dialect::Sql];

    fn compile(self, text: impl AsRef<[u8]>) -> Result<Filter, ExpressionError> {
        match self {
            Dialect::Jms => Filter::jms_selector(text),
            Dialect::Sql => Filter::sql(text),
        }
    }

    /// Returns the truth value of an expression. It is unknown if neither the expression nor its negation matches.
    fn truth(self, text: &str, message: &Message) -> Option<bool> {
        let matches = |text: &str| match self.compile(text) {
            Ok(filter) => message.passes(&filter),
            Err(error) => panic!("{self:?}: {text}: {error}"),
        };
        let (is_true, is_false) = (matches(text), matches(&format!("NOT ({text})")));
        assert!(!(is_true && is_false), "{self:?}: {text}");
        (is_true || is_false).then_some(is_true)
    }

    #[track_caller]
    fn assert(self, message: &Message, expected: Option<bool>, texts: &[&str]) {
        for text in texts {
            assert_eq!(self.truth(text, message), expected, "{self:?}: {text}");
        }
    }
}

/// The encoded sections of a message.
#[derive(Default)]
struct Message(BytesMut);

impl Message {
    /// Returns a message that has only these application properties.
    fn with(entries: &[(&str, Value<'_>)]) -> Self {
        Message::default().application_properties(entries)
    }

    fn header(self, fields: &[Value<'_>]) -> Self {
        self.list(SectionKind::Header, fields)
    }

    fn properties(self, fields: &[Value<'_>]) -> Self {
        self.list(SectionKind::Properties, fields)
    }

    fn application_properties(mut self, entries: &[(&str, Value<'_>)]) -> Self {
        let map = encode_map(entries.iter().map(|(key, value)| (string(key), *value)));
        put_section(&mut self.0, SectionKind::ApplicationProperties).extend_from_slice(&map);
        self
    }

    fn list(mut self, kind: SectionKind, fields: &[Value<'_>]) -> Self {
        put_list(put_section(&mut self.0, kind), fields.len(), |out| fields.iter().for_each(|field| put(out, *field)));
        self
    }

    fn passes(&self, filter: &Filter) -> bool {
        filter.matches(&Sections::scan(&[&self.0]).unwrap(), NOW_MS)
    }
}

fn encode_map<'a>(entries: impl ExactSizeIterator<Item = (Value<'a>, Value<'a>)>) -> BytesMut {
    let mut map = BytesMut::new();
    put_map(&mut map, entries.len(), |out| entries.flat_map(<[_; 2]>::from).for_each(|item| put(out, item)));
    map
}

fn string(text: &str) -> Value<'_> {
    Value::String(text.as_bytes())
}

/// Returns all fields of a properties section, each with its name and a value of its own.
fn all_fields() -> [(&'static str, Value<'static>); 13] {
    [
        ("message-id", Value::Ulong(12345)),
        ("user-id", Value::Binary(b"Bob")),
        ("to", string("orders")),
        ("subject", string("Order 7")),
        ("reply-to", string("/queues/q1")),
        ("correlation-id", Value::Uuid(*b"\x01\x23\x45\x67\x89\xab\xcd\xef\x00\x11\x22\x33\x44\x55\x66\xff")),
        ("content-type", Value::Symbol(b"application/json")),
        ("content-encoding", Value::Symbol(b"gzip")),
        ("absolute-expiry-time", Value::Timestamp(1_800_000_000_001)),
        ("creation-time", Value::Timestamp(1_799_999_999_000)),
        ("group-id", string("A")),
        ("group-sequence", Value::Uint(9)),
        ("reply-to-group-id", string("B")),
    ]
}

fn with_all_fields() -> Message {
    Message::default().properties(&all_fields().map(|(_, value)| value))
}
