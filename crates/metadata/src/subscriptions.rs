//! Recognizes the queues that stand for subscriptions. Reading one takes the rights to its bindings (ADR 0067).

pub use types::mqtt_queues::{SESSION_PREFIX, SHARE_PREFIX};

use crate::Queue;

/// The start of the name of a STOMP subscription's queue.
pub const STOMP_PREFIX: &str = "stomp-subscription-";
/// The argument that defines a durable or shared subscription of AMQP 1.0.
pub const ARGUMENT: &str = "x-subscription";

/// The argument of an MQTT session's queue that holds `mqtt.session_messages_max`. Unlike `x-max-length`, which an operator may
/// have given it, it follows that setting.
pub const SESSION_MESSAGES_MAX: &str = "x-mqtt-session-messages-max";
/// The same for `mqtt.session_bytes_max`.
pub const SESSION_BYTES_MAX: &str = "x-mqtt-session-bytes-max";
/// The same for `mqtt.queue_qos0`.
pub const SESSION_QUEUES_QOS0: &str = "x-mqtt-queue-qos0";

/// Returns whether a queue of this name belongs to an MQTT session.
pub fn is_session(queue: &[u8]) -> bool {
    queue.starts_with(SESSION_PREFIX.as_bytes())
}

impl Queue {
    /// Returns whether it is a subscription that any client can join or resume by its name, apart from MQTT sessions.
    pub fn is_named_subscription(&self) -> bool {
        let has_prefix = |prefix: &str| self.name.as_bytes().starts_with(prefix.as_bytes());
        has_prefix(SHARE_PREFIX) || has_prefix(STOMP_PREFIX) || self.arguments.get(ARGUMENT).is_some()
    }
}
