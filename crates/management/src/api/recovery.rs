//! Shows and carries out the forced recovery of groups that have lost their majority.

use std::collections::BTreeSet;

use axum::extract::State;
use metadata::Machine;
use replication::{GroupRecovery, RecoveryPlan};
use serde::Deserialize;
use serde_json::{Value, json};
use types::GroupId;

use super::{audit::with_detail, body::Body, disks::replication};
use crate::{
    app::App,
    outcome::{Outcome, found},
    route_table::{Access::Administrator, Routes},
};

/// The most queues that are listed, in all groups together.
const LISTED_MAX: usize = 20_000;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Order {
    lost: BTreeSet<String>,
    #[serde(default)]
    metadata: bool,
}

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Cluster")
        .at("/cluster/recovery")
        .get(
            Administrator,
            "Shows the nodes that are down, and the best surviving replica of each group without a majority",
            plan,
        )
        .post(
            Administrator,
            "Gives up the nodes in `lost` for good and restarts those groups; the metadata group only with `metadata`",
            recover,
        )
        .destructive(&[])
}

async fn plan(State(app): State<App>) -> Outcome {
    let plan = replication(&app)?.plan_recovery().await?;
    let mut shown = view(&app.broker.read_metadata(), &plan);
    shown["outdated"] = app.view.outdated().into();
    found(&shown)
}

async fn recover(State(app): State<App>, Body(Order { lost, metadata }): Body<Order>) -> Outcome {
    let done = replication(&app)?.recover(lost, metadata).await?;
    let shown = view(&app.broker.read_metadata(), &done);
    let groups: Vec<u32> = done.groups.iter().map(|group| group.group.0).collect();
    with_detail(found(&shown), format!("lost={:?} groups={groups:?}", done.lost))
}

fn view(machine: &Machine, plan: &RecoveryPlan) -> Value {
    let listed_max = LISTED_MAX / plan.groups.len().max(1);
    let groups: Value = plan.groups.iter().map(|group| group_view(machine, group, listed_max)).collect();
    json!({
        "needed": plan.is_needed, "interrupted": plan.is_interrupted, "metadata_behind": plan.metadata_behind,
        "lost": plan.lost, "groups": groups,
    })
}

fn group_view(machine: &Machine, group: &GroupRecovery, listed_max: usize) -> Value {
    let queues = || machine.queues_in_group(group.group).filter(|queue| !queue.is_history);
    let named = |queue: &metadata::Queue| json!({"vhost": queue.vhost.to_string(), "name": queue.name.to_string()});
    let listed: Value = queues().take(listed_max).map(named).collect();
    json!({
        "id": group.group.0, "survivor": group.survivor, "state_at": group.time.map(|time| time.0),
        "messages": (group.group != GroupId::META).then_some(group.messages),
        "entries_behind": group.entries_behind, "entries_without_bodies": group.entries_without_bodies,
        "entries_unapplied": group.entries_unapplied, "queue_count": queues().count(), "queues": listed,
    })
}
