//! `/api/parameters` and `/api/global-parameters`

use std::collections::BTreeMap;

use axum::extract::{Path, State};
use broker_core::SCRAM_SECRET;
use links::{Component, store::Definition};
use metadata::{
    Change, Command, DeleteParameter, PutGlobalParameter, PutParameter, Reply, SetVhostLimit, VhostLimit, VhostLimits,
};
use serde::Deserialize;
use serde_json::{Value, json};
use types::ShortStr;

use super::{
    body::{Body, Whole},
    caller::Caller,
    limits::{invalid, unrecognised},
    links::changes,
};
use crate::{
    app::App,
    definitions::parameters::{self as listed, Parameter},
    list::ListQuery,
    outcome::{Failure, Outcome, found_or_not, gone, no_content, put as answer_put, short},
    route_table::{
        Access::{Administrator, Policymaker},
        Routes,
    },
};

/// The global parameter by which RabbitMQ tells clusters apart.
const CLUSTER_ID: &str = "internal_cluster_id";

/// The body of a request that sets a parameter.
#[derive(Debug, Deserialize)]
pub(crate) struct ParameterBody {
    value: Value,
}

/// Component, vhost and name, in the order of RabbitMQ's path.
type Named = Path<(String, String, String)>;

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Policies and parameters")
        .at("/parameters")
        .get(Policymaker, "Lists the parameters", list)
        .at("/parameters/{component}")
        .get(Policymaker, "Lists the parameters of a component", of_component)
        .at("/parameters/{component}/{vhost}")
        .get(Policymaker, "Lists the parameters of a component in a virtual host", of_vhost)
        .at("/parameters/{component}/{vhost}/{name}")
        .get(Policymaker, "Shows a parameter", one)
        .put(Policymaker, "Sets a parameter", put)
        .delete(Policymaker, "Deletes a parameter", delete)
        .at("/global-parameters")
        .get(Policymaker, "Lists the global parameters", global_list)
        .at("/global-parameters/{name}")
        .get(Policymaker, "Shows a global parameter", global_one)
        .put(Administrator, "Sets a global parameter", global_put)
        .delete(Administrator, "Deletes a global parameter", global_delete)
}

pub(crate) async fn list(State(app): State<App>, caller: Caller, query: ListQuery) -> Outcome {
    seen(&app, &caller, &query, None)
}

async fn of_component(
    State(app): State<App>,
    caller: Caller,
    Path(component): Path<String>,
    query: ListQuery,
) -> Outcome {
    seen(&app, &caller, &query, Some(&component))
}

fn seen(app: &App, caller: &Caller, query: &ListQuery, component: Option<&str>) -> Outcome {
    let machine = app.broker.read_metadata();
    let parameters = listed::list(&machine, component, |vhost| caller.sees(&machine, vhost.as_bytes()));
    drop(machine);
    answer(caller, query, parameters)
}

/// An administrator reads a parameter back as it was written: tools compare the two, and replace a link that differs.
fn view_for(caller: &Caller) -> fn(&Parameter) -> Value {
    if caller.administrates().is_ok() { Parameter::export } else { Parameter::show }
}

fn answer(caller: &Caller, query: &ListQuery, parameters: Vec<Parameter>) -> Outcome {
    let show = view_for(caller);
    query.without_page().answer_rows(
        parameters,
        |one| [one.vhost.as_bytes(), one.name.as_bytes()],
        move |one, _| show(one),
    )
}

async fn of_vhost(
    State(app): State<App>,
    caller: Caller,
    Path((component, vhost)): Path<(String, String)>,
    query: ListQuery,
) -> Outcome {
    answer(&caller, &query, in_vhost(&app, &component, &vhost))
}

fn in_vhost(app: &App, component: &str, vhost: &str) -> Vec<Parameter> {
    listed::list(&app.broker.read_metadata(), Some(component), |name| *name == *vhost)
}

pub(crate) async fn one(State(app): State<App>, caller: Caller, Path((component, vhost, name)): Named) -> Outcome {
    found_or_not(in_vhost(&app, &component, &vhost).iter().find(|one| one.name == *name).map(view_for(&caller)))
}

pub(crate) async fn put(
    State(app): State<App>,
    caller: Caller,
    Path((component, vhost, name)): Named,
    Body(ParameterBody { value }): Body<ParameterBody>,
) -> Outcome {
    let vhost = short("the vhost's name", &vhost)?;
    if component == listed::VHOST_LIMITS {
        return set_limits(&app, &caller, &vhost, &name, &value).await;
    }
    let name = short("the parameter's name", &name)?;
    if let Some(component) = Component::parse(component.as_bytes()) {
        return changes::put(&app, &caller, &Definition { vhost, component, name }, value).await;
    }
    if ![listed::POLICY, listed::OPERATOR_POLICY].contains(&&*component) {
        return Err(invalid(&format!("component {component} not found")));
    }
    // The metadata refuses it in RabbitMQ's words.
    let put = PutParameter { vhost, component: short("the component", &component)?, name, value: value.to_string() };
    answer_put(&app.broker.change(Command::PutParameter(put)).await?)
}

