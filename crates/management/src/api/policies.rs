//! `/api/policies` and `/api/operator-policies`

use std::sync::Arc;

use axum::extract::{Path, State};
use metadata::{Command, DeletePolicy, Pattern, PutPolicy};
use serde::Deserialize;
use serde_json::Value;
use types::ShortStr;

use super::{
    audit::with_detail,
    body::{Body, Whole},
    caller::Caller,
    warnings::with_warnings,
};
use crate::{
    app::App,
    definitions, fields,
    list::ListQuery,
    name_filter::NameFilter,
    outcome::{Failure, Outcome, found_or_not, gone, put as answer_put, short},
    route_table::{
        Access::{Administrator, Policymaker, User, Vhost},
        Routes,
    },
};

/// The body of a request that creates or replaces a policy.
#[derive(Debug, Deserialize)]
pub(crate) struct PolicyBody {
    pattern: String,
    definition: Value,
    priority: Option<Whole>,
    #[serde(rename = "apply-to")]
    apply_to: Option<String>,
}

type Named = Path<(String, String)>;

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Policies and parameters")
        .at("/policies")
        .get(User, "Lists the policies", list)
        .at("/policies/{vhost}")
        .get(Vhost, "Lists the policies of a virtual host", of_vhost)
        .at("/policies/{vhost}/{name}")
        .get(Policymaker, "Shows a policy", one)
        .put(Policymaker, "Creates or replaces a policy", put)
        .delete(Policymaker, "Deletes a policy", delete)
        .at("/operator-policies")
        .get(User, "Lists the operator policies", operator_list)
        .at("/operator-policies/{vhost}")
        .get(Vhost, "Lists the operator policies of a virtual host", operator_of_vhost)
        .at("/operator-policies/{vhost}/{name}")
        .get(Administrator, "Shows an operator policy", operator_one)
        .put(Administrator, "Creates or replaces an operator policy", operator_put)
        .delete(Administrator, "Deletes an operator policy", operator_delete)
}

pub(crate) async fn list(State(app): State<App>, caller: Caller, query: ListQuery) -> Outcome {
    all(&app, &caller, query, false)
}

pub(crate) async fn operator_list(State(app): State<App>, caller: Caller, query: ListQuery) -> Outcome {
    all(&app, &caller, query, true)
}

pub(crate) async fn of_vhost(State(app): State<App>, Path(vhost): Path<String>, query: ListQuery) -> Outcome {
    in_vhost(&app, &vhost, query, false)
}

pub(crate) async fn operator_of_vhost(State(app): State<App>, Path(vhost): Path<String>, query: ListQuery) -> Outcome {
    in_vhost(&app, &vhost, query, true)
}

pub(crate) async fn one(State(app): State<App>, path: Named) -> Outcome {
    of_name(&app, &path, false)
}

pub(crate) async fn operator_one(State(app): State<App>, path: Named) -> Outcome {
    of_name(&app, &path, true)
}

pub(crate) async fn put(State(app): State<App>, path: Named, Body(body): Body<PolicyBody>) -> Outcome {
    set(&app, path, body, false).await
}

pub(crate) async fn operator_put(State(app): State<App>, path: Named, Body(body): Body<PolicyBody>) -> Outcome {
    set(&app, path, body, true).await
}

pub(crate) async fn delete(State(app): State<App>, path: Named) -> Outcome {
    remove(&app, path, false).await
}

pub(crate) async fn operator_delete(State(app): State<App>, path: Named) -> Outcome {
    remove(&app, path, true).await
}

fn all(app: &App, caller: &Caller, query: ListQuery, operator: bool) -> Outcome {
    let machine = app.broker.read_metadata();
    let vhosts = machine.vhosts().filter(|vhost| caller.sees(&machine, vhost.name.as_bytes()));
    let policies = vhosts.flat_map(|vhost| machine.policies(vhost.name.as_bytes(), operator));
    by_priority(query).answer_whole(policies.map(definitions::policy).collect())
}

fn in_vhost(app: &App, vhost: &str, query: ListQuery, operator: bool) -> Outcome {
    let machine = app.broker.read_metadata();
    by_priority(query).answer_whole(machine.policies(vhost.as_bytes(), operator).map(definitions::policy).collect())
}

/// Policies come in the order of their priorities unless another is asked for.
fn by_priority(query: ListQuery) -> ListQuery {
    let sort = query.sort.or_else(|| Some(vec!["priority".to_owned()]));
    ListQuery { sort, ..query }
}

fn of_name(app: &App, Path((vhost, name)): &Named, operator: bool) -> Outcome {
    let machine = app.broker.read_metadata();
    found_or_not(machine.policy(vhost.as_bytes(), name.as_bytes(), operator).map(definitions::policy))
}

async fn set(app: &App, Path((vhost, name)): Named, body: PolicyBody, operator: bool) -> Outcome {
    let definition = fields::from_json(&body.definition).map_err(|why| Failure::bad_request(why.to_string()))?;
    let put = PutPolicy {
        vhost: short("the vhost's name", &vhost)?,
        name: short("the policy's name", &name)?,
        pattern: body.pattern,
        priority: body.priority.unwrap_or_default().0,
        apply_to: short("apply-to", body.apply_to.as_deref().unwrap_or_default())?,
        definition,
        operator,
    };
    check_matching_time(app, &put).await?;
    let warnings = definitions::idle_policy(&put.definition);
    let detail = format!("pattern {:?}, priority {}, definition {}", put.pattern, put.priority, body.definition);
    let outcome = with_warnings(answer_put(&app.broker.change(Command::PutPolicy(put)).await?), &warnings);
    with_detail(outcome, detail)
}

/// Matches a policy's pattern with the names in its vhost, without the metadata lock. Previewing or applying the policy
/// matches them again while every other client waits for that lock.
///
/// # Errors
/// 400 when that takes too long.
pub(super) async fn check_matching_time(app: &App, put: &PutPolicy) -> Result<(), Failure> {
    let (broker, vhost, pattern) = (Arc::clone(&app.broker), put.vhost.clone(), put.pattern.clone());
    let matching = app.budgets.searches.run(move || {
        let pattern = Pattern::new(&pattern);
        let mut filter = NameFilter::new(|name: &[u8]| pattern.matches(name));
        let exchanges = broker.read_metadata().exchanges(vhost.as_bytes()).map(|one| one.name.clone()).collect();
        filter.select(exchanges, ShortStr::as_bytes)?;
        filter.queues(&broker, &[vhost]).map(drop)
    });
    Ok(matching.await.map_err(|_| Failure::unavailable("the search failed with an internal error"))??)
}

async fn remove(app: &App, Path((vhost, name)): Named, operator: bool) -> Outcome {
    let (vhost, name) = (short("the vhost's name", &vhost)?, short("the policy's name", &name)?);
    gone(&app.broker.change(Command::DeletePolicy(DeletePolicy { vhost, name, operator })).await?)
}
