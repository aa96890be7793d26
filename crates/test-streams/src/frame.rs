//! Decodes the frames of a server.

use std::collections::BTreeMap;

use bytes::{Buf, Bytes, BytesMut, TryGetError};

use crate::Code;

/// The bit of a key that marks a response.
const RESPONSE: u16 = 0x8000;
/// The descriptor of an AMQP 1.0 data section.
const DATA_SECTION: u8 = 0x75;

/// The reason why a server's bytes are not a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    /// The frame is shorter or longer than its fields.
    #[error("a frame's size does not match its fields")]
    Size,
    /// The frame has this unknown key, or an unknown version of it.
    #[error("a frame has the unknown key or version of {0:#06x}")]
    Key(u16),
    /// The frame has this unknown response code.
    #[error("a frame has the unknown code {0:#04x}")]
    Code(u16),
    /// A chunk's messages do not match its checksum or its count.
    #[error("a chunk does not match its checksum or its count")]
    Chunk,
    /// A message is compressed, or is not AMQP 1.0.
    #[error("a message is compressed or not AMQP 1.0")]
    Message,
}

type Parsed<T> = Result<T, Malformed>;

/// A frame of a server.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are those of the protocol's reference")]
pub enum Frame {
    Response(Response),
    PublishConfirm { publisher: u8, ids: Vec<u64> },
    PublishError { publisher: u8, errors: Vec<(u64, Code)> },
    Deliver(Chunk),
    CreditError { subscription: u8, code: Code },
    MetadataUpdate { code: Code, stream: String },
    Tune { frame_max: u32, heartbeat_s: u32 },
    Close { code: Code, reason: String },
    Heartbeat,
    ConsumerUpdate { correlation: u32, subscription: u8, is_active: bool },
}

/// The response to a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Response {
    /// The request's correlation id.
    pub correlation: u32,
    /// The outcome. `Metadata` has a code for each stream instead, and always `Ok` here.
    pub code: Code,
    /// The fields behind the code.
    pub content: Content,
}

/// The fields of a response behind its code.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Content {
    /// No fields.
    Empty,
    /// A publishing id or an offset.
    Number(u64),
    /// Streams or mechanisms.
    Names(Vec<String>),
    /// Properties of the server or the connection.
    Properties(BTreeMap<String, String>),
    /// The statistics of a stream.
    Stats(BTreeMap<String, i64>),
    /// A SASL challenge.
    Challenge(String),
    /// The key of each command, with its lowest and its highest version.
    Versions(Vec<[u16; 3]>),
    /// The result of `Metadata`.
    Metadata {
        /// The host and port of each node.
        brokers: Vec<(String, u32)>,
        /// The name and code of each stream.
        streams: Vec<(String, Code)>,
    },
}

/// The content of a `Deliver` frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chunk {
    /// The subscription's id.
    pub subscription: u8,
    /// The offset of the stream's last chunk, in version 2 of the frame.
    pub last_chunk: Option<u64>,
    /// The offset of the first message.
    pub offset: u64,
    /// The data sections of each message.
    pub bodies: Vec<String>,
}

impl From<TryGetError> for Malformed {
    fn from(_: TryGetError) -> Self {
        Malformed::Size
    }
}

impl Frame {
    /// Takes the next frame from the buffer, if all of it has arrived.
    ///
    /// # Errors
    /// When the server has sent something that the protocol does not allow.
    pub fn take(buffer: &mut BytesMut) -> Result<Option<Self>, Malformed> {
        let Some(size) = buffer.first_chunk().copied().map(u32::from_be_bytes) else { return Ok(None) };
        let size = usize::try_from(size).map_err(|_| Malformed::Size)?;
        if buffer.len() - 4 < size {
            return Ok(None);
        }
        buffer.advance(4);
        let mut input = buffer.split_to(size).freeze();
        let frame = Frame::read(&mut input)?;
        if input.is_empty() { Ok(Some(frame)) } else { Err(Malformed::Size) }
    }

