//! Commands of RabbitMQ that this broker refuses, each with what to do instead.

use super::{Action::Refuse, Command, Extra, Program, Scope, command};

const STOP: &str =
    "a node is one process: stop it with SIGTERM (systemctl stop, docker stop), and start it with 'quorate server'";
pub(crate) const MEMBERS: &str = "a node joins a cluster when it starts with an empty data directory and cluster.seeds, the addresses of the cluster's \
                       nodes; use 'quorate ctl cluster' to watch it join, and to remove nodes";
const RESET: &str = "stop the node and run 'quorate reset' with its settings; use 'export_definitions' first to keep the cluster's definitions";
pub(crate) const ERLANG: &str =
    "this broker does not run on Erlang; use 'status', 'report' or the metrics at /metrics to inspect a node";
const LOGS: &str =
    "a node logs to standard error; rotate the log with whatever collects it (journald, Docker, logrotate)";
const COMPACTION: &str = "logs are compacted automatically";
const SECRETS: &str = "pass secrets as environment variables, such as QUORATE_DEFAULTS_PASSWORD";
const READ_LOG: &str = "a node logs to standard error: use journalctl, docker logs or kubectl logs";
const SETTINGS: &str = "'quorate ctl report' writes the node's settings, listeners and peers to a file";
const TLS: &str = "see the tls.* settings; 'check_certificate_expiration' checks the certificates";
const DRAIN: &str = "use 'quorate ctl cluster drain' and 'undrain', which also close the node's connections";
const CLUSTER: &str = "use 'quorate ctl cluster status'";
const DISK: &str = "the free disk space is always watched; 'set_disk_free_limit' changes the limit";
const LOGINS: &str = "the audit log has each refused login with its address, and /api/auth/attempts/NODE counts them";
const MIRRORS: &str = "policy keys for mirrors have no effect; 'list_policies' and 'list_operator_policies' show them";
const VHOSTS: &str = "a virtual host has no process of its own that could stop";
const RESOLVER: &str = "names are resolved by the operating system: use 'getent hosts NAME'";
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
    refused("rotate_logs", LOGS),
    refused("eval_file", ERLANG),
    refused("exec", ERLANG),
    refused("encode", SECRETS),
    refused("decode", SECRETS),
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
    anywhere("erlang_version", ERLANG),
    anywhere("erlang_cookie_hash", ERLANG),
    anywhere("erlang_cookie_sources", ERLANG),
    anywhere("force_gc", ERLANG),
    anywhere("hipe_compile", ERLANG),
    anywhere("maybe_stuck", ERLANG),
    anywhere("remote_shell", ERLANG),
    anywhere("runtime_thread_stats", ERLANG),
    anywhere("schema_info", ERLANG),
    anywhere("encrypt_conf_value", SECRETS),
    anywhere("decrypt_conf_value", SECRETS),
    anywhere("list_ciphers", SECRETS),
    anywhere("list_hashes", SECRETS),
    anywhere("log_location", READ_LOG),
    anywhere("log_tail", READ_LOG),
    anywhere("log_tail_stream", READ_LOG),
    anywhere("command_line_arguments", SETTINGS),
    anywhere("os_env", SETTINGS),
    anywhere("discover_peers", SETTINGS),
    anywhere("list_network_interfaces", SETTINGS),
    anywhere("certificates", TLS),
    anywhere("cipher_suites", TLS),
    anywhere("tls_versions", TLS),
    anywhere("list_trust_store_certificates", TLS),
    anywhere("refresh_trust_store", TLS),
    anywhere("suspend_listeners", DRAIN),
    anywhere("resume_listeners", DRAIN),
    anywhere("metadata_store_status", CLUSTER),
    anywhere("check_if_new_quorum_queue_replicas_have_finished_initial_sync", CLUSTER),
    anywhere("member_with_highest_index", CLUSTER),
    anywhere("activate_free_disk_space_monitoring", DISK),
    anywhere("deactivate_free_disk_space_monitoring", DISK),
    anywhere("list_node_auth_attempt_stats", LOGINS),
    anywhere("reset_node_auth_attempt_metrics", LOGINS),
    anywhere("enable_auth_attempt_source_tracking", LOGINS),
    anywhere("disable_auth_attempt_source_tracking", LOGINS),
    anywhere("list_policies_with_classic_queue_mirroring", MIRRORS),
    anywhere("list_operator_policies_with_classic_queue_mirroring", MIRRORS),
    anywhere("remove_classic_queue_mirroring_from_policies", MIRRORS),
    anywhere("restart_vhost", VHOSTS),
    anywhere("reconcile_vhosts", VHOSTS),
    anywhere("resolve_hostname", RESOLVER),
    anywhere("resolver_info", RESOLVER),
    anywhere("list_channel_interceptors", "the broker has no interceptors"),
    anywhere("set_channel_interceptor_priorities", "the broker has no interceptors"),
    anywhere("list_amqp10_connections", "use 'list_connections' with the column protocol"),
    anywhere("add_signing_key", "the keys of tokens are part of the node's configuration"),
    anywhere("add_uaa_key", "the keys of tokens are part of the node's configuration"),
    anywhere("force_standalone_khepri_boot", "use 'quorate recover-lost-majority' if a majority is permanently lost"),
    anywhere("grow_to_count", "set the policy key target-group-size"),
    anywhere("transfer_leadership", "use 'quorate ctl cluster transfer-leader'"),
    anywhere("list_policies_that_match", "'quorate ctl queues list' shows the policy that applies to each queue"),
    anywhere("message_size_stats", "use the metrics at /metrics"),
    anywhere("consume_event_stream", "read /api/quorate/events"),
    anywhere("reset_stats_db", "send DELETE to /api/reset"),
    anywhere("autocomplete", "'quorate completions' prints a script for the commands of quorate"),
];

/// Refuses a command in every tool, since RabbitMQ's versions differ in which of them have it.
const fn anywhere(name: &'static str, instead: &'static str) -> Command {
    refused(name, instead).scope(Scope::All)
}

const fn refused(name: &'static str, instead: &'static str) -> Command {
    command(name, &[], "", Refuse(instead)).extra(Extra::Many("argument"))
}
