//! The protocols that a node's listeners serve, by RabbitMQ's names.

use super::ProcessView;

/// The listeners that can also serve WebSocket, each with the name of that.
const OVER_WEBSOCKET: &[(&str, &str)] = &[
    ("mqtt", "http/web-mqtt"),
    ("mqtt/ssl", "https/web-mqtt"),
    ("stomp", "http/web-stomp"),
    ("stomp/ssl", "https/web-stomp"),
];

impl ProcessView {
    /// Returns the protocols that a listener serves besides its own.
    pub(crate) fn other_protocols(&self, own: &str) -> Vec<&'static str> {
        if own.starts_with("amqp") {
            return self.other_amqp_protocols.clone();
        }
        OVER_WEBSOCKET
            .iter()
            .filter(|(listener, _)| self.has_websocket && *listener == own)
            .map(|(_, web)| *web)
            .collect()
    }

    /// Returns whether the listener of a protocol accepts only TLS.
    pub(crate) fn requires_tls(&self, protocol: &str) -> bool {
        match protocol {
            // The peer listener has the same name with and without TLS.
            "clustering" => self.requires_peer_tls,
            "https" => true,
            _ => protocol.ends_with("/ssl"),
        }
    }

    /// Returns whether any listener serves a protocol.
    pub(crate) fn serves(&self, protocol: &str) -> bool {
        self.listeners.iter().any(|(own, _)| *own == protocol || self.other_protocols(own).contains(&protocol))
    }
}
