//! Metrics of the node as a whole.

use broker_core::LoginCounts;

use super::super::{
    family::{Column, Family, counter, gauge},
    figures::Node,
    text::Figure::{self, Part, Unknown, Whole},
};
use crate::statistics::{depths::Depth, memory::MemoryParts};

/// What every page has.
pub(crate) const ALWAYS: Family<Node> = Family {
    name: "",
    labels: &[],
    columns: &[
        gauge("rabbitmq_connections", "Open connections to the node", |node| Whole(node.clients[0])),
        gauge("rabbitmq_channels", "Open channels on the node's connections", |node| Whole(node.clients[1])),
        gauge("rabbitmq_consumers", "Consumers on the node's channels", |node| Whole(node.clients[2])),
        gauge("rabbitmq_queues", "Queues that the node leads", |node| Whole(node.queues)),
        gauge(
            "rabbitmq_unreachable_cluster_peers_count",
            "Members of the cluster that the node cannot reach",
            |node| Whole(node.unreachable),
        ),
        gauge("rabbitmq_alarms_memory_used_watermark", "1 while the node is low on memory, else 0", |node| {
            Whole(node.is_low_on_memory.into())
        }),
        gauge("rabbitmq_alarms_free_disk_space_watermark", "1 while the node is low on disk space, else 0", |node| {
            Whole(node.is_low_on_disk.into())
        }),
    ],
};

/// How often connections, channels and queues came and went.
pub(crate) const CHURN: Family<Node> = Family {
    name: "connection_churn_metrics",
    labels: &[],
    columns: &[
        counter("rabbitmq_connections_opened_total", "Connections opened", |node| {
            Whole(node.totals.churn.connections_created)
        }),
        counter("rabbitmq_connections_closed_total", "Connections closed", |node| {
            Whole(node.totals.churn.connections_closed)
        }),
        counter("rabbitmq_channels_opened_total", "Channels opened", |node| Whole(node.totals.churn.channels_created)),
        counter("rabbitmq_channels_closed_total", "Channels closed", |node| Whole(node.totals.churn.channels_closed)),
        counter("rabbitmq_queues_declared_total", "Queue declarations, including those of existing queues", |node| {
            Whole(node.totals.churn.queues_declared)
        }),
        counter("rabbitmq_queues_created_total", "Queues created by clients", |node| {
            Whole(node.totals.churn.queues_created)
        }),
        counter("rabbitmq_queues_deleted_total", "Queues deleted by clients", |node| {
            Whole(node.totals.churn.queues_deleted)
        }),
    ],
};

/// What the process uses.
pub(crate) const COARSE: Family<Node> = Family {
    name: "node_coarse_metrics",
    labels: &[],
    columns: &[
        gauge("rabbitmq_process_open_fds", "Open file descriptors, including sockets", |node| {
            known(node.process.open_files)
        }),
        gauge("rabbitmq_process_resident_memory_bytes", "Resident memory of the node", |node| known(node.memory_used)),
        gauge("rabbitmq_disk_space_available_bytes", "Free space on the data directory's file system", |node| {
            known(node.disk_free)
        }),
    ],
};

/// What the process may use.
pub(crate) const LIMITS: Family<Node> = Family {
    name: "node_metrics",
    labels: &[],
    columns: &[
        gauge("rabbitmq_process_max_fds", "Limit on open file descriptors", |node| known(node.process.open_files_max)),
        gauge("rabbitmq_resident_memory_limit_bytes", "Memory use above which publishers are blocked", |node| {
            known(node.memory_limit)
        }),
        gauge(
            "rabbitmq_disk_space_available_limit_bytes",
            "Free disk space below which publishers are blocked",
            |node| Whole(node.disk_alarm_below),
        ),
        gauge("rabbitmq_erlang_uptime_seconds", "Time since the node started", |node| Part(node.uptime.as_secs_f64())),
    ],
};

/// What the node does with its disk.
pub(crate) const DISK: Family<Node> = Family {
    name: "node_persister_metrics",
    labels: &[],
    columns: &[
        counter("rabbitmq_io_read_bytes_total", "Bytes read from disk", |node| known(node.process.read_bytes)),
        counter("rabbitmq_io_write_bytes_total", "Bytes written to disk", |node| known(node.process.written_bytes)),
        counter("rabbitmq_io_sync_ops_total", "Syncs of the node's write-ahead log", |node| known(node.recorded.syncs)),
        counter("rabbitmq_io_sync_time_seconds_total", "Time spent syncing the write-ahead log", |node| {
            part(node.recorded.sync_seconds)
        }),
    ],
};

/// Logins of clients, by protocol.
pub(crate) const LOGINS: Family<LoginCounts> = Family {
    name: "auth_attempt_metrics",
    labels: &["protocol"],
    columns: &[
        counter("rabbitmq_auth_attempts_total", "Login attempts", |logins| Whole(logins.succeeded + logins.failed)),
        counter("rabbitmq_auth_attempts_succeeded_total", "Logins that succeeded", |logins| Whole(logins.succeeded)),
        counter("rabbitmq_auth_attempts_failed_total", "Logins that were refused", |logins| Whole(logins.failed)),
    ],
};

