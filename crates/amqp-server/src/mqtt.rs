//! The settings for clients of MQTT.

use std::sync::Arc;

use crate::WebSocketClients;

/// How the MQTT ports serve their clients.
#[derive(Clone, Debug, Default)]
pub struct MqttClients {
    /// The protocol's settings.
    pub protocol: Arc<protocol_mqtt::Config>,
    /// `None`: an HTTP request is refused like any other malformed packet.
    pub websocket: Option<Arc<WebSocketClients>>,
}
