//! The metrics that are made when somebody asks for them, with RabbitMQ's names and our own.

pub(crate) mod clients;
pub(crate) mod limits;
pub(crate) mod logs;
pub(crate) mod messages;
pub(crate) mod mqtt;
pub(crate) mod node;
pub(crate) mod objects;
pub(crate) mod streams;

use metrics::Unit;
use telemetry::metrics::Metric;

/// How large published messages are.
pub(crate) const MESSAGE_SIZES: Metric =
    Metric::histogram("rabbitmq_message_size_bytes", Unit::Bytes, "Body size of published messages").by(&["protocol"]);

/// Which node and cluster the page is of. Dashboards join it to all other metrics.
pub(crate) const IDENTITY: Metric =
    Metric::gauge("rabbitmq_identity_info", Unit::Count, "Always 1; the labels identify the node and cluster").by(&[
        "rabbitmq_node",
        "rabbitmq_cluster",
        "rabbitmq_cluster_permanent_id",
        "rabbitmq_endpoint",
    ]);

/// What runs there.
pub(crate) const BUILD: Metric =
    Metric::gauge("rabbitmq_build_info", Unit::Count, "Always 1; the labels give the versions").by(&[
        "rabbitmq_version",
        "product_name",
        "product_version",
        "prometheus_plugin_version",
        "prometheus_client_version",
    ]);

/// Returns all metrics of this folder under their headings, for the reference.
pub fn all() -> Vec<(&'static str, Vec<Metric>)> {
    let always = [IDENTITY, BUILD].into_iter().chain(node::ALWAYS.metrics());
    let node = [&node::CHURN, &node::COARSE, &node::LIMITS, &node::DISK];
    let node = node.into_iter().flat_map(|family| family.metrics()).chain(node::LOGINS.metrics());
    let global = messages::BY_PROTOCOL.metrics().chain(messages::BY_TYPE.metrics()).chain([MESSAGE_SIZES]);
    let deliveries = [&objects::QUEUE_DELIVERIES, &objects::EXCHANGES];
    let channels = [&clients::CHANNEL_EXCHANGES, &clients::CHANNEL_QUEUES, &clients::CHANNEL_ROUTED];
    let queues = [&objects::QUEUE_DEPTHS, &objects::QUEUE_CONSUMERS, &objects::QUEUES];
    let clients = clients::CONNECTION_BYTES.metrics().chain(clients::CONNECTIONS.metrics());
    let objects = queues.into_iter().flat_map(|family| family.metrics()).chain(objects::QUEUE_SAMPLES.metrics());
    let objects = objects.chain(objects::QUEUE_FATES.metrics()).chain(objects::QUEUE_DISCARDS.metrics());
    let objects = objects.chain(objects::QUEUE_INFO.metrics()).chain(deliveries.into_iter().flat_map(|f| f.metrics()));
    vec![
        ("Node resources and queues", node::OWN.metrics().chain(node::OWN_ALARMS.metrics()).collect()),
        ("Limits and quotas", limits::LIMITS.metrics().collect()),
        ("MQTT", mqtt::MQTT.metrics().collect()),
        ("Consumers of streams", streams::LARGEST_LAG.metrics().chain(streams::LAG.metrics()).collect()),
        ("RabbitMQ metrics: node", always.chain(node).collect()),
        ("RabbitMQ metrics: messages", global.collect()),
        ("RabbitMQ metrics: queues and exchanges", objects.collect()),
        (
            "RabbitMQ metrics: connections and channels",
            clients
                .chain(clients::CHANNEL_CONSUMERS.metrics())
                .chain(clients::CHANNELS.metrics())
                .chain(channels.into_iter().flat_map(|family| family.metrics()))
                .collect(),
        ),
        (
            "RabbitMQ metrics: Raft",
            logs::LOGS.metrics().chain(logs::SLOWEST.metrics()).chain(logs::OLD_NAMES.metrics()).collect(),
        ),
        ("RabbitMQ metrics: only in /metrics/detailed", objects::CLUSTER.iter().flat_map(|f| f.metrics()).collect()),
        ("RabbitMQ metrics: only in /metrics/memory-breakdown", node::MEMORY.metrics().collect()),
    ]
}
