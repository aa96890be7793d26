//! Encoded publishes, ready for the socket: a buffer that holds copies of one publish for as long as the run lasts.
//!
//! Only the stamp at the start of each body changes, so that a message costs sixteen bytes written here and its share of one
//! write to the socket. The rest of the bodies is noise, different in each copy, which nobody can compress.
//!
//! Over AMQP 1.0 each frame has its own numbers, so the copies are only the messages, and the session frames them.

use amqp_codec::{
    BasicProperties,
    content::{Content, encode_message},
    frame::FRAME_HEADER_BYTES,
    methods::basic,
    properties::PERSISTENT,
};
use amqp10_client::Header;
use bytes::BytesMut;
use mqtt_codec::Version;
use types::ShortStr;

use crate::{
    identity::{STAMP_BYTES, Stamp},
    mqtt,
    topology::table,
    units::index,
};

/// Most bytes of one burst, unless one publish is larger.
const BURST_BYTES_MAX: usize = 256 * 1024;

/// A message id until it is filled in.
const BLANK_ID: &str = "0000000000000000";

/// A group's key until it is filled in. It has room for any `u32`.
const BLANK_GROUP: &str = "0000000000";

/// The delivery mode of a message that need not survive a restart.
const TRANSIENT: u8 = 1;

/// What all messages of a publisher have in common.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Template<'a> {
    /// The queue: the routing key on the default exchange, or the MQTT topic.
    pub(crate) queue: &'a str,
    /// Body size. Unit: bytes.
    pub(crate) size: usize,
    pub(crate) persistent: bool,
    pub(crate) frame_max: u32,
    /// Most publishes that can ever be sent at once.
    pub(crate) copies_max: usize,
}

/// Copies of one publish, of which some are on their way.
#[derive(Debug)]
pub(crate) struct Burst {
    bytes: BytesMut,
    /// Length of one publish with all its frames.
    publish_len: usize,
    /// Where in a publish its body starts.
    body_at: usize,
    /// Where its message id starts, if it has one.
    id_at: Option<usize>,
    /// How much of the body the stamp takes: the smallest frame holds a whole one.
    stamp_len: usize,
    copies: usize,
    /// The loaded copies' bytes that are not written yet.
    from: usize,
    to: usize,
}

impl Burst {
    /// Encodes the copies for a channel.
    pub(crate) fn new(template: &Template<'_>, channel: u16) -> Self {
        let encode = |body: &[u8]| encode_publish(template, channel, BasicProperties::default(), body);
        Burst::of(template, encode(&[]).len() + FRAME_HEADER_BYTES, encode)
    }

    /// Does as [`Burst::new`], with each message's identity as its id.
    pub(crate) fn with_ids(template: &Template<'_>, channel: u16) -> Self {
        let properties =
            BasicProperties { message_id: Some(ShortStr::from_static(BLANK_ID)), ..BasicProperties::default() };
        let encode = |body: &[u8]| encode_publish(template, channel, properties.clone(), body);
        let head_len = encode(&[]).len();
        // The id is the last property, before the end of its frame.
        Burst {
            id_at: Some(head_len - 1 - BLANK_ID.len()),
            ..Burst::of(template, head_len + FRAME_HEADER_BYTES, encode)
        }
    }

    /// Does as [`Burst::new`], with the header `group-id`. Each copy needs [`Burst::set_group`] before it is launched.
    pub(crate) fn with_groups(template: &Template<'_>, channel: u16) -> Self {
        let properties =
            BasicProperties { headers: Some(table("group-id", BLANK_GROUP)), ..BasicProperties::default() };
        let encode = |body: &[u8]| encode_publish(template, channel, properties.clone(), body);
        Burst::of(template, encode(&[]).len() + FRAME_HEADER_BYTES, encode)
    }

    /// Encodes the copies as messages of AMQP 1.0. They are not launched, but sent one by one.
    pub(crate) fn for_amqp10(template: &Template<'_>) -> Self {
        let encode = |body: &[u8]| Header { is_durable: template.persistent, priority: None }.with_body(body);
        Burst::of(template, encode(&vec![0; template.size]).len() - template.size, encode)
    }

    /// Encodes the copies as packets of MQTT 5. Each needs [`Burst::set_packet_id`] before it is launched.
    pub(crate) fn for_mqtt(template: &Template<'_>) -> Self {
        let encode = |body: &[u8]| {
            let mut bytes = BytesMut::new();
            mqtt::publish(template.queue, 1, body).encode(Version::V5, &mut bytes);
            bytes
        };
        Burst::of(template, encode(&vec![0; template.size]).len() - template.size, encode)
    }

