//! Commands of RabbitMQ that this broker refuses, each with what to do instead.

use super::{Action::Refuse, Command, Extra, Program, Scope, command};

const STOP: &str =
    "a node is one process: stop it with SIGTERM (systemctl stop, docker stop), and start it with 'quorate server'";
pub(crate) const MEMBERS: &str = "a node joins a cluster when it starts with an empty data directory and cluster.seeds, the addresses of the cluster's \
                       nodes; use 'quorate ctl cluster' to watch it join, and to remove nodes";
const RESET: &str =
    "stop the node and remove its data directory; use 'export_definitions' first to keep the cluster's definitions";
pub(crate) const ERLANG: &str =
    "this broker does not run on Erlang; use 'status', 'report' or the metrics at /metrics to inspect a node";
const LOGS: &str =
    "a node logs to standard error; rotate the log with whatever collects it (journald, Docker, logrotate)";
const COMPACTION: &str = "logs are compacted automatically";
const QUEUES: Scope = Scope::Of(&[Program::Queues]);
const STREAMS: Scope = Scope::Of(&[Program::Streams]);

pub(super) const COMMANDS: &[Command] = &[
    refused("stop", STOP),
    refused("shutdown", STOP),
    refused("rename_cluster_node", MEMBERS),
    refused("change_cluster_node_type", MEMBERS),
    refused("update_cluster_nodes", MEMBERS),
    refused(
        "force_boot",
        "a cluster starts as soon as a majority of its nodes is running; if a majority is permanently lost, use 'quorate recover-lost-majority'",
    ),
    refused("reset", RESET),
    refused("force_reset", RESET),
    refused("set_log_level", "set log.filter in the configuration of the node, and restart it"),
    refused("rotate_logs", LOGS),
    refused("eval_file", ERLANG),
    refused("exec", ERLANG),
    refused("encode", "pass secrets as environment variables, such as QUORATE_DEFAULTS_PASSWORD"),
    refused("decode", "pass secrets as environment variables, such as QUORATE_DEFAULTS_PASSWORD"),
    refused("sync_queue", "queues are replicated by Raft: there are no mirrors to synchronise"),
    refused("cancel_sync_queue", "queues are replicated by Raft: there are no mirrors to synchronise"),
    refused("observer", ERLANG).scope(Scope::Diagnostics),
    refused("directories", "this broker loads no plugins; 'list' shows those that are built in")
        .scope(Scope::Of(&[Program::Plugins])),
    refused("reclaim_quorum_memory", COMPACTION).scope(QUEUES),
    refused("force_checkpoint", COMPACTION).scope(QUEUES),
    refused("restart_stream", "use 'quorate ctl cluster transfer-leader' to move a leader").scope(STREAMS),
    refused("set_stream_retention_policy", "set a policy with max-age or max-length-bytes").scope(STREAMS),
    refused("coordinator_status", "streams have no coordinator: use 'stream_status' or 'quorate ctl cluster status'").scope(STREAMS),
    refused(
        "activate_stream_consumer",
        "a group's active consumer is chosen automatically; to hand over to another, close the connection of the active one",
    )
    .scope(STREAMS),
];

const fn refused(name: &'static str, instead: &'static str) -> Command {
    command(name, &[], "", Refuse(instead)).extra(Extra::Many("argument"))
}
