//! Metrics of the node as a whole: as many lines, whatever the number of queues and clients.

use broker_core::{
    LoginProtocol,
    statistics::{Activity, ByProtocol, Count, MessageSizes, ProtocolTotals},
};
use replication::LogFigures;

use super::{
    family::{Family, Row},
    figures::{self, Node},
    tables::{BUILD, IDENTITY, MESSAGE_SIZES, clients, logs, messages, node, objects, streams},
    text::{Figure, Text, labels},
    wanted::MetricSelection,
};
use crate::app::App;

/// Writes which node and cluster the page is of, and what runs there.
pub(crate) fn write_identity(app: &App, text: &mut Text, endpoint: &str) {
    for (metric, labels) in [(IDENTITY, figures::identity(app, endpoint)), (BUILD, figures::build(app))] {
        text.begin("rabbitmq_", &metric);
        text.sample(&labels, Figure::Whole(1));
    }
}

/// Writes our own metrics of the node's resources and queues.
pub(crate) fn write_own(text: &mut Text, node: &Node) {
    node::OWN.write(text, "", &Row::only(node.clone()));
    let alarm = |resource, of| Row { labels: labels(&[("resource", resource)]), of };
    node::OWN_ALARMS.write(text, "", &[alarm("memory", node.is_low_on_memory), alarm("disk", node.is_low_on_disk)]);
}

/// Writes what RabbitMQ always has: numbers of things, and what happens to messages.
pub(crate) fn write_global(text: &mut Text, node: &Node) {
    node::ALWAYS.write(text, "rabbitmq_", &Row::only(node.clone()));
    let totals = &node.totals.protocols;
    messages::BY_PROTOCOL.write(text, "rabbitmq_", &by_protocol(totals));
    let rows: Vec<Row<Activity>> = protocols().flat_map(|protocol| by_type(protocol, &totals[protocol])).collect();
    messages::BY_TYPE.write(text, "rabbitmq_", &rows);
    text.begin("rabbitmq_", &MESSAGE_SIZES);
    for protocol in protocols() {
        write_sizes(text, label(protocol), &totals[protocol].sizes);
    }
}

/// Writes the wanted families that tell of the node, and those of its replicas.
pub(crate) fn write_node(text: &mut Text, prefix: &str, wanted: &MetricSelection, node: &Node) {
    let rows = Row::only(node.clone());
    for family in [&node::CHURN, &node::COARSE, &node::LIMITS, &node::DISK] {
        if wanted.has(family.name) {
            family.write(text, prefix, &rows);
        }
    }
    if wanted.has(node::LOGINS.name) {
        node::LOGINS.write(text, prefix, &by_protocol(&node.logins));
    }
    if wanted.has(logs::LOGS.name) {
        let groups = &node.logs;
        let row = |log: &LogFigures| {
            let system = if log.group.0 == 0 { "coordination" } else { "quorum_queues" };
            Row { labels: labels(&[("ra_system", system), ("group", &log.group.0.to_string())]), of: *log }
        };
        logs::LOGS.write(text, prefix, &groups.iter().map(row).collect::<Vec<_>>());
        let of_queues = groups.iter().filter(|log| log.group.0 != 0);
        let slowest = of_queues.clone().map(|log| log.latency).max();
        let slowest = slowest.map(|of| Row { labels: labels(&[("ra_system", "quorum_queues")]), of });
        logs::SLOWEST.write(text, prefix, slowest.as_slice());
        logs::OLD_NAMES.write(text, prefix, &of_queues.map(row).collect::<Vec<_>>());
    }
    let channels = [&clients::CHANNEL_EXCHANGES, &clients::CHANNEL_QUEUES, &clients::CHANNEL_ROUTED];
    write_activity(text, prefix, wanted, &channels, &node.totals.all);
}

/// Writes the sums of what other pages have for each object.
pub(crate) fn write_sums(text: &mut Text, node: &Node) {
    let (prefix, done) = ("rabbitmq_", &node.totals.all);
    if let Some(depth) = node.depth {
        for family in [&objects::QUEUE_DEPTHS, &objects::QUEUE_CONSUMERS, &objects::QUEUES] {
            family.write(text, prefix, &Row::only(depth));
        }
    }
    if let Some(lag) = node.largest_lag {
        streams::LARGEST_LAG.write(text, prefix, &Row::only(lag));
    }
    write_activity(text, prefix, &MetricSelection::default(), &[&objects::QUEUE_DELIVERIES, &objects::EXCHANGES], done);
    let bytes = (done.get(Count::ReceivedBytes), done.get(Count::SentBytes));
    clients::CONNECTION_BYTES.write(text, prefix, &Row::only(bytes));
    clients::CHANNEL_CONSUMERS.write(text, prefix, &Row::only(node.clients[2]));
}

/// Writes where the memory is.
pub(crate) fn write_memory(text: &mut Text, node: &Node) {
    node::MEMORY.write(text, "rabbitmq_", &Row::only(node.clone()));
}

fn write_activity(
    text: &mut Text,
    prefix: &str,
    wanted: &MetricSelection,
    families: &[&Family<Activity>],
    done: &Activity,
) {
    for family in families.iter().filter(|family| wanted.has(family.name)) {
        family.write(text, prefix, &Row::only(*done));
    }
}

