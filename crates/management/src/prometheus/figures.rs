//! The figures of the node as a whole, gathered from its parts in a time that does not depend on how much there is.

use std::{collections::BTreeSet, time::Duration};

use broker_core::{
    Broker, LoginCounts,
    statistics::{ByProtocol, Totals},
};
use metadata::Machine;
use replication::LogFigures;
use serde_json::Value;
use telemetry::procfs::Process;
use types::{GroupId, NodeId};

use super::text::labels;
use crate::{
    app::App,
    statistics::{
        depths::{self, Depth},
        memory::QueueMemory,
        recorded::Recorded,
    },
    view::NodeAccess,
};

/// The figures of the node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Node {
    /// Connections, channels and consumers.
    pub(crate) clients: [u64; 3],
    /// Queues that the node leads.
    pub(crate) queues: u64,
    /// What is in them; `None` until it was counted for the first time.
    pub(crate) depth: Option<Depth>,
    /// The memory of its replicas; `None` until it was measured for the first time.
    pub(crate) queue_memory: Option<QueueMemory>,
    /// The largest lag of its consumers of streams; `None` until it was measured for the first time.
    pub(crate) largest_lag: Option<u64>,
    /// Members of the cluster that the node cannot reach.
    pub(crate) unreachable: u64,
    pub(crate) totals: Totals,
    pub(crate) logins: ByProtocol<LoginCounts>,
    pub(crate) process: Process,
    pub(crate) recorded: Recorded,
    pub(crate) uptime: Duration,
    pub(crate) memory_used: Option<u64>,
    pub(crate) memory_limit: Option<u64>,
    pub(crate) disk_free: Option<u64>,
    pub(crate) disk_free_limit: u64,
    pub(crate) disk_alarm_below: u64,
    pub(crate) is_low_on_memory: bool,
    pub(crate) is_low_on_disk: bool,
    /// Whether any node is low on something.
    pub(crate) is_blocked: bool,
    /// How far the logs of its replicas are.
    pub(crate) logs: Vec<LogFigures>,
}

impl Node {
    /// Gathers the figures; `recorded` is the recorder's page.
    pub(crate) fn gather(app: &App, recorded: &str) -> Self {
        let App { view, broker, statistics, .. } = app;
        let led = led(&**view);
        let process = view.process();
        let (own, alarms) = (view.cluster().node, view.standing_alarms());
        let is_low_on = |what: &str| alarms.iter().any(|alarm| alarm.node == own && alarm.resource == what);
        Node {
            clients: broker.client_counts(),
            queues: queues(broker, &led),
            depth: statistics.depths(&led),
            queue_memory: statistics.queue_memory(),
            largest_lag: statistics.largest_lag(),
            unreachable: wide(view.cluster().nodes.iter().filter(|node| !node.live).count()),
            totals: broker.totals(),
            logins: broker.login_counts_by_protocol(),
            process: Process::read(),
            recorded: Recorded::read(recorded),
            uptime: Duration::from_millis(process.uptime_ms),
            memory_used: process.memory_used,
            memory_limit: process.memory_limit,
            disk_free: process.disk_free,
            disk_free_limit: process.disk_free_limit,
            disk_alarm_below: process.disk_alarm_below,
            is_low_on_memory: is_low_on("memory"),
            is_low_on_disk: is_low_on("disk"),
            is_blocked: !alarms.is_empty(),
            logs: view.log_figures(),
        }
    }
}

/// Returns the groups that the node leads, its own memory included.
pub(crate) fn led(view: &dyn NodeAccess) -> BTreeSet<GroupId> {
    let cluster = view.cluster();
    let own = cluster.nodes.iter().find(|node| node.name == cluster.node);
    let groups = own.into_iter().flat_map(|node| node.leads.iter().copied().map(GroupId));
    groups.chain([GroupId::local(NodeId(view.node_id()))]).collect()
}

/// The number of queues in these groups that clients can name.
fn queues(broker: &Broker, groups: &BTreeSet<GroupId>) -> u64 {
    let machine = broker.read_metadata();
    let all: usize = groups.iter().map(|group| machine.queue_count_in_group(*group)).sum();
    let is_there = |queue: &types::QueueId| machine.queue_by_id(*queue).is_some_and(|q| groups.contains(&q.group));
    wide(all.saturating_sub(depths::hidden(&machine).filter(is_there).count()))
}

/// Returns the labels that tell which node and cluster a page is of.
pub(crate) fn identity(app: &App, endpoint: &str) -> String {
    let (node, id) = (app.view.cluster().node, app.view.cluster_id());
    let configured = app.view.product().cluster;
    let set = app.broker.read_metadata().global_parameter(Machine::CLUSTER_NAME.as_bytes()).map(str::to_owned);
    let set = set.and_then(|json| serde_json::from_str(&json).ok());
    let cluster = if let Some(Value::String(name)) = set { name } else { configured };
    labels(&[
        ("rabbitmq_node", &node),
        ("rabbitmq_cluster", &cluster),
        ("rabbitmq_cluster_permanent_id", &id),
        ("rabbitmq_endpoint", endpoint),
    ])
}

/// Returns the labels that tell what runs.
pub(crate) fn build(app: &App) -> String {
    let product = app.view.product();
    let own = env!("CARGO_PKG_VERSION");
    labels(&[
        ("rabbitmq_version", app.statistics.rabbitmq_version()),
        ("product_name", &product.name),
        ("product_version", &product.version),
        ("prometheus_plugin_version", own),
        ("prometheus_client_version", own),
    ])
}

/// Returns a size as a number that counts.
pub(crate) fn wide(size: usize) -> u64 {
    u64::try_from(size).unwrap_or(u64::MAX)
}
