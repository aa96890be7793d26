//! One client of any protocol: its login, virtual host, rights, limits and alarms, and what operators see of it.
//!
//! A protocol calls the methods of [`Client`] as its handshake proceeds. Each answer is a [`ClientEvent`], which is ready
//! at once or after mail has come.

mod announce;
mod binding_checks;
mod event;
mod external;
mod gate;
mod limits;
mod log;
mod login;
mod memory;
mod protocol_connection;
mod rights;
mod scram;
mod session_bindings;
mod stamp;
mod subscriptions;
mod throttle;
mod topic_cache;
mod unconfirmed;
mod vhost;

use std::{collections::VecDeque, net::SocketAddr, sync::Arc};

use auth::{Fingerprint, Grants};
use bytes::Bytes;
use metadata::ConnectionId;
use types::{FieldTable, ShortStr, Timestamp};

pub(crate) use self::{announce::ConsumerDetails, rights::TablesVersion};
pub use self::{
    event::ClientEvent,
    gate::{Demand, Gate},
    protocol_connection::{ProtocolConnection, UNREAD_MAX},
    subscriptions::TopicRight,
};
use self::{
    external::External,
    login::{Login, User},
    stamp::Stamps,
};
use crate::{
    Secured,
    listing::{self, Tuning},
    metrics::Tally,
    security::Certified,
    services::{
        Mailbox, Services,
        activities::{QueueKind, Source},
        attempts::LoginProtocol,
        mailbox::{Address, Mail},
    },
    statistics::{Count, MessageSizes},
};

/// How a protocol appears in listings and statistics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProtocolLabel {
    /// Its name in listings and events.
    pub name: &'static str,
    /// The statistics in which its logins and messages are counted.
    pub counted_as: LoginProtocol,
}

/// A connected client. It is registered with the node until it is dropped.
#[derive(Debug)]
pub struct Client {
    pub(crate) services: Arc<Services>,
    pub(crate) mailbox: Arc<Mailbox>,
    /// Its node, and its number there.
    pub(crate) id: ConnectionId,
    pub(crate) peer: SocketAddr,
    pub(crate) local: SocketAddr,
    /// The record that operators read.
    pub(crate) listing: Arc<listing::Client>,
    /// The virtual host that was opened.
    pub(crate) vhost: ShortStr,
    /// The size of the chunks that are submitted and not answered. Unit: bytes.
    pub(crate) in_flight_bytes: usize,
    /// The size of the requests that wait behind others. Unit: bytes.
    pub(crate) backlog_bytes: usize,
    /// Only clients that have published are blocked by an alarm.
    pub(crate) has_published: bool,
    pub(crate) is_blocked: bool,
    pub(crate) has_dense_keys: bool,
    pub(crate) is_closed: bool,
    /// The counts since the last flush.
    pub(crate) tally: Tally,
    /// Its login and rights, if a back end decides them.
    pub(crate) external: Option<Box<External>>,
    /// Numbers and stamps its messages.
    pub(crate) stamps: Stamps,
    pub(crate) protocol: ProtocolLabel,
    events: VecDeque<ClientEvent>,
    connected_at: Timestamp,
    secured: Option<Arc<Secured>>,
    certified: Option<Box<Certified>>,
    /// Its login, until that is decided.
    login: Option<Box<Login>>,
    mechanism: ShortStr,
    /// The name that it has given to its connection.
    connection_name: Option<ShortStr>,
    /// The value of `{client_id}` in topic permissions.
    client_id: Option<ShortStr>,
    /// The version of the permissions at which it may read every topic of MQTT.
    reads_all_at: Option<u64>,
    /// Set if a web page has opened the connection.
    is_relayed: bool,
    /// Its description of itself, encoded.
    client_properties: Bytes,
    /// Set once its refusal is in the log.
    is_refused: bool,
    user: Option<User>,
    /// The fingerprint of its password, which need not be checked again while it is connected or when it comes back.
    credentials: Option<Fingerprint>,
    tuning: Tuning,
    is_open: bool,
    /// Set for a client that acts for a user of the HTTP API.
    is_of_api: bool,
    /// Set for a link that an operator has started without a user. Permissions do not apply to it.
    has_all_rights: bool,
    /// Grows when its own rights may have changed.
    rights_version: u64,
    /// The permissions of an internal user, and the version at which they were looked up.
    grants: Option<(u64, Option<Arc<Grants>>)>,
    topic_cache: Option<Box<topic_cache::TopicCache>>,
    pub(crate) binding_checks: binding_checks::BindingChecks,
    throttle: throttle::Throttle,
    reported: memory::Reported,
    /// See [`Client::note_interruption`].
    interruptions: u32,
    /// See [`Client::note_forced_close`].
    pub(crate) is_forced_to_close: bool,
    unconfirmed: unconfirmed::Unconfirmed,
}