/// Our own names.
pub(crate) const OWN: Family<Node> = Family {
    name: "",
    labels: &[],
    columns: &[
        gauge("quorate_queues", "Queues that the node leads", |node| Whole(node.queues)),
        gauge("quorate_messages_ready", "Ready messages in queues that the node leads, without streams", |node| {
            of(node, |depth| depth.ready - depth.in_streams)
        }),
        gauge(
            "quorate_messages_ready_bytes",
            "Body size of ready messages in queues that the node leads, without streams",
            |node| of(node, |depth| depth.ready_bytes - depth.in_streams_bytes),
        ),
        gauge("quorate_stream_messages", "Messages retained by streams that the node leads", |node| {
            of(node, |depth| depth.in_streams)
        }),
        gauge(
            "quorate_stream_messages_bytes",
            "Body size of messages retained by streams that the node leads",
            |node| of(node, |depth| depth.in_streams_bytes),
        ),
        gauge("quorate_messages_unacknowledged", "Unacknowledged messages in queues that the node leads", |node| {
            of(node, |depth| depth.unacked)
        }),
        gauge(
            "quorate_messages_unacknowledged_bytes",
            "Body size of unacknowledged messages in queues that the node leads",
            |node| of(node, |depth| depth.unacked_bytes),
        ),
        gauge("quorate_messages_parked", "Parked messages in queues that the node leads", |node| {
            of(node, |depth| depth.parked)
        }),
        gauge(
            "quorate_oldest_message_age_seconds",
            "Age of the oldest message in queues with consumers that the node leads",
            |node| of(node, |depth| depth.oldest_age),
        ),
        gauge("quorate_memory_used_bytes", "Resident memory of the node", |node| known(node.memory_used)),
        gauge("quorate_memory_limit_bytes", "Memory use above which publishers are blocked", |node| {
            known(node.memory_limit)
        }),
        gauge(
            "quorate_disk_free_limit_bytes",
            "Configured free disk space; publishers are blocked below its sum with quorate_storage_disk_needed_bytes",
            |n| Whole(n.disk_free_limit),
        ),
        gauge("quorate_open_files", "Open file descriptors, including sockets", |node| known(node.process.open_files)),
        gauge("quorate_open_files_max", "Limit on open file descriptors", |node| known(node.process.open_files_max)),
        gauge("quorate_uptime_seconds", "Time since the node started", |node| Part(node.uptime.as_secs_f64())),
        counter("quorate_processor_seconds_total", "CPU time used by the node", |node| part(node.process.cpu_seconds)),
        gauge("quorate_publishers_blocked", "1 while a resource alarm on any node blocks publishers, else 0", |n| {
            Whole(n.is_blocked.into())
        }),
    ],
};

/// Whether the node is low on something: a row for memory, and one for disk.
pub(crate) const OWN_ALARMS: Family<bool> = Family {
    name: "",
    labels: &["resource"],
    columns: &[gauge("quorate_alarm", "1 while the node is low on that resource, else 0", |is_low: &bool| {
        Whole((*is_low).into())
    })],
};

/// Where the memory is.
pub(crate) const MEMORY: Family<Node> = Family {
    name: "",
    labels: &[],
    columns: &[
        gauge("rabbitmq_memory_quorum_queue_ets_table_bytes", "Memory used by RocksDB memtables", |n| {
            known(n.recorded.memtable_bytes)
        }),
        gauge("rabbitmq_memory_code_module_bytes", "Resident memory backed by files, such as the executable", |node| {
            known(node.process.mapped_files)
        }),
        gauge(
            "rabbitmq_memory_binary_heap_bytes",
            "Memory used by the caches of log entries and table file blocks",
            |node| known(node.recorded.cache_bytes),
        ),
        gauge(
            "rabbitmq_memory_classic_queue_erlang_process_bytes",
            "Memory used by in-memory queues and their messages",
            |node| known(node.queue_memory.map(|memory| memory.transient)),
        ),
        gauge(
            "rabbitmq_memory_quorum_queue_erlang_process_bytes",
            "Memory used by the replicas of durable queues",
            |node| known(node.queue_memory.map(|memory| memory.replicated)),
        ),
        gauge("rabbitmq_memory_stream_erlang_process_bytes", "Memory used by the replicas of streams", |node| {
            known(node.queue_memory.map(|memory| memory.streams))
        }),
        MEMORY_REST,
    ],
};

const MEMORY_REST: Column<Node> =
    gauge("rabbitmq_memory_other_system_bytes", "All other memory that the node uses", |node| {
        let parts = MemoryParts::new(&node.process, &node.recorded, node.queue_memory.unwrap_or_default());
        known(node.memory_used.map(|used| parts.rest(used)))
    });

fn known(value: Option<u64>) -> Figure {
    value.map_or(Unknown, Whole)
}

fn part(value: Option<f64>) -> Figure {
    value.map_or(Unknown, Part)
}

fn of(node: &Node, figure: impl Fn(&Depth) -> u64) -> Figure {
    node.depth.as_ref().map_or(Unknown, |depth| Whole(figure(depth)))
}
