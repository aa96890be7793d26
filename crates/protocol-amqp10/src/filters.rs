//! Reads the filters of a source. One that cannot be applied refuses the link, since a client that did not check the
//! answer would get messages that it has excluded.

use std::sync::Arc;

use amqp10_codec::{Error, Map, Value};
use broker_core::{listing::LinkFilter, request::Selector};
use bytes::Bytes;
use filter::Filter;
use types::{FieldTable, FieldValue, ShortStr};

use crate::errors;

/// The most filters of one source.
const FILTERS_MAX: usize = 16;
/// The descriptors that have a number, too.
const CODES: [(u64, &str); 7] = [
    (0x120, "amqp:sql-filter"),
    (0x173, "amqp:properties-filter"),
    (0x174, "amqp:application-properties-filter"),
    (0x0000_468C_0000_0000, "apache.org:legacy-amqp-direct-binding:string"),
    (0x0000_468C_0000_0001, "apache.org:legacy-amqp-topic-binding:string"),
    (0x0000_468C_0000_0003, "apache.org:no-local-filter:list"),
    (0x0000_468C_0000_0004, "apache.org:selector-filter:string"),
];

/// The filters of one source.
#[derive(Debug, Default)]
pub(crate) struct Filters {
    /// The offset and the bloom filter, as the arguments of a stream's consumer.
    pub(crate) stream_arguments: FieldTable,
    pub(crate) binding_key: Option<ShortStr>,
    /// The text of the JMS selector; empty if there is none.
    pub(crate) jms_selector: Bytes,
    /// Set if the queue applies that selector, instead of the session.
    pub(crate) selects_in_queue: bool,
    /// Set if there is a SQL or a property filter.
    pub(crate) has_expressions: bool,
    pub(crate) no_local: bool,
    pub(crate) listed: Vec<LinkFilter>,
    conditions: Vec<Filter>,
}

impl Filters {
    /// Returns about the memory that the filters will take when they are compiled. Unit: bytes.
    pub(crate) fn bytes_of(map: &Map) -> usize {
        /// A term of a few characters becomes a node of the tree.
        const GROWTH: usize = 16;
        GROWTH * map.encoded_len()
    }

    pub(crate) fn read(map: &Map) -> Result<Self, Error> {
        let mut filters = Filters::default();
        for (count, (key, filter)) in map.entries().filter(|(_, filter)| *filter != Value::Null).enumerate() {
            if count == FILTERS_MAX {
                return Err(errors::over_limit(format!("a source may have at most {FILTERS_MAX} filters")));
            }
            let (descriptor, value) = match filter {
                Value::Described(described) => {
                    (described.descriptor().map_err(errors::invalid)?, described.value().map_err(errors::invalid)?)
                }
                plain => (key, plain),
            };
            let known = CODES.iter().find(|(code, _)| descriptor == Value::Ulong(*code));
            let descriptor = known.map_or_else(|| shown(descriptor), |(_, name)| (*name).to_owned());
            filters.add(&descriptor, value).map_err(|error| {
                let why = error.description.unwrap_or_default();
                Error::new(error.condition, format!("cannot apply the filter '{descriptor}': {why}"))
            })?;
            filters.listed.push(LinkFilter { name: shown(key), descriptor, value: shown(value) });
        }
        Ok(filters)
    }

    /// Returns the selector, unless it would match every message.
    pub(crate) fn selector(&self) -> Option<Arc<Selector>> {
        if self.selects_in_queue {
            return None;
        }
        let filter = Filter::all(self.conditions.iter().cloned());
        (!filter.is_empty() || self.no_local).then(|| Arc::new(Selector { filter, skips_own: self.no_local }))
    }

