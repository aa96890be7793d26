//! The formats in which messages are stored, and their numbers in a record.

use types::{MessageRecord, RecordError, RecordMeta};

use crate::legacy;

/// The encoding of the properties and the body of a message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Format {
    /// The properties of a content header, and any body.
    #[default]
    Amqp091,
    /// The properties followed by the body are the sections of a message of AMQP 1.0.
    ///
    /// A message that is routed has its [header and annotations](crate::amqp10::head_len) in the properties, which the
    /// broker may edit, and the bare message and the footer in the body, which keeps its bytes. A stream client's
    /// message is all body: the broker does not read it, and it may be any bytes.
    Amqp10,
    /// The body is a compressed sub-entry of the stream protocol, with its head.
    CompressedSubEntry,
    /// No message. A compressed sub-entry of N messages follows N - 1 of these, so that each offset has a record and a
    /// reader that begins in the middle comes to the sub-entry.
    Placeholder,
    /// The properties are a [`Head`](crate::mqtt::Head), and the body is the payload of a PUBLISH.
    Mqtt,
}

impl Format {
    /// Returns the priority of a message that has none, if the format defines that (AMQP 1.0 part 3, section 3.2.1).
    #[inline]
    pub fn default_priority(self) -> Option<u8> {
        (self == Format::Amqp10).then_some(4)
    }

    /// Returns the format of a record, without decoding the record.
    ///
    /// # Errors
    /// When the record is cut short, or names an unknown format.
    #[inline]
    pub fn of(record: &[u8]) -> Result<Format, RecordError> {
        match MessageRecord::format_of(record)? {
            0 => Ok(legacy::format_of_record(record)),
            number => Format::from_number(number),
        }
    }

    /// Returns what a record has beside a newly published message of this format.
    #[inline]
    pub fn meta(self, stamp: &[u8]) -> RecordMeta<&[u8]> {
        let number = match self {
            Format::Amqp091 => 0,
            Format::Amqp10 => 1,
            Format::CompressedSubEntry => 2,
            Format::Placeholder => 3,
            Format::Mqtt => 4,
        };
        RecordMeta::new(number, stamp)
    }

    pub(crate) fn from_number(number: u8) -> Result<Format, RecordError> {
        match number {
            0 => Ok(Format::Amqp091),
            1 => Ok(Format::Amqp10),
            2 => Ok(Format::CompressedSubEntry),
            3 => Ok(Format::Placeholder),
            4 => Ok(Format::Mqtt),
            _ => Err(RecordError),
        }
    }
}
