//! Handles one connection: does what its client asks with the groups of this cluster.
//!
//! Synchronous, for one task: the driver hands in events and calls [`ConnectionHandler::on_mail`] when there is mail,
//! then [`ConnectionHandler::flush`], which submits all that a batch brought, one chunk for each channel and group.
//! Nothing here waits: what takes time answers by mail.
//!
//! Each [channel] has an [endpoint], and three parts that know nothing of each other's state:
//! [`publishing`], [`consuming`] and [`declaring`].

mod answers;
mod caller;
mod channel;
mod close;
mod commit;
mod consuming;
mod declaring;
mod describe;
mod endpoint;
mod events;
mod external;
mod firehose;
mod flow;
mod limits;
mod log;
mod login;
mod mail;
mod method;
mod outbox;
mod pending;
mod progress;
mod publishing;
mod retry;
mod rights;
mod scram;
mod shared;
mod stamp;
mod turns;
mod vhost;

use std::{collections::BTreeMap, net::SocketAddr, sync::Arc};

use amqp_connection::{Connection, Event};
use bytes::Bytes;
use identity::Identity;
use types::{FieldTable, ShortStr};

use self::channel::Channel;
pub(crate) use self::shared::{Context, OUTPUT_HIGH, Shared};
use crate::{
    Secured, metrics,
    security::Certified,
    services::{
        Mailbox, Services, Turnover,
        activities::{QueueKind, Source},
        mailbox::Mail,
    },
    statistics::{Count, MessageSizes},
    turn::Turn,
};

/// Handles what the client of one connection asks for.
#[derive(Debug)]
pub struct ConnectionHandler {
    pub(crate) shared: Shared,
    channels: BTreeMap<u16, Channel>,
    /// Channels that ended with their connection while something that the client had sent was still to be done.
    lingering: Vec<Channel>,
    mails: Vec<Mail>,
    is_closed: bool,
    /// When it was closed, something that the client had sent was still to be done.
    was_busy_at_close: bool,
}

impl ConnectionHandler {
    /// Makes the handler for a client whose socket has these ends: the client's, and this node's.
    pub(crate) fn begin(services: &Arc<Services>, peer: SocketAddr, local: SocketAddr) -> Self {
        ConnectionHandler {
            shared: Shared::new(services, peer, local),
            channels: BTreeMap::new(),
            lingering: Vec::new(),
            mails: Vec::new(),
            is_closed: false,
            was_busy_at_close: false,
        }
    }

    /// Notes what TLS knows of the client. To be called before the first event of a connection with TLS.
    pub fn secured(&mut self, secured: Secured) {
        let secured = Arc::new(secured);
        self.shared.client.note_secured(&secured);
        self.shared.secured = Some(secured);
    }

    /// Notes the SHA-256 and the host names of the client's certificate, before the first event.
    pub fn certified(&mut self, digest: [u8; 32], hosts: Vec<String>) {
        self.shared.certified = Some(Box::new(Certified { digest, hosts }));
    }

    /// Returns the mailbox, at which the connection's task waits.
    pub fn mailbox(&self) -> Arc<Mailbox> {
        Arc::clone(&self.shared.mailbox)
    }

    /// Returns the connection's number, for logs.
    pub fn serial(&self) -> u64 {
        self.shared.id.serial
    }

    /// Acts on an event of the connection, or keeps it until its channel's turn.
    pub fn on_event(&mut self, conn: &mut Connection, event: Event) {
        match event {
            Event::Login { mechanism, response, client_properties } => {
                self.shared.log_in(conn, &mechanism, &response, &client_properties);
            }
            Event::LoginResponse { response } => self.shared.answer_challenge(conn, &response),
            Event::Open { vhost } => self.shared.open(conn, &vhost),
            Event::UpdateSecret { new_secret, reason } => self.update_secret(conn, new_secret, &reason),
            Event::ChannelOpened { channel } => self.open_channel(conn, channel),
            Event::ChannelClosed { channel } => self.close_channel(channel),
            Event::Closed => self.close(conn),
            Event::Method { channel, .. }
            | Event::Publish { channel, .. }
            | Event::Settle { channel, .. }
            | Event::Recover { channel, .. } => {
                if let Some(entry) = self.channels.get_mut(&channel) {
                    entry.touch(&mut self.shared.touched);
                    entry.accept(&mut Context::new(&mut self.shared, conn), event);
                }
            }
        }
    }

    /// Logs a client in whose user was checked elsewhere, in place of [`Event::Login`].
    pub(crate) fn log_in_as(
        &mut self,
        conn: &mut Connection,
        user: &ShortStr,
        identity: Option<Arc<Identity>>,
        client_properties: &FieldTable,
    ) {
        self.shared.log_in_as(conn, user, identity, client_properties);
    }

    /// Returns the stamp of the message that a client of the HTTP API has fetched last.
    pub(crate) fn fetched_stamp(&self) -> &[u8] {
        &self.shared.fetched_stamp
    }

    /// Returns why publishers are blocked, if they are.
    pub(crate) fn alarm(&self) -> Option<ShortStr> {
        self.shared.services.alarm()
    }

