//! The WebSocket layer without a socket or a connection inside, for fuzz targets.

use bytes::{Bytes, BytesMut};

use crate::{
    protocols::{WEB_AMQP, WEB_MQTT, WEB_STOMP},
    websocket::{frames, handshake},
};

/// The decoded payload of a client's frames, and the server's response.
#[derive(Debug, PartialEq, Eq)]
pub struct Echo {
    /// The data in the frames.
    pub payload: Bytes,
    /// The server's frames: a pong if one is due, the payload, and a close frame.
    pub output: Vec<u8>,
}

/// Answers a request that arrives in reads of this size, as AMQP, MQTT and STOMP do. `None` means that it is incomplete.
pub fn handshake(request: &[u8], read_bytes: usize, origins: &[String]) -> [Option<Bytes>; 3] {
    [WEB_AMQP, WEB_MQTT, WEB_STOMP].map(|binding| {
        let mut input = BytesMut::new();
        request.chunks(read_bytes).find_map(|read| {
            input.extend_from_slice(read);
            match handshake::accept(&mut input, &binding, origins) {
                Ok(accepted) => accepted.map(|accepted| accepted.response),
                Err(refusal) => Some(refusal.response()),
            }
        })
    })
}

/// Reads frames that arrive in reads of this size, and sends their data back.
pub fn echo(bytes: &[u8], read_bytes: usize, is_text: bool) -> Echo {
    let (mut reader, mut input, mut payload) = (frames::Reader::new(is_text), BytesMut::new(), BytesMut::new());
    let end = bytes.chunks(read_bytes).find_map(|read| {
        input.extend_from_slice(read);
        reader.read(&mut input, &mut payload).err()
    });
    let (payload, mut pieces) = (payload.freeze(), Vec::from_iter(reader.take_pong()));
    if is_text {
        frames::put_each(vec![payload.clone()], &mut pieces);
    } else {
        frames::put_messages(vec![payload.clone()], &mut pieces);
    }
    pieces.push(end.unwrap_or(frames::End::Closed).close_frame());
    Echo { payload, output: pieces.concat() }
}
