//! Serves clients that connect with TLS.

use std::{io, net::SocketAddr, sync::Arc};

use broker_core::{Broker, ClientCertificate};
use telemetry::Shutdown;
use tls::{Identity, LoginFrom, Secured};
use tokio::net::TcpStream;
use tracing::{debug, warn};

use crate::{Config, driver::Driver, metrics, protocols::Protocol, socket::Socket};

/// What clients with TLS are shown and asked.
#[derive(Debug)]
pub struct SecureClients {
    /// The node's certificates, and whose certificates are believed.
    pub identity: Arc<Identity>,
    /// Settings of AMQP 0-9-1. They may offer the mechanism EXTERNAL.
    pub connection: Arc<amqp_connection::Config>,
    /// The part of a client's certificate that names its user.
    pub login_from: LoginFrom,
}

impl SecureClients {
    /// Waits for the handshake, and returns the driver of the connection if it succeeds.
    pub(crate) async fn open(
        &self,
        (stream, protocol): (TcpStream, &Protocol),
        client: SocketAddr,
        config: &Config,
        broker: &Arc<Broker>,
        shutdown: Shutdown,
    ) -> Option<Box<Driver>> {
        let socket = tokio::select! {
            () = shutdown.triggered() => return None,
            // Cancel safety: the connection is dropped when the other branch is taken.
            accepted = Socket::accept(stream, self.identity.server()) => accepted,
        };
        let mut socket = match socket {
            Ok(socket) => socket,
            Err(error) => {
                refused(client, &error);
                return None;
            }
        };
        let opening = protocol.open(&mut socket, config, &shutdown).await;
        let mut connection = protocol.connect(broker, &socket, client, &opening, config);
        if let Some(secured) = socket.tls().map(|connection| Secured::of(connection)) {
            if let Some(shown) = &secured.certificate {
                connection.client_mut().certified(shown.digest(), shown.hosts());
            }
            connection.client_mut().secured(for_broker(secured, self.login_from));
        }
        Some(Box::new(Driver::new(socket, opening, connection, config, shutdown)))
    }
}

/// What the broker wants to know of a client's TLS.
fn for_broker(secured: Secured, login_from: LoginFrom) -> broker_core::Secured {
    let certificate = secured.certificate.map(|shown| ClientCertificate {
        validity: shown.validity(),
        login_name: shown.login_name(login_from),
        subject: shown.subject,
        issuer: shown.issuer,
    });
    let Secured { protocol, cipher, key_exchange, hash, .. } = secured;
    broker_core::Secured { protocol, cipher, key_exchange, hash, certificate }
}

/// Tells why a client got no connection. Those who only look whether somebody listens do so every few seconds.
fn refused(client: SocketAddr, error: &io::Error) {
    if error.kind() == io::ErrorKind::UnexpectedEof || error.kind() == io::ErrorKind::ConnectionReset {
        debug!(remote = %client, %error, "client disconnected before its TLS handshake was complete");
        return;
    }
    metrics::handshake_failed();
    warn!(remote = %client, reason = tls::why(error), "client refused: the TLS handshake failed");
}
