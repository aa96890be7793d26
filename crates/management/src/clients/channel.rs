//! The fields of a channel, in RabbitMQ's words.

use broker_core::{
    listing::{Client, ConnectionState},
    statistics::Activity,
};
use replication::clock;
use serde_json::{Map, Value, json};
use types::Timestamp;

use super::{
    connection::{host, port},
    item::{Field, Item, OfChannel, OfConsumer, Site, garbage_collection, samples},
};
use crate::{
    list::ListQuery,
    statistics::{details, message_stats},
};

type Of = OfChannel;

/// What is shown of a channel.
pub(super) const FIELDS: &[Field<Of>] = &[
    ("name", |of, _| Some(format!("{} ({})", of.client.name(), of.channel.number).into())),
    ("number", |of, _| Some(of.channel.number.into())),
    ("vhost", |of, _| Some(of.client.vhost().to_string().into())),
    ("user", |of, _| Some(of.client.user().to_string().into())),
    ("node", |_, site| Some(site.node.into())),
    ("user_who_performed_action", |of, _| Some(of.client.user().to_string().into())),
    ("connection_details", |of, _| Some(connection_details(&of.client))),
    ("state", |of, _| Some(state(&of.client).into())),
    ("idle_since", |of, _| of.channel.idle_since().and_then(written).map(Value::from)),
    ("confirm", |of, _| Some(of.channel.confirm.into())),
    ("transactional", |of, _| Some(of.channel.transactional.into())),
    ("consumer_count", |of, _| Some(of.channel.consumers.len().into())),
    ("prefetch_count", |of, _| Some(of.channel.prefetch.into())),
    ("global_prefetch_count", |of, _| Some(of.channel.shared_prefetch.into())),
    ("messages_unacknowledged", |of, _| Some(of.channel.unacknowledged.into())),
    ("messages_unconfirmed", |of, _| Some(of.channel.unconfirmed.into())),
    ("messages_uncommitted", |of, _| Some(of.channel.uncommitted_publishes.into())),
    ("acks_uncommitted", |of, _| Some(of.channel.uncommitted_acks.into())),
    ("pending_raft_commands", |of, _| Some(of.channel.pending_batches.into())),
    ("message_stats", |of, site| done(of, site)),
    ("reductions", |_, _| Some(0.into())),
    ("reductions_details", |_, _| Some(json!({"rate": 0.0}))),
    ("garbage_collection", |_, _| Some(garbage_collection())),
];

/// What is shown of one channel alone, too. What it does with single exchanges and queues is not counted: `rates_mode`
/// is `basic`.
pub(super) const DETAILS: &[Field<Of>] = &[
    ("consumer_details", |of, site| Some(consumers(of, site))),
    ("publishes", |_, _| Some(json!([]))),
    ("deliveries", |_, _| Some(json!([]))),
];

fn connection_details(client: &Client) -> Value {
    json!({"name": client.name(), "peer_host": host(client, client.peer()), "peer_port": port(client, client.peer())})
}

/// A channel is either read or not: alarms are the connection's.
fn state(client: &Client) -> &'static str {
    if client.state(false) == ConnectionState::Flow { "flow" } else { "running" }
}

/// Returns what the client has done; nothing when it has done nothing.
fn done(of: &Of, site: &Site<'_>) -> Option<Value> {
    let now = of.channel.activity;
    if now.is_empty() {
        return None;
    }
    let (recent, seconds) = of.channel.recent();
    let mut stats = message_stats(&now, &now.since(&recent), whole(seconds));
    if let Some(range) = site.ranges.msg_rates.filter(|_| site.is_detailed) {
        let past = of.client.past_activity(of.channel.number);
        add_samples(&mut stats, &samples(range.times(clock::now().0 / 1000), &past));
    }
    Some(Value::Object(stats))
}

/// Adds what was done at times of the past.
fn add_samples(stats: &mut Map<String, Value>, past: &[(u64, Activity)]) {
    let past: Vec<_> = past.iter().map(|(time, done)| (*time, message_stats(done, done, 1))).collect();
    let details_of = |name: &String| name.strip_suffix("_details").map(str::to_owned);
    for (name, shown) in stats.iter_mut().filter_map(|(name, shown)| Some((details_of(name)?, shown))) {
        let samples: Vec<_> =
            past.iter().map(|(time, then)| (*time, then.get(&name).and_then(Value::as_u64).unwrap_or(0))).collect();
        *shown = details(shown["rate"].as_f64().unwrap_or_default(), Some(&samples));
    }
}

fn consumers(of: &Of, site: &Site<'_>) -> Value {
    let all = ListQuery::default();
    let (client, channel) = (&of.client, of.channel.number);
    let consumers = of.channel.consumers.iter().cloned();
    let shown = consumers
        .map(|consumer| Item::Consumer(OfConsumer { client: client.clone(), channel, consumer }).show(&all, site));
    shown.collect()
}

/// Writes a time as RabbitMQ does: in UTC, with milliseconds.
pub(crate) fn written(time: Timestamp) -> Option<String> {
    let form =
        time::macros::format_description!("[year]-[month]-[day]T[hour]:[minute]:[second].[subsecond digits:3]+00:00");
    let nanoseconds = i128::from(time.0) * 1_000_000;
    time::OffsetDateTime::from_unix_timestamp_nanos(nanoseconds).ok()?.format(form).ok()
}

/// Rounds a time to whole seconds, at least one.
#[expect(clippy::as_conversions, reason = "a time of some seconds, never negative")]
fn whole(seconds: f64) -> u64 {
    seconds.round().max(1.0) as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_written_as_rabbitmq_does() {
        assert_eq!(written(Timestamp(1_635_260_862_412)).unwrap(), "2021-10-26T15:07:42.412+00:00");
        assert_eq!(written(Timestamp(u64::MAX)), None);
        assert_eq!((whole(0.0), whole(5.2), whole(9.9)), (1, 5, 10));
    }
}
