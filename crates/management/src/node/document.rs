//! The node's figures of itself, in the form of RabbitMQ's `/api/nodes`.

use std::net::SocketAddr;

use api_documents::{Listener, NodeReport};
use metadata::{ExchangeKind, MemberState};
use replication::{AlarmKind, OwnState};
use serde_json::{Value, json};
use telemetry::procfs::Process;

use super::Node;
use crate::{
    json::merge,
    view::{LocalProcess, ProcessView, Topology},
};

/// How many tasks there may be. There is no limit but memory; RabbitMQ's default stands here, since tools divide by it.
const TASKS_MAX: u64 = 1_048_576;

/// RabbitMQ's plugins that count as enabled if the node serves one of their protocols.
const LISTENING_PLUGINS: &[(&str, &[&str])] = &[
    ("rabbitmq_mqtt", &["mqtt", "mqtt/ssl"]),
    ("rabbitmq_stomp", &["stomp", "stomp/ssl"]),
    ("rabbitmq_stream", &["stream", "stream/ssl"]),
    ("rabbitmq_stream_management", &["stream", "stream/ssl"]),
    ("rabbitmq_web_mqtt", &["http/web-mqtt", "https/web-mqtt"]),
    ("rabbitmq_web_stomp", &["http/web-stomp", "https/web-stomp"]),
];

impl Node {
    /// Returns the fields that can be read at any time. [`Statistics`](crate::Statistics) adds those that are sampled.
    pub(super) fn figures(&self) -> Value {
        let (process, cluster) = (self.process(), self.cluster());
        let own = self.replication.node();
        let stands = |kind| self.replication.alarms().contains(&(own, kind));
        let (state, data_format) = (self.replication.own_state(), (self.data_format)());
        let report = NodeReport {
            os_pid: process.pid.to_string(),
            uptime: Some(process.uptime_ms),
            data_format,
            data_dir: process.data_dir.clone(),
            mem_used: process.memory_used,
            mem_limit: process.memory_limit,
            mem_alarm: stands(AlarmKind::Memory),
            disk_free: process.disk_free,
            disk_free_limit: Some(process.disk_alarm_below),
            disk_free_alarm: stands(AlarmKind::Disk),
            unreachable_nodes: cluster.nodes.iter().filter(|node| !node.live).map(|node| node.name.clone()).collect(),
            product_version: self.product.version.clone(),
            quorate_version: self.product.build_version.to_owned(),
            quorate_commit: self.product.build_commit.map(str::to_owned),
            listeners: own_listeners(&cluster.node, &process),
        };
        let mut document = json!({
            "name": cluster.node, "type": "disc", "running": true,
            "being_drained": state == OwnState::Member(MemberState::Draining),
            "db_dir": process.data_dir, "config_files": [], "log_files": ["stderr"],
            "mem_calculation_strategy": "rss", "rates_mode": "basic",
            "enabled_plugins": plugins(&process), "exchange_types": exchange_types(),
        });
        merge(&mut document, json!(report));
        merge(&mut document, without_equivalent());
        merge(&mut document, counted_by_system());
        document
    }
}

/// Where a node listens.
pub(crate) fn own_listeners(node: &str, process: &ProcessView) -> Vec<Listener> {
    let view = |&(protocol, address): &(&str, SocketAddr)| Listener {
        node: node.to_owned(),
        protocol: protocol.to_owned(),
        other_protocols: process.other_protocols(protocol).into_iter().map(str::to_owned).collect(),
        ip_address: address.ip().to_string(),
        port: address.port(),
        tls: process.requires_tls(protocol),
        socket_opts: json!({}),
    };
    process.listeners.iter().map(view).collect()
}

/// The kinds of exchanges that can be declared.
pub(crate) fn exchange_types() -> Vec<Value> {
    let kinds = ExchangeKind::ALL.into_iter();
    kinds.map(|kind| json!({"name": kind.as_str(), "description": "", "enabled": true})).collect()
}

/// Returns the names of RabbitMQ's plugins whose functions the node offers.
fn plugins(process: &ProcessView) -> Vec<&'static str> {
    let always = [
        "rabbitmq_federation",
        "rabbitmq_federation_management",
        "rabbitmq_management",
        "rabbitmq_management_agent",
        "rabbitmq_prometheus",
        "rabbitmq_shovel",
        "rabbitmq_shovel_management",
    ];
    let served = LISTENING_PLUGINS.iter().filter(|(_, protocols)| protocols.iter().any(|name| process.serves(name)));
    always.into_iter().chain(served.map(|(plugin, _)| *plugin)).collect()
}

/// The counts of the operating system. Those that it does not report are zero.
fn counted_by_system() -> Value {
    let process = Process::read();
    json!({
        "fd_used": process.open_files.unwrap_or(0), "fd_total": process.open_files_max.unwrap_or(0),
        "io_read_count": process.read_calls.unwrap_or(0), "io_read_bytes": process.read_bytes.unwrap_or(0),
        "io_write_count": process.write_calls.unwrap_or(0), "io_write_bytes": process.written_bytes.unwrap_or(0),
        "processors": std::thread::available_parallelism().map_or(1, usize::from),
    })
}

/// Fields of the Erlang runtime and of its file server, which tools require. `docs/dev/details/http-api.md` lists them.
fn without_equivalent() -> Value {
    json!({
        "proc_total": TASKS_MAX, "gc_num": 0, "gc_bytes_reclaimed": 0, "metrics_gc_queue_length": {},
        "net_ticktime": 60, "cluster_links": [],
        "io_read_avg_time": 0, "io_write_avg_time": 0, "io_seek_count": 0, "io_reopen_count": 0,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_mqtt_and_stomp_plugins_follow_the_listeners() {
        for (protocol, has_websocket, expected) in [
            ("amqp", true, &[][..]),
            ("mqtt", false, &["rabbitmq_mqtt"]),
            ("mqtt/ssl", true, &["rabbitmq_mqtt", "rabbitmq_web_mqtt"]),
            ("stomp", true, &["rabbitmq_stomp", "rabbitmq_web_stomp"]),
        ] {
            let listeners = vec![(protocol, SocketAddr::from(([127, 0, 0, 1], 1)))];
            let mut enabled = plugins(&ProcessView { listeners, has_websocket, ..ProcessView::default() });
            enabled.retain(|name| name.contains("mqtt") || name.contains("stomp"));
            assert_eq!(enabled, expected);
        }
    }

    #[test]
    fn each_listener_says_whether_it_requires_tls() {
        let address = SocketAddr::from(([127, 0, 0, 1], 1));
        let listeners = ["amqp", "amqp/ssl", "http", "https", "clustering"].map(|protocol| (protocol, address));
        for requires_peer_tls in [false, true] {
            let process = ProcessView { listeners: listeners.to_vec(), requires_peer_tls, ..ProcessView::default() };
            let reported: Vec<_> = own_listeners("node1", &process).iter().map(|listener| listener.tls).collect();
            assert_eq!(reported, [false, true, false, true, requires_peer_tls]);
        }
    }
}
