//! Finds the deduplication keys of a message (ADR 0076). Queues store them, so the hash is part of data format 4.

use std::sync::Arc;

use bytes::Bytes;
use message::View;
use metadata::{Deduplication, KeySource};
use queue::DeduplicationKey;
use routing::Properties;
use sha2::{Digest, Sha256};
use types::{FieldTable, FieldValue, QueueId};

use super::DeduplicatingQueues;
use crate::message::{labels::bytes_of, route::Route};

/// The headers in which frameworks count the retries of a message that they publish again. Each retry has its own key.
const RETRY_COUNTERS: [&str; 6] =
    ["x-retry-count", "x-retries", "retries", "MT-Redelivery-Count", "NServiceBus.Retries", "attempts"];

/// The queues of the last route that drop duplicates.
#[derive(Debug, Default)]
pub(crate) struct KeyFinder {
    version: u64,
    route: Arc<Route>,
    queues: Vec<(QueueId, Arc<Deduplication>)>,
    keys: Vec<(QueueId, DeduplicationKey)>,
}

impl KeyFinder {
    /// Returns the queues for which a message has a key, by id.
    pub(crate) fn find(
        &mut self,
        table: &DeduplicatingQueues,
        user: &[u8],
        route: &Arc<Route>,
        message: View<'_>,
    ) -> &[(QueueId, DeduplicationKey)] {
        let version = table.version();
        if version != self.version || !Arc::ptr_eq(route, &self.route) {
            self.version = version;
            self.route = Arc::clone(route);
            self.queues = table.among(route.parts.iter().flat_map(|part| part.destinations()));
        }
        if self.queues.is_empty() {
            return &[];
        }
        self.keys.clear();
        let headers = message.headers().unwrap_or_default();
        for alike in self.queues.chunk_by(|(_, one), (_, next)| one == next) {
            let settings = &alike[0].1;
            let Some(value) = value_of(&settings.source, message, &headers) else { continue };
            let key = hash(if settings.is_shared { b"" } else { user }, &value, &headers);
            self.keys.extend(alike.iter().map(|(queue, _)| (*queue, key)));
        }
        &self.keys
    }
}

fn value_of(source: &KeySource, message: View<'_>, headers: &FieldTable) -> Option<Bytes> {
    let header = |name: &[u8]| {
        let (_, value) = headers.0.iter().find(|(other, _)| other.as_bytes() == name)?;
        bytes_of(value)
    };
    let value = match source {
        KeySource::UsualHeaders => header(b"x-deduplication-header").or_else(|| header(b"_AMQ_DUPL_ID")),
        KeySource::Header(name) => header(name.as_bytes()),
        // An id of AMQP 1.0 that is no short text is converted to this header.
        KeySource::MessageId => message.message_id().map(|id| id.bytes()).or_else(|| header(b"x-message-id")),
    };
    value.filter(|value| !value.is_empty())
}

fn hash(user: &[u8], value: &[u8], headers: &FieldTable) -> DeduplicationKey {
    let mut hasher = Sha256::new();
    let mut add = |part: &[u8]| {
        hasher.update(u32::try_from(part.len()).unwrap_or(u32::MAX).to_le_bytes());
        hasher.update(part);
    };
    add(user);
    add(value);
    for name in RETRY_COUNTERS {
        if let Some(count) = headers.get(name).and_then(bytes_of) {
            add(name.as_bytes());
            add(&count);
        }
    }
    if let Some(FieldValue::Array(deaths)) = headers.get("x-death") {
        add(b"x-death");
        add(&deaths.iter().map(death_count).fold(0, i64::saturating_add).to_le_bytes());
    }
    let digest = hasher.finalize();
    let (words, _) = digest.as_chunks::<8>();
    let halves = [u64::from_le_bytes(words[0]).max(1), u64::from_le_bytes(words[1])];
    DeduplicationKey::from_halves(halves).expect("the first half is not zero")
}

fn death_count(death: &FieldValue) -> i64 {
    let FieldValue::Table(fields) = death else { return 1 };
    fields.get("count").and_then(FieldValue::as_i64).unwrap_or(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hash_is_that_of_data_format_4() {
        assert_eq!(
            hash(b"guest", b"order-1", &FieldTable::default()).halves(),
            [0x1470_d2ee_527c_b203, 0xdd12_79a7_ac20_4af0]
        );
    }
}
