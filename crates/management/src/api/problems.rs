//! `/api/quorate/problems`: the one list of what is wrong. The probes do not depend on it.

mod cluster;
mod tenants;

use std::{collections::BTreeMap, sync::Arc};

use api_documents::{Problem, ProblemObject, Problems};
use axum::extract::State;
use links::{Kind as LinkKind, State as LinkState, Status};

use super::caller::Caller;
use crate::{
    app::App,
    outcome::{Failure, Outcome, found},
    problems::{LINK_BLOCKED, LINK_FAILED},
    route_table::{Access::User, Routes},
};

/// The most problems of one kind that are listed.
const LISTED_MAX: usize = 10;

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Diagnostics").at("/quorate/problems").get(
        User,
        "Lists what is wrong, with causes and next steps; without the tag `monitoring`, only what affects the caller",
        list,
    )
}

async fn list(State(app): State<App>, caller: Caller) -> Outcome {
    let is_critical = async { caller.sees_all() && cluster::is_critical(&app).await };
    let (is_critical, links) = tokio::join!(is_critical, super::links::seen_by(&app, &caller));
    let links = links?;
    // The queues and the tenants may be a hundred thousand.
    let budgets = Arc::clone(&app.budgets);
    let finding = budgets.searches.run(move || {
        let mut all = Problems::default();
        cluster::add(&app, is_critical, &mut all);
        if !caller.sees_all() {
            all.unchecked_nodes.clear();
            all.problems.retain(|problem| affects(&app, &caller, problem));
        }
        tenants::add(&app, &caller, &mut all);
        all.problems.extend(links.iter().filter_map(of_link));
        found(&bounded(all))
    });
    finding.await.map_err(|_| Failure::unavailable("listing the problems failed with an internal error"))?
}

/// Returns whether a user who does not monitor the cluster sees a problem of it. The overview shows them its alarms too.
fn affects(app: &App, caller: &Caller, problem: &Problem) -> bool {
    match &problem.object {
        ProblemObject::Vhost { name } => caller.knows(&app.broker.read_metadata(), name.as_bytes()),
        _ => matches!(&*problem.kind, "resource_alarm" | "majority_lost"),
    }
}

/// A stopped link is an operator's choice.
fn of_link(Status { id, activity, .. }: &Status) -> Option<Problem> {
    let (kind, state) = match activity.state {
        LinkState::Failed => (LINK_FAILED, "has failed"),
        LinkState::Blocked => (LINK_BLOCKED, "is blocked"),
        LinkState::Starting | LinkState::Running | LinkState::Stopped => return None,
    };
    let what = if id.kind == LinkKind::Shovel { "Shovel" } else { "The federation link of" };
    let reason = activity.reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();
    let cause = format!("{what} '{}' in virtual host '{}' {state}{reason}.", id.name, id.vhost);
    Some(kind.of(ProblemObject::Link { vhost: id.vhost.clone(), name: id.name.clone() }, cause))
}

/// Keeps the first problems of each kind, and puts errors first.
fn bounded(mut all: Problems) -> Problems {
    let mut counts = BTreeMap::<String, usize>::new();
    let before = all.problems.len();
    all.problems.retain(|problem| {
        let count = counts.entry(problem.kind.clone()).or_default();
        *count += 1;
        *count <= LISTED_MAX
    });
    all.omitted += before - all.problems.len();
    all.problems.sort_by_key(|problem| problem.severity);
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_problems_of_one_kind_hide_no_other() {
        let problem = |kind: crate::problems::Kind| kind.of(ProblemObject::Cluster, String::new());
        let mut problems = vec![problem(LINK_BLOCKED); 25];
        problems.push(problem(LINK_FAILED));
        let all = bounded(Problems { problems, ..Problems::default() });
        assert_eq!((all.problems.len(), all.omitted, &*all.problems[0].kind), (11, 15, "link_failed"));
    }
}
