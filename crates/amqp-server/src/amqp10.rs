//! The settings for clients of AMQP 1.0, which share their ports with those of AMQP 0-9-1.

use std::sync::Arc;

use crate::WebSocketClients;

/// How the AMQP ports serve clients of AMQP 1.0.
#[derive(Clone, Debug, Default)]
pub struct Amqp10Clients {
    /// The protocol's settings on sockets without TLS.
    pub plain: Arc<protocol_amqp10::Config>,
    /// The protocol's settings on sockets with TLS. They may offer the mechanism EXTERNAL.
    pub secure: Arc<protocol_amqp10::Config>,
    /// `None`: an HTTP request is refused like any other unknown protocol.
    pub websocket: Option<Arc<WebSocketClients>>,
}
