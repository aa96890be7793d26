//! The settings for clients of the stream protocol.

use std::{
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::Arc,
};

use bytes::Bytes;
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
    /// Returns the settings of a connection whose client is told this address.
    pub fn config(&self, advertised: Advertised) -> protocol_stream::Config {
        let settings = &self.connection;
        let properties = settings.server_properties.0.iter();
        let texts = properties.filter_map(|(name, value)| Some((name.bytes(), value.as_str()?.to_owned().into())));
        protocol_stream::Config {
            server_properties: texts.collect(),
            mechanisms: settings.mechanisms.split(' ').map(|name| Bytes::copy_from_slice(name.as_bytes())).collect(),
            frame_max: settings.frame_max,
            heartbeat_s: settings.heartbeat_s,
            handshake_timeout_ms: settings.handshake_timeout_ms,
            advertised,
        }
    }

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
