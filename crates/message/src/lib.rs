//! Messages in all the formats that the broker stores (ADR 0055).
//!
//! A message is stored once, in the [`Format`] that it came in. The broker reads its properties through a [`View`], and
//! changes them with [`Edits`] and [`Stored::dead_letter`], which keep the format. A [`Stored`] message is converted when
//! it is delivered by a protocol of another format; `docs/reference/message-conversion.md` has the mapping.
//!
//! Architecture invariant: no IO, clock or randomness. No input makes it panic, recurse without bound, or allocate more
//! than in proportion to that input. Only a damaged record cannot be converted.

pub mod amqp10;
mod annotations;
mod convert;
mod death;
mod delivery;
mod edit;
mod encoded;
mod expiration;
mod format;
mod forward;
mod legacy;
pub mod mqtt;
pub mod multipart;
mod options;
mod stored;
mod stream_records;
mod view;

/// The encoding of field tables, in which the broker also keeps the arguments and properties of clients.
pub mod field_table {
    pub use amqp_codec::table::{decode, encode};
}

pub use amqp_codec::{
    BasicProperties,
    properties::{PERSISTENT, validate as validate_amqp091},
};
pub use annotations::{Annotations, InvalidAnnotations};
pub use convert::{put_table, stomp, table_of};
pub use death::{DeadLetter, Death};
pub use delivery::{Acquisition, show_senders_in_amqp10};
pub use edit::{Edits, set_stream_offset};
pub use expiration::InvalidExpiration;
pub use format::Format;
pub use options::{InvalidOptions, Options};
pub use stored::{FILTER_HEADER, Stored};
pub use stream_records::StreamRecords;
pub use view::View;
