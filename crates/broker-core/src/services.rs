//! What all sessions of a node work with: its settings, its tables, who is connected, and the way to the groups.
//!
//! Each file owns one of these and knows none of the others, but for [`backend`], which joins what a message needs on
//! its way to a queue.

mod access;
pub(crate) mod activities;
mod admission;
pub(crate) mod announcer;
pub(crate) mod attempts;
pub(crate) mod backend;
pub(crate) mod deduplicating;
mod deleted_queues;
pub(crate) mod external;
mod group_warnings;
mod login_error;
pub(crate) mod logins;
pub(crate) mod mailbox;
pub(crate) mod metadata_barrier;
pub(crate) mod pressure;
pub(crate) mod quotas;
pub(crate) mod registry;
pub(crate) mod scram_salts;
pub(crate) mod senders;
pub(crate) mod subscriptions;
pub(crate) mod tables;
pub(crate) mod traced_vhosts;
pub(crate) mod usage;
pub(crate) mod watchers;

use std::{
    net::SocketAddr,
    sync::{Arc, OnceLock},
};

use metadata::ConnectionId;
use parking_lot::Mutex;
use replication::{Groups, Metadata, clock};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use types::{GroupId, ShortStr};

pub(crate) use self::{
    access::AccessTable,
    activities::{Activities, Turnover},
    announcer::Announcer,
    attempts::Attempts,
    backend::Backend,
    deduplicating::DeduplicatingQueues,
    deleted_queues::DeletedQueues,
    group_warnings::GroupWarnings,
    login_error::LoginError,
    logins::Logins,
    mailbox::Mailbox,
    metadata_barrier::MetadataBarrier,
    registry::Registry,
    senders::Senders,
    tables::Tables,
    traced_vhosts::TracedVhosts,
};
use crate::{Security, config::Config, listing::Client, metrics};

/// Declarations of all clients of a node that are ahead of their turns. Each is a task, and other clients wait behind all of
/// them at each step of a request.
const DECLARATIONS_AHEAD_MAX: usize = 512;

/// The services of one node.
pub(crate) struct Services {
    config: Config,
    security: Security,
    senders: Arc<Senders>,
    /// Suspect logins that the other nodes are still to hear of; `None`: no task announces them.
    unannounced_suspects: Mutex<Option<identity::SuspectLogins>>,
    registry: Arc<Registry>,
    tables: Arc<Tables>,
    access: AccessTable,
    activities: Activities,
    alarm: Mutex<Option<ShortStr>>,
    /// The size of the publishes admitted during the current alarm. Unit: bytes.
    excused_bytes: Mutex<usize>,
    announcer: Announcer,
    traced_vhosts: TracedVhosts,
    /// Declarations that may be ahead of their turns.
    ahead: Arc<Semaphore>,
    metadata_barrier: Arc<MetadataBarrier>,
    deleted_queues: DeletedQueues,
    deduplicating: Arc<DeduplicatingQueues>,
    group_warnings: GroupWarnings,
    logins: Arc<Logins>,
    /// Held while the secret for SCRAM's salts is made, so that a second one does not replace it.
    making_scram_secret: tokio::sync::Mutex<()>,
    attempts: Attempts,
    pressure: pressure::Pressure,
    quotas: Arc<quotas::Quotas>,
    backend: OnceLock<Arc<Backend>>,
}

impl std::fmt::Debug for Services {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Services").field("config", &self.config).finish_non_exhaustive()
    }
}

impl Services {
    /// Makes services without a way to the groups, which [`Services::attach`] adds.
    pub(crate) fn new(config: Config, security: Security) -> Self {
        let registry = Arc::new(Registry::new(config.node, config.serial_base));
        let announcer = Announcer::new(&registry);
        Services {
            config,
            senders: Arc::new(Senders::new(security.records_senders)),
            security,
            unannounced_suspects: Mutex::default(),
            registry,
            tables: Arc::default(),
            access: AccessTable::default(),
            activities: Activities::default(),
            alarm: Mutex::default(),
            excused_bytes: Mutex::default(),
            announcer,
            traced_vhosts: TracedVhosts::default(),
            ahead: Arc::new(Semaphore::new(DECLARATIONS_AHEAD_MAX)),
            metadata_barrier: Arc::default(),
            deleted_queues: DeletedQueues::default(),
            deduplicating: Arc::default(),
            group_warnings: GroupWarnings::default(),
            logins: Arc::default(),
            making_scram_secret: tokio::sync::Mutex::default(),
            attempts: Attempts::default(),
            pressure: pressure::Pressure::default(),
            quotas: Arc::default(),
            backend: OnceLock::new(),
        }
    }

    /// Adds the way to the groups. Returns whether this was the first call; a second one changes nothing.
    pub(crate) fn attach(&self, backend: Backend) -> bool {
        self.backend.set(Arc::new(backend)).is_ok()
    }

    /// Returns the way to the groups, once there is one.
    pub(crate) fn attached(&self) -> Option<&Arc<Backend>> {
        self.backend.get()
    }

    /// Returns the way to the groups. Connections come after [`Services::attach`], and may rely on it.
    pub(crate) fn backend(&self) -> &Arc<Backend> {
        self.backend.get().expect("connections come after the broker is attached")
    }

    /// Returns the groups of queues.
    pub(crate) fn groups(&self) -> &dyn Groups {
        &*self.backend().groups
    }

