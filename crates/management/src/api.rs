//! The routes for administration under `/api`, in the form of RabbitMQ's API.
//!
//! Every request is authenticated first. Changes go through the broker, as those of AMQP clients do.

mod access;
mod attempts;
mod audit;
pub(crate) mod backup;
mod bindings;
mod body;
mod caller;
mod certificates;
mod clients;
mod cluster;
mod conditions;
mod disks;
mod documents;
mod events;
mod exchanges;
mod features;
mod foreign;
mod health;
mod limits;
mod links;
mod log_level;
mod long_reads;
mod may;
pub(crate) mod messages;
mod moves;
mod mqtt;
mod nodes;
mod overview;
mod parameters;
mod path;
mod permissions;
mod policies;
mod policy_preview;
mod problems;
mod queues;
mod recovery;
mod replicas;
mod resources;
mod rights;
pub(crate) mod senders;
mod session;
mod shards;
mod sign_in;
mod stored;
mod streams;
mod trace;
mod upgrade;
mod upkeep;
mod users;
mod vhosts;
mod warnings;

use std::sync::Arc;

use axum::{extract::DefaultBodyLimit, middleware, routing::MethodRouter};

use crate::{
    app::App,
    list::columns,
    route_table::{Routes, Rule},
};

/// Returns all routes for administration.
pub(crate) fn routes() -> Routes {
    let all = [
        overview::routes(),
        nodes::routes(),
        resources::routes(),
        log_level::routes(),
        health::routes(),
        documents::routes(),
        cluster::routes(),
        moves::routes(),
        disks::routes(),
        recovery::routes(),
        vhosts::routes(),
        users::routes(),
        permissions::routes(),
        policies::routes(),
        parameters::routes(),
        limits::routes(),
        session::routes(),
        sign_in::routes(),
        attempts::routes(),
        senders::routes(),
        features::routes(),
        upgrade::routes(),
        upkeep::routes(),
        links::routes(),
        backup::routes(),
        exchanges::routes(),
        bindings::routes(),
        queues::routes(),
        replicas::routes(),
        messages::routes(),
        clients::routes(),
        streams::routes(),
        mqtt::routes(),
        trace::routes(),
        may::routes(),
        policy_preview::routes(),
        problems::routes(),
        events::routes(),
    ];
    all.into_iter().reduce(Routes::merge).expect("there are some")
}

/// Wraps the handler of a route in its layers. A request passes them in this order: audit log, access, the memory budget
/// for its body, `conditions`, `columns`, `long_reads`. The first and the last two are only for routes under `/api`.
pub(crate) fn with_layers(handler: MethodRouter<App>, path: &str, rule: Rule, app: &Arc<App>) -> MethodRouter<App> {
    let is_api = path.starts_with("/api/");
    let mut handler = handler.route_layer(DefaultBodyLimit::max(rule.body_bytes_max));
    if long_reads::has(path) {
        handler = handler.route_layer(middleware::from_fn_with_state(Arc::clone(app), long_reads::around));
    }
    if is_api {
        handler = handler.route_layer(middleware::from_fn(columns::around));
    }
    if rule.is_destructive {
        handler = handler.route_layer(middleware::from_fn_with_state(rule, conditions::around));
    }
    handler = handler.route_layer(middleware::from_fn_with_state((Arc::clone(app), rule), access::around));
    if is_api { handler.route_layer(middleware::from_fn(audit::around)) } else { handler }
}
