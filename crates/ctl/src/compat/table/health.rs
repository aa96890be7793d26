//! Health checks, and what hooks call before a node stops and after it has come back.

use super::{Action::Run, Command, Opt, Program, Reach, Scope, command};
use crate::compat::act::{checks, health, status, upgrade};

/// How long the commands that wait before a node stops do so by default.
const TIMEOUT_OPTION: &[Opt] = &[Opt::value("timeout").short('t').default("120")];

pub(super) const COMMANDS: &[Command] = &[
    check("check_running", "Checking if RabbitMQ is running on node {node} ...", Run(checks::running))
        .reach(Reach::OwnHealth),
    check(
        "check_local_alarms",
        "Asking node {node} to report any local resource alarms ...",
        Run(checks::local_alarms),
    ),
    check("check_alarms", "Asking node {node} to report any resource alarms ...", Run(checks::alarms)),
    check(
        "check_port_connectivity",
        "Testing TCP connections to all active listeners on node {node} ...",
        Run(checks::port_connectivity),
    )
    .options(&[Opt::value("address")]),
    command(
        "check_port_listener",
        &["port"],
        "Asking node {node} if there's an active listener on port {0} ...",
        Run(health::port_listener),
    )
    .reach(Reach::OwnApi)
    .scope(Scope::Diagnostics),
    command(
        "check_protocol_listener",
        &["protocol"],
        "Asking node {node} if there's an active listener for protocol {0} ...",
        Run(health::protocol_listener),
    )
    .reach(Reach::OwnApi)
    .scope(Scope::Diagnostics),
    check("check_virtual_hosts", "Checking if all vhosts are running on node {node} ...", Run(health::virtual_hosts))
        .reach(Reach::OwnApi),
    check(
        "check_certificate_expiration",
        "Checking certificate expiration on node {node} ...",
        Run(health::certificate_expiration),
    )
    .reach(Reach::OwnApi)
    .options(&[Opt::value("within").default("4"), Opt::value("unit").default("weeks")]),
    check(
        "check_if_node_is_quorum_critical",
        "Checking if node {node} is critical for quorum of any quorum queues ...",
        Run(health::is_quorum_critical),
    )
    .scope(Scope::Of(&[Program::Diagnostics, Program::Queues]))
    .reach(Reach::OwnApi),
    check(
        "check_if_node_is_mirror_sync_critical",
        "Checking if node {node} is critical for data safety of any classic mirrored queues ...",
        Run(health::is_mirror_critical),
    )
    .scope(Scope::Of(&[Program::Diagnostics, Program::Queues]))
    .reach(Reach::OwnHealth),
    check(
        "check_if_metadata_store_is_initialized",
        "Checking if metadata store on node {node} has finished initializing ...",
        Run(health::has_metadata),
    )
    .reach(Reach::OwnApi),
    check(
        "check_if_metadata_store_is_initialized_with_data",
        "Checking if metadata store on node {node} has finished initializing ...",
        Run(health::has_metadata_with_data),
    )
    .reach(Reach::OwnApi),
    command(
        "check_for_quorum_queues_without_an_elected_leader",
        &["pattern"],
        "Checking leader replicas of quorum queues matching '{0}' in vhost {vhost} ...",
        Run(health::has_leaders),
    )
    .banner_with("across-all-vhosts", "Checking leader replicas of quorum queues matching '{0}' in all vhosts ...")
    .options(&[Opt::flag("across-all-vhosts")])
    .scope(Scope::Diagnostics),
    check("is_booting", "Asking node {node} for its boot status ...", Run(health::is_booting)).reach(Reach::OwnHealth),
    check("is_running", "Asking node {node} for its status ...", Run(health::is_running)).reach(Reach::OwnHealth),
    check("node_health_check", "Checking health of node {node} ...", Run(health::node_health))
        .reach(Reach::OwnHealth)
        .scope(Scope::Both),
    check("alarms", "Asking node {node} to report any known resource alarms ...", Run(checks::list_alarms)),
    check("listeners", "Asking node {node} to report its protocol listeners ...", Run(status::listeners)),
    check("server_version", "Asking node {node} for its version...", Run(status::server_version)).reach(Reach::OwnApi),
    check("memory_breakdown", "Reporting memory breakdown on node {node}...", Run(status::memory_breakdown))
        .options(&[Opt::value("unit").default("gb")]),
    command(
        "has_reached_target_cluster_size",
        &[],
        "Checking if target cluster size has been reached on node {node} ...",
        Run(health::has_target_size),
    )
    .scope(Scope::All),
    upgrade(
        "await_online_quorum_plus_one",
        "Will wait for a quorum + 1 of nodes to be online for all quorum queues for {timeout} seconds...",
        Run(upgrade::await_quorum),
    )
    .reach(Reach::OwnApi)
    .options(TIMEOUT_OPTION),
    upgrade(
        "await_online_synchronized_mirror",
        "Will wait for a synchronised mirror be online for all classic mirrored queues for {timeout} seconds...",
        Run(upgrade::await_mirror),
    )
    .reach(Reach::OwnHealth)
    .options(TIMEOUT_OPTION),
    upgrade(
        "drain",
        "Will put node {node} into maintenance mode. The node will no longer serve any client traffic!",
        Run(upgrade::drain),
    )
    .reach(Reach::OwnApi),
    upgrade(
        "revive",
        "Will put node {node} back into regular operating mode. The node will again serve client traffic and host primary queue replicas.",
        Run(upgrade::revive),
    ),
    upgrade("post_upgrade", "Executing post upgrade tasks...\nRebalancing queue masters...", Run(upgrade::rebalance)),
    // The node's process goes on in RabbitMQ, too, and with it what other nodes need.
    command("stop_app", &[], "Stopping rabbit application on node {node} ...", Run(upgrade::drain))
        .reach(Reach::OwnApi),
    command("start_app", &[], "Starting node {node} ...", Run(upgrade::revive)),
];

const fn check(name: &'static str, banner: &'static str, action: super::Action) -> Command {
    command(name, &[], banner, action).scope(Scope::Diagnostics)
}

const fn upgrade(name: &'static str, banner: &'static str, action: super::Action) -> Command {
    command(name, &[], banner, action).scope(Scope::Upgrade)
}