    /// Returns the metadata, as this node has applied it.
    pub(crate) fn metadata(&self) -> &dyn Metadata {
        &*self.backend().metadata
    }

    /// Returns whether a group is known to have no majority. A purge or deletion is not proposed then: it would wait in a log,
    /// and destroy messages long after its client was told that it had failed.
    pub(crate) fn lacks_majority(&self, group: GroupId) -> bool {
        group.local_node().is_none() && self.groups().lacks_majority(group)
    }

    /// Returns the settings.
    pub(crate) fn config(&self) -> &Config {
        &self.config
    }

    /// Returns the settings for logins and senders.
    pub(crate) fn security(&self) -> &Security {
        &self.security
    }

    /// Returns the state of senders.
    pub(crate) fn senders(&self) -> &Arc<Senders> {
        &self.senders
    }

    /// Returns who is connected.
    pub(crate) fn registry(&self) -> &Arc<Registry> {
        &self.registry
    }

    /// Returns the routing table.
    pub(crate) fn tables(&self) -> &Arc<Tables> {
        &self.tables
    }

    /// Returns what users may do.
    pub(crate) fn access(&self) -> &AccessTable {
        &self.access
    }

    /// Returns what clients have done.
    pub(crate) fn activities(&self) -> &Activities {
        &self.activities
    }

    /// Returns the broker's own publisher.
    pub(crate) fn announcer(&self) -> &Announcer {
        &self.announcer
    }

    /// Returns the queues that drop duplicates.
    pub(crate) fn deduplicating(&self) -> &Arc<DeduplicatingQueues> {
        &self.deduplicating
    }

    pub(crate) fn group_warnings(&self) -> &GroupWarnings {
        &self.group_warnings
    }

    /// Returns which virtual hosts are traced.
    pub(crate) fn traced_vhosts(&self) -> &TracedVhosts {
        &self.traced_vhosts
    }

    /// Returns what makes sure that this node knows of everything.
    pub(crate) fn metadata_barrier(&self) -> &Arc<MetadataBarrier> {
        &self.metadata_barrier
    }

    /// Returns the names of queues that were deleted a short while ago.
    pub(crate) fn deleted_queues(&self) -> &DeletedQueues {
        &self.deleted_queues
    }

    /// Returns what checks passwords.
    pub(crate) fn logins(&self) -> &Arc<Logins> {
        &self.logins
    }

    /// Returns what counts logins.
    pub(crate) fn attempts(&self) -> &Attempts {
        &self.attempts
    }

    /// Returns what the clients hold together.
    pub(crate) fn pressure(&self) -> &pressure::Pressure {
        &self.pressure
    }

    /// Returns the accounts of quotas.
    #[inline]
    pub(crate) fn quotas(&self) -> &Arc<quotas::Quotas> {
        &self.quotas
    }

    /// Returns the reason why publishers are blocked, if they are.
    pub(crate) fn alarm(&self) -> Option<ShortStr> {
        self.alarm.lock().clone()
    }

    /// Replaces the reason why publishers are blocked. Returns whether that changes anything.
    pub(crate) fn set_alarm(&self, reason: Option<ShortStr>) -> bool {
        let mut alarm = self.alarm.lock();
        let is_new = *alarm != reason;
        if reason.is_none() {
            *self.excused_bytes.lock() = 0;
        }
        *alarm = reason;
        is_new
    }

    /// Lets a publish pass an alarm, until as much has passed as one client may have in flight.
    pub(crate) fn excuse(&self, bytes: usize, is_held_for_memory: bool) -> bool {
        self.excuse_up_to(self.config.in_flight_bytes_max, bytes, is_held_for_memory)
    }

    /// Does so with a connection's first publish. Half of the allowance is kept for publishes that hold up acknowledgements.
    pub(crate) fn excuse_first(&self, bytes: usize, is_held_for_memory: bool) -> bool {
        self.excuse_up_to(self.config.in_flight_bytes_max / 2, bytes, is_held_for_memory)
    }

    fn excuse_up_to(&self, limit: usize, bytes: usize, is_held_for_memory: bool) -> bool {
        if self.alarm().is_none() && !is_held_for_memory {
            return true;
        }
        let mut excused = self.excused_bytes.lock();
        if *excused >= limit {
            return false;
        }
        *excused += bytes;
        true
    }

    /// Lets one more declaration be ahead of its turn until the permit is dropped; `None`: there are enough.
    pub(crate) fn permit_ahead(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.ahead).try_acquire_owned().ok()
    }

    /// Registers a new connection and returns what operators see of it; mail for it goes to `mailbox` from now on.
    pub(crate) fn connect(
        &self,
        mailbox: &Arc<Mailbox>,
        protocol: &'static str,
        peer: SocketAddr,
        local: SocketAddr,
    ) -> Arc<Client> {
        let id = ConnectionId { node: self.config.node, serial: self.registry.next_serial() };
        let client = Arc::new(Client::new(id, protocol, peer, local, clock::now()));
        self.registry.connect(&client, Arc::clone(mailbox));
        metrics::connection_opened();
        self.activities.turn_over(Turnover::ConnectionCreated);
        client
    }

    /// Removes a connection that is over, and counts it no more.
    pub(crate) fn disconnect(&self, connection: ConnectionId) {
        if let Some(entry) = self.registry.disconnect(connection.serial) {
            self.uncount(&entry);
        }
        metrics::connection_closed();
        self.activities.turn_over(Turnover::ConnectionClosed);
    }
}
