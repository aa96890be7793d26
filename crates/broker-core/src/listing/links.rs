//! The sessions and links of an AMQP 1.0 connection, as its task last noted them.

use types::ShortStr;

/// A session of AMQP 1.0, with its links.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LinkSession {
    /// The number of its channel.
    pub channel: u16,
    /// The highest handle that a link may have.
    pub handle_max: u32,
    /// The id of the next transfer frame from the client.
    pub next_incoming_id: u32,
    /// How many transfer frames the client may send.
    pub incoming_window: u32,
    /// The id of the next transfer frame to the client.
    pub next_outgoing_id: u32,
    /// How many transfer frames the client is ready to receive.
    pub remote_incoming_window: u32,
    /// Its attached links.
    pub links: Vec<Link>,
}

/// An attached link.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Link {
    /// Its number in the session.
    pub handle: u32,
    /// The name that the client has chosen.
    pub name: String,
    /// Set if the client publishes on it.
    pub is_incoming: bool,
    /// The target's address of an incoming link, or the source's of an outgoing one.
    pub address: Option<String>,
    /// The queue that an outgoing link consumes from.
    pub queue: Option<ShortStr>,
    /// The sender's settle mode: `settled`, `unsettled` or `mixed`.
    pub settle_mode: &'static str,
    /// The largest message that its receiver takes; zero: no limit. Unit: bytes.
    pub message_bytes_max: u64,
    /// The link's `delivery-count`, which wraps around.
    pub delivery_count: u32,
    /// How many more messages its sender may send.
    pub credit: u32,
    /// The messages that its receiver has not settled.
    pub unsettled: u64,
    /// The filters that are in effect on an outgoing link.
    pub filters: Vec<LinkFilter>,
}

/// A filter of a link's source, as text.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LinkFilter {
    /// Its key in the source's filter set.
    pub name: String,
    /// The descriptor, which determines the kind of filter.
    pub descriptor: String,
    /// Its expression or other value.
    pub value: String,
}