/// Returns the protocols that carry messages.
fn protocols() -> impl Iterator<Item = LoginProtocol> {
    LoginProtocol::ALL.into_iter().filter(|protocol| *protocol != LoginProtocol::Http)
}

fn label(protocol: LoginProtocol) -> (&'static str, &'static str) {
    ("protocol", protocol.as_str())
}

fn by_protocol<T: Copy>(values: &ByProtocol<T>) -> Vec<Row<T>> {
    protocols().map(|protocol| Row { labels: labels(&[label(protocol)]), of: values[protocol] }).collect()
}

fn by_type(protocol: LoginProtocol, totals: &ProtocolTotals) -> Vec<Row<Activity>> {
    let row =
        |queue_type: &str, of: Activity| Row { labels: labels(&[label(protocol), ("queue_type", queue_type)]), of };
    if protocol == LoginProtocol::Stream {
        return vec![row("rabbit_stream_queue", totals.activity)];
    }
    vec![
        row("rabbit_classic_queue", totals.activity.since(&totals.quorum).since(&totals.streams)),
        row("rabbit_quorum_queue", totals.quorum),
        row("rabbit_stream_queue", totals.streams),
    ]
}

fn write_sizes(text: &mut Text, protocol: (&str, &str), sizes: &MessageSizes) {
    let bounds = MessageSizes::BOUNDS.iter().map(ToString::to_string).chain(["+Inf".to_owned()]);
    let mut below = 0;
    for (bound, count) in bounds.zip(sizes.counts()) {
        below += count;
        text.sample_of("_bucket", &labels(&[protocol, ("le", &bound)]), Figure::Whole(below));
    }
    text.sample_of("_sum", &labels(&[protocol]), Figure::Whole(sizes.bytes()));
    text.sample_of("_count", &labels(&[protocol]), Figure::Whole(below));
}

#[cfg(test)]
mod tests {
    use std::{env, fs, time::Duration};

    use broker_core::LoginProtocol::{Amqp, Amqp10, Mqtt, Stream};
    use telemetry::procfs::Process;
    use types::GroupId;

    use super::*;
    use crate::statistics::{depths::Depth, memory::QueueMemory, recorded::Recorded};

    /// What the page is to be. `WRITE_GOLDEN=1` takes the page of now as the right one.
    const GOLDEN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/prometheus/golden.txt");

    fn node() -> Node {
        let mut node = Node { clients: [3, 4, 5], queues: 6, uptime: Duration::from_millis(1500), ..Node::default() };
        let protocols = &mut node.totals.protocols;
        for (at, count) in Count::ALL.into_iter().enumerate() {
            node.totals.all.add(count, 100 + u64::try_from(at).unwrap());
            protocols[Amqp].activity.add(count, 100 + u64::try_from(at).unwrap());
            protocols[Amqp].quorum.add(count, 40);
            protocols[Amqp].streams.add(count, 4);
            protocols[Stream].activity.add(count, 9);
            protocols[Amqp10].activity.add(count, 30);
            protocols[Amqp10].quorum.add(count, 20);
            protocols[Amqp10].streams.add(count, 3);
        }
        [10, 2000].into_iter().for_each(|size| protocols[Amqp].sizes.add(size));
        (protocols[Amqp].publishers, protocols[Amqp].consumers) = (2, 5);
        (protocols[Stream].publishers, protocols[Stream].consumers) = (9, 9);
        protocols[Mqtt].consumers = 7;
        (node.logins[Amqp].succeeded, node.logins[Stream].failed) = (5, 1);
        node.queue_memory = Some(QueueMemory { transient: 10, replicated: 20, streams: 30 });
        node.totals.churn.connections_created = 7;
        node.totals.churn.queues_deleted = 8;
        node.depth = Some(Depth {
            ready: 11,
            ready_bytes: 110,
            unacked: 1,
            unacked_bytes: 9,
            total: 12,
            total_bytes: 119,
            in_streams: 4,
            in_streams_bytes: 40,
            ..Depth::default()
        });
        (node.memory_used, node.memory_limit, node.disk_free, node.disk_free_limit) =
            (Some(1000), Some(4000), None, 50);
        node.disk_alarm_below = 80;
        (node.is_low_on_disk, node.is_blocked) = (true, true);
        node.process = Process { open_files: Some(12), mapped_files: Some(300), ..Process::default() };
        node.recorded = Recorded { cache_bytes: Some(40), memtable_bytes: Some(200), ..Recorded::default() };
        for group in [0, 2] {
            let mut log = LogFigures::default();
            (log.group, log.term, log.applied, log.latency) = (GroupId(group), 3, 70, Duration::from_micros(800));
            node.logs.push(log);
        }
        node
    }

    #[test]
    fn the_page_has_each_figure_where_dashboards_look_for_it() {
        let (node, mut text) = (node(), Text::default());
        write_own(&mut text, &node);
        write_global(&mut text, &node);
        write_node(&mut text, "rabbitmq_", &MetricSelection::default(), &node);
        write_sums(&mut text, &node);
        write_memory(&mut text, &node);
        let page = text.finish();
        if env::var_os("WRITE_GOLDEN").is_some() {
            fs::write(GOLDEN, &page).unwrap();
        }
        let golden = fs::read_to_string(GOLDEN).unwrap();
        let first = page.lines().zip(golden.lines()).find(|(now, before)| now != before);
        assert_eq!(first, None, "now, and before");
        assert_eq!(page.len(), golden.len());
    }
}
