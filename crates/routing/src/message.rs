//! The message to be routed, and what routing may ask about it.

use std::fmt;

use bytes::Bytes;
use types::{FieldTable, FieldValue, ShortStr};

use crate::targets::QueueRef;

/// A message that is to be routed, with what the routing node adds: random bits, and which queues live there.
#[derive(Clone, Copy)]
pub struct Message<'a> {
    /// The message's routing key.
    pub routing_key: &'a [u8],
    /// Further routing keys: those of the headers `CC` and `BCC`. The message goes where any of its keys leads, to each
    /// queue once. An exchange that chooses one destination of many chooses one for the message, not one per key.
    pub more_keys: &'a [Bytes],
    /// The message's properties, which are read only where an exchange on the way needs them.
    pub properties: &'a dyn Properties,
    /// Evenly distributed random bits, for the exchanges that choose at random.
    pub random: u64,
    /// Says whether a queue lives on this node, for `x-local-random`.
    pub is_local: &'a dyn Fn(QueueRef) -> bool,
}

/// The properties of a message that exchanges may look at. Reading them takes time, so routing asks only for what it
/// needs.
pub trait Properties {
    /// All headers. Asked for at most once per message.
    fn headers(&self) -> Option<FieldTable>;
    /// The header with this name.
    fn header(&self, name: &[u8]) -> Option<FieldValue>;
    /// The property `message-id`.
    fn message_id(&self) -> Option<ShortStr>;
    /// The property `correlation-id`.
    fn correlation_id(&self) -> Option<ShortStr>;
    /// The property `timestamp`. Unit: seconds since the Unix epoch.
    fn timestamp(&self) -> Option<u64>;
    /// Whether the message asks to be delayed by `x-delayed-message` exchanges. Asked at most once per message.
    fn asks_for_delay(&self) -> bool;
    /// Whether exchanges that keep a history may keep the message. Asked at most once per message.
    fn may_be_kept(&self) -> bool;
}

/// Stands for a message without properties.
impl Properties for () {
    fn headers(&self) -> Option<FieldTable> {
        None
    }

    fn header(&self, _: &[u8]) -> Option<FieldValue> {
        None
    }

    fn message_id(&self) -> Option<ShortStr> {
        None
    }

    fn correlation_id(&self) -> Option<ShortStr> {
        None
    }

    fn timestamp(&self) -> Option<u64> {
        None
    }

    fn asks_for_delay(&self) -> bool {
        false
    }

    fn may_be_kept(&self) -> bool {
        true
    }
}

impl<'a> Message<'a> {
    /// Returns a message that has one routing key and nothing else.
    pub fn with_key(routing_key: &'a [u8]) -> Self {
        Message { routing_key, more_keys: &[], properties: &(), random: 0, is_local: &|_| false }
    }

    /// All routing keys of the message.
    pub(crate) fn keys(&self) -> impl Iterator<Item = &'a [u8]> {
        self.keys_after(0)
    }

    /// The routing keys without the first `count`. Unlike `skip`, it takes no time in `count`.
    pub(crate) fn keys_after(&self, count: usize) -> impl Iterator<Item = &'a [u8]> {
        let first = (count == 0).then_some(self.routing_key);
        let more = self.more_keys.get(count.saturating_sub(1)..).unwrap_or_default();
        first.into_iter().chain(more.iter().map(|key| &key[..]))
    }
}

impl fmt::Debug for Message<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Message")
            .field("routing_key", &self.routing_key)
            .field("more_keys", &self.more_keys)
            .field("random", &self.random)
            .finish_non_exhaustive()
    }
}
