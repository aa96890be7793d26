//! A decoded record, and its message in the format of each protocol.

use bytes::{BufMut, Bytes, BytesMut};
use origin::{Sender, Stamped};
use types::{MessageRecord, RecordError, RecordMeta, RecordParts, ShortStr};

use crate::{Edits, Format, View, amqp10, convert, legacy};

/// The header that has the value by which the consumers of a stream filter, in AMQP 0-9-1.
pub const FILTER_HEADER: &str = "x-stream-filter-value";

/// A message as it is stored. All its parts are slices of the record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stored {
    /// The encoding of its properties and its body.
    pub format: Format,
    /// Exchange, routing key, properties and body. A stream client's message has neither exchange nor routing key.
    pub message: MessageRecord,
    /// The stamp of its sender; empty if it was stored without one.
    pub stamp: Bytes,
    /// The broker has written its death history. In any other message such a history comes from a client.
    pub is_dead_letter: bool,
    /// The filter value that was published beside the message.
    pub(crate) filter: Option<Bytes>,
}

impl Stored {
    /// Decodes a record of any data format.
    ///
    /// # Errors
    /// When the record is cut short, or names an unknown format.
    pub fn decode(record: Bytes) -> Result<Self, RecordError> {
        let (message, RecordMeta { format, is_dead_letter, filter, stamp, .. }) =
            MessageRecord::decode_with_meta(record)?;
        let mut stored = Stored { format: Format::from_number(format)?, message, stamp, is_dead_letter, filter };
        if stored.format == Format::Amqp091 {
            legacy::upgrade(&mut stored);
        }
        Ok(stored)
    }

    /// Returns the message of a decoded record that had no format byte, without a stamp.
    pub fn without_format_byte(message: MessageRecord) -> Self {
        let mut stored =
            Stored { format: Format::Amqp091, message, stamp: Bytes::new(), is_dead_letter: false, filter: None };
        legacy::upgrade(&mut stored);
        stored
    }

    /// Returns the view of its properties.
    pub fn view(&self) -> View<'_> {
        View::new(self.format, &self.message.properties, std::slice::from_ref(&self.message.body))
    }

    /// Returns the value by which the consumers of a stream filter it.
    ///
    /// # Errors
    /// When its properties are damaged.
    pub fn filter_value(&self) -> Result<Option<Bytes>, RecordError> {
        match &self.filter {
            Some(filter) => Ok(Some(filter.clone())),
            None => self.view().filter_header(),
        }
    }

    /// Returns its parts, for storing it again.
    pub fn parts(&self) -> RecordParts<'_> {
        let MessageRecord { exchange, routing_key, properties, body } = &self.message;
        let body = std::slice::from_ref(body);
        RecordParts { exchange: exchange.as_bytes(), routing_key: routing_key.as_bytes(), properties, body }
    }

    /// Returns what its record has beside those parts, with a new stamp.
    pub fn meta<'a>(&'a self, stamp: &'a [u8]) -> RecordMeta<&'a [u8]> {
        let mut meta = self.format.meta(stamp);
        meta.is_dead_letter = self.is_dead_letter;
        meta.filter = self.filter.as_deref();
        meta
    }

    /// Returns the delay that the message asks of exchanges that delay, and marks it as passed. Unit: milliseconds.
    pub fn take_delay_ms(&mut self) -> Option<u64> {
        let delay_ms = self.view().delay_ms()?;
        self.message.properties = Edits { passed_delay_ms: Some(delay_ms), ..Edits::default() }.apply(self.view())?;
        Some(delay_ms)
    }

    /// Returns the message in the format of a consumer's protocol, as it gets it from that queue or stream.
    ///
    /// # Errors
    /// When its properties are damaged, or no protocol has that format.
    pub fn into_format(self, format: Format, queue: &ShortStr) -> Result<Stamped, RecordError> {
        match (format, self.format) {
            (Format::Amqp091, _) => Ok(self.into_amqp091(queue)),
            (Format::Amqp10, Format::Amqp10) | (Format::Mqtt, Format::Mqtt) => {
                Ok(Stamped { message: self.message, stamp: self.stamp })
            }
            (Format::Mqtt, _) => {
                let Stamped { mut message, stamp } = self.into_amqp091(queue);
                message.properties = convert::to_mqtt(message.properties, &stamp)?.encode();
                Ok(Stamped { message, stamp })
            }
            (Format::Amqp10, _) => {
                let (is_dead_letter, mut sections) = (self.is_dead_letter, BytesMut::new());
                let Stamped { message, stamp } = self.into_amqp091(queue);
                convert::put_amqp10(&mut sections, &message, is_dead_letter)?;
                let mut body = sections.freeze();
                let properties = body.split_to(amqp10::head_len(&body));
                Ok(Stamped { message: MessageRecord { properties, body, ..message }, stamp })
            }
            (Format::CompressedSubEntry | Format::Placeholder, _) => Err(RecordError),
        }
    }

    /// Returns a copy in AMQP 0-9-1, for a change that the message's own format cannot hold.
    pub(crate) fn editable(&self) -> Stored {
        Stored { format: Format::Amqp091, message: self.to_amqp091(&ShortStr::EMPTY, &[]), ..self.clone() }
    }

    /// Returns the message in AMQP 0-9-1, as a consumer of that queue or stream gets it.
    pub fn into_amqp091(self, queue: &ShortStr) -> Stamped {
        let message = match self.format {
            Format::Amqp091 => self.message,
            _ => self.to_amqp091(queue, Sender::of(&self.stamp).user),
        };
        Stamped { message, stamp: self.stamp }
    }

    /// Returns the message in AMQP 0-9-1. A converted message keeps its user id only if that is `sender`: consumers rely
    /// on the broker to have checked it. A stream client's message gets the name of its stream as the routing key.
    pub fn to_amqp091(&self, stream: &ShortStr, sender: &[u8]) -> MessageRecord {
        let MessageRecord { exchange, routing_key, .. } = &self.message;
        let Some((properties, body)) = convert::to_amqp091(self, sender) else { return self.message.clone() };
        let routing_key = if exchange.is_empty() && routing_key.is_empty() { stream } else { routing_key };
        MessageRecord { exchange: exchange.clone(), routing_key: routing_key.clone(), properties, body }
    }

    /// Appends the message in AMQP 1.0. One that came in that format keeps its bytes.
    ///
    /// # Errors
    /// When its properties are damaged, or it is a sub-entry or a placeholder. Nothing is appended then.
    pub fn put_amqp10(&self, out: &mut BytesMut) -> Result<(), RecordError> {
        match self.format {
            Format::Amqp091 => convert::put_amqp10(out, &self.message, self.is_dead_letter),
            Format::Mqtt => convert::put_amqp10(out, &self.to_amqp091(&ShortStr::EMPTY, &[]), false),
            Format::Amqp10 => {
                out.put_slice(&self.message.properties);
                out.put_slice(&self.message.body);
                Ok(())
            }
            Format::CompressedSubEntry | Format::Placeholder => Err(RecordError),
        }
    }
}
