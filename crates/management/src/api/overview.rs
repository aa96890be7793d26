//! `/api/overview`, `/api/whoami`, `/api/cluster-name`, `/api/quorate/replicas`

use api_documents::{Listener, NodeReport, ObjectTotals, Overview};
use axum::extract::State;
use metadata::{Command, Machine, PutGlobalParameter, QueueType};
use serde::Deserialize;
use serde_json::{Value, json};
use types::ShortStr;

use super::{body::Body, caller::Caller, clients, parameters::parsed};
use crate::{
    app::App,
    json::merge,
    list::ListQuery,
    node::document::{exchange_types, own_listeners},
    outcome::{Outcome, found, no_content},
    route_table::{
        Access::{Administrator, User},
        Routes,
    },
    view::ClusterView,
};

#[derive(Debug, Deserialize)]
pub(crate) struct Named {
    name: String,
}

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Nodes")
        .at("/overview")
        .get(User, "Shows the product, its version, counts and alarms; without the tag `monitoring`, counts only what the caller sees", overview)
        .at("/whoami")
        .get(User, "Shows the current user and their tags", whoami)
        .at("/quorate/replicas")
        .get(Administrator, "Shows a hash of the state of each replica on the node", replicas)
        .merge(Routes::new("Cluster").at("/cluster-name").get(User, "Shows the name of the cluster", cluster_name).put(
            Administrator,
            "Sets the display name of the cluster",
            set_cluster_name,
        ))
}

async fn overview(State(app): State<App>, caller: Caller, query: ListQuery) -> Outcome {
    let figures = if caller.sees_all() {
        Overview { object_totals: object_totals(&app), ..app.statistics.overview(&query.ranges) }
    } else {
        figures_of_tenant(&app, &caller, &query).await
    };
    let product = app.view.product();
    let cluster = app.view.cluster();
    // Where the others listen is the business of those who run the cluster.
    let listeners = listeners(&app, &cluster, caller.monitors().is_ok());
    let cluster_name = name_of(&app.broker.read_metadata(), &product.cluster);
    let cluster_tags = app.broker.read_metadata().global_parameter(b"cluster_tags").map_or_else(|| json!({}), parsed);
    let overview = Overview {
        node: cluster.node,
        cluster_name,
        cluster_tags,
        product_name: product.name,
        product_version: product.version,
        quorate_version: Some(product.build_version.to_owned()),
        quorate_commit: product.build_commit.map(str::to_owned),
        rabbitmq_version: app.statistics.rabbitmq_version().to_owned(),
        management_version: app.statistics.rabbitmq_version().to_owned(),
        default_queue_type: app.broker.config().default_queue_type.unwrap_or(QueueType::Classic).as_str().to_owned(),
        alarms: app.view.alarms(),
        contexts: listeners.iter().filter_map(context).collect(),
        listeners,
        ..figures
    };
    let mut view = constants();
    merge(&mut view, json!(overview));
    found(&view)
}

/// The fields of RabbitMQ's overview that never change here.
fn constants() -> Value {
    json!({
        "erlang_version": "", "erlang_full_version": "", "crypto_lib_version": "rustls",
        "release_series_support_status": "supported", "node_tags": {}, "rates_mode": "basic",
        "sample_retention_policies": {"global": [600, 3600, 28_800, 86_400], "basic": [600, 3600], "detailed": [600]},
        "disable_stats": false, "enable_queue_totals": false, "is_op_policy_updating_enabled": true,
        "require_definition_json_extension": false, "statistics_db_event_queue": 0, "exchange_types": exchange_types(),
    })
}

fn object_totals(app: &App) -> ObjectTotals {
    // Those of this node are counted now, those of the others as they were a few seconds ago.
    let mut clients = app.broker.client_counts();
    clients.iter_mut().zip(app.statistics.clients_elsewhere(app.view.node_id())).for_each(|(all, more)| *all += more);
    let [connections, channels, consumers] = clients;
    let counts = app.broker.read_metadata().counts();
    ObjectTotals { connections, channels, consumers, queues: counts.queues, exchanges: counts.exchanges }
}

/// Counts the caller's own clients, and what is in the virtual hosts in which it has permissions.
async fn figures_of_tenant(app: &App, caller: &Caller, query: &ListQuery) -> Overview {
    let [connections, channels, consumers] = clients::counts(app, caller).await;
    let mut object_totals = ObjectTotals { connections, channels, consumers, ..ObjectTotals::default() };
    let mut vhosts = Vec::new();
    let machine = app.broker.read_metadata();
    for vhost in machine.vhosts().map(|vhost| &vhost.name).filter(|vhost| caller.sees(&machine, vhost.as_bytes())) {
        object_totals.queues += machine.queues_in_vhost(vhost.as_bytes()).count();
        object_totals.exchanges += machine.exchanges(vhost.as_bytes()).count();
        vhosts.push(vhost.to_string());
    }
    drop(machine);
    Overview { object_totals, ..app.statistics.overview_of(&vhosts, &query.ranges) }
}

pub(crate) async fn whoami(caller: Caller) -> Outcome {
    let name = caller.user.as_ref().map_or_else(|| "local administrator".to_owned(), ToString::to_string);
    let mut view = json!({"name": name, "tags": caller.tags(), "is_internal_user": caller.is_internal()});
    if let Some(identity) = &caller.identity {
        (view["backend"], view["expires"]) = (json!(identity.backend), json!(identity.expires_s));
    }
    found(&view)
}

/// Answers with a hash of the state of each replica on this node, by which replicas can be compared while nothing
/// changes. Hashing walks the whole state, so only administrators may ask for it.
pub(crate) async fn replicas(State(app): State<App>) -> Outcome {
    found(&app.view.replicas().await)
}

pub(crate) async fn cluster_name(State(app): State<App>) -> Outcome {
    found(&json!({"name": name_of(&app.broker.read_metadata(), &app.view.product().cluster)}))
}

pub(crate) async fn set_cluster_name(State(app): State<App>, Body(body): Body<Named>) -> Outcome {
    let name = ShortStr::from_static(Machine::CLUSTER_NAME);
    let put = PutGlobalParameter { name, value: Value::String(body.name).to_string() };
    app.broker.change(Command::PutGlobalParameter(put)).await?;
    no_content()
}

/// Where the nodes listen: all of them, or the one that answers.
fn listeners(app: &App, cluster: &ClusterView, are_all: bool) -> Vec<Listener> {
    let own = own_listeners(&cluster.node, &app.view.process());
    let others = cluster.nodes.iter().filter(|node| are_all && node.live && node.name != cluster.node);
    let reports =
        others.filter_map(|node| serde_json::from_value::<NodeReport>(app.statistics.document_of(node.id)?).ok());
    own.into_iter().chain(reports.flat_map(|report| report.listeners)).collect()
}

/// A listener for HTTP, as RabbitMQ shows it among its contexts.
fn context(listener: &Listener) -> Option<Value> {
    let protocol = &listener.protocol;
    if !protocol.starts_with("http") {
        return None;
    }
    let description =
        if protocol.ends_with("/prometheus") { "Prometheus metrics" } else { "HTTP API and management UI" };
    Some(json!({
        "node": listener.node, "description": description, "path": "/",
        "ip": listener.ip_address, "port": listener.port.to_string(), "protocol": protocol, "ssl_opts": [],
    }))
}

fn name_of(machine: &Machine, configured: &str) -> Value {
    let set = machine.global_parameter(Machine::CLUSTER_NAME.as_bytes());
    set.map_or_else(|| Value::String(configured.to_owned()), parsed)
}