    /// Submits what was gathered, sends on what has waited for the client to read, and grants credit. To be called
    /// after each batch of events or mail, and when output was written.
    pub fn flush(&mut self, conn: &mut Connection) {
        self.use_room(conn);
        let mut cx = Context::new(&mut self.shared, conn);
        for number in std::mem::take(&mut cx.shared.busy) {
            if let Some(channel) = self.channels.get_mut(&number) {
                channel.serve_consumers(&mut cx);
            }
        }
        for number in std::mem::take(&mut cx.shared.dirty) {
            if let Some(channel) = self.channels.get_mut(&number) {
                channel.flush(cx.shared);
            }
        }
        for channel in &mut self.lingering {
            channel.flush(cx.shared);
        }
        self.shared.stamps.end_batch();
        self.shared.turns.current = Turn::default();
        self.shared.tally.publish();
        self.report();
        self.note(conn);
    }

    /// Returns whether the client's bytes may be read: not while an alarm blocks it, nor while it has too much under
    /// way.
    pub fn wants_input(&self) -> bool {
        !self.shared.is_blocked && !self.shared.has_too_much_under_way()
    }

    /// Counts bytes that came from the client, and bytes that went to it, for operators.
    pub fn note_traffic(&mut self, received: usize, sent: usize) {
        let count = |bytes: usize| u64::try_from(bytes).unwrap_or(u64::MAX);
        self.shared.client.note_traffic(count(received), count(sent));
        let counts = self.shared.tally.with_nothing(0);
        counts.add(Count::ReceivedBytes, count(received));
        counts.add(Count::SentBytes, count(sent));
    }

    /// Notes how many bytes wait for the client to read them, for operators.
    pub fn note_unsent(&self, bytes: usize) {
        self.shared.client.note_unsent(u64::try_from(bytes).unwrap_or(u64::MAX));
    }

    /// Returns how much was submitted and is not answered. Unit: bytes.
    pub fn publish_bytes_in_flight(&self) -> usize {
        self.shared.in_flight_bytes
    }

    /// Returns whether nothing that the client sent is left to be done. A connection's task goes on handing in mail
    /// until then (or until its patience ends), also when the socket is gone.
    pub fn is_finished(&self) -> bool {
        self.is_closed && self.lingering.is_empty()
    }

    /// Gives memory back that only a busy connection needs.
    pub fn trim(&mut self) {
        self.mails = Vec::new();
        self.shared.trim();
        for channel in self.channels.values_mut() {
            channel.endpoint.outbox.trim();
        }
    }

    /// Adds what the channels have done to their own counts and to those of the node.
    fn report(&mut self) {
        let Shared { tally, services, vhost, id, touched, client, .. } = &mut self.shared;
        if tally.doings.is_empty() {
            return;
        }
        for doing in &tally.doings {
            if let Some(channel) = self.channels.get_mut(&doing.channel) {
                let has_published = channel.has_published();
                channel.activity.merge(&doing.counts);
                channel.touch(touched);
                if !has_published && channel.has_published() {
                    services.activities().publisher_added();
                }
            }
        }
        let source = Source { serial: id.serial, vhost, is_stream_protocol: client.is_stream_protocol() };
        let kind = |queue| QueueKind::of(&services.backend().metadata.read(), queue);
        services.activities().add(source, &tally.doings, &tally.sizes, kind);
        tally.doings.clear();
        tally.sizes = MessageSizes::default();
    }

    fn update_secret(&mut self, conn: &mut Connection, secret: Bytes, reason: &ShortStr) {
        if !self.shared.ask_about_secret(secret) && self.shared.update_secret(conn, reason) {
            self.recheck(conn);
            conn.update_secret_ok();
        }
    }

    /// Ends the consumers of queues that the user may not read any more.
    fn recheck(&mut self, conn: &mut Connection) {
        self.shared.set_rechecking(true);
        for channel in self.channels.values_mut() {
            channel.touch(&mut self.shared.touched);
            channel.recheck_consumers(&mut Context::new(&mut self.shared, conn));
        }
        self.shared.set_rechecking(false);
    }

    fn open_channel(&mut self, conn: &mut Connection, number: u16) {
        if let Err(failure) = self.shared.check_channel_limits() {
            metrics::client_error();
            conn.hard_error(failure.code, &failure.text, 0, 0);
            return;
        }
        conn.drain_before_closing();
        self.shared.services.channel_opened(self.shared.id, &self.shared.user_name());
        let session = self.shared.services.registry().open(Arc::clone(&self.shared.mailbox), number);
        let mut channel = Channel::new(number, session);
        channel.touch(&mut self.shared.touched);
        self.channels.insert(number, channel);
        self.shared.tell_channel_created(number);
        metrics::channel_opened();
        self.shared.services.activities().turn_over(Turnover::ChannelCreated);
    }

    fn close_channel(&mut self, number: u16) {
        let Some(mut channel) = self.channels.remove(&number) else { return };
        self.shared.services.channel_closed(self.shared.id, &self.shared.user_name());
        self.shared.tell_channel_closed(number);
        self.shared.client.forget_channel(number);
        channel.hang_up();
        if channel.is_idle() {
            channel.end(&mut self.shared);
        } else {
            self.lingering.push(channel);
        }
    }
}
