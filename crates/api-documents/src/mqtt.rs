//! The documents of `/api/quorate/mqtt`.

use serde::{Deserialize, Serialize};

/// The session of an MQTT client id. Times are milliseconds since the Unix epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MqttSession {
    /// The client id.
    pub client_id: String,
    /// The user that has last connected with it; `None` if that was before data format 4.
    pub user: Option<String>,
    /// True while the client has a connection.
    pub connected: bool,
    /// The node of that connection.
    pub node: Option<String>,
    /// The end of an offline session's last connection.
    pub disconnected_at: Option<u64>,
    /// The session expiry interval in seconds; `None` if it never expires.
    pub expiry_s: Option<u64>,
    /// The time at which an offline session expires.
    pub expires_at: Option<u64>,
    /// The will, until it is published.
    pub will: Option<MqttWill>,
    /// The names of its own queues.
    pub queues: Vec<String>,
    /// The ready and unacknowledged messages in them, if the node knows their number.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub messages: Option<u64>,
    /// The size of those messages, in bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message_bytes: Option<u64>,
    /// The number of its subscriptions.
    pub subscription_count: usize,
    /// The subscriptions; lists do not report them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subscriptions: Option<Vec<MqttSubscription>>,
}

/// A will without its payload.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MqttWill {
    /// `None` if the will was set before data format 4.
    pub topic: Option<String>,
    /// The will delay interval in seconds.
    pub delay_s: u64,
    /// True if it will be retained.
    pub retain: bool,
}

/// A subscription of a session.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MqttSubscription {
    /// The topic filter, which begins with `$share/GROUP/` for a shared subscription.
    pub filter: String,
    /// The granted quality of service.
    pub qos: u8,
    /// The option No Local.
    pub no_local: bool,
    /// The option Retain As Published.
    pub retain_as_published: bool,
}
