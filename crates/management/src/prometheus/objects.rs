//! Metrics of single queues, exchanges, connections and channels: as many as there are, so they are written in pieces.

use std::collections::BTreeMap;

use broker_core::{
    listing::{Channel, Connection},
    statistics::Activity,
};
use metadata::{Machine, Queue};
use types::{GroupId, QueueId, ShortStr};

use super::{
    family::Row,
    figures::{self, wide},
    tables::{clients, objects, streams},
    text::{Text, labels},
    wanted::MetricSelection,
};
use crate::{
    app::App,
    statistics::{EMPTY_QUEUE_BYTES, Levels, depths::Depth, lag},
    view::LostMajorityView,
};

/// Names of so many queues are looked up at once. Meanwhile nobody can declare anything.
const LOOKED_UP_AT_ONCE: usize = 500;

/// The families that tell of connections and channels.
pub(crate) const OF_CLIENTS: [&str; 3] = ["connection_coarse_metrics", "connection_metrics", "channel_metrics"];

/// The families that tell how full queues are.
const OF_DEPTHS: [&str; 3] = ["queue_coarse_metrics", "queue_consumer_count", "queue_metrics"];

/// Writes the metrics of all objects that are wanted. `connections` are those of the node.
pub(crate) fn write(app: &App, text: &mut Text, prefix: &str, wanted: &MetricSelection, connections: Vec<Connection>) {
    if wanted.has_any(&OF_DEPTHS) {
        write_queues(app, text, prefix, wanted);
    }
    if wanted.has(objects::QUEUE_FATES.name) && !app.statistics.is_starting() {
        write_fates(app, text, prefix, wanted);
    }
    if wanted.has_any(&["queue_delivery_metrics", "exchange_metrics"]) {
        write_activity(app, text, prefix, wanted);
    }
    if wanted.has_any(&[streams::LARGEST_LAG.name, streams::LAG.name]) {
        write_lag(app, text, prefix, wanted);
    }
    if wanted.has_any(&OF_CLIENTS) {
        write_clients(text, prefix, wanted, connections);
    }
}

/// Writes what only `/metrics/detailed` has: what is the same on all nodes.
pub(crate) fn write_cluster(app: &App, text: &mut Text, wanted: &MetricSelection) {
    for family in &objects::CLUSTER {
        if wanted.has(family.name) {
            let lost = app.view.lost_majority();
            let rows = cluster_rows(&app.broker.read_metadata(), family.name, wanted, lost.as_ref());
            family.write(text, "rabbitmq_", &rows);
        }
    }
}

fn write_queues(app: &App, text: &mut Text, prefix: &str, wanted: &MetricSelection) {
    let led = figures::led(&*app.view);
    let mut found: Vec<(GroupId, QueueId, Depth)> = Vec::new();
    app.view.visit_queues(&mut |group, queue, stats| found.push((group, queue, Depth::of(group, stats))));
    let (mut depths, mut samples, mut infos) = (Vec::new(), Vec::new(), Vec::new());
    let is_starting = app.statistics.is_starting();
    for some in found.chunks(LOOKED_UP_AT_ONCE) {
        let machine = app.broker.read_metadata();
        for (group, queue, depth) in some {
            let Some(queue) = named(&machine, *queue, wanted) else { continue };
            // A lagging replica may still have a queue that has moved.
            if !queue.is_local() && queue.group != *group {
                continue;
            }
            let is_led = led.contains(group);
            infos.push(Row { labels: info_labels(queue, is_led), of: () });
            if !is_led || is_starting {
                continue;
            }
            depths.push(Row { labels: queue_labels(queue), of: *depth });
            if wanted.has(objects::QUEUE_SAMPLES.name) {
                samples.push(Row { labels: queue_labels(queue), of: sample(app, queue, depth) });
            }
        }
    }
    drop(found);
    if wanted.has("queue_coarse_metrics") {
        objects::QUEUE_DEPTHS.write(text, prefix, &depths);
    }
    if wanted.has_any(&["queue_consumer_count", "queue_metrics"]) {
        objects::QUEUE_CONSUMERS.write(text, prefix, &depths);
    }
    if wanted.has("queue_metrics") {
        objects::QUEUES.write(text, prefix, &depths);
        objects::QUEUE_SAMPLES.write(text, prefix, &samples);
    }
    objects::QUEUE_INFO.write(text, prefix, &infos);
}

