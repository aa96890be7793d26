//! `/api/permissions` and `/api/topic-permissions`

use axum::extract::{Path, State};
use metadata::{
    ClearPermissions, ClearTopicPermissions, Command, Machine, Permissions, SetPermissions, SetTopicPermissions,
    TopicPermissions, TopicPermissionsRef,
};
use serde::Deserialize;
use serde_json::{Value, json};
use types::ShortStr;

use super::{audit::with_detail, body::Body, vhosts::check_exists};
use crate::{
    app::App,
    definitions,
    list::ListQuery,
    outcome::{Failure, Outcome, found_or_not, gone, no_content, put as answer_put, short},
    route_table::{Access::Administrator, Routes},
};

/// What a user may configure, write and read: regular expressions for names.
#[derive(Debug, Deserialize)]
pub(crate) struct Rights {
    configure: String,
    write: String,
    read: String,
}

#[derive(Debug, Deserialize)]
pub(crate) struct TopicRights {
    exchange: String,
    write: String,
    read: String,
}

impl TryFrom<&Rights> for Permissions {
    type Error = Failure;

    fn try_from(rights: &Rights) -> Result<Self, Failure> {
        let Rights { configure, write, read } = rights;
        for (what, text) in [("configure", configure), ("write", write), ("read", read)] {
            definitions::check_permission(text).map_err(|why| Failure::bad_request(format!("{what}: {why}")))?;
        }
        Ok(Permissions { configure: configure.clone(), write: write.clone(), read: read.clone() })
    }
}

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Virtual hosts, users and permissions")
        .at("/vhosts/{vhost}/permissions")
        .get(Administrator, "Lists the permissions in a virtual host", of_vhost)
        .at("/vhosts/{vhost}/topic-permissions")
        .get(Administrator, "Lists the topic permissions in a virtual host", topic_of_vhost)
        .at("/users/{user}/permissions")
        .get(Administrator, "Lists the permissions of a user", of_user)
        .at("/users/{user}/topic-permissions")
        .get(Administrator, "Lists the topic permissions of a user", topic_of_user)
        .at("/permissions")
        .get(Administrator, "Lists all permissions", list)
        .at("/permissions/{vhost}/{user}")
        .get(Administrator, "Shows a user's permissions in a virtual host", one)
        .put(Administrator, "Sets a user's configure, write and read permissions", put)
        .delete(Administrator, "Revokes a user's permissions in a virtual host", clear)
        .at("/topic-permissions")
        .get(Administrator, "Lists all topic permissions", topic_list)
        .at("/topic-permissions/{vhost}/{user}")
        .get(Administrator, "Lists a user's topic permissions in a virtual host", topic_one)
        .put(Administrator, "Sets a user's topic permissions for an exchange", topic_put)
        .delete(Administrator, "Revokes a user's topic permissions in a virtual host", topic_clear)
        .at("/topic-permissions/{vhost}/{user}/{exchange}")
        .delete(Administrator, "Revokes a user's topic permissions for an exchange", topic_clear_exchange)
}

pub(crate) async fn list(State(app): State<App>, query: ListQuery) -> Outcome {
    query.answer_whole(permissions(&app.broker.read_metadata(), |_, _| true))
}

pub(crate) async fn of_vhost(State(app): State<App>, Path(name): Path<String>, query: ListQuery) -> Outcome {
    check_exists(&app, &name)?;
    query.answer_whole(permissions(&app.broker.read_metadata(), |_, vhost| *vhost == *name))
}

pub(crate) async fn of_user(State(app): State<App>, Path(name): Path<String>, query: ListQuery) -> Outcome {
    let machine = app.broker.read_metadata();
    machine.user(name.as_bytes()).ok_or_else(Failure::not_found)?;
    query.answer_whole(permissions(&machine, |user, _| *user == *name))
}

pub(crate) async fn one(State(app): State<App>, Path((vhost, user)): Path<(String, String)>) -> Outcome {
    let machine = app.broker.read_metadata();
    found_or_not(permissions(&machine, |u, v| *u == *user && *v == *vhost).into_iter().next())
}

pub(crate) async fn put(
    State(app): State<App>,
    Path((vhost, user)): Path<(String, String)>,
    Body(rights): Body<Rights>,
) -> Outcome {
    let (user, vhost) = both(&app, &user, &vhost)?;
    let permissions = Permissions::try_from(&rights)?;
    let detail = format!("configure {:?}, write {:?}, read {:?}", rights.configure, rights.write, rights.read);
    let set = Command::SetPermissions(SetPermissions { user, vhost, permissions });
    with_detail(answer_put(&app.broker.change(set).await?), detail)
}

pub(crate) async fn clear(State(app): State<App>, Path((vhost, user)): Path<(String, String)>) -> Outcome {
    let (user, vhost) = (short("the user's name", &user)?, short("the vhost's name", &vhost)?);
    gone(&app.broker.change(Command::ClearPermissions(ClearPermissions { user, vhost })).await?)
}

