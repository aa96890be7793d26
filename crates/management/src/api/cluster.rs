//! `/api/cluster`: nodes and groups, and orders to them. RabbitMQ has no such routes.

use axum::extract::{Path, State};
use serde::Deserialize;
use serde_json::json;
use types::GroupId;

use super::{body::Json, disks::replication, shards};
use crate::{
    app::App,
    outcome::{Failure, Outcome, found},
    route_table::{
        Access::{Administrator, Monitoring},
        Routes,
    },
    view::{ClusterOrder, OrderError},
};

/// The optional body of an order to a node.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Options {
    force: bool,
    /// Whether a drain ends when the node is started again.
    until_restart: bool,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Leader {
    node: String,
}

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Cluster")
        .at("/cluster")
        .get(Monitoring, "Shows the nodes, the Raft groups, and any pending membership or placement change", status)
        .at("/cluster/secret")
        .get(Administrator, "Shows the cluster secret, which a new node needs", secret)
        .at("/cluster/nodes/{node}/{order}")
        .post(
            Administrator,
            "Runs `drain`, `undrain`, `decommission` or `forget` for a node; `{\"until_restart\": true}` ends a drain at the next restart",
            order,
        )
        .destructive(&[])
        .at("/cluster/shards")
        .get(Monitoring, "Lists the shard groups with their replica counts and load", shards::list)
        .put(Administrator, "Adds groups until there are `count` with that many `replicas` (3 by default)", shards::grow)
        .at("/cluster/rebalance")
        .get(Monitoring, "Proposes moves of queues that even out the measured load", shards::propose)
        .post(Administrator, "Rebalances the leaders of the Raft groups across the nodes", rebalance)
        .at("/cluster/groups/{group}/leader")
        .put(Administrator, "Transfers leadership of a Raft group to a node", transfer_leader)
}

pub(crate) async fn status(State(app): State<App>) -> Outcome {
    found(&app.cluster())
}

async fn secret(State(app): State<App>) -> Outcome {
    let none = "this node uses no cluster secret, because of its peer_tls.mode";
    let secrets = replication(&app)?.secrets().ok_or_else(|| Failure::bad_request(none))?;
    let not_yet = "the nodes have no cluster secret yet: they agree on one when all are upgraded";
    found(&json!({ "secret": secrets.first().ok_or_else(|| Failure::bad_request(not_yet))? }))
}

pub(crate) async fn order(
    State(app): State<App>,
    Path((node, order)): Path<(String, String)>,
    options: Option<Json<Options>>,
) -> Outcome {
    let Options { force, until_restart } = options.map(|Json(options)| options).unwrap_or_default();
    if matches!(&*order, "drain" | "undrain") {
        note_drain(&app, &node, until_restart && order == "drain").await?;
    }
    let order = match &*order {
        "decommission" => ClusterOrder::Decommission { node, force },
        "forget" => ClusterOrder::Forget { node },
        "drain" => ClusterOrder::Drain { node },
        "undrain" => ClusterOrder::Undrain { node },
        _ => return Err(Failure::not_found()),
    };
    give(&app, order).await
}

/// Lets the node that is asked remember how long it is to be drained.
async fn note_drain(app: &App, node: &str, until_restart: bool) -> Result<(), Failure> {
    if app.view.cluster().node != node {
        let refused = "until_restart: send the request to the node that is to be drained";
        return if until_restart { Err(Failure::bad_request(refused)) } else { Ok(()) };
    }
    let noted = app.view.note_drain(until_restart).await;
    noted.map_err(|error| Failure::unavailable(format!("cannot write to the data directory: {error}")))
}

pub(crate) async fn rebalance(State(app): State<App>) -> Outcome {
    give(&app, ClusterOrder::Rebalance).await
}

pub(crate) async fn transfer_leader(
    State(app): State<App>,
    Path(group): Path<u32>,
    Json(Leader { node }): Json<Leader>,
) -> Outcome {
    give(&app, ClusterOrder::TransferLeader { group: GroupId(group), node }).await
}

async fn give(app: &App, order: ClusterOrder) -> Outcome {
    match app.view.order(order).await {
        Ok(answer) => found(&json!({ "answer": answer })),
        Err(OrderError::NoSuchNode) => Err(Failure::not_found()),
        Err(OrderError::Refused(why)) => Err(Failure::bad_request(why)),
        Err(OrderError::Unavailable(why)) => Err(Failure::unavailable(why)),
    }
}
