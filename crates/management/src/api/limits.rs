//! `/api/vhost-limits` and `/api/user-limits`, and the usage of these limits under `/api/quorate`.

use std::sync::Arc;

use axum::extract::{Path, State};
use metadata::{Command, SetUserLimit, SetVhostLimit, Tenant, User, UserLimit, Vhost, VhostLimit};
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::{
    audit::with_detail,
    body::{Body, Whole},
    caller::Caller,
};
use crate::{
    app::App,
    definitions::parameters::limits_of,
    limit_usage::LimitUsage,
    list::ListQuery,
    outcome::{Failure, Outcome, found, no_content, short},
    route_table::{Access, Routes},
};

/// The value of a limit. A negative one is no limit.
#[derive(Debug, Deserialize)]
pub(crate) struct Limit {
    value: Whole,
}

type Named = Path<(String, String)>;

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Limits")
        .at("/vhost-limits")
        .get(Access::User, "Lists the limits of virtual hosts", vhost_list)
        .at("/vhost-limits/{vhost}")
        .get(Access::VhostOrMonitoring, "Shows the limits of a virtual host", of_vhost)
        .at("/vhost-limits/{vhost}/{name}")
        .put(Access::Administrator, "Sets `max-connections`, `max-queues` or a quota of a virtual host", put_vhost)
        .delete(Access::Administrator, "Removes a limit of a virtual host", clear_vhost)
        .at("/user-limits")
        .get(Access::User, "Lists the caller's limits, or those of all users for monitoring users", user_list)
        .at("/user-limits/{user}")
        .get(Access::Monitoring, "Shows the limits of a user; also open to that user", of_user)
        .or_named_user()
        .at("/user-limits/{user}/{name}")
        .put(Access::Administrator, "Sets `max-connections`, `max-channels` or a quota of a user", put_user)
        .delete(Access::Administrator, "Removes a limit of a user", clear_user)
.at("/quorate/limits")
.get(Access::User, "Lists the limits in force with their usage: the caller's and those of its virtual hosts, or all for monitoring users", usage_list)
.at("/quorate/vhost-limits/{vhost}")
.get(Access::VhostOrMonitoring, "Lists every kind of limit of a virtual host, with `value` and `usage` if it is in force", vhost_usage)
.at("/quorate/user-limits/{user}")
.get(Access::Monitoring, "Lists every kind of limit of a user, with `value` and `usage` if it is in force; also open to that user", user_usage)
.or_named_user()
}

pub(crate) async fn vhost_list(State(app): State<App>, caller: Caller, query: ListQuery) -> Outcome {
    let machine = app.broker.read_metadata();
    let known = machine.vhosts().filter(|vhost| caller.knows(&machine, vhost.name.as_bytes()));
    query.answer_whole(known.filter_map(vhost_view).collect())
}

pub(crate) async fn of_vhost(State(app): State<App>, Path(name): Path<String>) -> Outcome {
    found(&app.broker.read_metadata().vhost(name.as_bytes()).and_then(vhost_view).into_iter().collect::<Vec<_>>())
}

pub(crate) async fn put_vhost(
    State(app): State<App>,
    Path((vhost, limit)): Named,
    Body(Limit { value: Whole(value) }): Body<Limit>,
) -> Outcome {
    set_vhost(&app, &vhost, &limit, Some(value)).await
}

pub(crate) async fn clear_vhost(State(app): State<App>, Path((vhost, limit)): Named) -> Outcome {
    set_vhost(&app, &vhost, &limit, None).await
}

pub(crate) async fn user_list(State(app): State<App>, caller: Caller, query: ListQuery) -> Outcome {
    let machine = app.broker.read_metadata();
    let known = machine.users().filter(|user| caller.sees_all() || caller.user.as_ref() == Some(&user.name));
    query.answer_whole(known.filter_map(user_view).collect())
}

pub(crate) async fn of_user(State(app): State<App>, Path(name): Path<String>) -> Outcome {
    let machine = app.broker.read_metadata();
    let user = machine.user(name.as_bytes()).ok_or_else(Failure::not_found)?;
    found(&user_view(user).into_iter().collect::<Vec<_>>())
}

pub(crate) async fn put_user(
    State(app): State<App>,
    Path((user, limit)): Named,
    Body(Limit { value: Whole(value) }): Body<Limit>,
) -> Outcome {
    set_user(&app, &user, &limit, Some(value)).await
}

