//! Metrics of the node as a whole.

use super::super::{
    family::{Column, Family, counter, gauge},
    figures::Node,
    text::Figure::{self, Part, Unknown, Whole},
};

/// What every page has.
pub(crate) const ALWAYS: Family<Node> = Family {
    name: "",
    labels: &[],
    columns: &[
        gauge("rabbitmq_connections", "Open connections to the node", |node| Whole(node.clients[0])),
        gauge("rabbitmq_channels", "Open channels on the node's connections", |node| Whole(node.clients[1])),
        gauge("rabbitmq_consumers", "Consumers on the node's channels", |node| Whole(node.clients[2])),
        gauge("rabbitmq_queues", "Queues that the node leads", |node| Whole(node.queues)),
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
        counter("rabbitmq_connections_opened_total", "Connections that clients opened", |node| {
            Whole(node.totals.churn.connections_created)
        }),
        counter("rabbitmq_connections_closed_total", "Connections that are over", |node| {
            Whole(node.totals.churn.connections_closed)
        }),
        counter("rabbitmq_channels_opened_total", "Channels that clients opened", |node| {
            Whole(node.totals.churn.channels_created)
        }),
        counter("rabbitmq_channels_closed_total", "Channels that are over", |node| {
            Whole(node.totals.churn.channels_closed)
        }),
        counter("rabbitmq_queues_declared_total", "Declarations of queues, also of those that were there", |node| {
            Whole(node.totals.churn.queues_declared)
        }),
        counter("rabbitmq_queues_created_total", "Queues that clients made", |node| {
            Whole(node.totals.churn.queues_created)
        }),
        counter("rabbitmq_queues_deleted_total", "Queues that clients deleted", |node| {
            Whole(node.totals.churn.queues_deleted)
        }),
    ],
};

/// What the process uses.
pub(crate) const COARSE: Family<Node> = Family {
    name: "node_coarse_metrics",
    labels: &[],
    columns: &[
        gauge("rabbitmq_process_open_fds", "Files and sockets that the node has open", |node| {
            known(node.process.open_files)
        }),
        gauge("rabbitmq_process_resident_memory_bytes", "Memory that the node uses", |node| known(node.memory_used)),
        gauge("rabbitmq_disk_space_available_bytes", "Free space of the file system with the node's data", |node| {
            known(node.disk_free)
        }),
    ],
};

/// What the process may use.
pub(crate) const LIMITS: Family<Node> = Family {
    name: "node_metrics",
    labels: &[],
    columns: &[
        gauge("rabbitmq_process_max_fds", "Files and sockets that the node may have open", |node| {
            known(node.process.open_files_max)
        }),
        gauge(
            "rabbitmq_resident_memory_limit_bytes",
            "Publishers are blocked when the node uses more memory",
            |node| known(node.memory_limit),
        ),
        gauge(
            "rabbitmq_disk_space_available_limit_bytes",
            "Publishers are blocked when the node has less free disk space",
            |node| Whole(node.disk_free_limit),
        ),
        gauge("rabbitmq_erlang_uptime_seconds", "How long the node's process runs", |node| {
            Part(node.uptime.as_secs_f64())
        }),
    ],
};

/// What the node does with its disk.
pub(crate) const DISK: Family<Node> = Family {
    name: "node_persister_metrics",
    labels: &[],
    columns: &[
        counter("rabbitmq_io_read_bytes_total", "Bytes that the node made the disks read", |node| {
            known(node.process.read_bytes)
        }),
        counter("rabbitmq_io_write_bytes_total", "Bytes that the node made the disks write", |node| {
            known(node.process.written_bytes)
        }),
        counter("rabbitmq_io_sync_ops_total", "Syncs of the node's write-ahead log", |node| known(node.recorded.syncs)),
        counter("rabbitmq_io_sync_time_seconds_total", "Time that these syncs took", |node| {
            part(node.recorded.sync_seconds)
        }),
    ],
};

/// Logins of AMQP clients.
pub(crate) const LOGINS: Family<Node> = Family {
    name: "auth_attempt_metrics",
    labels: &["protocol"],
    columns: &[
        counter("rabbitmq_auth_attempts_total", "Logins that clients tried", |node| {
            Whole(node.recorded.logins_accepted + node.recorded.logins_refused)
        }),
        counter("rabbitmq_auth_attempts_succeeded_total", "Logins that succeeded", |node| {
            Whole(node.recorded.logins_accepted)
        }),
        counter("rabbitmq_auth_attempts_failed_total", "Logins that were refused", |node| {
            Whole(node.recorded.logins_refused)
        }),
    ],
};

/// Our own names.
pub(crate) const OWN: Family<Node> = Family {
    name: "",
    labels: &[],
    columns: &[
        gauge("quorate_queues", "Queues that the node leads", |node| Whole(node.queues)),
        gauge("quorate_messages_ready", "Messages that wait for a consumer in queues that the node leads", |node| {
            of(node, |depth| depth.ready)
        }),
        gauge("quorate_messages_ready_bytes", "Size of these messages' bodies", |node| of(node, |d| d.ready_bytes)),
        gauge("quorate_messages_unacknowledged", "Messages of these queues that consumers hold", |node| {
            of(node, |depth| depth.unacked)
        }),
        gauge("quorate_messages_unacknowledged_bytes", "Size of these messages' bodies", |node| {
            of(node, |depth| depth.unacked_bytes)
        }),
        gauge("quorate_memory_used_bytes", "Memory that the node uses", |node| known(node.memory_used)),
        gauge("quorate_memory_limit_bytes", "Publishers are blocked when the node uses more memory", |node| {
            known(node.memory_limit)
        }),
        gauge("quorate_disk_free_limit_bytes", "Publishers are blocked when the node has less free disk space", |n| {
            Whole(n.disk_free_limit)
        }),
        gauge("quorate_open_files", "Files and sockets that the node has open", |node| known(node.process.open_files)),
        gauge("quorate_open_files_max", "Files and sockets that the node may have open", |node| {
            known(node.process.open_files_max)
        }),
        gauge("quorate_uptime_seconds", "How long the node's process runs", |node| Part(node.uptime.as_secs_f64())),
        counter("quorate_processor_seconds_total", "Time for which the node kept processors busy", |node| {
            part(node.process.cpu_seconds)
        }),
        gauge(
            "quorate_publishers_blocked",
            "1 while publishers wait since some node is low on something, else 0",
            |n| Whole(n.is_blocked.into()),
        ),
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
        gauge("rabbitmq_memory_quorum_queue_ets_table_bytes", "Log entries that are not in table files yet", |n| {
            known(n.recorded.memtable_bytes)
        }),
        gauge("rabbitmq_memory_code_module_bytes", "Files in memory, such as the program itself", |node| {
            known(node.process.mapped_files)
        }),
        MEMORY_REST,
    ],
};

const MEMORY_REST: Column<Node> =
    gauge("rabbitmq_memory_other_system_bytes", "All other memory that the node uses", |node| {
        let parts = node.recorded.memtable_bytes.unwrap_or(0) + node.process.mapped_files.unwrap_or(0);
        node.memory_used.map_or(Unknown, |used| Whole(used.saturating_sub(parts)))
    });

fn known(value: Option<u64>) -> Figure {
    value.map_or(Unknown, Whole)
}

fn part(value: Option<f64>) -> Figure {
    value.map_or(Unknown, Part)
}

fn of(node: &Node, figure: impl Fn(&super::super::depths::Depth) -> u64) -> Figure {
    node.depth.as_ref().map_or(Unknown, |depth| Whole(figure(depth)))
}