impl Client {
    pub(crate) fn register(
        services: &Arc<Services>,
        protocol: ProtocolLabel,
        peer: SocketAddr,
        local: SocketAddr,
    ) -> Self {
        let mailbox = Arc::new(Mailbox::default());
        let listing = services.connect(&mailbox, protocol.name, peer, local);
        Client {
            services: Arc::clone(services),
            mailbox,
            id: listing.id(),
            peer,
            local,
            connected_at: listing.connected_at(),
            listing,
            vhost: ShortStr::EMPTY,
            in_flight_bytes: 0,
            backlog_bytes: 0,
            has_published: false,
            is_blocked: false,
            has_dense_keys: false,
            is_closed: false,
            tally: Tally::default(),
            external: None,
            stamps: Stamps::default(),
            protocol,
            events: VecDeque::new(),
            secured: None,
            certified: None,
            login: None,
            mechanism: ShortStr::EMPTY,
            connection_name: None,
            client_id: None,
            reads_all_at: None,
            is_relayed: false,
            client_properties: Bytes::new(),
            is_refused: false,
            user: None,
            credentials: None,
            tuning: Tuning::default(),
            is_open: false,
            is_of_api: false,
            has_all_rights: false,
            rights_version: 0,
            grants: None,
            topic_cache: None,
            binding_checks: binding_checks::BindingChecks::default(),
            throttle: throttle::Throttle::default(),
            reported: memory::Reported::default(),
            interruptions: 0,
            is_forced_to_close: false,
            unconfirmed: unconfirmed::Unconfirmed::default(),
        }
    }

    /// Changes the client's protocol. To be called before its login.
    pub fn set_protocol(&mut self, protocol: ProtocolLabel) {
        self.protocol = protocol;
        self.listing.note_protocol(protocol.name);
    }

    /// Notes the client's TLS session. To be called before its login.
    pub fn secured(&mut self, secured: Secured) {
        let secured = Arc::new(secured);
        self.listing.note_secured(&secured);
        self.secured = Some(secured);
    }

    /// Notes the SHA-256 and the host names of the client's certificate. To be called before its login.
    pub fn certified(&mut self, digest: [u8; 32], hosts: Vec<String>) {
        self.certified = Some(Box::new(Certified { digest, hosts }));
    }

    /// Notes that a web page or a proxy has opened the connection: it cannot use a login that is limited to loopback.
    pub fn note_relayed(&mut self) {
        self.is_relayed = true;
    }

    /// Notes the value of `{client_id}` in topic permissions. To be called before the login.
    pub fn note_client_id(&mut self, id: ShortStr) {
        self.client_id = Some(id);
    }

    /// Returns whether the client has shown a certificate.
    pub fn has_certificate(&self) -> bool {
        self.secured.as_ref().is_some_and(|secured| secured.certificate.is_some())
    }

    /// Returns the port to which the client has connected.
    pub fn local_port(&self) -> u16 {
        self.local.port()
    }

    /// Returns the value of a global parameter, in JSON.
    pub fn global_parameter(&self, name: &str) -> Option<String> {
        self.services.metadata().read().global_parameter(name.as_bytes()).map(str::to_owned)
    }

    /// Returns the mailbox, at which the connection's task waits.
    pub fn mailbox(&self) -> &Arc<Mailbox> {
        &self.mailbox
    }

    /// Returns the connection's number, for logs.
    pub fn serial(&self) -> u64 {
        self.id.serial
    }

    /// Returns the virtual host; empty before it is opened.
    pub fn vhost(&self) -> &ShortStr {
        &self.vhost
    }

    /// Returns the user's name; empty before the login.
    pub fn user_name(&self) -> ShortStr {
        self.user.as_ref().map_or(ShortStr::EMPTY, |user| user.name.clone())
    }

    /// Returns the next event. To be called after each call that can cause one, until there is none.
    pub fn poll_event(&mut self) -> Option<ClientEvent> {
        let event = self.events.pop_front();
        if event.is_none() {
            self.events.shrink_to_fit();
        }
        event
    }

    /// Returns whether the client should publish more: not while it is held back, nor while it is over its limit.
    pub fn wants_input(&self) -> bool {
        !self.is_held_back() && !self.is_over_limit()
    }

    /// Returns whether the client has opened a virtual host.
    pub fn is_open(&self) -> bool {
        self.is_open
    }

    /// Returns whether the client has so much in flight or waiting that no further request may be taken.
    pub fn is_over_limit(&self) -> bool {
        let config = self.services.config();
        self.in_flight_bytes >= self.in_flight_max() || self.backlog_bytes >= config.backlog_bytes_max
    }

    /// Returns whether the client is so far over its limit that it must not be read, although its protocol has other
    /// means to hold it back.
    pub fn is_far_over_limit(&self) -> bool {
        let config = self.services.config();
        let is_far_ahead = !self.is_blocked && self.held_back_bytes() >= config.in_flight_bytes_max;
        is_far_ahead
            || self.in_flight_bytes / 2 >= self.in_flight_max()
            || self.backlog_bytes / 2 >= config.backlog_bytes_max
    }

