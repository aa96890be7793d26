//! Streams in data format 2, which a group keeps until it adopts format 3 (ADR 0050).
//!
//! Such a stream is a queue with special settings. Its offsets and publishing ids are [marks](Mark), and a consumer group
//! is the consumers with one priority. Old logs are replayed by these rules, so none of this may change.

pub(crate) mod commands;
mod marks;
mod migrate;

use stream::{NameHash, Retention};

pub use self::marks::Mark;
use crate::QueueConfig;

impl QueueConfig {
    /// Returns the settings of a stream in data format 2. They have an `expires_ms` of zero, which no queue can have.
    pub fn of_stream(retention: Retention) -> Self {
        QueueConfig {
            expires_ms: Some(0),
            message_ttl_ms: retention.age_ms,
            max_length_bytes: retention.bytes,
            max_length: Some(retention.segment_bytes),
            ..QueueConfig::default()
        }
    }

    /// Returns the limits of a stream in data format 2; `None` for a queue.
    pub fn retention(&self) -> Option<Retention> {
        let segment_bytes = self.max_length.filter(|_| self.expires_ms == Some(0))?;
        Some(Retention { age_ms: self.message_ttl_ms, bytes: self.max_length_bytes, segment_bytes })
    }
}

/// Returns the group that the priority of a stream's consumer names, if it names one.
fn group_of(priority: i64) -> Option<NameHash> {
    let bits = priority.cast_unsigned();
    Some(NameHash::new(bits)).filter(|hash| hash.bits() == bits)
}