    fn add(&mut self, descriptor: &str, value: Value<'_>) -> Result<(), Error> {
        let text = || value.as_bytes().ok_or_else(|| errors::invalid("its value must be a string"));
        match descriptor {
            "apache.org:selector-filter:string" if self.jms_selector.is_empty() => {
                self.conditions.push(Filter::jms_selector(text()?).map_err(errors::invalid)?);
                self.jms_selector = Bytes::copy_from_slice(text()?.trim_ascii());
            }
            "apache.org:selector-filter:string" => return Err(errors::invalid("a source may have only one selector")),
            "apache.org:no-local-filter:list" => self.no_local = true,
            "apache.org:legacy-amqp-direct-binding:string" | "apache.org:legacy-amqp-topic-binding:string" => {
                self.binding_key =
                    Some(ShortStr::from_bytes(Bytes::copy_from_slice(text()?)).map_err(errors::invalid)?);
            }
            "amqp:sql-filter" => self.add_expression(Filter::sql(text()?).map_err(errors::invalid)?),
            "amqp:properties-filter" => self.add_expression(Filter::properties(value).map_err(errors::invalid)?),
            "amqp:application-properties-filter" => {
                self.add_expression(Filter::application_properties(value).map_err(errors::invalid)?);
            }
            "rabbitmq:stream-offset-spec" => self.add_argument("x-stream-offset", offset(value)?),
            "rabbitmq:stream-filter" => self.add_argument("x-stream-filter", filter_values(value)?),
            "rabbitmq:stream-match-unfiltered" => {
                let Value::Bool(matches) = value else { return Err(errors::invalid("its value must be a boolean")) };
                self.add_argument("x-stream-match-unfiltered", FieldValue::Bool(matches));
            }
            _ => return Err(errors::not_implemented("it is not supported")),
        }
        Ok(())
    }

    fn add_expression(&mut self, filter: Filter) {
        self.has_expressions = true;
        self.conditions.push(filter);
    }

    fn add_argument(&mut self, name: &'static str, value: FieldValue) {
        self.stream_arguments.push(ShortStr::from_static(name), value);
    }
}

fn offset(value: Value<'_>) -> Result<FieldValue, Error> {
    match (value, value.as_integer::<i128>()) {
        (Value::Timestamp(ms), _) => Ok(FieldValue::Timestamp(u64::try_from(ms / 1000).unwrap_or(0))),
        (Value::String(text) | Value::Symbol(text), _) => Ok(FieldValue::LongStr(Bytes::copy_from_slice(text))),
        (_, Some(number)) => Ok(FieldValue::I64(i64::try_from(number).unwrap_or(i64::MAX))),
        _ => Err(errors::invalid("its value must be an offset, a timestamp, an interval, 'first', 'last' or 'next'")),
    }
}

fn filter_values(value: Value<'_>) -> Result<FieldValue, Error> {
    let text = |value: Value<'_>| Some(FieldValue::LongStr(Bytes::copy_from_slice(value.as_bytes()?)));
    let values = match value.as_sequence() {
        Some(items) => items.map(|item| text(item.ok()?)).collect::<Option<_>>().map(FieldValue::Array),
        None => text(value),
    };
    values.ok_or_else(|| errors::invalid("its value must be a string or a list of strings"))
}

/// Returns a value for operators, cut to 255 bytes.
fn shown(value: Value<'_>) -> String {
    let flat = |value: Value<'_>| match (value, value.as_bytes(), value.as_integer::<i128>()) {
        (_, Some(text), _) => String::from_utf8_lossy(&text[..text.len().min(256)]).into_owned(),
        (_, _, Some(number)) => number.to_string(),
        (Value::Bool(is_true), ..) => is_true.to_string(),
        (Value::Timestamp(ms), ..) => ms.to_string(),
        (Value::Double(number), ..) => number.to_string(),
        _ => "...".to_owned(),
    };
    let text = match value {
        Value::Map(items) => {
            let entries = items.entries().map_while(Result::ok).take(FILTERS_MAX);
            entries.map(|(key, value)| format!("{}={}", flat(key), flat(value))).collect::<Vec<_>>().join(", ")
        }
        Value::List(items) | Value::Array(items) => {
            items.map_while(Result::ok).take(FILTERS_MAX).map(flat).collect::<Vec<_>>().join(", ")
        }
        other => flat(other),
    };
    ShortStr::truncated(&text).to_string_lossy()
}
