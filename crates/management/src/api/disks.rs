//! Shows scrubs, repairs and lost messages, starts a scrub, and drops the messages that no replica can read.

use std::cmp::Reverse;

use axum::{
    extract::{Query, State},
    http::StatusCode,
    response::IntoResponse,
};
use metadata::Machine;
use replication::{ClusterError, DiskReport, Disks, LostMessages};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{audit::with_detail, body::Body, moves::Position, path::Names};
use crate::{
    app::App,
    outcome::{Failure, Outcome, found},
    route_table::{
        Access::{Administrator, Monitoring},
        Routes,
    },
};

/// The most queues that are listed. Those with the most lost messages come first.
const LISTED_MAX: usize = 2000;
const MIB: u64 = 1024 * 1024;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Scrub {
    node: Option<String>,
    mb_per_second: Option<u32>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct DropOptions {
    force: bool,
}

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Cluster")
        .with_binary_names()
        .at("/cluster/disks")
        .get(Monitoring, "Shows each node's scrub and repairs, and the queues that have lost messages", status)
        .at("/cluster/disks/scrub")
        .post(Administrator, "Starts a scrub on all nodes or on one `node`, optionally at `mb_per_second`", scrub)
        .at("/queues/{vhost}/{name}/lost")
        .delete(
            Administrator,
            "Drops the messages that no replica can read; with `?force=true`, even if a replica has not answered",
            drop_lost,
        )
}

async fn status(State(app): State<App>) -> Outcome {
    let disks = match &app.replication {
        Some(replication) => replication.disks().await,
        None => Disks::default(),
    };
    let shown = view(&app.broker.read_metadata(), disks);
    found(&shown)
}

fn view(machine: &Machine, Disks { nodes, silent, mut lost }: Disks) -> Value {
    // A queue that was deleted meanwhile has nothing left to drop.
    lost.retain(|lost| machine.queue_by_id(lost.queue).is_some());
    lost.sort_by_key(|lost| Reverse(lost.messages));
    let total: u64 = lost.iter().map(|lost| lost.messages).sum();
    let listed: Value = lost.iter().take(LISTED_MAX).filter_map(|lost| lost_view(machine, lost)).collect();
    let nodes: Value = nodes.iter().map(node_view).collect();
    json!({"nodes": nodes, "silent": silent, "lost": listed, "lost_messages": total})
}

fn node_view(report: &DiskReport) -> Value {
    let running = report.scrub.running.as_ref().map(|pass| {
        json!({
            "started_at": pass.started_at.0, "bytes": pass.bytes,
            "entries_checked": pass.entries_checked, "entries": pass.entries,
        })
    });
    let finished_at = report.scrub.finished_at.map(|time| time.0);
    let took_ms = report.scrub.took.map(|took| u64::try_from(took.as_millis()).unwrap_or(u64::MAX));
    json!({
        "name": report.node, "damaged": report.damaged, "repaired": report.repaired, "unrepaired": report.unrepaired,
        "scrub": {"passes": report.scrub.passes, "finished_at": finished_at, "took_ms": took_ms, "running": running},
    })
}

fn lost_view(machine: &Machine, lost: &LostMessages) -> Option<Value> {
    let queue = machine.queue_by_id(lost.queue)?;
    Some(json!({
        "vhost": queue.vhost.to_string(), "queue": queue.name.to_string(), "group": lost.group.0,
        "messages": lost.messages, "unanswered": lost.unanswered,
    }))
}

async fn scrub(State(app): State<App>, Body(Scrub { node, mb_per_second }): Body<Scrub>) -> Outcome {
    if mb_per_second == Some(0) {
        return Err(Failure::bad_request("'mb_per_second' must be at least 1"));
    }
    if let Some(node) = &node
        && !app.view.cluster().nodes.iter().any(|member| member.name == *node)
    {
        return Err(Failure::not_found());
    }
    let bytes_per_second = mb_per_second.map(|rate| u64::from(rate) * MIB);
    match replication(&app)?.start_scrub(node.as_deref(), bytes_per_second).await {
        Err(ClusterError::Refused(why)) if node.is_none() => {
            return Err(Failure::bad_request(format!("{why}; it has started on the nodes that answered")));
        }
        result => result?,
    }
    let place = node.map_or_else(|| "all nodes".to_owned(), |node| format!("node {node:?}"));
    let rate = mb_per_second.map(|rate| format!(", {rate} MiB/s")).unwrap_or_default();
    with_detail(Ok(StatusCode::ACCEPTED.into_response()), place + &rate)
}

async fn drop_lost(
    State(app): State<App>,
    Names(names): Names<2>,
    Query(DropOptions { force }): Query<DropOptions>,
) -> Outcome {
    let queue = Position::of(&app, &names)?.queue;
    let dropped = replication(&app)?.drop_lost(queue, force).await?;
    with_detail(found(&json!({"dropped": dropped})), format!("dropped={dropped} force={force}"))
}

pub(super) fn replication(app: &App) -> Result<&replication::Replication, Failure> {
    app.replication.as_ref().ok_or_else(|| Failure::bad_request("this server has no store"))
}
