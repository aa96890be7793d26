//! The commands of RabbitMQ's shovel and federation plugins.

use super::{
    Action::{Delete, List, Run},
    Command, Listing, Opt, Scope, at, command, key,
};
use crate::compat::{act::links, failure::SOFTWARE};

const NO_SHOVEL: &str =
    "Shovel with the given name was not found on the target node '{node}' and/or virtual host '{vhost}'";

const SHOVELS: Listing = Listing {
    path: "shovels",
    keys: &[
        key("name"),
        key("vhost"),
        key("type"),
        key("state"),
        key("node"),
        at("source", "src_uri"),
        at("source_protocol", "src_protocol"),
        at("source_queue", "src_queue"),
        at("destination", "dest_uri"),
        at("destination_protocol", "dest_protocol"),
        at("destination_queue", "dest_queue"),
        key("forwarded"),
        key("pending"),
        key("remaining"),
        at("termination_reason", "reason"),
        at("last_changed", "timestamp"),
    ],
    defaults: &[],
    is_wanted: |call, item| !call.flag("vhost") || item["vhost"] == call.vhost(),
};

const FEDERATION_LINKS: Listing = Listing {
    path: "federation-links",
    keys: &[
        key("id"),
        key("vhost"),
        key("type"),
        key("exchange"),
        key("upstream_exchange"),
        key("queue"),
        key("upstream_queue"),
        key("upstream"),
        key("uri"),
        key("status"),
        key("node"),
        key("error"),
        at("last_changed", "timestamp"),
    ],
    defaults: &[],
    is_wanted: |call, item| !call.flag("only-down") || item["status"] == "error" || item["status"] == "shutdown",
};

pub(super) const COMMANDS: &[Command] = &[
    command("shovel_status", &[], "Shovel status of the cluster", List(&SHOVELS)).scope(Scope::Both),
    command(
        "restart_shovel",
        &["name"],
        "Restarting dynamic Shovel {0} in virtual host {vhost}",
        Delete("shovels/vhost/{vhost}/{0}/restart"),
    )
    .missing(SOFTWARE, NO_SHOVEL),
    command("delete_shovel", &["name"], "Deleting shovel {0} in vhost {vhost}", Delete("shovels/vhost/{vhost}/{0}"))
        .missing(SOFTWARE, NO_SHOVEL),
    command("federation_status", &[], "Listing federation links of the cluster...", List(&FEDERATION_LINKS))
        .scope(Scope::Both)
        .options(&[Opt::flag("only-down")]),
    command("restart_federation_link", &["link_id"], "Restarting federation link {0}", Run(links::restart)),
];