    /// Returns whether an alarm or a full quota blocks the client.
    pub fn is_blocked(&self) -> bool {
        self.is_blocked
    }

    /// Notes the client's description of itself, for a protocol in which that follows the login.
    pub fn describe(&mut self, client_properties: &FieldTable) {
        self.note_name(client_properties);
        self.client_properties = listing::encoded(client_properties);
    }

    /// Shows operators the client's sessions and links, for a protocol that has them.
    pub fn note_link_sessions(&self, sessions: Vec<listing::LinkSession>) {
        self.listing.note_link_sessions(sessions);
    }

    /// Returns how much was submitted and is not answered. Unit: bytes.
    pub fn in_flight_bytes(&self) -> usize {
        self.in_flight_bytes
    }

    /// Counts bytes that came from the client, and bytes that went to it.
    pub fn note_traffic(&mut self, received: usize, sent: usize) {
        let count = |bytes: usize| u64::try_from(bytes).unwrap_or(u64::MAX);
        self.listing.note_traffic(count(received), count(sent));
        let counts = self.tally.with_nothing(0);
        counts.add(Count::ReceivedBytes, count(received));
        counts.add(Count::SentBytes, count(sent));
    }

    /// Notes how many bytes wait for the client to read them.
    pub fn note_unsent(&self, bytes: usize) {
        self.listing.holdings.set(crate::Holding::Output, bytes);
        self.listing.note_unsent(u64::try_from(bytes).unwrap_or(u64::MAX));
    }

    /// Counts an error that the protocol has found in the client's input.
    pub fn note_error(&self) {
        crate::metrics::client_error();
    }

    /// Notes that the connection is over, and removes it from the listings.
    pub fn close(&mut self) {
        self.is_closed = true;
        self.reported.login = None;
        self.forget_login();
        self.listing.note_end();
    }

    /// Acts on mail for the client itself, and ignores any other.
    pub(crate) fn on_mail(&mut self, mail: Mail) {
        match mail {
            Mail::LoginChecked(verdict) => self.login_checked(verdict),
            Mail::Backend(news) if !self.is_closed => self.on_news(*news),
            Mail::AlarmChanged => self.follow_blocks(),
            Mail::RightsChanged if self.is_open && !self.is_closed => {
                self.forget_grants();
                self.emit(ClientEvent::RightsChanged);
            }
            Mail::Admit => self.retry_admission(),
            Mail::ForceClose(reason) => self.emit(ClientEvent::ForceClose(reason)),
            _ => {}
        }
    }

    /// Adds the counts of a batch to those of the node.
    pub(crate) fn end_batch(&mut self) {
        self.stamps.end_batch();
        self.report_holdings();
        self.report_in_flight(self.in_flight_bytes);
        self.tally.publish();
        let Client { tally, services, vhost, id, protocol, .. } = self;
        if tally.doings.is_empty() {
            return;
        }
        let source = Source { serial: id.serial, vhost, protocol: protocol.counted_as };
        let kind = |queue| QueueKind::of(&services.backend().metadata.read(), queue);
        services.activities().add(source, &tally.doings, &tally.sizes, kind);
        tally.doings.clear();
        tally.sizes = MessageSizes::default();
    }

    /// Shows operators whether the client publishes, and whether it is held back.
    pub(crate) fn note_state(&self) {
        self.listing.note_state(self.has_published, !self.wants_input(), self.is_blocked);
    }

    /// Notes that the client publishes: from now on an alarm blocks it.
    pub(crate) fn note_publisher(&mut self) {
        if !std::mem::replace(&mut self.has_published, true) {
            self.follow_blocks();
        }
    }

    /// Mails an operation when this node has all metadata that was committed before, or when no majority answers.
    pub(crate) fn await_metadata(&self, to: Address, operation: u64) {
        let metadata = &self.services.backend().metadata;
        self.services.metadata_barrier().wait(metadata, &self.mailbox, to, operation);
    }

    /// Notes that the broker disturbs the client: it rolls its commit back, or refuses what it may have relied on.
    /// If a session ends before it acknowledges again, its deliveries do not count as failed.
    pub fn note_interruption(&mut self) {
        self.interruptions = self.interruptions.wrapping_add(1);
    }

    /// Notes that the broker closes the client. No delivery counts as failed then, whatever is still acknowledged.
    pub fn note_forced_close(&mut self) {
        self.is_forced_to_close = true;
    }

    /// Returns a number that changes with each interruption. A pause of this node is one.
    pub(crate) fn interruptions(&self) -> u32 {
        self.interruptions.wrapping_add(self.services.backend().metadata.pauses())
    }

    fn emit(&mut self, event: ClientEvent) {
        if matches!(event, ClientEvent::ForceClose(_)) {
            self.note_forced_close();
        }
        self.events.push_back(event);
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        if self.is_open {
            self.tell_connection_closed();
        }
        self.forget_login();
        self.report_in_flight(0);
        self.services.disconnect(self.id);
    }
}
