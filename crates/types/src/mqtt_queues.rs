//! The names of the queues behind MQTT's subscriptions.

/// The start of the names of a session's queues.
pub const SESSION_PREFIX: &str = "mqtt-subscription-";
/// The start of the name of a shared subscription's queue.
pub const SHARE_PREFIX: &str = "mqtt-share-";

/// Returns whether a queue of this name delivers to MQTT clients, who take a message's routing key for its topic.
pub fn is_subscription(queue: &[u8]) -> bool {
    let is_session =
        queue.starts_with(SESSION_PREFIX.as_bytes()) && matches!(queue, [.., b'q', b'o', b's', b'0' | b'1']);
    is_session || (queue.starts_with(SHARE_PREFIX.as_bytes()) && queue.contains(&b'/'))
}
