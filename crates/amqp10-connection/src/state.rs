//! The state of sessions and links, as operators see it.

use amqp10_codec::SenderSettleMode;

use crate::LinkId;

/// One session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionState {
    /// The channel on which the server sends.
    pub channel: u16,
    /// The id of the next transfer frame that the server expects.
    pub next_incoming_id: u32,
    /// The number of transfer frames that the server accepts.
    pub incoming_window: u32,
    /// The id of the next transfer frame that the server sends.
    pub next_outgoing_id: u32,
    /// The number of transfer frames that the client accepts.
    pub remote_incoming_window: u32,
    /// Its attached links.
    pub links: Vec<LinkStatus>,
}

/// One attached link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkStatus {
    /// The link.
    pub id: LinkId,
    /// The handle with which the server sends.
    pub handle: u32,
    /// Set if the client sends.
    pub is_incoming: bool,
    /// The sender's settle mode.
    pub settle_mode: SenderSettleMode,
    /// The largest message that the receiver accepts; zero means no limit. Unit: bytes.
    pub message_bytes_max: u64,
    /// The sender's delivery count.
    pub delivery_count: u32,
    /// The credit that the sender has left.
    pub credit: u32,
}