    fn of(template: &Template<'_>, body_at: usize, encode: impl Fn(&[u8]) -> BytesMut) -> Self {
        let publish_len = encode(&vec![0; template.size]).len();
        let copies = (BURST_BYTES_MAX / publish_len).clamp(1, template.copies_max.max(1));
        let mut noise = Noise::new();
        let mut bytes = BytesMut::with_capacity(copies * publish_len);
        for _ in 0..copies {
            let body = noise.bytes(template.size);
            bytes.extend_from_slice(&encode(&body));
        }
        Burst {
            bytes,
            publish_len,
            body_at,
            id_at: None,
            stamp_len: template.size.min(STAMP_BYTES),
            copies,
            from: 0,
            to: 0,
        }
    }

    /// The number of publishes that fit in the buffer.
    pub(crate) fn copies(&self) -> usize {
        self.copies
    }

    /// Writes a stamp into the copy at `place`. All copies before it must have theirs, and the last burst must be
    /// written.
    #[inline]
    pub(crate) fn load(&mut self, place: usize, stamp: Stamp) {
        debug_assert!(place < self.copies, "only as many as fit are loaded");
        if self.stamp_len == 0 {
            return;
        }
        let at = place * self.publish_len + self.body_at;
        stamp.write(&mut self.bytes[at..at + self.stamp_len]);
        if let Some(id_at) = self.id_at
            && let Some(identity) = stamp.identity
        {
            let id = format!("{:016x}", identity.pack());
            self.bytes[place * self.publish_len + id_at..][..id.len()].copy_from_slice(id.as_bytes());
        }
    }

    /// Writes the packet id of the MQTT packet at `place`. One byte for its empty properties lies between id and body.
    #[inline]
    pub(crate) fn set_packet_id(&mut self, place: usize, id: u16) {
        let end = place * self.publish_len + self.body_at - 1;
        self.bytes[end - 2..end].copy_from_slice(&id.to_be_bytes());
    }

    /// Writes the group of the copy at `place`. The delivery mode and the end of the frame follow it, with one byte each.
    #[inline]
    pub(crate) fn set_group(&mut self, place: usize, mut group: u64) {
        let end = place * self.publish_len + self.body_at - FRAME_HEADER_BYTES - 2;
        for digit in self.bytes[end - BLANK_GROUP.len()..end].iter_mut().rev() {
            *digit = b"0123456789"[index(group % 10)];
            group /= 10;
        }
    }

    /// Returns the copy at `place`.
    #[inline]
    pub(crate) fn copy(&self, place: usize) -> &[u8] {
        &self.bytes[place * self.publish_len..][..self.publish_len]
    }

    /// Makes the first `publishes` copies pending: they are what is written next.
    pub(crate) fn launch(&mut self, publishes: usize) {
        debug_assert!(self.is_written(), "a burst is written before the next is launched");
        self.from = 0;
        self.to = publishes * self.publish_len;
    }

    /// The bytes that are still to be written.
    pub(crate) fn pending(&self) -> &[u8] {
        &self.bytes[self.from..self.to]
    }

    /// Notes that the socket took that many of the pending bytes.
    pub(crate) fn advance(&mut self, bytes: usize) {
        self.from += bytes;
    }

    /// Whether nothing waits to be written.
    pub(crate) fn is_written(&self) -> bool {
        self.from == self.to
    }

    /// Drops the pending bytes, because the connection is gone.
    pub(crate) fn reset(&mut self) {
        self.from = 0;
        self.to = 0;
    }
}

fn encode_publish(template: &Template<'_>, channel: u16, properties: BasicProperties, body: &[u8]) -> BytesMut {
    let method =
        basic::PublishRef { exchange: b"", routing_key: template.queue.as_bytes(), mandatory: false, immediate: false };
    let delivery_mode = Some(if template.persistent { PERSISTENT } else { TRANSIENT });
    let properties = BasicProperties { delivery_mode, ..properties }.to_bytes();
    let mut bytes = BytesMut::new();
    let content = Content { properties: &properties, body: &[body] };
    encode_message(&mut bytes, channel, template.frame_max, &method, &content);
    bytes
}

/// Marsaglia's xorshift: noise that no compressor finds.
pub(crate) struct Noise(u64);

impl Noise {
    pub(crate) fn new() -> Self {
        Noise(0x9e37_79b9_7f4a_7c15)
    }

