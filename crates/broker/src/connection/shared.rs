//! What all channels of one connection share.

use std::{net::SocketAddr, sync::Arc};

use amqp_connection::Connection;
use auth::{Fingerprint, Grants};
use bytes::Bytes;
use metadata::ConnectionId;
use routing::Routes;
use types::{ShortStr, Timestamp};

use super::{
    external::External,
    flow::Flow,
    login::{Login, User},
    publishing::TablesVersion,
    stamp::Stamps,
    turns::Turns,
};
use crate::{
    Secured,
    listing::Client,
    metrics::Tally,
    security::Certified,
    services::{Mailbox, Services, mailbox::Address},
};

/// Output beyond which deliveries wait in the session. Enough to fill a socket's buffer more than once. Unit: bytes.
pub(crate) const OUTPUT_HIGH: usize = 1024 * 1024;

/// The state of a connection apart from its channels.
#[derive(Debug)]
pub(crate) struct Shared {
    /// What all sessions of the node work with.
    pub(crate) services: Arc<Services>,
    /// Where its mail arrives.
    pub(crate) mailbox: Arc<Mailbox>,
    /// Its node, and its number there.
    pub(crate) id: ConnectionId,
    /// From where the client has connected.
    pub(crate) peer: SocketAddr,
    /// Where it has connected to.
    pub(crate) local: SocketAddr,
    /// When.
    pub(crate) connected_at: Timestamp,
    /// How it has logged in.
    pub(crate) mechanism: ShortStr,
    /// What TLS knows of it.
    pub(crate) secured: Option<Arc<Secured>>,
    /// Its login, until that is decided.
    pub(crate) login: Option<Box<Login>>,
    /// What it calls its connection.
    pub(crate) connection_name: Option<ShortStr>,
    /// Whether it was refused, which is in the log.
    pub(crate) is_refused: bool,
    /// What it says of itself, encoded.
    pub(crate) client_properties: Bytes,
    /// Whether it takes the prefetch to be [as specified](super::consuming::prefetch).
    pub(crate) has_prefetch_of_spec: bool,
    /// What operators see of it.
    pub(crate) client: Arc<Client>,
    /// The channels of which operators are to see something new.
    pub(crate) touched: Vec<u16>,
    /// Who logged in.
    pub(crate) user: Option<User>,
    /// What its password is known by, if it has shown one: while it is connected and when it comes back, that need not
    /// be checked again.
    pub(crate) credentials: Option<Fingerprint>,
    /// The virtual host that was opened.
    pub(crate) vhost: ShortStr,
    /// Whether it was opened.
    pub(crate) is_open: bool,
    /// Bytes of chunks that are submitted and not answered.
    pub(crate) in_flight_bytes: usize,
    /// Bytes of events that wait behind methods that are not answered.
    pub(crate) backlog_bytes: usize,
    /// Bytes of messages that wait for the commits of their transactions.
    pub(crate) transaction_bytes: usize,
    /// The channels with something to submit.
    pub(crate) dirty: Vec<u16>,
    /// The channels with something to send, or credit to grant.
    pub(crate) busy: Vec<u16>,
    /// Whether the client has published: only such connections are blocked by an alarm.
    pub(crate) has_published: bool,
    /// Whether the client was told to be blocked.
    pub(crate) is_blocked: bool,
    /// Where routing puts its results.
    pub(crate) routes: Routes,
    /// What it counts until the next flush.
    pub(crate) tally: Tally,
    /// The certificate that it has shown.
    pub(super) certified: Option<Box<Certified>>,
    /// Its login and rights, if a back end decides them.
    pub(super) external: Option<Box<External>>,
    /// Set for a client that acts for a user of the HTTP API.
    pub(super) is_of_api: bool,
    /// The stamp of the message that such a client has fetched last.
    pub(super) fetched_stamp: Bytes,
    /// Numbers and stamps its messages.
    pub(super) stamps: Stamps,
    /// How long it has kept its thread, and which channels wait to go on.
    pub(super) turns: Turns,
    /// What its batch has gathered, and which channels wait for room.
    pub(super) flow: Flow,
    /// Grows when its own rights may have changed.
    pub(super) rights_version: u64,
    /// The permissions of an internal user, and the version at which they were looked up.
    pub(super) grants: Option<(u64, Option<Arc<Grants>>)>,
}