fn write_fates(app: &App, text: &mut Text, prefix: &str, wanted: &MetricSelection) {
    let (led, mut found) = (figures::led(&*app.view), Vec::new());
    app.view.visit_queues(&mut |group, queue, stats| {
        let fates = Levels::from(stats).fates().filter(|_| led.contains(&group));
        found.extend(fates.map(|fates| (group, queue, fates)));
    });
    let (mut rows, mut discards) = (Vec::new(), Vec::new());
    for some in found.chunks(LOOKED_UP_AT_ONCE) {
        let machine = app.broker.read_metadata();
        for (group, queue, fates) in some {
            let Some(queue) = named(&machine, *queue, wanted) else { continue };
            if queue.is_stream() || queue.is_state() || (!queue.is_local() && queue.group != *group) {
                continue;
            }
            let of_queue = queue_labels(queue);
            for (reason, count) in fates.discarded.by_reason() {
                discards.push(Row { labels: format!("{of_queue},{}", labels(&[("reason", reason)])), of: count });
            }
            rows.push(Row { labels: of_queue, of: *fates });
        }
    }
    objects::QUEUE_FATES.write(text, prefix, &rows);
    objects::QUEUE_DISCARDS.write(text, prefix, &discards);
}

fn sample(app: &App, queue: &Queue, depth: &Depth) -> objects::QueueSample {
    let levels = app.statistics.known_levels(queue.group, queue.id);
    let waiting = if queue.is_stream() { 0 } else { depth.ready };
    let consumers = u32::try_from(depth.consumers).unwrap_or(u32::MAX);
    objects::QueueSample {
        delayed: levels.map(|levels| levels.delayed),
        head_timestamp: levels.and_then(|levels| levels.head_timestamp).filter(|_| depth.ready + depth.unacked > 0),
        head_age: levels.and_then(|levels| levels.head_age()).filter(|_| depth.ready + depth.unacked > 0),
        utilisation: app.statistics.utilisation_of_queue(queue.id, consumers, waiting),
        memory: levels.map(|levels| levels.memory.max(EMPTY_QUEUE_BYTES)),
    }
}

fn write_activity(app: &App, text: &mut Text, prefix: &str, wanted: &MetricSelection) {
    let report = app.broker.activity();
    if wanted.has("queue_delivery_metrics") {
        let (found, mut rows): (Vec<(QueueId, Activity)>, _) = (report.queues.into_iter().collect(), Vec::new());
        for some in found.chunks(LOOKED_UP_AT_ONCE) {
            let machine = app.broker.read_metadata();
            let row = |(queue, done): &(QueueId, Activity)| {
                Some(Row { labels: queue_labels(named(&machine, *queue, wanted)?), of: *done })
            };
            rows.extend(some.iter().filter_map(row));
        }
        objects::QUEUE_DELIVERIES.write(text, prefix, &rows);
    }
    if wanted.has("exchange_metrics") {
        let exchanges = report.exchanges.into_iter().filter(|((vhost, _), _)| wanted.has_vhost(vhost.as_bytes()));
        let row = |((vhost, name), of): ((ShortStr, ShortStr), Activity)| Row {
            labels: labels(&[("vhost", &vhost.to_string_lossy()), ("exchange", &name.to_string_lossy())]),
            of,
        };
        objects::EXCHANGES.write(text, prefix, &exchanges.map(row).collect::<Vec<_>>());
    }
}

fn write_lag(app: &App, text: &mut Text, prefix: &str, wanted: &MetricSelection) {
    let (mut largest, mut each) = (BTreeMap::<String, u64>::new(), Vec::new());
    lag::visit(&app.broker, &app.statistics, |consumer| {
        let Some(stream) = named(&app.broker.read_metadata(), consumer.stream, wanted).map(queue_labels) else {
            return;
        };
        let (connection, channel) = (consumer.client.name(), consumer.channel.to_string());
        let own = [
            ("connection", &*connection),
            ("channel", &*channel),
            ("consumer", &*consumer.id),
            ("name", &*consumer.name),
        ];
        each.push(Row { labels: format!("{stream},{}", labels(&own)), of: consumer.lag });
        let most = largest.entry(stream).or_default();
        *most = consumer.lag.max(*most);
    });
    if wanted.has(streams::LARGEST_LAG.name) {
        let rows: Vec<_> = largest.into_iter().map(|(labels, of)| Row { labels, of }).collect();
        streams::LARGEST_LAG.write(text, prefix, &rows);
    }
    if wanted.has(streams::LAG.name) {
        streams::LAG.write(text, "", &each);
    }
}

