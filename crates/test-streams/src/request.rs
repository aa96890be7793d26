//! Encodes the frames of a client.

use bytes::{BufMut, BytesMut};

/// The start of an AMQP 1.0 data section, up to its four bytes of size.
const DATA_SECTION: [u8; 4] = [0, 0x53, 0x75, 0xb0];
/// The type of a sub-entry without compression.
const SUB_ENTRY: u8 = 0x80;
const OK: u16 = 1;

/// The position at which a subscription begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// The oldest message.
    First,
    /// The last chunk.
    Last,
    /// The next message that is published.
    Next,
    /// This offset.
    Offset(u64),
    /// The first chunk of this time or a later one. Unit: milliseconds since 1970.
    Time(i64),
}

/// One or more messages under one publishing id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The publishing id.
    pub id: u64,
    /// The value by which consumers filter.
    pub filter: Option<String>,
    /// The bodies. Any number other than one is sent as a sub-entry.
    pub bodies: Vec<String>,
}

/// A frame of a client.
#[derive(Clone, Copy, Debug)]
#[expect(missing_docs, reason = "the names are those of the protocol's reference")]
pub enum Request<'a> {
    DeclarePublisher { id: u8, name: &'a str, stream: &'a str },
    Publish { publisher: u8, entries: &'a [Entry] },
    QueryPublisherSequence { name: &'a str, stream: &'a str },
    DeletePublisher { id: u8 },
    Subscribe { id: u8, stream: &'a str, start: Start, credit: u16, properties: &'a [(&'a str, &'a str)] },
    Credit { id: u8, credit: u16 },
    StoreOffset { name: &'a str, stream: &'a str, offset: u64 },
    QueryOffset { name: &'a str, stream: &'a str },
    Unsubscribe { id: u8 },
    Create { stream: &'a str, arguments: &'a [(&'a str, &'a str)] },
    Delete { stream: &'a str },
    Metadata { streams: &'a [&'a str] },
    PeerProperties { properties: &'a [(&'a str, &'a str)] },
    SaslHandshake,
    SaslAuthenticate { mechanism: &'a str, response: &'a str },
    Tune { frame_max: u32, heartbeat_s: u32 },
    Open { vhost: &'a str },
    Close,
    Heartbeat,
    Route { key: &'a str, super_stream: &'a str },
    Partitions { super_stream: &'a str },
    ConsumerUpdateResponse { correlation: u32, start: Option<Start> },
    ExchangeCommandVersions { versions: &'a [[u16; 3]] },
    StreamStats { stream: &'a str },
    CreateSuperStream { name: &'a str, partitions: &'a [&'a str], keys: &'a [&'a str] },
    DeleteSuperStream { name: &'a str },
    ResolveOffsetSpec { stream: &'a str, start: Start },
}

impl Entry {
    /// Makes an entry of one message without a filter value.
    pub fn new(id: u64, body: &str) -> Self {
        Entry { id, filter: None, bodies: vec![body.to_owned()] }
    }

    fn encode(&self, has_filter: bool, out: &mut BytesMut) {
        out.put_u64(self.id);
        match &self.filter {
            Some(filter) => put_string(out, filter),
            None if has_filter => out.put_i16(-1),
            None => {}
        }
        let mut messages = BytesMut::new();
        for body in &self.bodies {
            put_size(&mut messages, DATA_SECTION.len() + 4 + body.len());
            messages.put_slice(&DATA_SECTION);
            put_size(&mut messages, body.len());
            messages.put_slice(body.as_bytes());
        }
        if self.bodies.len() != 1 {
            out.put_u8(SUB_ENTRY);
            out.put_u16(self.bodies.len().try_into().expect("a sub-entry has at most 65,535 messages"));
            put_size(out, messages.len());
            put_size(out, messages.len());
        }
        out.put_slice(&messages);
    }
}

impl Request<'_> {
    /// Returns the key that identifies the command.
    pub fn key(&self) -> u16 {
        match self {
            Request::DeclarePublisher { .. } => 0x01,
            Request::Publish { .. } => 0x02,
            Request::QueryPublisherSequence { .. } => 0x05,
            Request::DeletePublisher { .. } => 0x06,
            Request::Subscribe { .. } => 0x07,
            Request::Credit { .. } => 0x09,
            Request::StoreOffset { .. } => 0x0a,
            Request::QueryOffset { .. } => 0x0b,
            Request::Unsubscribe { .. } => 0x0c,
            Request::Create { .. } => 0x0d,
            Request::Delete { .. } => 0x0e,
            Request::Metadata { .. } => 0x0f,
            Request::PeerProperties { .. } => 0x11,
            Request::SaslHandshake => 0x12,
            Request::SaslAuthenticate { .. } => 0x13,
            Request::Tune { .. } => 0x14,
            Request::Open { .. } => 0x15,
            Request::Close => 0x16,
            Request::Heartbeat => 0x17,
            Request::Route { .. } => 0x18,
            Request::Partitions { .. } => 0x19,
            Request::ConsumerUpdateResponse { .. } => 0x801a,
            Request::ExchangeCommandVersions { .. } => 0x1b,
            Request::StreamStats { .. } => 0x1c,
            Request::CreateSuperStream { .. } => 0x1d,
            Request::DeleteSuperStream { .. } => 0x1e,
            Request::ResolveOffsetSpec { .. } => 0x1f,
        }
    }

    /// Returns whether the request has a correlation id, and gets a response.
    pub fn has_response(&self) -> bool {
        !matches!(
            self,
            Request::Publish { .. }
                | Request::Credit { .. }
                | Request::StoreOffset { .. }
                | Request::Tune { .. }
                | Request::Heartbeat
                | Request::ConsumerUpdateResponse { .. }
        )
    }

    /// Returns the whole frame. A request without a response ignores `correlation`.
    ///
    /// # Panics
    /// When a string or a sub-entry is too long for the protocol.
    pub fn encode(&self, correlation: u32) -> BytesMut {
        let mut content = BytesMut::new();
        content.put_u16(self.key());
        content.put_u16(if self.has_filter() { 2 } else { 1 });
        if self.has_response() {
            content.put_u32(correlation);
        }
        self.put_fields(&mut content);
        let mut frame = BytesMut::with_capacity(4 + content.len());
        put_size(&mut frame, content.len());
        frame.put_slice(&content);
        frame
    }

    fn has_filter(&self) -> bool {
        matches!(self, Request::Publish { entries, .. } if entries.iter().any(|entry| entry.filter.is_some()))
    }

    #[expect(clippy::too_many_lines, reason = "one arm for each request")]
    fn put_fields(&self, out: &mut BytesMut) {
        match *self {
            Request::DeclarePublisher { id, name, stream } => {
                out.put_u8(id);
                put_string(out, name);
                put_string(out, stream);
            }
            Request::Publish { publisher, entries } => {
                let has_filter = self.has_filter();
                out.put_u8(publisher);
                put_size(out, entries.len());
                entries.iter().for_each(|entry| entry.encode(has_filter, out));
            }
            Request::QueryPublisherSequence { name: first, stream: second }
            | Request::QueryOffset { name: first, stream: second }
            | Request::Route { key: first, super_stream: second } => {
                put_string(out, first);
                put_string(out, second);
            }
            Request::DeletePublisher { id } | Request::Unsubscribe { id } => out.put_u8(id),
            Request::Subscribe { id, stream, start, credit, properties } => {
                out.put_u8(id);
                put_string(out, stream);
                put_start(out, Some(start));
                out.put_u16(credit);
                put_pairs(out, properties);
            }
            Request::Credit { id, credit } => {
                out.put_u8(id);
                out.put_u16(credit);
            }
            Request::StoreOffset { name, stream, offset } => {
                put_string(out, name);
                put_string(out, stream);
                out.put_u64(offset);
            }
            Request::Create { stream, arguments } => {
                put_string(out, stream);
                put_pairs(out, arguments);
            }
            Request::Delete { stream: name }
            | Request::Open { vhost: name }
            | Request::Partitions { super_stream: name }
            | Request::StreamStats { stream: name }
            | Request::DeleteSuperStream { name } => put_string(out, name),
            Request::Metadata { streams } => put_strings(out, streams),
            Request::PeerProperties { properties } => put_pairs(out, properties),
            Request::SaslHandshake | Request::Heartbeat => {}
            Request::SaslAuthenticate { mechanism, response } => {
                put_string(out, mechanism);
                put_size(out, response.len());
                out.put_slice(response.as_bytes());
            }
            Request::Tune { frame_max, heartbeat_s } => {
                out.put_u32(frame_max);
                out.put_u32(heartbeat_s);
            }
            Request::Close => {
                out.put_u16(OK);
                put_string(out, "done");
            }
            Request::ConsumerUpdateResponse { correlation, start } => {
                out.put_u32(correlation);
                out.put_u16(OK);
                put_start(out, start);
            }
            Request::ExchangeCommandVersions { versions } => {
                put_size(out, versions.len());
                versions.iter().flatten().for_each(|number| out.put_u16(*number));
            }
            Request::CreateSuperStream { name, partitions, keys } => {
                put_string(out, name);
                put_strings(out, partitions);
                put_strings(out, keys);
                put_pairs(out, &[]);
            }
            Request::ResolveOffsetSpec { stream, start } => {
                put_string(out, stream);
                put_start(out, Some(start));
                put_pairs(out, &[]);
            }
        }
    }
}

fn put_size(out: &mut BytesMut, size: usize) {
    out.put_u32(size.try_into().expect("a frame is smaller than 4 GiB"));
}

fn put_string(out: &mut BytesMut, text: &str) {
    out.put_i16(text.len().try_into().expect("a string is shorter than 32 KiB"));
    out.put_slice(text.as_bytes());
}

fn put_strings(out: &mut BytesMut, texts: &[&str]) {
    put_size(out, texts.len());
    texts.iter().for_each(|text| put_string(out, text));
}

fn put_pairs(out: &mut BytesMut, pairs: &[(&str, &str)]) {
    put_size(out, pairs.len());
    for (name, value) in pairs {
        put_string(out, name);
        put_string(out, value);
    }
}

fn put_start(out: &mut BytesMut, start: Option<Start>) {
    match start {
        None => out.put_u16(0),
        Some(Start::First) => out.put_u16(1),
        Some(Start::Last) => out.put_u16(2),
        Some(Start::Next) => out.put_u16(3),
        Some(Start::Offset(offset)) => {
            out.put_u16(4);
            out.put_u64(offset);
        }
        Some(Start::Time(ms)) => {
            out.put_u16(5);
            out.put_i64(ms);
        }
    }
}
