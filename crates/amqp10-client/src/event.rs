//! The events that the server's frames cause.

use std::ops::RangeInclusive;

use amqp10_codec::Outcome;
use bytes::Bytes;

use crate::LinkId;

/// Something that the server has done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The client is logged in, and its session has begun.
    Opened,
    /// The server has accepted a link.
    Attached(LinkId),
    /// The server has reported a link's state, which may have changed its [credit](crate::Session::credit).
    Flow(LinkId),
    /// A whole message has arrived.
    Delivery(Delivery),
    /// The server has settled the messages that were [sent](crate::Session::send) with these numbers.
    Outcome(RangeInclusive<u64>, Outcome),
    /// The outcomes of these deliveries have taken effect; see [`Settling::Second`](crate::Settling::Second).
    Settled(RangeInclusive<u64>),
    /// The server has answered [`Session::detach`](crate::Session::detach).
    Detached(LinkId),
    /// The server has answered [`Client::close`](crate::Client::close).
    Closed,
}

/// A message from the server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delivery {
    /// The link on which it came.
    pub link: LinkId,
    /// The number by which it is [settled](crate::Session::settle).
    pub number: u64,
    /// Unset if the link had no credit left, which is right only for a message in flight while the credit was lowered.
    pub had_credit: bool,
    /// Its sections, which [`Payload::parse`](crate::Payload::parse) reads.
    pub payload: Bytes,
}
