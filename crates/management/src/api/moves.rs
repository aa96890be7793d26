//! Orders, cancels and lists the moves of queues between groups.

use std::collections::BTreeSet;

use axum::{extract::State, http::StatusCode};
use metadata::{Machine, Phase, Queue, Replicas};
use replication::{ClusterError, MoveTarget, Replication};
use serde::Deserialize;
use serde_json::{Value, json};
use types::{GroupId, QueueId, ShortStr};

use super::{audit::with_detail, body::Body, path::Names};
use crate::{
    app::App,
    outcome::{Failure, Outcome, document, found, no_content},
    route_table::{
        Access::{Administrator, Monitoring},
        Routes,
    },
};

/// The most moves that are listed. Those in progress come first.
const LISTED_MAX: usize = 2000;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Target {
    group: Option<u32>,
    replicas: Option<u32>,
}

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Cluster")
        .with_binary_names()
        .at("/cluster/moves")
        .get(Monitoring, "Lists the queues that are moving to another group, or waiting to", list)
        .at("/queues/{vhost}/{name}/move")
        .post(
            Administrator,
            "Starts to move a queue or stream to `{\"group\": N}`, or to any group with `{\"replicas\": N}`",
            start,
        )
        .delete(Administrator, "Cancels the move of a queue or stream", cancel)
}

async fn list(State(app): State<App>) -> Outcome {
    let machine = app.broker.read_metadata();
    let active: BTreeSet<QueueId> = machine.moves().attempts.values().map(|attempt| attempt.queue).collect();
    let waiting = machine.moves().wanted.keys().filter(|queue| !active.contains(queue));
    let show = |queue: &QueueId| {
        let queue = machine.queue_by_id(*queue)?;
        let mut view = view(&machine, queue)?;
        (view["vhost"], view["name"]) = (json!(queue.vhost.to_string()), json!(queue.name.to_string()));
        Some(view)
    };
    let moves: Value = active.iter().chain(waiting).take(LISTED_MAX).filter_map(show).collect();
    drop(machine);
    found(&moves)
}

/// Shows the move of a queue, if one is wanted or in progress.
pub(super) fn view(machine: &Machine, queue: &Queue) -> Option<Value> {
    let wanted = machine.moves().wanted.get(&queue.id);
    let attempt = machine.moves().attempts.values().find(|attempt| attempt.queue == queue.id);
    let attempt = attempt.filter(|attempt| wanted.is_none_or(|wanted| wanted.to == attempt.to));
    let (from, to) = attempt.map(|attempt| (attempt.from, attempt.to)).or_else(|| Some((queue.group, wanted?.to)))?;
    let phase = match (attempt.map(|attempt| attempt.phase), wanted) {
        (Some(Phase::Committed), _) => "finishing",
        (_, None) => "cancelling",
        (Some(Phase::Copying), _) => "copying",
        (Some(Phase::HandingOver), _) => "handing_over",
        (Some(Phase::Aborted) | None, _) => "waiting",
    };
    let failures = wanted.map_or(0, |wanted| wanted.failures);
    let error = wanted.map(|wanted| &wanted.error).filter(|error| !error.is_empty());
    Some(json!({"from": from.0, "to": to.0, "phase": phase, "failures": failures, "error": error}))
}

async fn start(State(app): State<App>, Names(names): Names<2>, Body(target): Body<Target>) -> Outcome {
    let target = match (target.group, target.replicas) {
        (Some(group), None) => MoveTarget::Group(GroupId(group)),
        (None, Some(replicas)) => MoveTarget::Replicas(size(replicas)?),
        _ => return Err(Failure::bad_request("give either 'group' or 'replicas'")),
    };
    let queue = Position::of(&app, &names)?.queue;
    replication(&app)?.move_queue(queue, target).await?;
    let to = Position::of(&app, &names)?.destination.0;
    with_detail(Ok(document(StatusCode::ACCEPTED, &json!({"group": to}))), format!("group={to}"))
}

async fn cancel(State(app): State<App>, Names(names): Names<2>) -> Outcome {
    let Position { queue, group, destination } = Position::of(&app, &names)?;
    if destination != group {
        replication(&app)?.move_queue(queue, MoveTarget::Stay).await?;
    }
    no_content()
}

/// Where a queue is, and where it is to be.
pub(super) struct Position {
    pub(super) queue: QueueId,
    pub(super) group: GroupId,
    /// Equals `group` unless a move is wanted.
    pub(super) destination: GroupId,
}

impl Position {
    pub(super) fn of(app: &App, [vhost, name]: &[ShortStr; 2]) -> Result<Self, Failure> {
        let machine = app.broker.read_metadata();
        let queue = machine.queue(vhost.as_bytes(), name.as_bytes()).ok_or_else(Failure::not_found)?;
        let destination = machine.moves().wanted.get(&queue.id).map_or(queue.group, |wanted| wanted.to);
        Ok(Position { queue: queue.id, group: queue.group, destination })
    }
}

/// Rounds a requested replica count up to a size of groups.
pub(super) fn size(count: u32) -> Result<Replicas, Failure> {
    if (1..=u32::from(Replicas::MAX)).contains(&count) {
        return Ok(Replicas::at_least(count));
    }
    Err(Failure::bad_request(format!("cannot have {count} replicas: use 1, 3, 5 or 7")))
}

/// Returns the node's replication, which takes the orders.
pub(super) fn replication(app: &App) -> Result<&Replication, Failure> {
    app.replication.as_ref().ok_or_else(|| Failure::bad_request("this server cannot change groups"))
}

impl From<ClusterError> for Failure {
    fn from(error: ClusterError) -> Self {
        match error {
            ClusterError::NoSuchNode(_) => Failure::not_found(),
            ClusterError::Unavailable(_) => Failure::unavailable(error.to_string()),
            ClusterError::IsUp(_) | ClusterError::Refused(_) => Failure::bad_request(error.to_string()),
        }
    }
}
