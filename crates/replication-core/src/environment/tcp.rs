//! The machine's network: TCP, with TLS or without.

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use socket2::SockRef;
use tls::Identity;
use tokio::net::{TcpListener, TcpStream};
use tonic::transport::{Channel, Endpoint, Error};

use super::{
    GroupThreads, Listening, Network, Secrets,
    accept::Accepting,
    connect::Connector,
    refusals::{Refusal, Refusals},
};
use crate::api::BoxFuture;

/// How long sent bytes may lack the other machine's TCP acknowledgement before the connection is given up. The other
/// kernel acknowledges within moments, however busy its processes are. After an interruption TCP would try ever more
/// rarely, and the connection could stay dead for as long again as the interruption took; a new connection works at
/// once.
pub(super) const UNACKED_MAX: Duration = Duration::from_millis(1500);

/// The connections that are accepted at once, unless the node has fewer file descriptors.
const CONNECTIONS_MAX: usize = 2048;

/// Begins the connection of a lane, before TLS and HTTP/2. One byte with the position of its thread follows.
pub(super) const LANE_MARK: u8 = b'Q';

/// The machine's network. The default is without TLS.
#[derive(Clone, Debug, Default)]
pub struct Tcp {
    pub(super) tls: Option<PeerTls>,
    /// Those of the connections that this node dials.
    pub(super) refusals: Arc<Refusals>,
    connections_max: Option<usize>,
    threads: GroupThreads,
}

/// TLS between nodes.
#[derive(Clone, Debug)]
pub enum PeerTls {
    /// With keys that are derived from the cluster's secret.
    Secret(Arc<Secrets>),
    /// With certificates from files.
    Certificates {
        /// This node's certificate, and the authority that signs those of the others.
        identity: Arc<Identity>,
        /// Whether nodes without TLS are accepted and connected to as well, while a cluster is changed.
        is_optional: bool,
    },
}

impl Tcp {
    /// The machine's network, with TLS between nodes.
    pub fn secure(tls: PeerTls) -> Self {
        Tcp { tls: Some(tls), ..Tcp::default() }
    }

    /// Limits the connections that are accepted at once.
    #[must_use]
    pub fn accepting(self, connections_max: usize) -> Self {
        Tcp { connections_max: Some(connections_max), ..self }
    }

    /// Serves the connections that ask for one of these threads on that thread.
    #[must_use]
    pub fn on_threads(self, threads: GroupThreads) -> Self {
        Tcp { threads, ..self }
    }
}

impl Network for Tcp {
    fn connect(&self, endpoint: Endpoint) -> BoxFuture<Result<Channel, Error>> {
        let connector = Connector::new(self);
        Box::pin(async move { endpoint.connect_with_connector(connector).await })
    }

    fn connect_lane(&self, endpoint: Endpoint, lane: u8) -> BoxFuture<Result<Channel, Error>> {
        let connector = Connector::new(self).with_lane(lane);
        Box::pin(async move { endpoint.connect_with_connector(connector).await })
    }

    fn connect_lazily(&self, endpoint: &Endpoint) -> Channel {
        endpoint.connect_with_connector_lazy(Connector::new(self))
    }

    fn secrets(&self) -> Option<Arc<Secrets>> {
        let Some(PeerTls::Secret(secrets)) = &self.tls else { return None };
        Some(Arc::clone(secrets))
    }

    fn refusal(&self, address: &str) -> Option<Refusal> {
        self.refusals.last(address)
    }

    fn listen(&self, address: SocketAddr) -> BoxFuture<io::Result<Box<dyn Listening>>> {
        let (tls, connections_max) = (self.tls.clone(), self.connections_max.unwrap_or(CONNECTIONS_MAX));
        let threads = self.threads.clone();
        Box::pin(async move {
            let listening: Box<dyn Listening> =
                Box::new(Accepting { listener: TcpListener::bind(address).await?, tls, connections_max, threads });
            Ok(listening)
        })
    }
}

/// The builder's own `tcp_nodelay` does not reach connections that are handed in. Without it a follower's small answers wait for the
/// leader's delayed acknowledgement: 40 ms.
pub(super) fn set_options(connection: &TcpStream) -> io::Result<()> {
    connection.set_nodelay(true)?;
    SockRef::from(connection).set_tcp_user_timeout(Some(UNACKED_MAX))
}
