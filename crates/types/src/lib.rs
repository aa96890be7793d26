//! The basic types that all layers of the broker share: ids, short strings, field tables, and the record in which a
//! message is stored.
//!
//! Architecture invariant: this crate does no IO, reads no clock and draws no random number, and it knows neither
//! AMQP's byte layout of methods nor Raft.

pub mod fair;
mod field_table;
mod ids;
mod message;
pub mod mqtt_queues;
mod short_str;
pub mod text;
pub mod timers;

pub use field_table::{FieldTable, FieldValue};
pub use ids::{ConsumerKey, GroupId, MessageRef, NodeId, QueueId, SeqRange, SessionId, Timestamp};
pub use message::{Blob, BlobBuilder, BlobError, MessageRecord, RecordError, RecordMeta, RecordParts};
pub use short_str::{ShortStr, ShortStrTooLong};

/// Limits that more than one layer checks.
pub mod limits {
    /// Largest message body that is accepted unless the configuration says otherwise. Unit: bytes. RabbitMQ's default
    /// since 4.0.
    pub const MESSAGE_BYTES_MAX_DEFAULT: u64 = 16 * 1024 * 1024;
    /// Longest name of a virtual host, exchange or queue, longest routing key and longest consumer tag. Unit: bytes
    /// (AMQP 0-9-1 short string).
    pub const NAME_BYTES_MAX: usize = 255;
}
