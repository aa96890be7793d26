//! `/api/vhosts`

use axum::extract::{Path, State};
use broker_core::AdminError;
use metadata::{
    Change, Command, Machine, Permissions, PutVhost, QueueType, Reply, SetPermissions, Vhost, VhostDefaults,
};
use serde::Deserialize;
use serde_json::{Map, Value, json};
use types::ShortStr;

use super::{
    body::{Body, LenientBool},
    caller::Caller,
};
use crate::{
    app::App,
    definitions,
    list::{ListQuery, names_of},
    outcome::{Failure, Outcome, found, gone, no_content, put as answer_put, short},
    route_table::{Access, Routes},
};

/// AMQP's reply code for a request that the present state does not allow.
const PRECONDITION_FAILED: u16 = 406;

/// The body of a request that creates or changes a vhost.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct VhostBody {
    description: Option<String>,
    tags: Option<Value>,
    // The older name is that of RabbitMQ 3.11.
    #[serde(alias = "defaultqueuetype")]
    default_queue_type: Option<String>,
    tracing: Option<LenientBool>,
    protected_from_deletion: Option<LenientBool>,
}

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Virtual hosts, users and permissions")
        .at("/vhosts")
        .get(Access::User, "Lists the virtual hosts", list)
        .at("/vhosts/{vhost}")
        .get(Access::Vhost, "Shows a virtual host", one)
        .put(Access::Administrator, "Creates or changes a virtual host; its creator gets full permissions", put)
        .delete(Access::Administrator, "Deletes a virtual host and everything in it", delete)
        .at("/vhosts/{vhost}/deletion/protection")
        .get(Access::Administrator, "Shows whether a virtual host is protected from deletion", protection)
        .post(Access::Administrator, "Protects a virtual host from deletion", protect)
        .delete(Access::Administrator, "Removes a virtual host's deletion protection", unprotect)
        .at("/vhosts/{vhost}/start/{node}")
        .post(Access::Administrator, "Returns 204 if the node is running: every node serves all virtual hosts", start)
}

pub(crate) async fn list(State(app): State<App>, caller: Caller, query: ListQuery) -> Outcome {
    let states = states(&app);
    let machine = app.broker.read_metadata();
    let vhosts = machine.vhosts().filter(|vhost| caller.knows(&machine, vhost.name.as_bytes()));
    let views = vhosts.map(|vhost| view(&app, &machine, vhost, &states)).collect();
    drop(machine);
    let has_stats = !query.has_no_stats;
    query.answer_rows(views, names_of, move |row, ranges| {
        let mut view = row.clone();
        if has_stats {
            app.statistics.add_to_vhost(row["name"].as_str().unwrap_or_default(), ranges, &mut view);
        }
        view
    })
}

pub(crate) async fn one(State(app): State<App>, Path(vhost): Path<String>, query: ListQuery) -> Outcome {
    let states = states(&app);
    let machine = app.broker.read_metadata();
    let vhost = machine.vhost(vhost.as_bytes()).ok_or_else(Failure::not_found)?;
    let mut view = view(&app, &machine, vhost, &states);
    let name = vhost.name.to_string();
    drop(machine);
    if !query.has_no_stats {
        app.statistics.add_to_vhost(&name, &query.ranges, &mut view);
    }
    found(&view)
}

pub(crate) async fn put(
    State(app): State<App>,
    caller: Caller,
    Path(vhost): Path<String>,
    Body(wanted): Body<VhostBody>,
) -> Outcome {
    let vhost = short("the vhost's name", &vhost)?;
    let put = PutVhost {
        vhost: vhost.clone(),
        description: wanted.description,
        tags: wanted.tags.as_ref().map(tags).transpose()?,
        default_queue_type: queue_type(wanted.default_queue_type.as_deref())?,
        tracing: wanted.tracing.map(|LenientBool(is)| is),
        protected: wanted.protected_from_deletion.map(|LenientBool(is)| is),
        defaults: VhostDefaults::default(),
    };
    let reply = app.broker.change(Command::PutVhost(put)).await?;
    if matches!(reply, Reply::Done(Change::Created)) {
        grant(&app, &caller, &[vhost]).await?;
    }
    answer_put(&reply)
}

pub(crate) async fn delete(State(app): State<App>, Path(vhost): Path<String>) -> Outcome {
    let vhost = short("the vhost's name", &vhost)?;
    let deleted = app.broker.change(Command::DeleteVhost { vhost }).await;
    // Nothing is wrong with the request; the vhost is protected.
    gone(&deleted.map_err(|error| match error {
        AdminError::Refused { code, text } if code == PRECONDITION_FAILED => Failure::precondition_failed(text),
        error => error.into(),
    })?)
}