pub(crate) async fn topic_list(State(app): State<App>, query: ListQuery) -> Outcome {
    query.answer_whole(topics(&app.broker.read_metadata(), |_| true))
}

pub(crate) async fn topic_of_vhost(State(app): State<App>, Path(name): Path<String>, query: ListQuery) -> Outcome {
    check_exists(&app, &name)?;
    query.answer_whole(topics(&app.broker.read_metadata(), |topic| *topic.vhost == *name))
}

pub(crate) async fn topic_of_user(State(app): State<App>, Path(name): Path<String>, query: ListQuery) -> Outcome {
    let machine = app.broker.read_metadata();
    machine.user(name.as_bytes()).ok_or_else(Failure::not_found)?;
    query.answer_whole(topics(&machine, |topic| *topic.user == *name))
}

pub(crate) async fn topic_one(State(app): State<App>, Path((vhost, user)): Path<(String, String)>) -> Outcome {
    let found_here = topics(&app.broker.read_metadata(), |topic| *topic.user == *user && *topic.vhost == *vhost);
    found_or_not((!found_here.is_empty()).then_some(found_here))
}

pub(crate) async fn topic_put(
    State(app): State<App>,
    Path((vhost, user)): Path<(String, String)>,
    Body(body): Body<TopicRights>,
) -> Outcome {
    let (user, vhost) = both(&app, &user, &vhost)?;
    for (what, text) in [("write", &body.write), ("read", &body.read)] {
        definitions::check_topic_permission(text).map_err(|why| Failure::bad_request(format!("{what}: {why}")))?;
    }
    let detail = format!("exchange {:?}, write {:?}, read {:?}", body.exchange, body.write, body.read);
    let set = SetTopicPermissions {
        user,
        vhost,
        exchange: short("the exchange's name", &body.exchange)?,
        permissions: TopicPermissions { write: body.write, read: body.read },
    };
    with_detail(answer_put(&app.broker.change(Command::SetTopicPermissions(set)).await?), detail)
}

pub(crate) async fn topic_clear(State(app): State<App>, Path((vhost, user)): Path<(String, String)>) -> Outcome {
    clear_topics(&app, &vhost, &user, None).await
}

async fn topic_clear_exchange(
    State(app): State<App>,
    Path((vhost, user, exchange)): Path<(String, String, String)>,
) -> Outcome {
    // The default exchange has no name, which a path cannot hold.
    let exchange = if exchange == "amq.default" { "" } else { &exchange };
    clear_topics(&app, &vhost, &user, Some(exchange)).await
}

/// Takes topic permissions away. That there are some in the vhost is enough, as in RabbitMQ.
async fn clear_topics(app: &App, vhost: &str, user: &str, exchange: Option<&str>) -> Outcome {
    let is_there = |topic: TopicPermissionsRef<'_>| *topic.user == *user && *topic.vhost == *vhost;
    if !app.broker.read_metadata().all_topic_permissions().any(is_there) {
        return Err(Failure::not_found());
    }
    let clear = ClearTopicPermissions {
        user: short("the user's name", user)?,
        vhost: short("the vhost's name", vhost)?,
        exchange: exchange.map(|name| short("the exchange's name", name)).transpose()?,
    };
    app.broker.change(Command::ClearTopicPermissions(clear)).await?;
    no_content()
}

/// Returns the names of a user and a vhost that are there.
fn both(app: &App, user: &str, vhost: &str) -> Result<(ShortStr, ShortStr), Failure> {
    let machine = app.broker.read_metadata();
    let found = machine.user(user.as_bytes()).zip(machine.vhost(vhost.as_bytes()));
    let names = found.map(|(user, vhost)| (user.name.clone(), vhost.name.clone()));
    names.ok_or_else(|| Failure::bad_request("vhost_or_user_not_found"))
}

fn permissions(machine: &Machine, wanted: impl Fn(&ShortStr, &ShortStr) -> bool) -> Vec<Value> {
    let all = machine.all_permissions().filter(|(user, vhost, _)| wanted(user, vhost));
    all.map(|(user, vhost, permissions)| {
        json!({
            "user": user.to_string(), "vhost": vhost.to_string(), "configure": permissions.configure,
            "write": permissions.write, "read": permissions.read,
        })
    })
    .collect()
}

fn topics(machine: &Machine, wanted: impl Fn(&TopicPermissionsRef<'_>) -> bool) -> Vec<Value> {
    let all = machine.all_topic_permissions().filter(wanted);
    all.map(|topic| {
        json!({
            "user": topic.user.to_string(), "vhost": topic.vhost.to_string(), "exchange": topic.exchange.to_string(),
            "write": topic.permissions.write, "read": topic.permissions.read,
        })
    })
    .collect()
}