    pub(crate) fn bytes(&mut self, len: usize) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(len + 8);
        while bytes.len() < len {
            self.0 ^= self.0 << 13;
            self.0 ^= self.0 >> 7;
            self.0 ^= self.0 << 17;
            bytes.extend_from_slice(&self.0.to_le_bytes());
        }
        bytes.truncate(len);
        bytes
    }
}

#[cfg(test)]
mod tests {
    use amqp_codec::{Method, content::ContentHeader, frame::FrameKind};

    use super::*;
    use crate::{identity::Identity, units::count};

    fn template(size: usize) -> Template<'static> {
        Template { queue: "perf-0", size, persistent: true, frame_max: 4096, copies_max: 1000 }
    }

    /// All messages in the bytes: routing key, announced size, body.
    fn messages(bytes: &[u8]) -> Vec<(String, u64, Vec<u8>)> {
        let mut buffer = BytesMut::from(bytes);
        let mut messages = Vec::new();
        while let Some(frame) = amqp_codec::frame::decode_frame(&mut buffer, 4096).unwrap() {
            assert_eq!(frame.channel, 1);
            match frame.kind {
                FrameKind::Method => match Method::decode(frame.payload).unwrap() {
                    Method::BasicPublish(publish) => {
                        messages.push((publish.routing_key.to_string_lossy(), 0, Vec::new()));
                    }
                    other => panic!("{}", other.name()),
                },
                FrameKind::Header => {
                    let header = ContentHeader::decode(frame.payload).unwrap();
                    let properties = BasicProperties::decode(header.properties).unwrap();
                    assert_eq!(properties.delivery_mode, Some(PERSISTENT));
                    messages.last_mut().unwrap().1 = header.body_size;
                }
                FrameKind::Body => messages.last_mut().unwrap().2.extend_from_slice(&frame.payload),
                FrameKind::Heartbeat => panic!("no heartbeat was written"),
            }
        }
        assert!(buffer.is_empty());
        messages
    }

    #[test]
    fn launched_publishes_are_whole_messages_with_their_stamps() {
        for size in [0, 7, 8, 15, 16, 1024, 10_000] {
            let mut burst = Burst::new(&template(size), 1);
            let stamp = |sequence| {
                let identity = Identity { run: 1, publisher: 2, sequence };
                Stamp { start_ns: 1000 + sequence, identity: Some(identity) }
            };
            for place in 0..3 {
                burst.load(place, stamp(count(place)));
            }
            burst.launch(3);
            let messages = messages(burst.pending());
            assert_eq!(messages.len(), 3);
            for (sequence, (key, announced, body)) in (0..).zip(messages) {
                assert_eq!((key.as_str(), announced, body.len()), ("perf-0", count(size), size));
                let expected = (size >= 8).then(|| {
                    let stamp = stamp(sequence);
                    if size >= 16 { stamp } else { Stamp { identity: None, ..stamp } }
                });
                assert_eq!(Stamp::read(&body), expected);
            }
        }
    }

    #[test]
    fn a_group_is_written_into_its_header() {
        let mut burst = Burst::with_groups(&template(0), 1);
        burst.set_group(1, u32::MAX.into());
        burst.set_group(1, 907);
        let properties =
            BasicProperties { headers: Some(table("group-id", "0000000907")), ..BasicProperties::default() };
        assert_eq!(burst.copy(1), &encode_publish(&template(0), 1, properties, &[])[..]);
    }

    #[test]
    fn a_burst_is_bounded_in_bytes_and_by_the_window() {
        let burst = Burst::new(&template(1024), 1);
        assert!(burst.copies() > 100 && burst.bytes.len() <= BURST_BYTES_MAX);
        assert_eq!(Burst::new(&Template { copies_max: 5, ..template(16) }, 1).copies(), 5);
        assert_eq!(Burst::new(&template(1_000_000), 1).copies(), 1);
    }

    #[test]
    fn a_burst_is_written_piece_by_piece() {
        let mut burst = Burst::new(&template(16), 1);
        burst.launch(2);
        let all = burst.pending().len();
        assert_eq!(all, 2 * burst.publish_len);
        burst.advance(10);
        assert_eq!(burst.pending().len(), all - 10);
        assert!(!burst.is_written());
        burst.advance(all - 10);
        assert!(burst.is_written());
    }

    #[test]
    fn bodies_differ_from_each_other() {
        let mut burst = Burst::new(&template(100), 1);
        burst.launch(2);
        let messages = messages(burst.pending());
        assert_ne!(messages[0].2, messages[1].2);
    }
}
