//! Names that the broker makes, and what it does to names that clients give.

use auth::{Access, Kind};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use bytes::Bytes;
use types::ShortStr;

/// The prefix that clients may not use for what they create.
pub(crate) const RESERVED: &[u8] = b"amq.";

/// Makes a name such as `amq.gen-…`, which nobody can guess (128 random bits).
pub(crate) fn generate(prefix: &str) -> ShortStr {
    let random: [u8; 16] = rand::random();
    ShortStr::truncated(&format!("{prefix}-{}", URL_SAFE_NO_PAD.encode(random)))
}

/// Returns whether the name starts with `amq.`.
pub(crate) fn is_reserved(name: &ShortStr) -> bool {
    name.as_bytes().starts_with(RESERVED)
}

/// Returns the name without carriage returns and line feeds, in memory of its own.
pub(crate) fn stripped(name: &ShortStr) -> ShortStr {
    let is_kept = |byte: &u8| !matches!(byte, b'\r' | b'\n');
    let kept: Bytes = name.as_bytes().iter().copied().filter(is_kept).collect();
    ShortStr::from_bytes(kept).expect("a name does not grow by losing bytes")
}

/// Returns the name of a temporary topic, given a generated name.
pub(crate) fn of_temporary_topic(generated: &ShortStr) -> ShortStr {
    ShortStr::truncated(&format!("{generated}{}", routing::PRIVATE_KEY_SUFFIX))
}

/// Returns whether a routing key is that of a temporary topic, which may have ended.
#[inline]
pub(crate) fn is_temporary_topic(exchange: &ShortStr, key: &ShortStr) -> bool {
    routing::is_private_key(key.as_bytes()) && *exchange == "amq.topic"
}

/// The virtual host of the exchange that has the events of all tenants.
pub(crate) const EVENT_VHOST: ShortStr = ShortStr::from_static("/");
/// Its name.
pub(crate) const EVENT_EXCHANGE: ShortStr = ShortStr::from_static("amq.rabbitmq.event");

/// Returns whether this is that exchange.
pub(crate) fn is_event_exchange(vhost: &ShortStr, exchange: &ShortStr) -> bool {
    *exchange == EVENT_EXCHANGE && *vhost == EVENT_VHOST
}

/// Returns the refusal for a user without the tag `monitoring` or `administrator`, if a right is that to read events.
pub fn events_refusal(vhost: &ShortStr, access: Access, kind: Kind, name: &ShortStr) -> Option<String> {
    (access == Access::Read && kind == Kind::Exchange && is_event_exchange(vhost, name)).then(|| {
        format!("exchange '{name}' has the events of all virtual hosts: reading it needs the user tag 'monitoring'")
    })
}

/// Returns the refusal for a user who is no administrator and would put messages into a queue, if that is of an MQTT
/// subscription. Its client would get them under topics that no permission was asked about.
pub fn subscription_refusal(queue: &ShortStr) -> Option<String> {
    types::mqtt_queues::is_subscription(queue.as_bytes()).then(|| {
        format!("queue '{queue}' belongs to an MQTT subscription: publish to the exchange of its topic instead")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_names_have_their_prefix_and_differ() {
        let (one, two) = (generate("amq.gen"), generate("amq.gen"));
        assert!(one.as_bytes().starts_with(b"amq.gen-"));
        assert_eq!(one.len(), "amq.gen-".len() + 22);
        assert_ne!(one, two);
    }

    #[test]
    fn line_ends_are_stripped_from_names() {
        assert_eq!(stripped(&ShortStr::from_static("a\r\nb\n")), "ab");
    }
}