    fn read(input: &mut Bytes) -> Parsed<Self> {
        Ok(match (input.try_get_u16()?, input.try_get_u16()?) {
            (0x03, 1) => Frame::PublishConfirm {
                publisher: input.try_get_u8()?,
                ids: array(input, |input| Ok(input.try_get_u64()?))?,
            },
            (0x04, 1) => Frame::PublishError {
                publisher: input.try_get_u8()?,
                errors: array(input, |input| Ok((input.try_get_u64()?, code(input)?)))?,
            },
            (0x08, version @ (1 | 2)) => Frame::Deliver(Chunk::read(input, version)?),
            (0x10, 1) => Frame::MetadataUpdate { code: code(input)?, stream: string(input)? },
            (0x14, 1) => Frame::Tune { frame_max: input.try_get_u32()?, heartbeat_s: input.try_get_u32()? },
            (0x16, 1) => {
                let _correlation = input.try_get_u32()?;
                Frame::Close { code: code(input)?, reason: string(input)? }
            }
            (0x17, 1) => Frame::Heartbeat,
            (0x1a, 1) => Frame::ConsumerUpdate {
                correlation: input.try_get_u32()?,
                subscription: input.try_get_u8()?,
                is_active: input.try_get_u8()? != 0,
            },
            (0x8009, 1) => Frame::CreditError { code: code(input)?, subscription: input.try_get_u8()? },
            (key, 1) if key & RESPONSE != 0 => Frame::Response(Response::read(key & !RESPONSE, input)?),
            (key, _) => return Err(Malformed::Key(key)),
        })
    }
}

impl Response {
    fn read(key: u16, input: &mut Bytes) -> Parsed<Self> {
        let correlation = input.try_get_u32()?;
        let code = if key == 0x0f { Code::Ok } else { code(input)? };
        let content = match key {
            // Clients read these fields after a refusal, too.
            0x05 | 0x0b => Content::Number(input.try_get_u64()?),
            0x18 | 0x19 => Content::Names(array(input, string)?),
            0x1c => Content::Stats(map(input, |input| Ok(input.try_get_i64()?))?),
            0x1f => {
                let _offset_type = input.try_get_u16()?;
                Content::Number(input.try_get_u64()?)
            }
            _ if input.is_empty() => Content::Empty,
            0x0f => metadata(input)?,
            0x11 | 0x15 => Content::Properties(map(input, string)?),
            0x12 => Content::Names(array(input, string)?),
            0x13 => Content::Challenge(text(&sized(input)?)),
            0x1b => Content::Versions(array(input, |input| {
                Ok([input.try_get_u16()?, input.try_get_u16()?, input.try_get_u16()?])
            })?),
            _ => return Err(Malformed::Size),
        };
        Ok(Response { correlation, code, content })
    }
}

impl Chunk {
    /// Returns each message's offset and body.
    pub fn messages(&self) -> impl Iterator<Item = (u64, &str)> {
        (self.offset..).zip(self.bodies.iter().map(String::as_str))
    }

    fn read(input: &mut Bytes, version: u16) -> Parsed<Self> {
        let subscription = input.try_get_u8()?;
        let last_chunk = if version == 2 { Some(input.try_get_u64()?) } else { None };
        let (_magic_and_type, entries, count) = (input.try_get_u16()?, input.try_get_u16()?, input.try_get_u32()?);
        let (_time, _epoch, offset) = (input.try_get_u64()?, input.try_get_u64()?, input.try_get_u64()?);
        let (checksum, size, _trailer_and_filter) = (input.try_get_u32()?, input.try_get_u32()?, input.try_get_u64()?);
        let mut data = take(input, size)?;
        if crc32fast::hash(&data) != checksum {
            return Err(Malformed::Chunk);
        }
        let mut bodies = Vec::new();
        for _ in 0..entries {
            let mut messages = 1;
            if data.first().is_some_and(|kind| kind & 0x80 != 0) {
                if data.try_get_u8()? != 0x80 {
                    return Err(Malformed::Message);
                }
                messages = data.try_get_u16()?;
                let _sizes = data.try_get_u64()?;
            }
            for _ in 0..messages {
                bodies.push(body(sized(&mut data)?)?);
            }
        }
        if !data.is_empty() || u32::try_from(bodies.len()) != Ok(count) {
            return Err(Malformed::Chunk);
        }
        Ok(Chunk { subscription, last_chunk, offset, bodies })
    }
}

