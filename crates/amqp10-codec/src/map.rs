//! Maps that are kept encoded: properties, annotations, filter sets and the `info` of errors.

use std::fmt;

use bytes::{BufMut, Bytes, BytesMut};
use message::amqp10::{Items, Value, put, put_map};

use crate::{
    DecodeError, Encode,
    field::{Field, text},
};

/// A map whose keys and values may have any type. All that it contains has been checked.
///
/// Maps are equal if they have the same encoding.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Map(
    /// No bytes for an empty map.
    Bytes,
);

impl Map {
    /// Returns the size of its encoding. Unit: bytes.
    pub fn encoded_len(&self) -> usize {
        self.0.len()
    }

    /// Makes a map with these keys and values.
    pub fn new<'a>(entries: impl IntoIterator<Item = (Value<'a>, Value<'a>)>) -> Self {
        let entries: Vec<_> = entries.into_iter().collect();
        let mut out = BytesMut::new();
        if !entries.is_empty() {
            put_map(&mut out, entries.len(), |out| {
                entries.iter().flat_map(|(key, value)| [key, value]).for_each(|item| put(out, *item));
            });
        }
        Map(out.freeze())
    }

    /// Makes a map whose keys are symbols, which the specification calls `fields`.
    pub fn of_symbols<'a>(entries: impl IntoIterator<Item = (&'a str, Value<'a>)>) -> Self {
        Map::new(entries.into_iter().map(|(key, value)| (Value::Symbol(key.as_bytes()), value)))
    }

    /// Returns whether it has no entries.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns its keys and values, in the order of their encoding.
    pub fn entries(&self) -> impl Iterator<Item = (Value<'_>, Value<'_>)> {
        let items = match Value::read(&mut &self.0[..]) {
            Ok(Value::Map(items)) => items,
            _ => Items::default(),
        };
        items.entries().map_while(Result::ok)
    }

    /// Returns the value of the first key that is this symbol or string.
    pub fn get(&self, key: &str) -> Option<Value<'_>> {
        self.entries().find(|(found, _)| text(*found) == Some(key.as_bytes())).map(|(_, value)| value)
    }
}

impl Field for Map {
    fn read(value: Value<'_>) -> Result<Self, DecodeError> {
        let Value::Map(mut items) = value else { return Err(DecodeError::Unexpected) };
        value.validate()?;
        let mut out = BytesMut::new();
        if items.next().is_some() {
            put(&mut out, value);
        }
        Ok(Map(out.freeze()))
    }
}

impl Encode for Map {
    fn encode(&self, out: &mut BytesMut) {
        if self.is_empty() { put_map(out, 0, |_| {}) } else { out.put_slice(&self.0) }
    }
}

impl fmt::Debug for Map {
    /// Shows only the size, since properties may hold secrets.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Map({} bytes)", self.0.len())
    }
}
