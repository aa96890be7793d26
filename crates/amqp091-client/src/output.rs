//! Encodes the requests that need no connection state.

use amqp_codec::{EncodeMethod, frame::encode_method, methods::connection};
use bytes::BytesMut;

/// The number of the channel of a client that has only one.
pub const CHANNEL: u16 = 1;
const REPLY_SUCCESS: u16 = 200;

/// Appends a method on the client's channel.
pub fn send(output: &mut BytesMut, method: &impl EncodeMethod) {
    encode_method(output, CHANNEL, method);
}

/// Appends `connection.close`. The server answers with `connection.close-ok`.
pub fn close(output: &mut BytesMut) {
    encode_method(output, 0, &connection::Close { reply_code: REPLY_SUCCESS, ..connection::Close::default() });
}