/// Returns the data sections of an AMQP 1.0 message.
fn body(mut message: Bytes) -> Parsed<String> {
    let mut body = String::new();
    while !message.is_empty() {
        if message.try_get_u16()? != 0x0053 {
            return Err(Malformed::Message);
        }
        let section = message.try_get_u8()?;
        // The upper half of a type code gives the width of the value, or of its size.
        let value = match message.try_get_u8()? >> 4 {
            0x4 => Bytes::new(),
            0xa | 0xc => {
                let size = message.try_get_u8()?;
                take(&mut message, size)?
            }
            0xb | 0xd => sized(&mut message)?,
            _ => return Err(Malformed::Message),
        };
        if section == DATA_SECTION {
            body.push_str(&text(&value));
        }
    }
    Ok(body)
}

fn metadata(input: &mut Bytes) -> Parsed<Content> {
    let brokers = array(input, |input| {
        let _reference = input.try_get_u16()?;
        Ok((string(input)?, input.try_get_u32()?))
    })?;
    let streams = array(input, |input| {
        let (name, code, _leader) = (string(input)?, code(input)?, input.try_get_u16()?);
        let _replicas = array(input, |input| Ok(input.try_get_u16()?))?;
        Ok((name, code))
    })?;
    Ok(Content::Metadata { brokers, streams })
}

fn take(input: &mut Bytes, size: impl TryInto<usize>) -> Parsed<Bytes> {
    let size = size.try_into().ok().filter(|size| *size <= input.len()).ok_or(Malformed::Size)?;
    Ok(input.split_to(size))
}

fn sized(input: &mut Bytes) -> Parsed<Bytes> {
    let size = input.try_get_u32()?;
    take(input, size)
}

fn string(input: &mut Bytes) -> Parsed<String> {
    let size = input.try_get_u16()?;
    Ok(text(&take(input, size)?))
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn code(input: &mut Bytes) -> Parsed<Code> {
    let number = input.try_get_u16()?;
    Code::from_wire(number).ok_or(Malformed::Code(number))
}

fn array<T>(input: &mut Bytes, item: impl Fn(&mut Bytes) -> Parsed<T>) -> Parsed<Vec<T>> {
    let count = input.try_get_u32()?;
    (0..count).map(|_| item(input)).collect()
}

fn map<T>(input: &mut Bytes, value: impl Fn(&mut Bytes) -> Parsed<T>) -> Parsed<BTreeMap<String, T>> {
    Ok(array(input, |input| Ok((string(input)?, value(input)?)))?.into_iter().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A `Deliver` frame of release 60261bd, for a message that was published over AMQP 0-9-1.
    const DELIVER: &str = "00000095\
        00080001015000000100000001000001a2b4c18fb100000000000000010000000000000002fbba8bd3000000600000000000000000\
        0000005c005370d00000000700000003414040005372d10000002400000004a30a782d65786368616e6765a100a30d782d726f7574\
        696e672d6b6579a10173005373d00000000f0000000b4040404040404040404040005375a0057468726565";

    fn deliver() -> BytesMut {
        let byte = |pair: &[u8]| u8::from_str_radix(&text(pair), 16).unwrap();
        DELIVER.as_bytes().chunks(2).map(byte).collect()
    }

    #[test]
    fn a_frame_is_taken_when_all_of_it_has_arrived() {
        let mut buffer = deliver();
        let last = buffer.split_off(buffer.len() - 1);
        assert_eq!(Frame::take(&mut buffer), Ok(None));
        buffer.unsplit(last);
        let chunk = Chunk { subscription: 1, last_chunk: None, offset: 2, bodies: vec!["three".to_owned()] };
        assert_eq!(Frame::take(&mut buffer), Ok(Some(Frame::Deliver(chunk))));
        assert!(buffer.is_empty());
    }

    #[test]
    fn a_chunk_must_match_its_checksum_and_its_count() {
        for at in [deliver().len() - 1, 16] {
            let mut buffer = deliver();
            buffer[at] ^= 2;
            assert_eq!(Frame::take(&mut buffer), Err(Malformed::Chunk), "{at}");
        }
    }
}
