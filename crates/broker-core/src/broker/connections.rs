//! What operators see of the connections of this node, and how they end them.
//!
//! Each connection's task keeps a [record](Client) up to date, so that nobody has to be asked.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use metadata::ConnectionId;
use replication::clock;
use types::{QueueId, ShortStr};

use super::Broker;
use crate::{
    Secured,
    listing::{Activeness, Client, Connection, LiveConsumer, connection_ends},
    services::{mailbox::Mail, registry::ConnectionEntry},
    statistics::{Report, Totals},
};

/// Rates are not taken more often than this: over a shorter time they say little.
const MEASURED_EACH: Duration = Duration::from_secs(1);

impl Broker {
    /// Returns what clients have done on this node since it started.
    pub fn activity(&self) -> Report {
        self.services.activities().report(&self.read_metadata())
    }

    /// Returns what clients have done on this node since it started, all together. Costs the same however many queues
    /// there are.
    pub fn totals(&self) -> Totals {
        self.services.activities().totals()
    }

    /// Returns how many connections, channels and consumers there are on this node.
    pub fn client_counts(&self) -> [u64; 3] {
        let registry = self.services.registry();
        [registry.count(), registry.count_channels(), self.services.activities().consumers()]
    }

    /// Returns how many connections there are.
    pub fn connection_count(&self) -> usize {
        self.services.registry().connection_count()
    }

    /// Returns the connections of this node whose virtual host is open, by serial number.
    pub fn clients(&self) -> Vec<Arc<Client>> {
        let mut clients = self.services.registry().clients();
        clients.retain(|client| client.is_open());
        clients.sort_unstable_by_key(|client| client.serial());
        clients
    }

    /// Returns the connection with that [serial number](Client::serial).
    pub fn client(&self, serial: u64) -> Option<Arc<Client>> {
        self.services.registry().client(serial).filter(|client| client.is_open())
    }

    /// Returns the connection with that [name](Client::name).
    pub fn client_named(&self, name: &str) -> Option<Arc<Client>> {
        let has_name = named(name);
        self.services.registry().find(|client| client.is_open() && has_name(client))
    }

    /// Returns the name of a queue, if it is there.
    pub fn name_of_queue(&self, queue: QueueId) -> Option<ShortStr> {
        self.read_metadata().queue_by_id(queue).map(|queue| queue.name.clone())
    }

    /// Returns whether a consumer of this node gets messages.
    pub fn activeness(&self, consumer: &LiveConsumer) -> Activeness {
        let group = {
            let machine = self.read_metadata();
            let queue = machine.queue_by_id(consumer.queue);
            queue.filter(|queue| machine.effective_queue(queue).single_active_consumer).map(|queue| queue.group)
        };
        let Some(group) = group else {
            return if consumer.has_begun { Activeness::Up } else { Activeness::Waiting };
        };
        match self.services.groups().active_consumer(group, consumer.queue) {
            Some(active) if active != consumer.key => Activeness::Waiting,
            // Without a replica here nobody knows which it is.
            Some(_) | None if consumer.has_begun => Activeness::SingleActive,
            Some(_) | None => Activeness::Waiting,
        }
    }

    /// Returns whether an alarm blocks publishers.
    pub fn is_alarmed(&self) -> bool {
        self.services.alarm().is_some()
    }

    /// Takes the rates of all connections. To be called every few seconds; takes some hundred nanoseconds for each.
    pub fn measure_clients(&self) {
        let Some(elapsed) = self.services.registry().begin_measurement(MEASURED_EACH) else { return };
        self.services.check_memory();
        let now = clock::now();
        for client in self.services.registry().clients() {
            client.measure(now, elapsed.as_secs_f64());
        }
    }

    /// Returns the connections of this node, by serial number.
    ///
    /// Cancel safety: nothing is lost but the answer.
    #[expect(clippy::unused_async, reason = "callers of before wait for it")]
    pub async fn list_connections(&self) -> Vec<Connection> {
        let (clients, is_alarmed) = (self.clients(), self.is_alarmed());
        let machine = self.read_metadata();
        clients.iter().map(|client| client.describe(&machine, is_alarmed)).collect()
    }

    /// Returns what TLS knows of the client of the connection with that [serial number](Connection::serial); `None` when
    /// the connection has no TLS, or is over.
    pub fn secured(&self, serial: u64) -> Option<Arc<Secured>> {
        self.services.registry().client(serial)?.secured().cloned()
    }

    /// Returns the name of a connection of this node, and where its client is; `None` when it is over, or elsewhere.
    pub fn connection_of(&self, id: ConnectionId) -> Option<(String, SocketAddr)> {
        let client = self.services.registry().client(id.serial).filter(|_| id.node == self.config().node)?;
        Some((client.name(), client.peer()))
    }

    /// Ends all connections of this node, in good order: each gets `connection.close` 320 with that reason.
    pub fn close_connections(&self, reason: &str) {
        self.services.registry().broadcast(|| Mail::ForceClose(reason.to_owned()));
    }

    /// Ends the connection with that [serial number](Connection::serial), as an operator wants it. Returns whether it
    /// was there.
    pub fn close_connection(&self, serial: u64, reason: &str) -> bool {
        self.force_close(reason, |entry| entry.client.serial() == serial) > 0
    }

    /// Ends the connection with that [name](Connection::name). Returns whether it was there.
    pub fn close_connection_named(&self, name: &str, reason: &str) -> bool {
        let has_name = named(name);
        self.force_close(reason, |entry| has_name(&entry.client)) > 0
    }

    /// Ends a user's connections to this node; returns how many.
    pub fn close_connections_of_user(&self, user: &ShortStr, reason: &str) -> usize {
        self.force_close(reason, |entry| entry.user.as_ref() == Some(user))
    }

    /// Ends the connections of this node to a virtual host; returns how many.
    pub fn close_connections_of_vhost(&self, vhost: &ShortStr, reason: &str) -> usize {
        self.force_close(reason, |entry| entry.vhost.as_ref() == Some(vhost))
    }

    fn force_close(&self, reason: &str, is_meant: impl Fn(&ConnectionEntry) -> bool) -> usize {
        self.services.registry().post_to(is_meant, || Mail::ForceClose(reason.to_owned()))
    }
}

/// Returns a test for a connection's name that formats no address.
fn named(name: &str) -> impl Fn(&Client) -> bool {
    let ends = connection_ends(name);
    move |client| match client.direct_name() {
        Some(direct) => direct == name,
        None => Some((client.peer(), client.local())) == ends,
    }
}
