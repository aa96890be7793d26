//! `/api/cluster/shards` and the proposal of `/api/cluster/rebalance`: the shard groups and their load.

mod survey;

use std::sync::Arc;

use axum::extract::State;
use metadata::Replicas;
use serde::Deserialize;
use serde_json::{Value, json};

use self::survey::{Moving, Survey};
use super::{
    audit::with_detail,
    body::Body,
    moves::{replication, size},
};
use crate::{
    app::App,
    json::merge,
    outcome::{Failure, Outcome, found},
    rebalance::{self, Move, group_loads, node_load},
};

/// The wanted number of groups of one size.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Wanted {
    count: usize,
    replicas: Option<u32>,
}

pub(super) async fn list(State(app): State<App>) -> Outcome {
    with_survey(app, Moving::InSource, |app, survey| {
        let loads = group_loads(&survey.groups, &survey.queues);
        let shards = survey.views.iter().zip(&survey.groups).zip(loads).map(|((view, group), load)| {
            let mut shard =
                json!({"id": view.id, "replicas": group.replicas, "leader": view.leader, "members": view.members});
            merge(&mut shard, json!(load));
            if app.broker.read_metadata().is_retired(types::GroupId(view.id)) {
                shard["retired"] = json!(true);
            }
            shard
        });
        shards.collect()
    })
    .await
}

pub(super) async fn grow(State(app): State<App>, Body(Wanted { count, replicas }): Body<Wanted>) -> Outcome {
    let replicas = replicas.map_or(Ok(Replicas::USUAL), size)?;
    let answer = replication(&app)?.grow_groups(count, replicas).await?;
    with_detail(found(&json!({"answer": answer})), format!("count={count} replicas={}", replicas.count()))
}

pub(super) async fn propose(State(app): State<App>) -> Outcome {
    with_survey(app, Moving::InDestination, proposal).await
}

/// Answers from the blocking pool, since a survey visits every queue.
async fn with_survey(app: App, moving: Moving, show: fn(&App, Survey) -> Value) -> Outcome {
    let budgets = Arc::clone(&app.budgets);
    let showing = budgets.searches.run(move || found(&show(&app, Survey::take(&app, moving))));
    showing.await.map_err(|_| Failure::unavailable("measuring the load failed with an internal error"))?
}

fn proposal(app: &App, Survey { nodes, views, groups, ids, mut queues }: Survey) -> Value {
    // Without statistics, a huge backlog would look like an empty queue.
    let is_measured = app.statistics.has_sampled();
    let proposal = if is_measured { rebalance::propose(&groups, &queues) } else { rebalance::Proposal::default() };
    let show = |step: &Move| {
        let (machine, measured) = (app.broker.read_metadata(), &queues[step.queue]);
        let queue = machine.queue_by_id(ids[step.queue])?;
        Some(json!({
            "vhost": queue.vhost.to_string(), "name": queue.name.to_string(),
            "from": views[measured.group].id, "to": views[step.to].id,
            "reason": step.reason, "message_rate": measured.load.message_rate, "bytes": measured.load.bytes,
        }))
    };
    let moves: Value = proposal.moves.iter().filter_map(show).collect();
    let before = group_loads(&groups, &queues);
    proposal.apply(&mut queues);
    let after = group_loads(&groups, &queues);
    let of_group = |at: usize| json!({"id": views[at].id, "before": before[at], "after": after[at]});
    let of_node = |at: usize| json!({"name": nodes[at], "before": node_load(at, &groups, &before), "after": node_load(at, &groups, &after)});
    json!({
        "moves": moves, "partial": proposal.is_partial, "measured": is_measured,
        "groups": (0..groups.len()).map(of_group).collect::<Value>(),
        "nodes": (0..nodes.len()).map(of_node).collect::<Value>(),
    })
}
