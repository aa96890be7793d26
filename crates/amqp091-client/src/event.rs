//! The events that a client reports to its caller.

use amqp_codec::Method;
use bytes::Bytes;
use types::FieldTable;

use crate::CloseReason;

/// Something that the server has sent.
#[derive(Clone, Debug, PartialEq)]
pub enum Event {
    /// The virtual host is open. This is always the first event.
    Opened(Opened),
    /// A method without content.
    Method(Method),
    /// A method with its complete content.
    Message(Message),
    /// A message above [`Config::body_bytes_max`](crate::Config::body_bytes_max), with an empty body. It is reported as
    /// soon as its header arrives.
    Oversized(Message),
    /// The server has closed the channel, and the reply is in the output. The channel may be opened again.
    ChannelClosed(CloseReason),
}

/// The result of a handshake.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Opened {
    /// The properties from `connection.start`.
    pub server_properties: FieldTable,
    /// The agreed frame size. Unit: bytes.
    pub frame_max: u32,
    /// The agreed number of channels.
    pub channel_max: u16,
}

/// A method with content.
#[derive(Clone, Debug, PartialEq)]
pub struct Message {
    /// `basic.deliver`, `basic.get-ok` or `basic.return`.
    pub method: Method,
    /// The encoded properties, which are not validated.
    pub properties: Bytes,
    /// The body. It may share the input's memory.
    pub body: Bytes,
}