async fn protection(State(app): State<App>, Path(vhost): Path<String>) -> Outcome {
    let machine = app.broker.read_metadata();
    let vhost = machine.vhost(vhost.as_bytes()).ok_or_else(Failure::not_found)?;
    found(&json!({"protected_from_deletion": vhost.protected}))
}

async fn protect(State(app): State<App>, Path(vhost): Path<String>) -> Outcome {
    set_protection(&app, &vhost, true).await
}

async fn unprotect(State(app): State<App>, Path(vhost): Path<String>) -> Outcome {
    set_protection(&app, &vhost, false).await
}

async fn set_protection(app: &App, vhost: &str, is_protected: bool) -> Outcome {
    check_exists(app, vhost)?;
    let vhost = short("the vhost's name", vhost)?;
    let put = PutVhost { vhost, protected: Some(is_protected), ..PutVhost::default() };
    app.broker.change(Command::PutVhost(put)).await?;
    no_content()
}

async fn start(State(app): State<App>, Path((vhost, node)): Path<(String, String)>) -> Outcome {
    let why = if !app.view.cluster().nodes.iter().any(|member| member.name == node && member.live) {
        "nodedown".to_owned()
    } else if app.broker.read_metadata().vhost(vhost.as_bytes()).is_none() {
        format!("{{no_such_vhost,<<\"{vhost}\">>}}")
    } else {
        return no_content();
    };
    Err(Failure::bad_request(format!("Request to node {node} failed with {why}")))
}

/// Checks that a vhost exists.
///
/// # Errors
/// 404 otherwise.
pub(super) fn check_exists(app: &App, vhost: &str) -> Result<(), Failure> {
    app.broker.read_metadata().vhost(vhost.as_bytes()).map(drop).ok_or_else(Failure::not_found)
}

/// Gives the caller all permissions in new vhosts, as RabbitMQ does, unless the caller has some there already.
pub(super) async fn grant(app: &App, caller: &Caller, vhosts: &[ShortStr]) -> Result<(), Failure> {
    let Some(user) = caller.user.as_ref().filter(|_| caller.deciding().is_none()) else { return Ok(()) };
    for vhost in vhosts {
        if app.broker.read_metadata().permissions(user.as_bytes(), vhost.as_bytes()).is_some() {
            continue;
        }
        let set = SetPermissions { user: user.clone(), vhost: vhost.clone(), permissions: Permissions::full() };
        app.broker.change(Command::SetPermissions(set)).await?;
    }
    Ok(())
}

/// Reads tags: a list, or one text with commas.
pub(crate) fn tags(value: &Value) -> Result<Vec<ShortStr>, Failure> {
    definitions::check_tags(value).map_err(Failure::bad_request)?;
    match value {
        Value::String(text) => {
            text.split(',').map(str::trim).filter(|tag| !tag.is_empty()).map(|tag| short("a tag", tag)).collect()
        }
        Value::Array(items) => {
            let texts =
                items.iter().map(|item| item.as_str().ok_or_else(|| Failure::bad_request("tags have to be text")));
            texts.map(|text| short("a tag", text?)).collect()
        }
        _ => Err(Failure::bad_request("tags have to be a list")),
    }
}

/// Reads the type that queues get by default; clients write `undefined` for none.
fn queue_type(text: Option<&str>) -> Result<Option<QueueType>, Failure> {
    let Some(text) = text.filter(|text| !text.is_empty() && *text != "undefined") else { return Ok(None) };
    let known = QueueType::parse(text.as_bytes());
    known.map(Some).ok_or_else(|| Failure::bad_request(format!("Unsupported default queue type: {text}")))
}

/// Returns how the vhosts are on each node: all are served wherever a node runs.
fn states(app: &App) -> Value {
    let state = |is_live: bool| if is_live { "running" } else { "nodedown" };
    let states = app.view.cluster().nodes.into_iter().map(|node| (node.name, Value::from(state(node.live))));
    Value::Object(states.collect::<Map<_, _>>())
}

fn view(app: &App, machine: &Machine, vhost: &Vhost, states: &Value) -> Value {
    let mut view = definitions::vhost(vhost, app.broker.config().default_queue_type);
    view["queues"] = json!(machine.queue_count(vhost.name.as_bytes()));
    view["cluster_state"] = states.clone();
    // What a queue is when nobody says what it is to be.
    for place in ["", "/metadata"] {
        if let Some(Value::Object(fields)) = view.pointer_mut(place) {
            fields.entry("default_queue_type").or_insert_with(|| QueueType::Classic.as_str().into());
        }
    }
    view
}
