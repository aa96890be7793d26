//! Decodes the frames of clients.

use bytes::{Buf, Bytes, BytesMut};

use crate::{
    Published,
    wire::{self, FrameError, Parsed, array, string},
};

/// Names with their values.
pub type Pairs = Vec<(Bytes, Bytes)>;

/// Names a request in its answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Call {
    pub(crate) key: u16,
    pub(crate) correlation: u32,
}

/// A place in a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Offset {
    /// The oldest message.
    First,
    /// The last chunk.
    Last,
    /// The next message that comes.
    Next,
    /// This offset.
    At(u64),
    /// The first chunk of this time or a later one. Unit: milliseconds since 1970.
    Since(u64),
}

/// The content of `Subscribe`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Subscribe {
    /// The client's number for the subscription.
    pub id: u8,
    /// The stream's name.
    pub stream: Bytes,
    /// The place to begin at.
    pub offset: Offset,
    /// The number of chunks that may be sent.
    pub credit: u16,
    /// Its filters, and its group of single active consumers.
    pub properties: Pairs,
}

/// A frame of a client.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the names are those of the protocol's reference")]
pub enum Request {
    PeerProperties(Call, Pairs),
    SaslHandshake(Call),
    SaslAuthenticate { call: Call, mechanism: Bytes, response: Bytes },
    Tune { frame_max: u32, heartbeat_s: u32 },
    Open { call: Call, vhost: Bytes },
    ExchangeCommandVersions { call: Call, takes_deliver_v2: bool },
    Heartbeat,
    Close { call: Call, code: u16, reason: Bytes },
    CloseResponse,
    DeclarePublisher { call: Call, id: u8, reference: Bytes, stream: Bytes },
    Publish { publisher: u8, entries: Vec<Published> },
    QueryPublisherSequence { call: Call, reference: Bytes, stream: Bytes },
    DeletePublisher { call: Call, id: u8 },
    Subscribe(Call, Subscribe),
    Credit { id: u8, credit: u16 },
    ConsumerUpdateResponse { correlation: u32, offset: Option<Offset> },
    Unsubscribe { call: Call, id: u8 },
    StoreOffset { reference: Bytes, stream: Bytes, offset: u64 },
    QueryOffset { call: Call, reference: Bytes, stream: Bytes },
    StreamStats { call: Call, stream: Bytes },
    ResolveOffsetSpec { call: Call, stream: Bytes, offset: Offset },
    Topology(Call, Topology),
}

/// A request that changes which streams there are, or asks for that.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are those of the protocol's reference")]
pub enum Topology {
    Create { stream: Bytes, arguments: Pairs },
    Delete { stream: Bytes },
    Metadata { streams: Vec<Bytes> },
    Route { key: Bytes, name: Bytes },
    Partitions { name: Bytes },
    CreateSuperStream { name: Bytes, partitions: Vec<Bytes>, keys: Vec<Bytes>, arguments: Pairs },
    DeleteSuperStream { name: Bytes },
}

impl Request {
    /// Takes the next frame from the buffer, if it is whole.
    ///
    /// # Errors
    /// When it is no request, and as soon as it announces more than `frame_max` bytes.
    pub fn take(buffer: &mut BytesMut, frame_max: u32) -> Result<Option<Self>, FrameError> {
        let Some(size) = buffer.first_chunk().copied().map(u32::from_be_bytes) else { return Ok(None) };
        let size = usize::try_from(size).ok().filter(|_| size <= frame_max).ok_or(FrameError::TooLarge)?;
        if buffer.len() - 4 < size {
            return Ok(None);
        }
        buffer.advance(4);
        Self::read(&mut buffer.split_to(size).freeze()).map(Some)
    }

    /// Returns the size of the whole frames at the start of the buffer; that of all of it if a frame is too large.
    pub fn whole_bytes(buffer: &[u8], frame_max: u32) -> usize {
        let mut rest = buffer;
        while let Some((size, behind)) = rest.split_first_chunk() {
            let size = u32::from_be_bytes(*size);
            match usize::try_from(size).ok().and_then(|size| behind.get(size..)) {
                Some(behind) => rest = behind,
                None if size > frame_max => return buffer.len(),
                None => break,
            }
        }
        buffer.len() - rest.len()
    }

