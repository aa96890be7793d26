//! Writes and reads simple messages: a header and one `data` section (part 3, section 3.2).

use bytes::BytesMut;
use message::amqp10::{Section, SectionKind, Value, put, put_list, put_section};

use crate::{Error, scan::Raw};

/// The descriptors of sections.
const HEADER: u32 = 0x70;
const ANNOTATIONS: u32 = 0x72;
const DATA: u32 = 0x75;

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
    /// The content of its first `data` section; empty if it has none.
    pub body: &'a [u8],
    /// The message from its annotations on; empty if it has none.
    annotations: &'a [u8],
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
        Payload::scan(bytes).ok_or_else(|| Error::violation("a message is not a sequence of sections"))
    }

    /// Returns the value of a message annotation.
    ///
    /// # Errors
    /// When the annotations cannot be decoded.
    pub fn annotation(&self, key: &str) -> Result<Option<Value<'a>>, Error> {
        let section = Section::all(self.annotations).next().transpose()?;
        let [value] = Section::items(section).lookup([key])?;
        Ok(value)
    }

    #[inline]
    fn scan(mut bytes: &'a [u8]) -> Option<Self> {
        let mut payload = Payload { is_redelivered: true, ..Payload::default() };
        while !bytes.is_empty() {
            let section = bytes;
            let descriptor = Raw::take_descriptor(&mut bytes)?;
            match descriptor.number().or_else(|| Some(Section::all(section).next()?.ok()?.kind.code().into()))? {
                HEADER => {
                    let ([_durable, _priority, _ttl, first_acquirer, count], _) = Raw::take(&mut bytes)?.fields()?;
                    payload.is_redelivered = !first_acquirer.is_true();
                    payload.delivery_count = count.number().unwrap_or(0);
                }
                DATA => return Some(Payload { body: Raw::take(&mut bytes)?.content, ..payload }),
                // Another kind of body.
                code if code > DATA => break,
                code => {
                    Raw::take(&mut bytes)?;
                    if code == ANNOTATIONS {
                        payload.annotations = section;
                    }
                }
            }
        }
        Some(payload)
    }
}
