//! An end that is one channel of an AMQP 0-9-1 connection, which it shares with other links (ADR 0073).

mod channels;
mod connection;
mod pool;

use std::sync::Arc;

use tokio::sync::Notify;

use self::connection::Connection;
pub(crate) use self::pool::Pool;
use super::{Error, Events, Requests, amqp091::Channel};
use crate::{run::Link, spec::Role, uri::Uri};

pub(super) struct Shared {
    connection: Arc<Connection>,
    channel: Channel,
    /// Notified when the channel has events, or the connection has ended.
    wake: Arc<Notify>,
}

impl Shared {
    /// Takes a channel, and returns it with the URI of its connection. Cancel safe.
    pub(super) async fn open(link: &Link, role: Role) -> Result<(Self, Uri), Error> {
        let wake = Arc::new(Notify::new());
        loop {
            let connection = link.node.pool.connection(link, role);
            let uri = connection.logged_in().await?;
            // More links may have waited for the login than the broker allows channels.
            let Some(number) = connection.channels.lock().attach(&wake)? else { continue };
            let channel = Channel::new(number, &link.spec, &uri.vhost);
            return Ok((Shared { connection, channel, wake }, uri));
        }
    }

    pub(super) fn requests(&mut self) -> &mut dyn Requests {
        &mut self.channel
    }

    pub(super) async fn progress(&mut self, events: &mut Events, has_room: bool) -> Result<(), Error> {
        // The link's window bounds what it adds to the connection's output, so it need not wait for the socket.
        let was_full = !self.channel.can_publish();
        loop {
            tokio::task::coop::consume_budget().await;
            self.connection.channels.lock().exchange(&mut self.channel, events, has_room)?;
            if was_full || !events.is_empty() {
                return Ok(());
            }
            self.wake.notified().await;
        }
    }

    pub(super) fn connection_id(&self) -> u32 {
        self.connection.id
    }

    pub(super) fn holds_up_others(&self) -> bool {
        self.connection.channels.lock().is_held_up_by(self.channel.number)
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        self.connection.channels.lock().detach(self.channel.number);
    }
}
