//! Commands for the node and its cluster: status, settings, waiting.

use super::{
    Action::{List, Put, Run},
    Command, Extra,
    Field::Text,
    Listing, Opt, Program, Reach, Scope, all, command, key,
};
use crate::compat::act::{eval, features, node, resources, status};

const FEATURE_FLAGS: Listing = Listing {
    path: "feature-flags",
    keys: &[
        key("name"),
        key("state"),
        key("stability"),
        key("require_level"),
        key("experiment_level"),
        key("provided_by"),
        key("desc"),
        key("doc_url"),
    ],
    defaults: &["name", "state"],
    is_wanted: all,
};

const DEPRECATED_FEATURES: Listing = Listing {
    path: "deprecated-features",
    keys: &[key("name"), key("deprecation_phase"), key("state"), key("provided_by"), key("desc"), key("doc_url")],
    defaults: &["name", "deprecation_phase", "state"],
    is_wanted: all,
};

pub(super) const COMMANDS: &[Command] = &[
    command("status", &[], "Status of node {node} ...", Run(status::status)).scope(Scope::Both),
    command("cluster_status", &[], "Cluster status of node {node} ...", Run(status::cluster_status)).scope(Scope::Both),
    command("environment", &[], "Application environment of node {node} ...", Run(status::environment))
        .scope(Scope::Both),
    command("report", &[], "Reporting server status of node {node} ...", Run(status::report)).scope(Scope::Both),
    command("version", &[], "", Run(node::version)).scope(Scope::All).reach(Reach::NoNode),
    command("help", &[], "", Run(node::help)).extra(Extra::Optional("command")).scope(Scope::All).reach(Reach::NoNode),
    command(
        "set_cluster_name",
        &["name"],
        "Setting cluster name to {0} ...",
        Put("cluster-name", &[("name", Text("{0}"))]),
    ),
    command(
        "set_log_level",
        &["log_level"],
        "Setting log level to \"{0}\" ...",
        Put("quorate/log-level", &[("filter", Text("{0}"))]),
    )
    .reach(Reach::OwnApi),
    command(
        "set_vm_memory_high_watermark",
        &["fraction"],
        "Setting memory threshold on {node} to {0..} ...",
        Run(resources::set_memory),
    )
    .extra(Extra::Optional("amount"))
    .reach(Reach::OwnApi),
    command(
        "set_disk_free_limit",
        &["disk_limit"],
        "Setting disk free limit on {node} to {0..} ...",
        Run(resources::set_disk),
    )
    .extra(Extra::Optional("factor"))
    .reach(Reach::OwnApi),
    command("forget_cluster_node", &["node"], "Removing node {0} from the cluster", Run(node::forget_cluster_node))
        .options(&[Opt::flag("offline")])
        .missing(69, "the cluster has no node {0}"),
    command("ping", &[], "Will ping {node}. This only checks that its process answers.", Run(node::ping))
        .reach(Reach::OwnHealth)
        .scope(Scope::Both),
    command("await_startup", &[], "", Run(node::await_startup)).reach(Reach::NoNode).scope(Scope::Both),
    command("wait", &[], "Waiting for node {node} to start", Run(node::await_startup))
        .extra(Extra::Optional("pid_file"))
        .options(&[Opt::value("pid").short('P')])
        .reach(Reach::NoNode)
        .scope(Scope::Both),
    command(
        "await_online_nodes",
        &["count"],
        "Will wait for at least {0} nodes to join the cluster of {node}.",
        Run(node::await_online_nodes),
    )
    .reach(Reach::NoNode),
    command("trace_on", &[], "Starting tracing for vhost \"{vhost}\" ...", Run(node::trace_on)),
    command("trace_off", &[], "Stopping tracing for vhost \"{vhost}\" ...", Run(node::trace_off)),
    command("list_feature_flags", &[], "Listing feature flags ...", List(&FEATURE_FLAGS))
        .extra(Extra::Many("column"))
        .scope(Scope::Both),
    command("enable_feature_flag", &["name"], "Enabling feature flag \"{0}\" ...", Run(features::enable_flag))
        .options(&[Opt::flag("experimental"), Opt::flag("opt-in")]),
    command("list_deprecated_features", &[], "Listing deprecated features ...", List(&DEPRECATED_FEATURES))
        .extra(Extra::Many("column"))
        .scope(Scope::Both),
    command(
        "check_if_any_deprecated_features_are_used",
        &[],
        "Checking if any deprecated features are used ...",
        Run(features::check_deprecated),
    )
    .scope(Scope::Both),
    command(
        "check_if_cluster_has_classic_queue_mirroring_policy",
        &[],
        "Checking if cluster has any classic queue mirroring policy ...",
        Run(features::check_mirroring),
    )
    .scope(Scope::Of(&[Program::Diagnostics, Program::Queues])),
    command("join_cluster", &["existing_cluster_member"], "Clustering node {node} with {0}", Run(node::join_cluster))
        .options(&[Opt::flag("disc"), Opt::flag("ram")]),
    command("eval", &[], "", Run(eval::eval)).extra(Extra::Many("expression")),
];
