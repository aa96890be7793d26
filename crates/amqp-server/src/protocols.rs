//! Chooses the protocol of a new connection.

use std::{net::SocketAddr, sync::Arc};

use broker_core::{Broker, ProtocolConnection};
use protocol_amqp091::AmqpConnection;
use protocol_stream::StreamConnection;

use crate::{StreamClients, clock, socket::Socket};

/// The protocol that the clients of a listening socket speak, with its settings.
#[derive(Clone, Debug)]
pub(crate) enum Protocol {
    Amqp091(Arc<amqp_connection::Config>),
    Stream(Arc<StreamClients>),
}

impl Protocol {
    /// Begins the connection of a client that is at `peer`.
    pub(crate) fn connect(
        &self,
        broker: &Arc<Broker>,
        socket: &Socket,
        peer: SocketAddr,
    ) -> Box<dyn ProtocolConnection> {
        // A socket that has no address any more is found to be lost as soon as it is read.
        let (local, now) = (socket.tcp().local_addr().unwrap_or(peer), clock::now());
        match self {
            Protocol::Amqp091(config) => Box::new(AmqpConnection::new(broker, Arc::clone(config), peer, local, now)),
            Protocol::Stream(clients) => {
                let config = clients.config(clients.advertised(socket, local));
                Box::new(StreamConnection::new(broker, config, peer, local, now))
            }
        }
    }
}
