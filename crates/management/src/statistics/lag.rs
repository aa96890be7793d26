//! How far the consumers of streams are behind.

use std::{borrow::Cow, ops::Range};

use broker_core::{Broker, listing::Client};
use serde_json::Value;
use types::QueueId;

use super::Statistics;

/// A consumer of a stream, of any protocol.
#[derive(Debug)]
pub(crate) struct Reader<'a> {
    pub(crate) client: &'a Client,
    pub(crate) stream: QueueId,
    /// Zero for the stream protocol.
    pub(crate) channel: u16,
    /// Its consumer tag or subscription id.
    pub(crate) id: String,
    /// The property `name` of a subscription; may be empty.
    pub(crate) name: Cow<'a, str>,
    pub(crate) lag: u64,
}

/// The offsets of a stream's messages.
#[derive(Clone, Debug)]
pub(crate) struct Retained {
    offsets: Range<u64>,
    /// Those among them that the last forced recovery has skipped.
    skipped: Range<u64>,
}

impl Retained {
    pub(crate) fn of(state: &stream::StreamState) -> Self {
        let skipped = state.skipped_from.map_or(0..0, |from| from..stream::generation_start(state.next_offset));
        Retained { offsets: state.first_offset..state.next_offset, skipped }
    }
}

/// Returns the offsets that a stream retains: from this node's replica, or else as other nodes have last reported them.
pub(crate) fn retained(broker: &Broker, statistics: Option<&Statistics>, stream: QueueId) -> Option<Retained> {
    let group = broker.read_metadata().queue_by_id(stream)?.group;
    match broker.local_stream_state(group, stream) {
        Some(state) => Some(Retained::of(&state)),
        None => statistics?.offsets_of_stream(stream).map(|offsets| Retained { offsets, skipped: 0..0 }),
    }
}

/// Returns the number of retained messages from the offset `next` on.
pub(crate) fn behind(retained: &Retained, next: u64) -> u64 {
    let rest = |offsets: &Range<u64>| offsets.end.saturating_sub(next.max(offsets.start));
    rest(&retained.offsets).saturating_sub(rest(&retained.skipped))
}

/// Returns RabbitMQ's field `offset` for a consumer whose next offset is `next`; null at the stream's first message.
pub(crate) fn last_offset(next: u64) -> Value {
    next.checked_sub(1).into()
}

/// Calls `look` with each consumer on this node whose lag is known. Takes time in the number of all consumers.
pub(crate) fn visit(broker: &Broker, statistics: &Statistics, mut look: impl FnMut(Reader<'_>)) {
    let lag_of = |stream: QueueId, next: Option<u64>| {
        let next = next?;
        Some(behind(&retained(broker, Some(statistics), stream)?, next))
    };
    for client in broker.clients() {
        for subscription in client.stream_consumers() {
            let stream = subscription.queue;
            let Some(lag) = lag_of(stream, subscription.next_offset()) else { continue };
            let name = subscription.properties.iter().find(|(key, _)| key == "name");
            let name = name.map(|(_, name)| String::from_utf8_lossy(name)).unwrap_or_default();
            look(Reader { client: &client, stream, channel: 0, id: subscription.id.to_string(), name, lag });
        }
        for channel in client.channels() {
            for consumer in channel.consumers.iter() {
                let Some(lag) = lag_of(consumer.queue, consumer.stream_offset()) else { continue };
                let (stream, id, name) = (consumer.queue, consumer.tag.to_string(), Cow::Borrowed(""));
                look(Reader { client: &client, stream, channel: channel.number, id, name, lag });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lag_counts_only_retained_messages_and_is_never_negative() {
        let whole = Retained { offsets: 10..15, skipped: 0..0 };
        assert_eq!([0, 10, 14, 15, u64::MAX].map(|next| behind(&whole, next)), [5, 5, 1, 0, 0]);
        let recovered = Retained { offsets: 10..102, skipped: 15..100 };
        assert_eq!([0, 15, 20, 101].map(|next| behind(&recovered, next)), [7, 2, 2, 1]);
    }
}
