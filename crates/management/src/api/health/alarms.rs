//! Checks for alarms: nodes that are low on memory or disk, replicas that are stuck or have lost messages, and groups
//! without a majority.

use axum::{extract::State, response::Response};
use replication::{IncompleteReplicas, Replication, StuckReplicas};
use serde_json::{Value, json};

use super::{failed, passed};
use crate::{app::App, view::AlarmView};

/// Answers 200 while no alarm stands in the cluster.
pub(super) async fn all(State(app): State<App>) -> Response {
    let mut alarms: Vec<Value> = app.view.standing_alarms().iter().map(view).collect();
    alarms.extend(app.view.stuck_replicas().iter().map(stuck));
    alarms.extend(incomplete_replicas(&app).iter().map(incomplete));
    let lost = app.view.lost_majority();
    // RabbitMQ has no such alarm. The nodes that a majority lacks are those that an operator has to look at.
    let missing = lost.iter().flat_map(|lost| &lost.missing);
    alarms.extend(missing.map(|node| json!({"node": node, "resource": "majority"})));
    match lost {
        None if alarms.is_empty() => passed(json!({})),
        None => failed("There are alarms in effect in the cluster", json!({"alarms": alarms})),
        Some(lost) => {
            let reason = format!(
                "There are alarms in effect in the cluster: the majority is lost, nodes that do not answer: {}",
                lost.missing.join(", ")
            );
            failed(&reason, json!({"alarms": alarms}))
        }
    }
}

/// Answers 200 while no alarm stands on the node that is asked.
pub(super) async fn local(State(app): State<App>) -> Response {
    let own = app.view.cluster().node;
    let alarms = app.view.standing_alarms();
    let mut alarms: Vec<Value> = alarms.iter().filter(|alarm| alarm.node == own).map(view).collect();
    alarms.extend(app.view.stuck_replicas().iter().filter(|replicas| replicas.node == own).map(stuck));
    alarms.extend(incomplete_replicas(&app).iter().filter(|replicas| replicas.node == own).map(incomplete));
    if alarms.is_empty() {
        return passed(json!({}));
    }
    failed("There are alarms in effect on the node", json!({"alarms": alarms}))
}

fn stuck(replicas: &StuckReplicas) -> Value {
    let groups: Vec<u32> = replicas.groups.iter().map(|group| group.0).collect();
    json!({"node": replicas.node, "resource": "replication", "groups": groups})
}

fn incomplete_replicas(app: &App) -> Vec<IncompleteReplicas> {
    app.replication.as_ref().map(Replication::incomplete_replicas).unwrap_or_default()
}

fn incomplete(replicas: &IncompleteReplicas) -> Value {
    let groups: Vec<u32> = replicas.groups.iter().map(|group| group.0).collect();
    json!({"node": replicas.node, "resource": "messages", "groups": groups})
}

fn view(alarm: &AlarmView) -> Value {
    json!({"node": alarm.node, "resource": alarm.resource})
}
