//! The settings for clients of the stream protocol.

use std::{
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::Arc,
};

use stream_codec::Advertised;

use crate::socket::Socket;

/// The settings of the sockets for the stream protocol that have TLS, or of those without.
#[derive(Debug)]
pub struct StreamClients {
    /// The mechanisms, the server's properties, the heartbeat and the largest frame.
    pub connection: Arc<amqp_connection::Config>,
    /// The host at which clients are told to find streams; `None`: the one that they have connected to.
    pub advertised_host: Option<String>,
    /// The same for the port.
    pub advertised_port: Option<u16>,
}

impl StreamClients {
    /// Returns the address that a client is told. With TLS it is the name that the client has checked the certificate for.
    pub(crate) fn advertised(&self, socket: &Socket, local: SocketAddr) -> Advertised {
        let named = self.advertised_host.as_deref().or_else(|| socket.tls()?.server_name());
        let address = local.ip().to_canonical();
        let host = match named {
            Some(name) => name.to_owned(),
            None if socket.tls().is_none() && (address == Ipv4Addr::LOCALHOST || address == Ipv6Addr::LOCALHOST) => {
                "localhost".to_owned()
            }
            None => address.to_string(),
        };
        Advertised { host, port: self.advertised_port.unwrap_or_else(|| local.port()) }
    }
}
