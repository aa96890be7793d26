//! Computes the hashes by which a queue knows groups and selectors (ADR 0078). Queues store them, so they are part of data format 4.

use bytes::Bytes;
use filter::{Column, Lookup};
use message::{Stored, amqp10::Sections};
use metadata::GroupKey;
use origin::Sender;
use routing::Properties;
use sha2::{Digest, Sha256};
use types::FieldValue;

/// A compiled column.
#[derive(Debug)]
pub(crate) struct HashedColumn {
    column: Column,
    /// Has taken in the definition.
    hasher: Sha256,
}

impl HashedColumn {
    pub(crate) fn compile(definition: &[u8]) -> Option<Self> {
        Some(HashedColumn { column: Column::compile(definition)?, hasher: Sha256::new_with_prefix(definition) })
    }

    pub(crate) fn value(&self, sections: &Sections<'_>) -> Option<u64> {
        Some(hash(self.hasher.clone(), &self.column.value(sections)?))
    }
}

pub(crate) fn selector_of(Lookup { column, values }: Lookup) -> queue::Selector {
    let hasher = Sha256::new_with_prefix(&column);
    queue::Selector { column: column.into(), values: values.iter().map(|value| hash(hasher.clone(), value)).collect() }
}

/// Returns the group of a message; zero if its key is missing or empty.
pub(crate) fn group_of(key: GroupKey<'_>, stored: &Stored) -> u64 {
    group_name(key, stored).map_or(0, |name| hash(Sha256::new(), &name).max(1))
}

/// Returns the name of a message's group, if it has one.
pub(crate) fn group_name(key: GroupKey<'_>, stored: &Stored) -> Option<Bytes> {
    let name = match key {
        GroupKey::GroupId => stored.view().group_id().as_ref().and_then(bytes_of),
        GroupKey::Header(name) => stored.view().header(name).as_ref().and_then(bytes_of),
        GroupKey::RoutingKey => Some(stored.message.routing_key.bytes()),
        GroupKey::Sender => Some(Bytes::copy_from_slice(Sender::of(&stored.stamp).user)),
    };
    name.filter(|name| !name.is_empty())
}

/// An integer equals its decimal text, since clients and protocols choose different types for it.
pub(crate) fn bytes_of(value: &FieldValue) -> Option<Bytes> {
    match value {
        FieldValue::LongStr(bytes) | FieldValue::Bytes(bytes) => Some(bytes.clone()),
        other => other.as_i64().map(|number| number.to_string().into()),
    }
}

fn hash(hasher: Sha256, value: &[u8]) -> u64 {
    let digest = hasher.chain_update(value).finalize();
    let (words, _) = digest.as_chunks();
    u64::from_be_bytes(words[0])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn definitions_and_hashes_are_those_of_data_format_4() {
        let selector = selector_of(Lookup::of(b"JMSType = 'a' AND n = 7").unwrap());
        assert_eq!(selector.column, b"Ep\0\0\0\x01nh\0\0\0\x07JMSType"[..]);
        assert_eq!(selector.values, [0xde01_8d55_22ae_421a]);
    }
}
