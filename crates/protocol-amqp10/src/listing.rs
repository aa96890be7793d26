//! Shows operators the connection's sessions and links.

use amqp10_codec::{Attach, SenderSettleMode};
use amqp10_connection::LinkStatus;
use broker_core::listing::{self, LinkFilter, LinkSession};
use types::{ShortStr, Timestamp};

use crate::Amqp10Connection;

/// The shortest time between two listings, each of which costs as much as the connection has links. Unit: milliseconds.
const INTERVAL_MS: u64 = 500;

/// The part of a link's listing that does not change.
#[derive(Debug, Default)]
pub(crate) struct Description {
    name: String,
    address: Option<String>,
    queue: Option<ShortStr>,
    pub(crate) filters: Vec<LinkFilter>,
}

/// The time of the next listing.
#[derive(Debug, Default)]
pub(crate) struct Schedule {
    not_before: Timestamp,
    has_changed: bool,
}

impl Description {
    pub(crate) fn new(attach: &Attach) -> Self {
        Description { name: ShortStr::truncated(&attach.name).to_string_lossy(), ..Description::default() }
    }

    pub(crate) fn set_node(&mut self, address: Option<&str>, queue: Option<ShortStr>) {
        (self.address, self.queue) = (address.map(str::to_owned), queue);
    }
}

impl Schedule {
    pub(crate) fn note_change(&mut self) {
        self.has_changed = true;
    }

    pub(crate) fn due_at(&self) -> Option<Timestamp> {
        self.has_changed.then_some(self.not_before)
    }
}

impl Amqp10Connection {
    pub(crate) fn update_listing(&mut self, now: Timestamp) {
        if self.listing.due_at().is_none_or(|at| at > now) {
            return;
        }
        self.listing = Schedule { not_before: now.plus_ms(INTERVAL_MS), has_changed: false };
        let sessions = self.wire.conn.sessions().into_iter().map(|session| LinkSession {
            channel: session.channel,
            handle_max: self.config.connection.handle_max,
            next_incoming_id: session.next_incoming_id,
            incoming_window: session.incoming_window,
            next_outgoing_id: session.next_outgoing_id,
            remote_incoming_window: session.remote_incoming_window,
            links: session.links.iter().filter_map(|link| self.listed(link)).collect(),
        });
        self.core.client().note_link_sessions(sessions.collect());
    }

    fn listed(&self, status: &LinkStatus) -> Option<listing::Link> {
        let link = self.links.get(&status.id)?;
        let channel = link.channel.and_then(|channel| self.wire.channel(channel));
        Some(listing::Link {
            handle: status.handle,
            name: link.description.name.clone(),
            is_incoming: status.is_incoming,
            address: link.description.address.clone(),
            queue: link.description.queue.clone(),
            settle_mode: match status.settle_mode {
                SenderSettleMode::Unsettled => "unsettled",
                SenderSettleMode::Settled => "settled",
                SenderSettleMode::Mixed => "mixed",
            },
            message_bytes_max: status.message_bytes_max,
            delivery_count: status.delivery_count,
            credit: status.credit,
            unsettled: channel.map_or(0, |channel| channel.unsettled + channel.unconfirmed),
            filters: link.description.filters.clone(),
        })
    }
}
