//! What operators do now and then: `/api/rebalance/queues`, `/api/reset`, `/api/config/effective`.

use axum::{
    extract::{Path, State},
    http::header,
    response::IntoResponse,
};
use telemetry::task::TaskKind;

use crate::{
    app::App,
    outcome::{Failure, Outcome, no_content},
    route_table::{Access::Administrator, Routes},
    view::ClusterOrder,
};

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Cluster")
        .at("/rebalance/queues")
        .post(Administrator, "Starts rebalancing queue leaders in the background", rebalance)
        // So rabbitmqadmin writes it.
        .at("/rebalance/queues/")
        .post(Administrator, "Starts rebalancing queue leaders in the background", rebalance)
        .merge(
            Routes::new("Nodes")
                .at("/reset")
                .delete(Administrator, "Resets the statistics history on all nodes", reset)
                .at("/reset/{node}")
                .delete(Administrator, "Resets the statistics history on one node", reset_node)
                .at("/config/effective")
                .get(Administrator, "Shows the node's settings as TOML, without secrets", configuration),
        )
}

async fn rebalance(State(app): State<App>) -> Outcome {
    let order = app.view.order(ClusterOrder::Rebalance);
    telemetry::task::spawn(TaskKind::Background, "rebalance", async move {
        if let Err(error) = order.await {
            tracing::warn!(?error, "cannot rebalance queue leaders");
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
