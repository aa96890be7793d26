//! Settings of a listener.

use std::{
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use ipnet::IpNet;

use crate::Amqp10Clients;

/// Settings of a [`Listener`](crate::Listener).
#[derive(Clone, Debug)]
pub struct Config {
    /// The address to listen on. With port zero the operating system chooses a free port.
    pub address: SocketAddr,
    /// Settings of AMQP 0-9-1, shared by all connections.
    pub connection: Arc<amqp_connection::Config>,
    /// `None`: the AMQP ports serve only AMQP 0-9-1.
    pub amqp10: Option<Amqp10Clients>,
    /// Most connections at once. The listener closes the socket of any client beyond that.
    pub connections_max: usize,
    /// The networks of proxies that begin each connection with a header of the PROXY protocol (version 1 or 2). On a
    /// connection from one of these networks the header is required, and the client's address is the one that it names.
    /// On any other connection no such header is accepted.
    pub proxy_protocol_from: Vec<IpNet>,
    /// How long clients may take to answer `connection.close` when the node stops, before their sockets are dropped.
    /// Stream clients have as long for their last offsets, however their connection ends.
    pub shutdown_patience: Duration,
}

impl Config {
    /// Returns the default settings for a listener on `address`.
    pub fn new(address: SocketAddr, connection: Arc<amqp_connection::Config>) -> Self {
        Config {
            address,
            connection,
            amqp10: None,
            connections_max: 65_536,
            proxy_protocol_from: Vec::new(),
            shutdown_patience: Duration::from_secs(2),
        }
    }

    /// Whether a connection from `peer` must begin with a header of the PROXY protocol.
    pub(crate) fn is_proxy(&self, peer: IpAddr) -> bool {
        // An IPv4 address on a socket of both families is that address still.
        let peer = peer.to_canonical();
        self.proxy_protocol_from.iter().any(|network| network.contains(&peer))
    }
}