    fn read(i: &mut Bytes) -> Parsed<Self> {
        Ok(match (i.try_get_u16()?, i.try_get_u16()?) {
            (0x02, version @ (1 | 2)) => Request::Publish {
                publisher: i.try_get_u8()?,
                entries: array(i, |i| Published::read(i, version == 2))?,
            },
            (0x09, 1) => Request::Credit { id: i.try_get_u8()?, credit: i.try_get_u16()? },
            (0x0a, 1) => Request::StoreOffset { reference: string(i)?, stream: string(i)?, offset: i.try_get_u64()? },
            (0x14 | 0x8014, 1) => Request::Tune { frame_max: i.try_get_u32()?, heartbeat_s: i.try_get_u32()? },
            (0x17, 1) => Request::Heartbeat,
            (0x8016, 1) => Request::CloseResponse,
            (0x801a, 1) => {
                let (correlation, _code) = (i.try_get_u32()?, i.try_get_u16()?);
                let offset = if i.starts_with(&[0, 0]) { None } else { Some(offset(i)?) };
                Request::ConsumerUpdateResponse { correlation, offset }
            }
            (key, 1) => Self::read_call(Call { key, correlation: i.try_get_u32()? }, i)?,
            _ => return Err(FrameError::Unknown),
        })
    }

    fn read_call(call: Call, i: &mut Bytes) -> Parsed<Self> {
        Ok(match call.key {
            0x01 => Request::DeclarePublisher { call, id: i.try_get_u8()?, reference: string(i)?, stream: string(i)? },
            0x05 => Request::QueryPublisherSequence { call, reference: string(i)?, stream: string(i)? },
            0x06 => Request::DeletePublisher { call, id: i.try_get_u8()? },
            0x07 => {
                let (id, stream, offset, credit) = (i.try_get_u8()?, string(i)?, offset(i)?, i.try_get_u16()?);
                Request::Subscribe(call, Subscribe { id, stream, offset, credit, properties: pairs(i)? })
            }
            0x0b => Request::QueryOffset { call, reference: string(i)?, stream: string(i)? },
            0x0c => Request::Unsubscribe { call, id: i.try_get_u8()? },
            0x11 => Request::PeerProperties(call, pairs(i)?),
            0x12 => Request::SaslHandshake(call),
            0x13 => Request::SaslAuthenticate { call, mechanism: string(i)?, response: wire::bytes(i)? },
            0x15 => Request::Open { call, vhost: string(i)? },
            0x16 => Request::Close { call, code: i.try_get_u16()?, reason: string(i)? },
            0x1b => {
                let versions = array(i, |i| Ok([i.try_get_u16()?, i.try_get_u16()?, i.try_get_u16()?]))?;
                let takes_deliver_v2 = versions.iter().any(|[key, _, most]| *key == 0x08 && *most >= 2);
                Request::ExchangeCommandVersions { call, takes_deliver_v2 }
            }
            0x1c => Request::StreamStats { call, stream: string(i)? },
            0x1f => Request::ResolveOffsetSpec { call, stream: string(i)?, offset: offset(i)? },
            key => Request::Topology(call, topology(key, i)?),
        })
    }

    /// Returns the name of a request that has an answer.
    pub fn call(&self) -> Option<Call> {
        match *self {
            Request::PeerProperties(call, _)
            | Request::SaslHandshake(call)
            | Request::SaslAuthenticate { call, .. }
            | Request::Open { call, .. }
            | Request::ExchangeCommandVersions { call, .. }
            | Request::Close { call, .. }
            | Request::DeclarePublisher { call, .. }
            | Request::QueryPublisherSequence { call, .. }
            | Request::DeletePublisher { call, .. }
            | Request::Subscribe(call, _)
            | Request::Unsubscribe { call, .. }
            | Request::QueryOffset { call, .. }
            | Request::StreamStats { call, .. }
            | Request::ResolveOffsetSpec { call, .. }
            | Request::Topology(call, _) => Some(call),
            _ => None,
        }
    }
}

fn topology(key: u16, i: &mut Bytes) -> Parsed<Topology> {
    Ok(match key {
        0x0d => Topology::Create { stream: string(i)?, arguments: pairs(i)? },
        0x0e => Topology::Delete { stream: string(i)? },
        0x0f => Topology::Metadata { streams: array(i, string)? },
        0x18 => Topology::Route { key: string(i)?, name: string(i)? },
        0x19 => Topology::Partitions { name: string(i)? },
        0x1d => {
            let (name, partitions, keys) = (string(i)?, array(i, string)?, array(i, string)?);
            Topology::CreateSuperStream { name, partitions, keys, arguments: pairs(i)? }
        }
        0x1e => Topology::DeleteSuperStream { name: string(i)? },
        _ => return Err(FrameError::Unknown),
    })
}

fn offset(input: &mut Bytes) -> Parsed<Offset> {
    Ok(match input.try_get_u16()? {
        1 => Offset::First,
        2 => Offset::Last,
        3 => Offset::Next,
        4 => Offset::At(input.try_get_u64()?),
        5 => Offset::Since(input.try_get_i64()?.try_into().unwrap_or(0)),
        _ => return Err(FrameError::Unknown),
    })
}

fn pairs(input: &mut Bytes) -> Parsed<Pairs> {
    array(input, |input| Ok((string(input)?, string(input)?)))
}
