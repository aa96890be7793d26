//! The commands of RabbitMQ's stream plugin.

use super::{
    Action::{Derive, List, Run},
    Command, Extra, Listing, Opt, Program, Scope, all, at, command, key,
    replicas::BORDERED,
};
use crate::compat::act::{streams, super_streams};

const CHANGES: Scope = Scope::Of(&[Program::Ctl, Program::Streams]);
const LISTS: Scope = Scope::Of(&[Program::Ctl, Program::Diagnostics, Program::Streams]);

const STREAM: Opt = Opt::value("stream");
const REFERENCE: Opt = Opt::value("reference");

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

const PUBLISHERS: Listing = Listing {
    path: "stream/publishers/{vhost}",
    keys: &[
        key("publisher_id"),
        at("stream", "queue.name"),
        key("reference"),
        at("messages_published", "published"),
        at("messages_confirmed", "confirmed"),
        at("messages_errored", "errored"),
        at("node", "connection_details.node"),
        at("connection_name", "connection_details.name"),
    ],
    defaults: &["publisher_id", "stream", "reference", "messages_published", "messages_confirmed", "messages_errored"],
    is_wanted: all,
};

const CONSUMERS: Listing = Listing {
    path: "stream/consumers/{vhost}",
    keys: &[
        key("subscription_id"),
        at("stream", "queue.name"),
        at("messages_consumed", "consumed"),
        key("offset"),
        key("offset_lag"),
        key("credits"),
        key("active"),
        key("activity_status"),
        key("properties"),
        at("node", "connection_details.node"),
        at("connection_name", "connection_details.name"),
    ],
    defaults: &[
        "subscription_id",
        "stream",
        "messages_consumed",
        "offset",
        "offset_lag",
        "credits",
        "active",
        "activity_status",
        "properties",
    ],
    is_wanted: all,
};

const GROUPS: Listing = Listing {
    path: "stream/consumers/{vhost}",
    keys: &[key("stream"), key("reference"), key("partition_index"), key("consumers")],
    defaults: &[],
    is_wanted: |_, consumer| consumer["activity_status"] != "up",
};

const GROUP_MEMBERS: Listing = Listing {
    keys: &[key("subscription_id"), at("connection_name", "connection_details.name"), key("state")],
    ..GROUPS
};

pub(super) const COMMANDS: &[Command] = &[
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
        .scope(CHANGES),
    command("delete_super_stream", &["name"], "Deleting a super stream...", Run(super_streams::delete)).scope(CHANGES),
    command("list_stream_connections", &[], "Listing stream connections ...", List(&STREAM_CONNECTIONS))
        .extra(Extra::Many("column"))
        .scope(LISTS),
    command("list_stream_publishers", &[], "Listing stream publishers ...", List(&PUBLISHERS))
        .extra(Extra::Many("column"))
        .options(&[BORDERED])
        .scope(LISTS),
    command("list_stream_consumers", &[], "Listing stream consumers ...", List(&CONSUMERS))
        .extra(Extra::Many("column"))
        .options(&[BORDERED])
        .scope(LISTS),
    command("list_stream_consumer_groups", &[], "Listing stream consumer groups ...", Derive(&GROUPS, streams::groups))
        .extra(Extra::Many("column"))
        .options(&[BORDERED])
        .scope(LISTS),
    command(
        "list_stream_group_consumers",
        &[],
        "Listing group consumers ...",
        Derive(&GROUP_MEMBERS, streams::members),
    )
    .extra(Extra::Many("column"))
    .options(&[BORDERED, STREAM, REFERENCE])
    .scope(LISTS),
    command(
        "list_stream_tracking",
        &["stream"],
        "Listing tracking information for stream {0} ...",
        Run(streams::tracking),
    )
    .options(&[BORDERED, Opt::flag("all"), Opt::flag("offset"), Opt::flag("writer")])
    .scope(LISTS),
    command("reset_offset", &[], "Resetting stored offset ...", Run(streams::reset_offset))
        .options(&[STREAM, REFERENCE])
        .scope(CHANGES),
];
