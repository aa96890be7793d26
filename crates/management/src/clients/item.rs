//! One connection, channel or consumer, and the fields that are shown of it. Each field is made by a function of its
//! own, so that a list can be ordered by one without making the others.

use std::sync::Arc;

use broker_core::{
    Broker,
    listing::{Client, LiveChannel, LiveConsumer, LivePublisher, LiveSubscription},
};
use serde_json::{Map, Value, json};
use types::{QueueId, Timestamp};

use super::{channel, connection, consumer, places::Place, stream};
use crate::view::question::Id;
use crate::{
    json::merge,
    list::{ListQuery, SortKey},
    statistics::{Ranges, Statistics, lag},
};

/// A field's name, and what makes it; `None`: the thing has no such field now.
pub(super) type Field<T> = (&'static str, fn(&T, &Site<'_>) -> Option<Value>);

/// How long after a full five seconds the figures of that time may be taken. Unit: milliseconds.
const MOMENT_MS: u64 = 2500;

/// Longest text by which something is ordered. Unit: characters.
const KEY_MAX: usize = 256;

/// The node that shows its clients.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Site<'a> {
    pub(crate) node: &'a str,
    pub(crate) broker: &'a Broker,
    /// For the ends of streams of which the node has no replica.
    pub(crate) statistics: Option<&'a Statistics>,
    pub(crate) is_alarmed: bool,
    /// Whether only names are shown.
    pub(crate) is_brief: bool,
    /// Whether it shows one thing alone, with all that is known of it.
    pub(crate) is_detailed: bool,
    /// Set if a connection is shown as its user and its AMQP 1.0 sessions.
    pub(crate) has_sessions: bool,
    /// The samples of the past that are shown of one thing.
    pub(crate) ranges: Ranges,
}

impl Site<'_> {
    /// Returns the lag of a consumer whose next offset is `next`.
    pub(super) fn lag(&self, stream: QueueId, next: u64) -> Option<u64> {
        Some(lag::behind(&lag::retained(self.broker, self.statistics, stream)?, next))
    }
}

/// A connection, channel or consumer, or a publisher or subscription of the stream protocol.
#[derive(Clone, Debug)]
pub(super) enum Item {
    Connection(Arc<Client>),
    Channel(OfChannel),
    Consumer(OfConsumer),
    Publisher(OfPublisher),
    Subscription(OfSubscription),
}

#[derive(Clone, Debug)]
pub(super) struct OfPublisher {
    pub(super) client: Arc<Client>,
    pub(super) publisher: Arc<LivePublisher>,
}

#[derive(Clone, Debug)]
pub(super) struct OfSubscription {
    pub(super) client: Arc<Client>,
    pub(super) subscription: Arc<LiveSubscription>,
}

#[derive(Clone, Debug)]
pub(super) struct OfChannel {
    pub(super) client: Arc<Client>,
    pub(super) channel: LiveChannel,
}

#[derive(Clone, Debug)]
pub(super) struct OfConsumer {
    pub(super) client: Arc<Client>,
    pub(super) channel: u16,
    pub(super) consumer: LiveConsumer,
}

impl Item {
    /// Returns what the thing is known by on its node.
    pub(super) fn id(&self) -> Id {
        match self {
            Item::Connection(client) => (client.serial(), 0, 0),
            Item::Channel(OfChannel { client, channel }) => (client.serial(), channel.number, 0),
            Item::Consumer(OfConsumer { client, channel, consumer }) => {
                (client.serial(), *channel, consumer.key.number)
            }
            Item::Publisher(OfPublisher { client, publisher }) => (client.serial(), 0, publisher.id),
            Item::Subscription(OfSubscription { client, subscription }) => (client.serial(), 0, subscription.id),
        }
    }

    /// Returns its name; a consumer has its tag, and a publisher or subscription that of its stream.
    pub(super) fn name(&self) -> String {
        match self {
            Item::Connection(client) => client.name(),
            Item::Channel(OfChannel { client, channel }) => format!("{} ({})", client.name(), channel.number),
            Item::Consumer(OfConsumer { consumer, .. }) => consumer.tag.to_string(),
            Item::Publisher(OfPublisher { publisher, .. }) => publisher.stream.to_string(),
            Item::Subscription(OfSubscription { subscription, .. }) => subscription.stream.to_string(),
        }
    }

