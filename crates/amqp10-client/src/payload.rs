//! Writes and reads simple messages: a header and one `data` section (part 3, section 3.2).

use bytes::BytesMut;
use message::amqp10::{Items, Section, SectionKind, Value, put, put_list, put_section};

use crate::Error;

/// The fields of a header that a publisher sets.
#[derive(Clone, Copy, Debug, Default)]
pub struct Header {
    /// Set if the message has to survive a restart.
    pub is_durable: bool,
    /// The message's priority.
    pub priority: Option<u8>,
}

/// The parts of a delivered message that a consumer reads.
#[derive(Clone, Copy, Debug, Default)]
pub struct Payload<'a> {
    /// Set unless the header has `first-acquirer`.
    pub is_redelivered: bool,
    /// The number of earlier deliveries that have failed.
    pub delivery_count: u32,
    /// The keys and values of its message annotations.
    pub annotations: Items<'a>,
    /// The content of its first `data` section; empty if it has none.
    pub body: &'a [u8],
}

impl Header {
    /// Encodes a message with this header. The body's bytes are the last of it.
    pub fn with_body(self, body: &[u8]) -> BytesMut {
        let fields = [Value::Bool(self.is_durable), self.priority.map_or(Value::Null, Value::Ubyte)];
        let mut out = BytesMut::with_capacity(body.len() + 32);
        put_list(put_section(&mut out, SectionKind::Header), fields.len(), |out| {
            fields.into_iter().for_each(|field| put(out, field));
        });
        put(put_section(&mut out, SectionKind::Data), Value::Binary(body));
        out
    }
}

impl<'a> Payload<'a> {
    /// Reads a message up to its body.
    ///
    /// # Errors
    /// When the bytes are not a sequence of sections.
    #[inline]
    pub fn parse(bytes: &'a [u8]) -> Result<Self, Error> {
        let mut payload = Payload { is_redelivered: true, ..Payload::default() };
        for section in Section::all(bytes) {
            let section = section?;
            match (section.kind, section.value) {
                (SectionKind::Header, Value::List(items)) => {
                    let [_durable, _priority, _ttl, first_acquirer, delivery_count] = items.fields()?;
                    payload.is_redelivered = !matches!(first_acquirer, Value::Bool(true));
                    payload.delivery_count = delivery_count.as_integer().unwrap_or(0);
                }
                (SectionKind::MessageAnnotations, Value::Map(items)) => payload.annotations = items,
                (SectionKind::Data, Value::Binary(body)) => return Ok(Payload { body, ..payload }),
                _ => {}
            }
        }
        Ok(payload)
    }
}
