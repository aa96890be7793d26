//! The first half of starting a node: it listens for other nodes, and finds the cluster that it belongs to.

use std::{io, net::SocketAddr, sync::Arc};

use replication_core::{
    clock::Clock,
    config::{Config, Hints},
    peers::{self, Node, Service},
    queues::chores::first_session_serial,
};
use storage::LogStore;
use telemetry::{BoxFuture, Shutdown};
use types::{GroupId, ShortStr};

use super::peer_service::PeerService;
use crate::cluster::founding::{Founding, FoundingError, Identity};

/// Key of the number of the latest incarnation.
const BOOT: &str = "boot";

/// Returns a number for this incarnation: the time, or one more than the last number when the clock was set back.
fn next_boot(store: &Arc<dyn LogStore>, clock: &Clock) -> Result<u64, storage::Error> {
    let last = store.read_node_value(BOOT)?.and_then(|bytes| Some(u64::from_le_bytes(bytes[..].try_into().ok()?)));
    let boot = clock.now().0.max(last.map_or(0, |last| last + 1));
    store.write_node_value(BOOT, bytes::Bytes::copy_from_slice(&boot.to_le_bytes()))?;
    Ok(boot)
}

/// The reason why replication could not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The node cannot listen for other nodes at its address.
    #[error("cannot listen for other nodes on {address}")]
    Listen {
        /// The address.
        address: SocketAddr,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The node has no place in a cluster.
    #[error(transparent)]
    Founding(#[from] FoundingError),
    /// A group could not be opened.
    #[error("cannot open this node's replica of group {group}")]
    Group {
        /// The group.
        group: GroupId,
        /// The error that opening it has met.
        source: io::Error,
    },
}

/// A node that has found its cluster and is ready to start its groups, with
/// [`Replication::start`](super::Replication::start).
#[derive(Debug)]
pub struct Joined {
    pub(super) config: Config,
    pub(super) zone: ShortStr,
    pub(super) identity: Identity,
    pub(super) boot: u64,
    pub(super) store: Arc<dyn LogStore>,
    pub(super) peer_service: Arc<PeerService>,
    pub(super) shutdown: Shutdown,
}

impl Joined {
    /// Listens for other nodes, and waits until this node knows its cluster.
    ///
    /// # Errors
    /// When the address is taken, the store fails, or the node has no place in the cluster.
    pub async fn join(
        config: Config,
        listen: SocketAddr,
        store: Arc<dyn LogStore>,
        shutdown: Shutdown,
    ) -> Result<Self, StartError> {
        Self::join_telling(config, listen, store, shutdown, &|_| {}).await
    }

    /// Joins as [`Joined::join`] does, and calls `missing` each time that it has asked all other nodes in vain. The
    /// call gets the nodes that are missing: names or addresses, some with a reason.
    ///
    /// # Errors
    /// As [`Joined::join`].
    pub async fn join_telling(
        config: Config,
        listen: SocketAddr,
        store: Arc<dyn LogStore>,
        shutdown: Shutdown,
        missing: &(dyn Fn(&[String]) + Send + Sync),
    ) -> Result<Self, StartError> {
        Self::join_hinted(Hints::default(), config, listen, store, shutdown, missing).await
    }

    /// Joins as [`Joined::join_telling`] does, with more that the node is told.
    ///
    /// # Errors
    /// As [`Joined::join`].
    pub fn join_hinted(
        hints: Hints,
        config: Config,
        listen: SocketAddr,
        store: Arc<dyn LogStore>,
        shutdown: Shutdown,
        missing: &(dyn Fn(&[String]) + Send + Sync),
    ) -> BoxFuture<'_, Result<Self, StartError>> {
        let threads = config.environment.threads.clone();
        let joining = Box::pin(Self::listen_and_join(hints, config, listen, store, shutdown, missing));
        Box::pin(async move { threads.start_on_first(joining).await })
    }

    async fn listen_and_join(
        hints: Hints,
        config: Config,
        listen: SocketAddr,
        store: Arc<dyn LogStore>,
        shutdown: Shutdown,
        missing: &(dyn Fn(&[String]) + Send + Sync),
    ) -> Result<Self, StartError> {
        let listener = config.environment.network.listen(listen).await;
        let listener = listener.map_err(|source| StartError::Listen { address: listen, source })?;
        let founding = Founding::open(&config, &store)?.knowing(&hints.founded).standing_in(&hints.zone);
        let founding = founding.listening_first(hints.may_be_missed);
        let is_restored = founding.announce_restore(&hints.restored, &store)?;
        let peer_service = Arc::new(PeerService::new(founding));
        let node: Arc<dyn Node> = peer_service.clone();
        let service = Service { local: Arc::clone(&peer_service.local), node };
        peers::start_server(service, listener, &shutdown);
        let identity = peer_service.founding.complete(&store, missing).await?;
        if is_restored {
            peer_service.founding.agree_on_restore(&identity, &store, missing).await?;
        }
        if let Some(secrets) = config.environment.network.secrets() {
            secrets.set_member();
        }
        let boot = next_boot(&store, &config.environment.clock).map_err(FoundingError::from)?;
        Ok(Joined { config, zone: hints.zone, identity, boot, store, peer_service, shutdown })
    }

    /// Returns this node's place in its cluster.
    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// Returns the number of this incarnation of the node, which is greater than those of all earlier ones.
    pub fn boot(&self) -> u64 {
        self.boot
    }

    /// Returns the smallest session serial that this incarnation may use. The broker counts up from it.
    pub fn first_session_serial(&self) -> u64 {
        first_session_serial(self.boot)
    }
}