    /// Returns where it stands in a list.
    pub(super) fn place(&self, name: String, query: &ListQuery, site: &Site<'_>) -> Place {
        let vhost = match self {
            Item::Connection(client)
            | Item::Channel(OfChannel { client, .. })
            | Item::Consumer(OfConsumer { client, .. })
            | Item::Publisher(OfPublisher { client, .. })
            | Item::Subscription(OfSubscription { client, .. }) => client.vhost().to_string(),
        };
        let asked = query.sort.as_deref().and_then(|path| path.split_first()).map(|(field, inner)| {
            match self.field(field, site).map_or(SortKey::Number(0.0), |value| SortKey::of(&value, inner)) {
                SortKey::Text(text) if text.len() > KEY_MAX => SortKey::Text(text.chars().take(KEY_MAX).collect()),
                key => key,
            }
        });
        Place(asked, vhost, name, self.id())
    }

    /// Returns the fields that are asked for.
    pub(super) fn show(&self, query: &ListQuery, site: &Site<'_>) -> Value {
        match self {
            Item::Connection(client) if site.has_sessions => show(connection::SESSIONS, client, query, site),
            Item::Connection(client) if site.is_brief => show(connection::BRIEF, client, query, site),
            Item::Connection(client) => show(connection::FIELDS, client, query, site),
            Item::Channel(channel) if site.is_detailed => {
                let mut shown = show(channel::FIELDS, channel, query, site);
                merge(&mut shown, show(channel::DETAILS, channel, query, site));
                shown
            }
            Item::Channel(channel) => show(channel::FIELDS, channel, query, site),
            Item::Consumer(consumer) => show(consumer::FIELDS, consumer, query, site),
            Item::Publisher(publisher) => show(stream::PUBLISHER, publisher, query, site),
            Item::Subscription(subscription) => show(stream::SUBSCRIPTION, subscription, query, site),
        }
    }

    fn field(&self, name: &str, site: &Site<'_>) -> Option<Value> {
        match self {
            Item::Connection(client) => field(connection::FIELDS, name, client, site),
            Item::Channel(channel) => field(channel::FIELDS, name, channel, site),
            Item::Consumer(consumer) => field(consumer::FIELDS, name, consumer, site),
            Item::Publisher(publisher) => field(stream::PUBLISHER, name, publisher, site),
            Item::Subscription(subscription) => field(stream::SUBSCRIPTION, name, subscription, site),
        }
    }
}

fn field<T>(fields: &[Field<T>], name: &str, of: &T, site: &Site<'_>) -> Option<Value> {
    fields.iter().find(|(field, _)| *field == name).and_then(|(_, make)| make(of, site))
}

fn show<T>(fields: &[Field<T>], of: &T, query: &ListQuery, site: &Site<'_>) -> Value {
    // Of one thing alone the caller may only see some: that is found out first.
    let columns = query.columns.as_ref().filter(|_| !site.is_detailed);
    let wanted = fields.iter().filter(|(name, _)| columns.is_none_or(|columns| columns.have(name)));
    let shown = wanted.filter_map(|(name, make)| Some(((*name).to_owned(), make(of, site)?)));
    Value::Object(shown.collect::<Map<_, _>>())
}

/// Returns the samples at these times (in seconds), newest first, with the times in milliseconds. What was measured a
/// moment after a time counts for it.
pub(super) fn samples<T: Copy>(times: impl Iterator<Item = u64>, past: &[(Timestamp, T)]) -> Vec<(u64, T)> {
    let at = |time: u64| past.iter().rev().find(|(then, _)| then.0 < time * 1000 + MOMENT_MS);
    times.map_while(|time| at(time).map(|(_, value)| (time * 1000, *value))).collect()
}

/// What Erlang tells of the memory of its processes. Here nothing is collected.
pub(super) fn garbage_collection() -> Value {
    json!({"fullsweep_after": 0, "max_heap_size": 0, "min_bin_vheap_size": 0, "min_heap_size": 0, "minor_gcs": 0})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn samples_are_what_was_measured_last() {
        let past = [(Timestamp(5010), 1), (Timestamp(10_020), 2), (Timestamp(20_030), 4)];
        assert_eq!(samples([20, 15, 10, 5, 0].into_iter(), &past), [(20_000, 4), (15_000, 2), (10_000, 2), (5000, 1)]);
    }
}
