//! The bytes of a ZeroMQ client, and its messages on their way to PULL and SUB sockets.
//!
//! The corpus starts with recordings of libzmq, which for CURVE fit this server's key and its constant entropy.

use std::sync::LazyLock;

use bytes::{Bytes, BytesMut};
use message::multipart;
use types::{MessageRecord, ShortStr};
use zmtp_codec::{Entropy, Event, Limits, Mechanisms, Server, ServerKey};

use crate::memory;

const LIMITS: Limits = Limits { bytes: 4096, frames: multipart::FRAMES_MAX };
const ENTROPY: Entropy = |bytes| bytes.fill(7);
static KEY: LazyLock<ServerKey> = LazyLock::new(|| ServerKey::from_z85(&"1".repeat(40)).expect("it has 32 bytes"));

/// Reads a connection in small pieces. Each message has to keep the limits, and to be delivered in the same frames.
pub fn zmtp_frames(data: &[u8]) {
    let (mut input, mut out) = (BytesMut::new(), BytesMut::new());
    let mut server =
        Server::new(LIMITS, Mechanisms { allows_plain: true, curve: Some((KEY.clone(), ENTROPY)) }, &mut out);
    memory::bounded(data.len(), 64 * 1024, || {
        for piece in data.chunks(1 + data.len() % 61) {
            input.extend_from_slice(piece);
            while let Some(event) = server.take(&mut input, &mut out).transpose() {
                match event {
                    Ok(Event::Handshake(peer)) => server.accept(peer.socket_type, &mut out),
                    Ok(Event::Message(frames)) => pass_on(&frames),
                    Ok(_) => {}
                    Err(error) => return server.error(&error.to_string(), &mut out),
                }
            }
        }
    });
}

fn pass_on(frames: &[Bytes]) {
    let record = |(routing_key, properties), body: &[Bytes]| MessageRecord {
        exchange: ShortStr::EMPTY,
        routing_key,
        properties,
        body: body.concat().into(),
    };
    let pushed = record((ShortStr::EMPTY, multipart::properties(frames)), frames);
    assert!(pushed.body.len() <= LIMITS.bytes && frames.len() <= LIMITS.frames);
    assert_eq!(multipart::frames(&pushed), frames);
    let mut body = frames.to_vec();
    assert_eq!(multipart::frames_with_topic(&record(multipart::take_topic(&mut body), &body)), frames);
}
