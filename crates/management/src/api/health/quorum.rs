//! Checks of replicated queues: which of them need this node, and which have no leader.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use auth::Pattern;
use axum::{
    extract::{Path, State},
    response::Response,
};
use metadata::{Machine, Queue};
use serde_json::{Value, json};
use types::GroupId;

use super::{failed, passed};
use crate::{
    api::caller::Caller,
    app::App,
    name_filter::{EXPRESSION_BYTES_MAX, NameFilter},
    outcome::Failure,
};

/// Most queues that an answer lists. Whoever needs more looks at the groups.
const SHOWN_MAX: usize = 1000;

/// Answers 200 while the other nodes have the majority of every group that this node votes in.
pub(super) async fn is_critical(State(app): State<App>, caller: Caller) -> Response {
    if app.view.cluster().nodes.len() == 1 {
        return passed(json!({"reason": "single node cluster"}));
    }
    let critical = app.view.critical_groups().await;
    if critical.is_empty() {
        return passed(json!({}));
    }
    // Whoever waits until the node may stop has to know whether that helps.
    let is_temporary = critical.iter().any(|one| one.is_temporary);
    let groups: Vec<GroupId> = critical.into_iter().map(|one| one.group).collect();
    let machine = app.broker.read_metadata();
    let mut found: BTreeMap<GroupId, Vec<Value>> = groups.iter().map(|group| (*group, Vec::new())).collect();
    for queue in machine.queues().filter(|queue| caller.knows(&machine, queue.vhost.as_bytes())) {
        if let Some(queues) = found.get_mut(&queue.group) {
            queues.push(view(queue));
        }
    }
    // Also a group without queues has to go on: a queue may be declared in it at any time.
    let named =
        |(group, queues): (GroupId, Vec<Value>)| if queues.is_empty() { vec![component(group)] } else { queues };
    let queues: Vec<Value> = found.into_iter().flat_map(named).take(SHOWN_MAX).collect();
    failed(
        "There are quorum queues that would lose their quorum if the target node is shut down",
        json!({
            "queues": queues, "groups": groups.iter().map(|group| group.0).collect::<Vec<_>>(), "temporary": is_temporary,
        }),
    )
}

/// Answers 200 while each queue has a leader.
pub(super) async fn leaderless(State(app): State<App>, caller: Caller) -> Response {
    check(&app, |machine, queue| caller.knows(machine, queue.vhost.as_bytes()))
}

/// Answers so for the queues whose names match a pattern.
pub(super) async fn leaderless_like(
    State(app): State<App>,
    caller: Caller,
    Path(pattern): Path<String>,
) -> Result<Response, Failure> {
    check_matching(app, &pattern, move |machine, vhost| caller.knows(machine, vhost)).await
}

/// Answers so for the queues of a virtual host.
pub(super) async fn leaderless_in(State(app): State<App>, Path(vhost): Path<String>) -> Result<Response, Failure> {
    Ok(check(&app, |_, queue| queue.vhost.as_bytes() == vhost.as_bytes()))
}

/// Answers so for the queues of a virtual host whose names match a pattern.
pub(super) async fn leaderless_in_like(
    State(app): State<App>,
    Path((vhost, pattern)): Path<(String, String)>,
) -> Result<Response, Failure> {
    check_matching(app, &pattern, move |_, name| name == vhost.as_bytes()).await
}

/// Checks the queues whose names match a pattern, in the vhosts that `is_asked` selects.
async fn check_matching(
    app: App,
    pattern: &str,
    is_asked: impl Fn(&Machine, &[u8]) -> bool + Send + 'static,
) -> Result<Response, Failure> {
    if pattern.len() > EXPRESSION_BYTES_MAX {
        return Err(Failure::bad_request(format!("the expression has more than {EXPRESSION_BYTES_MAX} bytes")));
    }
    let pattern = Pattern::new(pattern).map_err(|error| Failure::bad_request(error.to_string()))?;
    if app.view.cluster().groups.iter().all(|group| group.leader.is_some()) {
        return Ok(passed(json!({})));
    }
    let budgets = Arc::clone(&app.budgets);
    let checking = budgets.searches.run(move || {
        let vhosts: Vec<_> = {
            let machine = app.broker.read_metadata();
            let names = machine.vhosts().map(|vhost| &vhost.name);
            names.filter(|name| is_asked(&machine, name.as_bytes())).cloned().collect()
        };
        let matching = NameFilter::new(|name: &[u8]| pattern.matches(name)).queues(&app.broker, &vhosts)?;
        Ok(check(&app, |_, queue| matching.contains(&queue.id)))
    });
    checking.await.map_err(|_| Failure::unavailable("the search failed with an internal error"))?
}

fn check(app: &App, is_asked: impl Fn(&Machine, &Queue) -> bool) -> Response {
    let groups = app.view.cluster().groups;
    let leaderless: BTreeSet<GroupId> =
        groups.iter().filter(|group| group.leader.is_none()).map(|group| GroupId(group.id)).collect();
    if leaderless.is_empty() {
        return passed(json!({}));
    }
    let machine = app.broker.read_metadata();
    let queues = machine.queues().filter(|queue| leaderless.contains(&queue.group) && is_asked(&machine, queue));
    let queues: Vec<Value> = queues.take(SHOWN_MAX).map(view).collect();
    if queues.is_empty() {
        return passed(json!({}));
    }
    failed("Detected quorum queues without an elected leader", json!({"queues": queues}))
}

fn view(queue: &Queue) -> Value {
    let (name, vhost) = (queue.name.to_string(), queue.vhost.to_string());
    json!({
        "name": name, "virtual_host": vhost, "readable_name": format!("queue '{name}' in vhost '{vhost}'"),
        "type": queue.type_name(),
    })
}

/// A group that no queue stands for, as RabbitMQ lists its own processes.
fn component(group: GroupId) -> Value {
    let name = if group == GroupId::META { "metadata".to_owned() } else { format!("group {group}") };
    json!({"name": name, "virtual_host": "(n/a)", "readable_name": name, "type": "process"})
}
