//! The environment of a node: its network, wall clock and threads, and in tests a witness.
//!
//! A running node has TCP and its machine's clock; a simulation brings its own.

mod accept;
mod certificate;
mod connect;
mod refusals;
mod secrets;
mod tcp;
mod threads;

use std::{fmt, io, net::SocketAddr, sync::Arc};

use tonic::transport::{Channel, Endpoint, Error, server::Router};

pub(crate) use self::certificate::PeerCertificate;
pub use self::{
    refusals::Refusal,
    secrets::{Secrets, Strangers},
    tcp::{PeerTls, Tcp},
    threads::GroupThreads,
};
use crate::{api::BoxFuture, clock::Clock, witness::Witness};

/// The surroundings of a node. The default is the network and the clock of its machine, without a witness.
#[derive(Clone, Debug)]
pub struct Environment {
    /// The network over which nodes reach each other.
    pub network: Arc<dyn Network>,
    /// The node's wall clock.
    pub clock: Clock,
    /// Hears of everything that the node's replicas apply. `None` outside of tests.
    pub witness: Option<Arc<dyn Witness>>,
    /// The threads of its groups.
    pub threads: GroupThreads,
}

impl Default for Environment {
    fn default() -> Self {
        Environment {
            network: Arc::new(Tcp::default()),
            clock: Clock::default(),
            witness: None,
            threads: GroupThreads::default(),
        }
    }
}

/// Makes the connections between nodes. It is called once for each connection, never for what goes over it.
pub trait Network: fmt::Debug + Send + Sync + 'static {
    /// Connects to another node.
    fn connect(&self, endpoint: Endpoint) -> BoxFuture<Result<Channel, Error>>;

    /// Connects to the Raft thread at that position of another node, if the network can choose one.
    fn connect_lane(&self, endpoint: Endpoint, _lane: u8) -> BoxFuture<Result<Channel, Error>> {
        self.connect(endpoint)
    }

    /// Returns a channel that connects when it is first used, and again after its connection broke.
    fn connect_lazily(&self, endpoint: &Endpoint) -> Channel;

    /// Returns the node's cluster secrets, if its connections rest on them.
    fn secrets(&self) -> Option<Arc<Secrets>> {
        None
    }

    /// Returns what was wrong in the handshake of the last attempt to connect to this address, if anything.
    fn refusal(&self, _address: &str) -> Option<Refusal> {
        None
    }

    /// Listens for other nodes on this address.
    fn listen(&self, address: SocketAddr) -> BoxFuture<io::Result<Box<dyn Listening>>>;
}

/// An address on which a node listens for other nodes.
pub trait Listening: Send + 'static {
    /// Accepts connections and serves them with `router`, until the future is dropped.
    fn serve(self: Box<Self>, router: Router) -> BoxFuture<Result<(), Error>>;
}