pub(crate) async fn clear_user(State(app): State<App>, Path((user, limit)): Named) -> Outcome {
    set_user(&app, &user, &limit, None).await
}

async fn usage_list(State(app): State<App>, caller: Caller, query: ListQuery) -> Outcome {
    let broker = Arc::clone(&app.broker);
    let listing = app.budgets.searches.run(move || {
        let limits = LimitUsage::in_force(&broker, |machine, tenant| match tenant {
            Tenant::Vhost(name) => caller.knows(machine, name.as_bytes()),
            Tenant::User(name) => caller.sees_all() || caller.user.as_ref() == Some(name),
        });
        query.answer_rows(
            limits,
            |limit| [limit.owner().1.as_bytes(), limit.name.as_bytes()],
            |limit, _| usage_view(limit),
        )
    });
    listing.await.map_err(|error| Failure::unavailable(error.to_string()))?
}

async fn vhost_usage(State(app): State<App>, Path(name): Path<String>) -> Outcome {
    usage_of(&app, &Tenant::Vhost(short("the vhost's name", &name)?))
}

async fn user_usage(State(app): State<App>, Path(name): Path<String>) -> Outcome {
    usage_of(&app, &Tenant::User(short("the user's name", &name)?))
}

fn usage_of(app: &App, tenant: &Tenant) -> Outcome {
    let limits = LimitUsage::of(&app.broker, tenant).ok_or_else(Failure::not_found)?;
    found(&limits.iter().map(usage_view).collect::<Vec<_>>())
}

fn usage_view(limit: &LimitUsage) -> Value {
    let (kind, owner) = limit.owner();
    let (value, usage) = limit.level.map(|level| (level.value, level.usage)).unzip();
    let mut view = json!({kind: owner.to_string(), "name": limit.name, "value": value, "usage": usage});
    if let Some(parts) = &limit.parts {
        view["parts"] = parts.iter().copied().collect();
    }
    view
}

async fn set_vhost(app: &App, vhost: &str, limit: &str, value: Option<i64>) -> Outcome {
    let known = VhostLimit::parse(limit.as_bytes());
    let limit = known.ok_or_else(|| invalid(&format!("{} in limits", unrecognised(limit, value))))?;
    let vhost = short("the vhost's name", vhost)?;
    app.broker.change(Command::SetVhostLimit(SetVhostLimit { vhost, limit, value })).await?;
    with_detail(no_content(), value.map_or_else(String::new, |value| value.to_string()))
}

async fn set_user(app: &App, user: &str, limit: &str, value: Option<i64>) -> Outcome {
    let known = UserLimit::parse(limit.as_bytes());
    let limit = known.ok_or_else(|| Failure::bad_request(format!("{} in user-limits", unrecognised(limit, value))))?;
    if value.is_some() && app.broker.read_metadata().user(user.as_bytes()).is_none() {
        return Err(Failure::bad_request("no_such_user"));
    }
    let user = short("the user's name", user)?;
    app.broker.change(Command::SetUserLimit(SetUserLimit { user, limit, value })).await?;
    with_detail(no_content(), value.map_or_else(String::new, |value| value.to_string()))
}

/// Says of a limit in RabbitMQ's words that there is none of that name.
pub(super) fn unrecognised(limit: &str, value: Option<i64>) -> String {
    let value = value.map_or_else(String::new, |value| format!(",{value}"));
    format!("Unrecognised terms [{{<<\"{limit}\">>{value}}}]")
}

/// Refuses a parameter in the words of RabbitMQ.
pub(super) fn invalid(why: &str) -> Failure {
    Failure::bad_request(format!("Validation failed\n\n{why}\n"))
}

fn vhost_view(vhost: &Vhost) -> Option<Value> {
    let set = limits_of(vhost);
    (!set.is_empty()).then(|| json!({"vhost": vhost.name.to_string(), "value": set}))
}

fn user_view(user: &User) -> Option<Value> {
    let set = UserLimit::all().filter_map(|limit| Some((limit.as_str().to_owned(), user.limits.get(limit)?.into())));
    let set: Map<String, Value> = set.collect();
    (!set.is_empty()).then(|| json!({"user": user.name.to_string(), "value": set}))
}