/// What the handlers of a channel act on, beside the channel.
#[derive(Debug)]
pub(crate) struct Context<'a> {
    /// What the channels of the connection share.
    pub(crate) shared: &'a mut Shared,
    /// The protocol's side of the connection.
    pub(crate) conn: &'a mut Connection,
    /// Whether this node knows of everything that was declared before the client asked: what it does not find is not
    /// there.
    pub(crate) knows_all: bool,
}

impl<'a> Context<'a> {
    /// Makes the context of an event or a mail, in which this node may not know of everything.
    pub(crate) fn new(shared: &'a mut Shared, conn: &'a mut Connection) -> Self {
        Context { shared, conn, knows_all: false }
    }

    /// Notes that the client publishes: from now on an alarm concerns it.
    pub(crate) fn note_publisher(&mut self) {
        if !self.shared.has_published {
            self.shared.has_published = true;
            self.shared.follow_alarm(self.conn);
        }
    }
}

impl Shared {
    /// Registers a connection that has just come, and makes its state.
    pub(crate) fn new(services: &Arc<Services>, peer: SocketAddr, local: SocketAddr) -> Self {
        let mailbox = Arc::new(Mailbox::default());
        let client = services.connect(&mailbox, peer, local);
        Shared {
            id: client.id(),
            services: Arc::clone(services),
            mailbox,
            peer,
            local,
            connected_at: client.connected_at(),
            mechanism: ShortStr::EMPTY,
            secured: None,
            login: None,
            connection_name: None,
            is_refused: false,
            client_properties: Bytes::new(),
            has_prefetch_of_spec: false,
            client,
            touched: Vec::new(),
            user: None,
            credentials: None,
            vhost: ShortStr::EMPTY,
            is_open: false,
            in_flight_bytes: 0,
            backlog_bytes: 0,
            transaction_bytes: 0,
            dirty: Vec::new(),
            busy: Vec::new(),
            has_published: false,
            is_blocked: false,
            routes: Routes::new(),
            tally: Tally::default(),
            certified: None,
            external: None,
            is_of_api: false,
            fetched_stamp: Bytes::new(),
            stamps: Stamps::default(),
            turns: Turns::default(),
            flow: Flow::default(),
            rights_version: 0,
            grants: None,
        }
    }

    /// Returns the version of the node's tables.
    pub(crate) fn tables_version(&self) -> TablesVersion {
        TablesVersion {
            routes: self.services.tables().version(),
            access: self.services.access().version() + self.rights_version,
        }
    }

    /// Tells a channel's operation when this node knows of everything that was declared before, or that no majority
    /// says what there is.
    pub(crate) fn await_knowledge(&self, to: Address, operation: u64) {
        let metadata = &self.services.backend().metadata;
        self.services.metadata_barrier().wait(metadata, &self.mailbox, to, operation);
    }

    /// Blocks or unblocks a publisher as the node's alarm says.
    pub(crate) fn follow_alarm(&mut self, conn: &mut Connection) {
        if !self.has_published {
            return;
        }
        match self.services.alarm() {
            Some(reason) => conn.blocked(reason),
            None if self.is_blocked => conn.unblocked(),
            None => {}
        }
        self.is_blocked = self.services.alarm().is_some();
    }

    /// Returns whether so much is under way that the client is not read.
    pub(crate) fn has_too_much_under_way(&self) -> bool {
        let config = self.services.config();
        self.in_flight_bytes >= config.in_flight_bytes_max || self.backlog_bytes >= config.backlog_bytes_max
    }

    /// Returns the user's name; empty before login.
    pub(crate) fn user_name(&self) -> ShortStr {
        self.user.as_ref().map_or(ShortStr::EMPTY, |user| user.name.clone())
    }

    /// Gives memory back that only a busy connection needs. What waits for the next flush stays.
    pub(crate) fn trim(&mut self) {
        self.routes = Routes::new();
        self.dirty.shrink_to_fit();
        self.touched.shrink_to_fit();
        self.tally.doings.shrink_to_fit();
    }
}
