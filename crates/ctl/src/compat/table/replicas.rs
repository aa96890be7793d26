//! The commands of `rabbitmq-queues` and `rabbitmq-streams` for replicas.

use super::{Action::Run, Command, Extra, Opt, Program, Scope, command};
use crate::compat::{act::replicas, failure::UNAVAILABLE};

const QUEUES: Scope = Scope::Of(&[Program::Queues]);
const STREAMS: Scope = Scope::Of(&[Program::Streams]);
const BOTH: Scope = Scope::Of(&[Program::Queues, Program::Streams]);

pub(super) const BORDERED: Opt = Opt::value("formatter").default("pretty_table");
const VHOST_PATTERN: Opt = Opt::value("vhost-pattern");
const QUEUE_PATTERN: Opt = Opt::value("queue-pattern");

pub(super) const COMMANDS: &[Command] = &[
    command("quorum_status", &["queue"], "Status of quorum queue {0} on node {node} ...", Run(replicas::quorum_status))
        .options(&[BORDERED])
        .missing(UNAVAILABLE, "not_found")
        .scope(Scope::Of(&[Program::Queues, Program::Diagnostics])),
    command("stream_status", &["stream"], "Status of stream {0} on node {node} ...", Run(replicas::stream_status))
        .options(&[BORDERED, Opt::flag("tracking")])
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
];
