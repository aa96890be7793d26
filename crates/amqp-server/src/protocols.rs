//! Chooses the protocol of a new connection: by its port, and on the AMQP ports by its first bytes.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use broker_core::{Broker, ProtocolConnection};
use protocol_amqp10::Amqp10Connection;
use protocol_amqp091::AmqpConnection;
use protocol_stream::StreamConnection;
use telemetry::Shutdown;

use crate::{Config, StreamClients, opening::Opening, socket::Socket, websocket::WebSocket};

/// The protocol that the clients of a listening socket speak, with its settings.
#[derive(Clone, Debug)]
pub(crate) enum Protocol {
    /// AMQP 0-9-1, and AMQP 1.0 if [`Config::amqp10`] is set.
    Amqp(Arc<amqp_connection::Config>),
    Stream(Arc<StreamClients>),
}

impl Protocol {
    /// Waits for the client's first bytes, if its port serves several protocols.
    pub(crate) async fn open(&self, socket: &mut Socket, config: &Config, shutdown: &Shutdown) -> Opening {
        let mut opening = Opening::new();
        if let (Protocol::Amqp(amqp), Some(_)) = (self, &config.amqp10) {
            opening.read_header(socket, Duration::from_millis(amqp.handshake_timeout_ms), shutdown).await;
        }
        opening
    }

    /// Begins the connection of a client that is at `peer`.
    pub(crate) fn connect(
        &self,
        broker: &Arc<Broker>,
        socket: &Socket,
        peer: SocketAddr,
        opening: &Opening,
        config: &Config,
    ) -> Box<dyn ProtocolConnection> {
        // A socket that has no address any more is found to be lost as soon as it is read.
        let (local, now) = (socket.tcp().local_addr().unwrap_or(peer), opening.began_at);
        let amqp091 = match self {
            Protocol::Amqp(amqp091) => amqp091,
            Protocol::Stream(clients) => {
                let config = clients.config(clients.advertised(socket, local));
                return Box::new(StreamConnection::new(broker, config, peer, local, now));
            }
        };
        if let Some(clients) = &config.amqp10 {
            let settings = if socket.tls().is_some() { &clients.secure } else { &clients.plain };
            let amqp10 = || Amqp10Connection::new(broker, Arc::clone(settings), peer, local, now);
            match (opening.header(), &clients.websocket) {
                // The fifth byte names a security layer, which the protocol accepts or refuses itself.
                (Some([b'A', b'M', b'Q', b'P', _, 1, 0, 0]), _) => return Box::new(amqp10()),
                (Some([b'G', b'E', b'T', b' ', ..]), Some(websocket)) => {
                    return Box::new(WebSocket::new(amqp10(), Arc::clone(websocket)));
                }
                _ => {}
            }
        }
        Box::new(AmqpConnection::new(broker, Arc::clone(amqp091), peer, local, now))
    }
}