pub(crate) async fn delete(State(app): State<App>, caller: Caller, Path((component, vhost, name)): Named) -> Outcome {
    let vhost = short("the vhost's name", &vhost)?;
    match &*component {
        listed::VHOST_LIMITS if in_vhost(&app, &component, &vhost.to_string()).is_empty() => Err(Failure::not_found()),
        listed::VHOST_LIMITS => set_limits(&app, &caller, &vhost, &name, &json!({})).await,
        listed::POLICY | listed::OPERATOR_POLICY => {
            Err(Failure::bad_request("policies may not be cleared using this method"))
        }
        _ => {
            let (component, name) = (short("the component", &component)?, short("the parameter's name", &name)?);
            if let Some(component) = Component::parse(component.as_bytes()) {
                return gone(&Definition { vhost, component, name }.delete(&app.broker).await?);
            }
            gone(&app.broker.change(Command::DeleteParameter(DeleteParameter { vhost, component, name })).await?)
        }
    }
}

/// Sets the limits of a vhost as the parameter says, and takes away those that it does not name.
async fn set_limits(app: &App, caller: &Caller, vhost: &ShortStr, name: &str, value: &Value) -> Outcome {
    caller.administrates()?;
    if name != listed::LIMITS {
        return Err(invalid(&format!("the parameter of this component must be named '{}'", listed::LIMITS)));
    }
    let wanted: BTreeMap<String, Whole> =
        serde_json::from_value(value.clone()).map_err(|error| invalid(&error.to_string()))?;
    if let Some((name, Whole(value))) = wanted.iter().find(|(name, _)| VhostLimit::parse(name.as_bytes()).is_none()) {
        return Err(invalid(&format!("{} in limits", unrecognised(name, Some(*value)))));
    }
    let before = app.broker.read_metadata().vhost(vhost.as_bytes()).ok_or_else(Failure::not_found)?.limits;
    let is_new = before == VhostLimits::default();
    let limits = VhostLimit::all().map(|limit| (limit, wanted.get(limit.as_str()).map(|Whole(value)| *value)));
    let mut changes: Vec<_> = limits.filter(|(limit, value)| before.get(*limit) != *value).collect();
    // Quotas come first, so that nothing has changed if they are refused for a missing feature flag.
    changes.sort_by_key(|(limit, _)| !matches!(limit, VhostLimit::Quota(_)));
    for (limit, value) in changes {
        app.broker.change(Command::SetVhostLimit(SetVhostLimit { vhost: vhost.clone(), limit, value })).await?;
    }
    if is_new && !wanted.is_empty() { answer_put(&Reply::Done(Change::Created)) } else { no_content() }
}

/// Checks that the caller may see a global parameter: one is a secret, and some name other tenants.
fn may_see(caller: &Caller, name: &str) -> Result<(), Failure> {
    if name == SCRAM_SECRET || names_tenants(name) { caller.administrates() } else { Ok(()) }
}

/// The key of a ZeroMQ client logs in as a user, and the maps of MQTT send clients to virtual hosts.
fn names_tenants(name: &str) -> bool {
    name.starts_with("zeromq_key_") || matches!(name, "mqtt_default_vhosts" | "mqtt_port_to_vhost_mapping")
}

pub(crate) async fn global_list(State(app): State<App>, caller: Caller, query: ListQuery) -> Outcome {
    let seen = globals(&app, |name| may_see(&caller, name).is_ok());
    query.without_page().answer_rows(seen, |(name, _)| [&[], name.as_bytes()], |global, _| show_global(global))
}

pub(crate) async fn global_one(State(app): State<App>, caller: Caller, Path(name): Path<String>) -> Outcome {
    may_see(&caller, &name)?;
    found_or_not(globals(&app, |there| there == name).first().map(show_global))
}

fn show_global((name, json): &(String, String)) -> Value {
    json!({"name": name, "value": parsed(json)})
}

/// Returns the wanted global parameters with their values as JSON text. The cluster's id is one of them.
fn globals(app: &App, is_wanted: impl Fn(&str) -> bool) -> Vec<(String, String)> {
    let machine = app.broker.read_metadata();
    let set =
        machine.global_parameters().filter(|(name, _)| **name != *CLUSTER_ID && !metadata::senders::is_hidden(name));
    let set = set.map(|(name, value)| (name.to_string(), value));
    let id = Value::from(&*app.cluster_id).to_string();
    let id = (!app.cluster_id.is_empty()).then(|| (CLUSTER_ID.to_owned(), id.as_str()));
    set.chain(id).filter(|(name, _)| is_wanted(name)).map(|(name, value)| (name, value.to_owned())).collect()
}

pub(crate) async fn global_put(
    State(app): State<App>,
    Path(name): Path<String>,
    Body(ParameterBody { value }): Body<ParameterBody>,
) -> Outcome {
    let put = PutGlobalParameter { name: short("the parameter's name", &name)?, value: value.to_string() };
    answer_put(&app.broker.change(Command::PutGlobalParameter(put)).await?)
}

pub(crate) async fn global_delete(State(app): State<App>, Path(name): Path<String>) -> Outcome {
    let name = short("the parameter's name", &name)?;
    gone(&app.broker.change(Command::DeleteGlobalParameter { name }).await?)
}

/// Reads a value that was checked to be JSON when it was set.
pub(super) fn parsed(json: &str) -> Value {
    listed::parsed(json)
}
