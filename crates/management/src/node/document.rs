//! The node's figures of itself, in the form of RabbitMQ's `/api/nodes`.

use std::net::SocketAddr;

use metadata::{ExchangeKind, MemberState};
use replication::{AlarmKind, OwnState};
use serde_json::{Value, json};
use telemetry::procfs::Process;

use super::Node;
use crate::{ProcessView, View, json::merge};

/// How many tasks there may be. There is no limit but memory; RabbitMQ's default stands here, since tools divide by it.
const TASKS_MAX: u64 = 1_048_576;

impl Node {
    /// Returns the figures. What has no meaning outside of Erlang is zero or empty.
    pub(super) fn figures(&self) -> Value {
        let (process, cluster) = (self.process(), self.cluster());
        let own = self.replication.node();
        let stands = |kind| self.replication.alarms().contains(&(own, kind));
        let (state, data_format) = (self.replication.own_state(), (self.data_format)());
        let mut document = json!({
            "name": cluster.node, "type": "disc", "running": true,
            "being_drained": state == OwnState::Member(MemberState::Draining),
            "os_pid": process.pid.to_string(), "uptime": process.uptime_ms, "data_format": data_format,
            "data_dir": process.data_dir, "db_dir": process.data_dir, "config_files": [], "log_files": ["stderr"],
            "mem_used": process.memory_used, "mem_limit": process.memory_limit, "mem_alarm": stands(AlarmKind::Memory),
            "mem_calculation_strategy": "rss",
            "disk_free": process.disk_free, "disk_free_limit": process.disk_free_limit,
            "disk_free_alarm": stands(AlarmKind::Disk),
            "partitions": [], "rates_mode": "basic", "net_ticktime": 60, "cluster_links": [],
            "enabled_plugins": ["rabbitmq_management", "rabbitmq_management_agent", "rabbitmq_prometheus"],
            "exchange_types": exchange_types(), "metrics_gc_queue_length": {},
            "listeners": own_listeners(&cluster.node, &process),
        });
        merge(&mut document, tasks());
        merge(&mut document, counted_by_system());
        document
    }
}

/// Where a node listens.
pub(crate) fn own_listeners(node: &str, process: &ProcessView) -> Vec<Value> {
    let view = |(protocol, address): &(&str, SocketAddr)| {
        let is_secure = protocol.ends_with("/ssl") || *protocol == "https";
        json!({
            "node": node, "protocol": protocol, "ip_address": address.ip().to_string(), "port": address.port(),
            "socket_opts": {}, "tls": is_secure,
        })
    };
    process.listeners.iter().map(view).collect()
}

/// The kinds of exchanges that can be declared.
pub(crate) fn exchange_types() -> Vec<Value> {
    let kinds = ExchangeKind::ALL.into_iter();
    kinds.map(|kind| json!({"name": kind.as_str(), "description": "", "enabled": true})).collect()
}

/// What the runtime does, in place of Erlang's processes.
fn tasks() -> Value {
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    let (alive, queued) = tokio::runtime::Handle::try_current().map_or((0, 0), |runtime| {
        let metrics = runtime.metrics();
        (metrics.num_alive_tasks(), metrics.global_queue_depth())
    });
    json!({
        "proc_used": alive, "proc_total": TASKS_MAX, "run_queue": queued, "processors": processors,
        "gc_num": 0, "gc_bytes_reclaimed": 0,
    })
}

/// What the system counts of the process. Where it does not say, zero.
fn counted_by_system() -> Value {
    let process = Process::read();
    json!({
        "fd_used": process.open_files.unwrap_or(0), "fd_total": process.open_files_max.unwrap_or(0),
        "sockets_used": 0, "sockets_total": 0, "context_switches": process.context_switches.unwrap_or(0),
        "io_read_count": process.read_calls.unwrap_or(0), "io_read_bytes": process.read_bytes.unwrap_or(0),
        "io_write_count": process.write_calls.unwrap_or(0), "io_write_bytes": process.written_bytes.unwrap_or(0),
        "io_read_avg_time": 0, "io_write_avg_time": 0,
        "io_sync_count": 0, "io_sync_avg_time": 0, "io_seek_count": 0, "io_reopen_count": 0,
    })
}
