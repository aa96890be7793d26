//! What operators do now and then: `/api/rebalance/queues`, `/api/reset`, `/api/config/effective`.

use axum::{
    extract::{Path, State},
    http::header,
    response::IntoResponse,
};
use telemetry::task::TaskKind;

use super::outcome::{Failure, Outcome, no_content};
use crate::{
    ClusterOrder,
    route_table::{Access::Administrator, Routes},
    routes::App,
};

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("The cluster")
        .at("/rebalance/queues")
        .post(Administrator, "Begins to spread the leaders of queues over the nodes, and answers at once", rebalance)
        // So rabbitmqadmin writes it.
        .at("/rebalance/queues/")
        .post(Administrator, "Does the same", rebalance)
        .merge(
            Routes::new("The node")
                .at("/reset")
                .delete(Administrator, "Lets all nodes forget how their figures were in the past", reset)
                .at("/reset/{node}")
                .delete(Administrator, "Lets one node forget it", reset_node)
                .at("/config/effective")
                .get(Administrator, "Shows the node's settings as TOML, without secrets", configuration),
        )
}

async fn rebalance(State(app): State<App>) -> Outcome {
    let order = app.view.order(ClusterOrder::Rebalance);
    telemetry::task::spawn(TaskKind::Background, "rebalance", async move {
        if let Err(error) = order.await {
            tracing::warn!(?error, "cannot spread the leaders of queues over the nodes");
        }
    });
    no_content()
}

async fn reset(State(app): State<App>) -> Outcome {
    app.statistics.forget_past();
    app.view.forget_past(None).await;
    no_content()
}

async fn reset_node(State(app): State<App>, Path(node): Path<String>) -> Outcome {
    let cluster = app.view.cluster();
    let asked = cluster.nodes.iter().find(|member| member.name == node && member.live);
    let asked = asked.ok_or_else(Failure::not_found)?;
    if cluster.node == node {
        app.statistics.forget_past();
    } else {
        app.view.forget_past(Some(asked.id)).await;
    }
    no_content()
}

async fn configuration(State(app): State<App>) -> Outcome {
    Ok(([(header::CONTENT_TYPE, "text/plain; charset=utf-8")], app.configuration.to_string()).into_response())
}