fn write_clients(text: &mut Text, prefix: &str, wanted: &MetricSelection, connections: Vec<Connection>) {
    let connections = connections.into_iter().filter(|connection| wanted.has_vhost(connection.vhost.as_bytes()));
    let row = |of: Connection| Row { labels: labels(&[("connection", &of.name)]), of };
    let connections: Vec<Row<Connection>> = connections.map(row).collect();
    if wanted.has("connection_coarse_metrics") {
        let bytes = |row: &Row<Connection>| (row.of.received_bytes, row.of.sent_bytes);
        let rows = connections.iter().map(|row| Row { labels: row.labels.clone(), of: bytes(row) });
        clients::CONNECTION_BYTES.write(text, prefix, &rows.collect::<Vec<_>>());
    }
    if wanted.has("connection_metrics") {
        clients::CONNECTIONS.write(text, prefix, &connections);
    }
    if wanted.has("channel_metrics") {
        let row = |connection: &Connection, channel: Channel| Row {
            labels: labels(&[("connection", &connection.name), ("channel", &channel.number.to_string())]),
            of: channel,
        };
        let all = connections.iter().flat_map(|Row { of, .. }| of.channels.iter().cloned().map(move |c| row(of, c)));
        let channels: Vec<Row<Channel>> = all.collect();
        let consumers = channels.iter().map(|row| Row { labels: row.labels.clone(), of: wide(row.of.consumers.len()) });
        clients::CHANNEL_CONSUMERS.write(text, prefix, &consumers.collect::<Vec<_>>());
        clients::CHANNELS.write(text, prefix, &channels);
    }
}

/// The queue of that id, if clients can name it and it is wanted.
fn named<'a>(machine: &'a Machine, queue: QueueId, wanted: &MetricSelection) -> Option<&'a Queue> {
    let queue = machine.queue_by_id(queue).filter(|queue| !queue.is_history)?;
    wanted.has_queue(queue).then_some(queue)
}

fn queue_labels(queue: &Queue) -> String {
    labels(&[("vhost", &queue.vhost.to_string_lossy()), ("queue", &queue.name.to_string_lossy())])
}

fn info_labels(queue: &Queue, is_led: bool) -> String {
    let queue_type = format!("rabbit_{}_queue", queue.type_name());
    let membership = if is_led { "leader" } else { "follower" };
    format!("{},{}", queue_labels(queue), labels(&[("queue_type", &queue_type), ("membership", membership)]))
}

fn cluster_rows(
    machine: &Machine,
    family: &str,
    wanted: &MetricSelection,
    lost: Option<&LostMajorityView>,
) -> Vec<Row<u64>> {
    let mut rows = Vec::new();
    let unavailable = lost.map(|lost| lost.vhosts(machine)).unwrap_or_default();
    for vhost in machine.vhosts().filter(|vhost| wanted.has_vhost(vhost.name.as_bytes())) {
        let name = vhost.name.to_string_lossy();
        if family == "vhost_status" {
            rows.push(Row { labels: labels(&[("vhost", &name)]), of: u64::from(!unavailable.contains(&vhost.name)) });
            continue;
        }
        let mut bindings: BTreeMap<&ShortStr, u64> = BTreeMap::new();
        if family == "exchange_bindings" {
            machine
                .bindings(vhost.name.as_bytes())
                .for_each(|binding| *bindings.entry(binding.source).or_default() += 1);
        }
        for exchange in machine.exchanges(vhost.name.as_bytes()) {
            let bound = bindings.get(&exchange.name).copied().unwrap_or(0);
            let count = if family == "exchange_bindings" { bound } else { 1 };
            let exchange_name = exchange.name.to_string_lossy();
            let pairs =
                [("vhost", name.as_str()), ("exchange", exchange_name.as_str()), ("type", exchange.kind.as_str())];
            rows.push(Row { labels: labels(&pairs), of: count });
        }
    }
    rows
}
