//! The settings for clients of STOMP.

use std::sync::Arc;

use crate::WebSocketClients;

/// How the STOMP ports serve their clients.
#[derive(Clone, Debug, Default)]
pub struct StompClients {
    /// The protocol's settings.
    pub protocol: Arc<protocol_stomp::Config>,
    /// `None`: an HTTP request is refused like any other malformed frame.
    pub websocket: Option<Arc<WebSocketClients>>,
}
