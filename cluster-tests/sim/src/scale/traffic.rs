//! Finds the messages of `proto/peer.proto` in the bytes of a connection, and counts them.

use std::collections::BTreeMap;

/// The bytes that an HTTP/2 client sends before its first frame.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const FRAME_HEADER_BYTES: usize = 9;
const DATA_FRAME: u8 = 0;
const GRPC_HEADER_BYTES: usize = 5;
/// Protobuf's wire type of nested messages.
const LENGTH_DELIMITED: usize = 2;

/// The kinds of messages that are counted separately.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    /// Raft's appends and heartbeats, their replies, and the ends of their streams.
    Append,
    /// A node's report of how far it has applied the metadata.
    Applied,
    /// A node's periodic report of its clock, disk and replicas.
    Health,
    Other,
}

impl Kind {
    /// Returns the kind for a field number of `Message`.
    fn of(field: usize) -> Kind {
        match field {
            2..=4 => Kind::Append,
            14 => Kind::Applied,
            32 => Kind::Health,
            _ => Kind::Other,
        }
    }
}

/// The messages of one kind from one node to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Flow {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) kind: Kind,
}

/// A number of messages, and their encoded size without framing.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Count {
    pub(super) messages: f64,
    pub(super) bytes: f64,
}

/// The traffic between the nodes in a period.
#[derive(Debug, Default)]
pub(super) struct Traffic {
    flows: BTreeMap<Flow, Count>,
    pub(super) seconds: f64,
}

impl Traffic {
    pub(super) fn add(&mut self, flow: Flow, bytes: usize) {
        let count = self.flows.entry(flow).or_default();
        count.messages += 1.0;
        count.bytes += bytes as f64;
    }

    /// Returns the sum of the selected flows per second.
    pub(super) fn rate(&self, select: impl Fn(&Flow) -> bool) -> Count {
        let counts = || self.flows.iter().filter(|(flow, _)| select(flow)).map(|(_, count)| count);
        Count {
            messages: counts().fold(0.0, |sum, count| sum + count.messages) / self.seconds,
            bytes: counts().fold(0.0, |sum, count| sum + count.bytes) / self.seconds,
        }
    }
}

/// Decodes one direction of a connection. Empty buffers are freed, so that they do not count as a node's heap.
#[derive(Debug, Default)]
pub(super) struct Decoder {
    /// An incomplete HTTP/2 frame.
    frame: Vec<u8>,
    /// The incomplete gRPC message of each stream that has one.
    streams: BTreeMap<usize, Vec<u8>>,
}

impl Decoder {
    /// Takes the next bytes, and calls `found` for each gRPC message that they complete, with the kinds and sizes of its parts.
    pub(super) fn push(&mut self, bytes: &[u8], mut found: impl FnMut(Vec<(Kind, usize)>)) {
        let input = [&self.frame, bytes].concat();
        let mut rest = input.strip_prefix(PREFACE).unwrap_or(&input);
        while let Some((header, after)) = rest.split_at_checked(FRAME_HEADER_BYTES)
            && let Some((payload, after)) = after.split_at_checked(big_endian(&header[..3]))
        {
            if header[3] == DATA_FRAME {
                self.push_data(big_endian(&header[5..]), payload, &mut found);
            }
            rest = after;
        }
        self.frame = rest.to_vec();
    }

    fn push_data(&mut self, stream: usize, payload: &[u8], found: &mut impl FnMut(Vec<(Kind, usize)>)) {
        let input = [&self.streams.remove(&stream).unwrap_or_default(), payload].concat();
        let mut rest = &input[..];
        while let Some((header, after)) = rest.split_at_checked(GRPC_HEADER_BYTES)
            && let Some((body, after)) = after.split_at_checked(big_endian(&header[1..]))
        {
            found(batch(body).unwrap_or_else(|| vec![(Kind::Other, body.len())]));
            rest = after;
        }
        if !rest.is_empty() {
            self.streams.insert(stream, rest.to_vec());
        }
    }
}

/// Returns the kind and size of each message of a `Batch`; `None` for the body of another call.
fn batch(mut body: &[u8]) -> Option<Vec<(Kind, usize)>> {
    let mut messages = Vec::new();
    while !body.is_empty() {
        let before = body.len();
        let (1, mut message) = nested(&mut body)? else { return None };
        messages.push((Kind::of(nested(&mut message)?.0), before - body.len()));
    }
    Some(messages)
}

/// Reads a field that holds a message, and returns its number and content.
fn nested<'a>(input: &mut &'a [u8]) -> Option<(usize, &'a [u8])> {
    let tag = varint(input).filter(|tag| tag & 7 == LENGTH_DELIMITED)?;
    let length = varint(input)?;
    Some((tag >> 3, input.split_off(..length)?))
}

fn varint(input: &mut &[u8]) -> Option<usize> {
    let last = input.iter().position(|byte| byte & 0x80 == 0)?;
    Some(input.split_off(..=last)?.iter().rfold(0, |value, byte| value << 7 | usize::from(byte & 0x7f)))
}

fn big_endian(bytes: &[u8]) -> usize {
    bytes.iter().fold(0, |value, byte| value << 8 | usize::from(*byte))
}
