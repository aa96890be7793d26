//! Flow control inside one batch of events.
//!
//! A connection is not read while it has too much in flight. That bounds ordinary publishes, which cost about what they
//! weigh on the wire. One read of small messages to thousands of queues costs far more than the limit, so a channel stops
//! before such a message while the connection is at its limit, and goes on when answers have made room.

use std::collections::VecDeque;

use super::{Connection, Protocol, order::Session, shared::Shared};
use crate::services::mailbox::Address;

/// The state of flow control that the channels of a connection share.
#[derive(Debug, Default)]
pub(crate) struct Flow {
    /// What the messages that are not submitted yet cost in their queues. Unit: bytes.
    pub(super) gathered_cost: usize,
    /// The channels that wait for room, each at most once, in the order in which they go on.
    pub(super) waiting: VecDeque<Address>,
    /// Set once the connection has submitted a message.
    pub(super) has_published: bool,
}

impl Shared {
    /// Returns whether the connection may publish another message with a wide route.
    pub(super) fn has_room(&self) -> bool {
        self.client.in_flight_bytes + self.flow.gathered_cost < self.client.services.config().in_flight_bytes_max
    }
}

impl Connection {
    /// Lets the channels that wait for room go on, as far as there is room.
    pub(super) fn use_room(&mut self, protocol: &mut impl Protocol) {
        while self.shared.has_room() && !self.shared.flow.waiting.is_empty() {
            while self.shared.has_room()
                && let Some(to) = self.shared.flow.waiting.pop_front()
            {
                self.with_channel(protocol, to, Session::unpause);
            }
            // A channel that ends makes room too, and no answer will come for it to wake the others.
            self.end_lingering();
        }
    }
}
