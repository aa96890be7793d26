//! The HTTP server of a node: health, Prometheus metrics, where queues and groups live, and administration.
//!
//! The state of the node and orders to the cluster go through the parts of [`NodeAccess`], which [`Node`] implements;
//! queues, users and policies are changed through the broker. No other crate serves HTTP. Call [`install_recorder`] once per
//! process, then start a [`Server`].
//!
//! Lists that span the cluster, such as all connections, are collected from all nodes; [`Answers`] serves the requests
//! of the others. A node imports its [`Definitions`] before it lets clients in.
//!
//! Architecture invariant: an HTTP client can make the node do bounded work only. The number of connections, the time
//! of each and the size of a request are limited, in `listener.rs` and `rules.rs`, and what requests use together in
//! `budgets.rs`. No query or body is parsed before `api/access.rs` has enforced the route's [`Access`].

mod answers;
mod api;
mod app;
mod body_limits;
mod budgets;
mod clients;
mod definitions;
mod fields;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod json;
mod last_backup;
mod lazy;
mod limit_usage;
mod list;
mod listener;
mod login_methods;
pub mod metrics;
mod name_filter;
mod node;
mod outcome;
mod peers;
mod problems;
mod prometheus;
mod properties;
mod rebalance;
mod route_table;
mod routes;
mod rules;
mod sender;
mod server;
mod site;
mod starting;
mod statistics;
mod view;
mod words;

use serde_json::Value;
use types::FieldTable;

pub use answers::PeerRequestHandler;
pub use api::{backup::RESTORE_MESSAGES_MAX, messages::AWAITS_REPLICAS};
pub use app::SecureListener;
pub use body_limits::RESTORE_BYTES_MAX;
pub use definitions::{
    HASH as DEFINITIONS_HASH,
    file::{Definitions, DefinitionsError, DefinitionsFile},
    queue_definitions, read_definitions,
    run::{ImportError, Imported, Refused, check as check_definitions, import, import_items},
    turn::ImportProgress,
};
pub use last_backup::forget_follower;
pub use login_methods::LoginMethods;
pub use metrics_exporter_prometheus::PrometheusHandle;
pub use node::{Node, Process};
pub use peers::login_cache::follow_login_caches;
pub use prometheus::{InstallError, install_recorder, tables::all as scraped_metrics};
pub use replication::{Amount, CriticalGroup, LogFigures, ResourceLimits};
pub use route_table::{Access, Route};
pub use server::{Error, PrefixError, Server};
pub use statistics::Statistics;
pub use view::{
    AlarmView, BoxFuture, ClientsOf, ClusterOrder, ClusterView, Control, EventsQuestion, GroupView, Health,
    LocalProcess, LocalReplicas, LoginsOf, LostMajorityView, NodeAccess, NodeView, OrderError, Peers, ProcessView,
    ProductView, QueueView, ReplicaView, StatisticsQuestion, StoredQuestion, Topology, Trouble,
    question::{ClientSelection, ClientsQuestion},
};

/// Returns all routes that a node serves over HTTP once it is up, in the order of the reference.
pub fn routes() -> Vec<Route> {
    routes::all().into_table()
}

/// Reads a field table from JSON, in the form that definitions have.
///
/// # Errors
/// When the JSON does not fit into a field table; the text says why.
pub fn field_table(value: &Value) -> Result<FieldTable, String> {
    fields::from_json(value).map_err(|error| error.to_string())
}
