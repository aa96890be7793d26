//! The commands of `rabbitmq-queues` and `rabbitmq-streams`.

use super::{
    Action::{List, Run},
    Command, Extra, Listing, Opt, Program, Scope, at, command, key,
};
use crate::compat::{
    act::{replicas, super_streams},
    failure::UNAVAILABLE,
};

const QUEUES: Scope = Scope::Of(&[Program::Queues]);
const STREAMS: Scope = Scope::Of(&[Program::Streams]);
const BOTH: Scope = Scope::Of(&[Program::Queues, Program::Streams]);
const SUPER_STREAMS: Scope = Scope::Of(&[Program::Ctl, Program::Streams]);

const BORDERED: Opt = Opt::value("formatter").default("pretty_table");
const VHOST_PATTERN: Opt = Opt::value("vhost-pattern");
const QUEUE_PATTERN: Opt = Opt::value("queue-pattern");

const STREAM_CONNECTIONS: Listing = Listing {
    path: "connections",
    keys: &[
        at("conn_name", "name"),
        key("node"),
        key("user"),
        key("vhost"),
        key("host"),
        key("port"),
        key("peer_host"),
        key("peer_port"),
        key("ssl"),
        key("auth_mechanism"),
        key("frame_max"),
        at("heartbeat", "timeout"),
        at("connection_state", "state"),
        key("client_properties"),
        key("connected_at"),
    ],
    defaults: &["conn_name"],
    is_wanted: |_, item| item["protocol"].as_str().is_some_and(|name| name.to_ascii_lowercase().contains("stream")),
};

pub(super) const COMMANDS: &[Command] = &[
    command("quorum_status", &["queue"], "Status of quorum queue {0} on node {node} ...", Run(replicas::quorum_status))
        .options(&[BORDERED])
        .missing(UNAVAILABLE, "not_found")
        .scope(Scope::Of(&[Program::Queues, Program::Diagnostics])),
    command("stream_status", &["stream"], "Status of stream {0} on node {node} ...", Run(replicas::stream_status))
        .options(&[BORDERED])
        .missing(UNAVAILABLE, "not_found")
        .scope(Scope::Of(&[Program::Queues, Program::Streams, Program::Diagnostics])),
    command(
        "peek",
        &["queue", "position"],
        "Peeking at quorum queue {0} at position {1} on node {node} ...",
        Run(replicas::peek),
    )
    .options(&[BORDERED])
    .scope(QUEUES),
    command("rebalance", &[], "Re-balancing leaders of all queues...", Run(replicas::rebalance))
        .extra(Extra::Optional("type"))
        .options(&[VHOST_PATTERN, QUEUE_PATTERN])
        .scope(QUEUES),
    command("add_member", &["queue", "node"], "Adding a replica for queue {0} on node {1}...", Run(replicas::add))
        .options(&[Opt::value("membership")])
        .scope(QUEUES),
    command(
        "delete_member",
        &["queue", "node"],
        "Removing a replica of queue {0} on node {1}...",
        Run(replicas::delete),
    )
    .scope(QUEUES),
    command("add_replica", &["stream", "node"], "Adding a replica for queue {0} on node {1}...", Run(replicas::add))
        .scope(STREAMS),
    command(
        "delete_replica",
        &["stream", "node"],
        "Removing a replica of queue {0} on node {1}...",
        Run(replicas::delete),
    )
    .scope(STREAMS),
    command("grow", &["node", "strategy"], "Growing {1} quorum queues on {0}...", Run(replicas::grow))
        .options(&[VHOST_PATTERN, QUEUE_PATTERN, Opt::value("membership"), Opt::flag("errors-only")])
        .scope(BOTH),
    command("shrink", &["node"], "Shrinking quorum queues on {0}...", Run(replicas::shrink))
        .options(&[Opt::flag("errors-only")])
        .scope(BOTH),
    command("add_super_stream", &["name"], "Adding a super stream...", Run(super_streams::add))
        .options(&[
            Opt::value("partitions"),
            Opt::value("binding-keys"),
            Opt::value("max-length-bytes"),
            Opt::value("max-age"),
            Opt::value("stream-max-segment-size-bytes"),
            Opt::value("leader-locator"),
            Opt::value("initial-cluster-size"),
        ])
        .scope(SUPER_STREAMS),
    command("delete_super_stream", &["name"], "Deleting a super stream...", Run(super_streams::delete))
        .scope(SUPER_STREAMS),
    command("list_stream_connections", &[], "Listing stream connections ...", List(&STREAM_CONNECTIONS))
        .extra(Extra::Many("column"))
        .scope(Scope::Of(&[Program::Ctl, Program::Diagnostics, Program::Streams])),
];
