//! The routes for administration under `/api`, in the form of RabbitMQ's API: the part of it that the command line
//! needs.
//!
//! Every request is authenticated first. Changes go through the broker, as those of AMQP clients do.

mod attempts;
mod audit;
mod bindings;
mod body;
mod caller;
pub(crate) mod certificates;
mod clients;
mod cluster;
mod columns;
mod components;
mod documents;
pub(crate) mod events;
mod exchanges;
mod features;
mod foreign;
mod health;
mod limits;
mod links;
pub(crate) mod list;
mod may;
mod messages;
mod nodes;
pub(crate) mod outcome;
mod overview;
mod parameters;
mod path;
mod permissions;
mod policies;
mod policy_preview;
mod queues;
mod replicas;
mod resources;
mod rights;
pub(crate) mod senders;
mod session;
pub(crate) mod stored;
mod trace;
mod upkeep;
mod users;
mod vhosts;
mod warnings;

use axum::middleware;

use crate::route_table::Routes;

pub(crate) use self::messages::PUBLISH_BYTES_MAX;

/// Largest document of definitions. Unit: bytes.
pub(crate) const DEFINITIONS_BYTES_MAX: usize = 32 * 1024 * 1024;

/// Returns all routes for administration.
pub(crate) fn routes() -> Routes {
    let all = [
        overview::routes(),
        nodes::routes(),
        resources::routes(),
        health::routes(),
        documents::routes(),
        cluster::routes(),
        vhosts::routes(),
        users::routes(),
        permissions::routes(),
        policies::routes(),
        parameters::routes(),
        limits::routes(),
        session::routes(),
        attempts::routes(),
        senders::routes(),
        features::routes(),
        upkeep::routes(),
        links::routes(),
        exchanges::routes(),
        bindings::routes(),
        queues::routes(),
        replicas::routes(),
        messages::routes(),
        clients::routes(),
        trace::routes(),
        may::routes(),
        policy_preview::routes(),
        events::routes(),
    ];
    let all = all.into_iter().reduce(Routes::merge).expect("there are some");
    all.wrapped(|routes| {
        routes.route_layer(middleware::from_fn(columns::around)).route_layer(middleware::from_fn(audit::around))
    })
}
