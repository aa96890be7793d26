//! `/api/users`

use std::collections::{BTreeMap, HashSet};

use auth::Algorithm;
use axum::extract::{Path, State};
use metadata::{Change, Command, PasswordHash, Permissions, PutUser, Reply, SetPermissions, SetUserLimit, UserLimit};
use serde::Deserialize;
use serde_json::Value;
use types::ShortStr;

use super::{
    audit::with_detail,
    body::{Body, LenientBool, Whole},
    caller::Caller,
    limits::unrecognised,
    permissions::Rights,
    vhosts::tags,
    warnings::with_warnings,
};
use crate::{
    app::App,
    definitions,
    list::ListQuery,
    outcome::{Failure, Outcome, found_or_not, gone, no_content, put as answer_put, short},
    route_table::{Access::Administrator, Routes},
};

/// The body of a request that creates or changes a user.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct UserBody {
    password: Option<String>,
    password_hash: Option<String>,
    hashing_algorithm: Option<String>,
    tags: Option<Value>,
    /// What there was before tags.
    administrator: Option<LenientBool>,
    limits: BTreeMap<String, Whole>,
    /// By vhost. Only a new user gets them.
    permissions: Option<BTreeMap<String, Rights>>,
}

/// The users that are to be deleted.
#[derive(Debug, Deserialize)]
pub(crate) struct Unwanted {
    users: Vec<String>,
}

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Virtual hosts, users and permissions")
        .at("/users")
        .get(Administrator, "Lists the users", list)
        .at("/users/without-permissions")
        .get(Administrator, "Lists the users without permissions in any virtual host", without_permissions)
        .at("/users/bulk-delete")
        .post(Administrator, "Deletes the users listed in the body: `{\"users\": [...]}`", bulk_delete)
        .destructive(&[])
        .at("/users/{user}")
        .get(Administrator, "Shows a user", one)
        .put(Administrator, "Creates or changes a user", put)
        .delete(Administrator, "Deletes a user", delete)
}

pub(crate) async fn list(State(app): State<App>, query: ListQuery) -> Outcome {
    let users = app.broker.read_metadata().users().map(definitions::user).collect();
    query.answer(users)
}

async fn without_permissions(State(app): State<App>, query: ListQuery) -> Outcome {
    let users = {
        let machine = app.broker.read_metadata();
        let permitted: HashSet<&ShortStr> = machine.all_permissions().map(|(user, _, _)| user).collect();
        machine.users().filter(|user| !permitted.contains(&user.name)).map(definitions::user).collect()
    };
    query.answer(users)
}

pub(crate) async fn one(State(app): State<App>, Path(user): Path<String>) -> Outcome {
    found_or_not(app.broker.read_metadata().user(user.as_bytes()).map(definitions::user))
}

/// Refuses to change a user with RabbitMQ's tag `protected`. Only the node's token may, which stands for `rabbitmqctl`.
fn refuse_protected(app: &App, caller: &Caller, user: &ShortStr) -> Result<(), Failure> {
    let is_protected = app.broker.read_metadata().user(user.as_bytes()).is_some_and(|user| user.has_tag("protected"));
    if is_protected && caller.user.is_some() {
        return Err(Failure::bad_request(format!(
            "user '{user}' has the tag 'protected': change it with quorate ctl on a node, without a login"
        )));
    }
    Ok(())
}

async fn put(
    State(app): State<App>,
    caller: Caller,
    Path(user): Path<String>,
    Body(wanted): Body<UserBody>,
) -> Outcome {
    let user = short("the user's name", &user)?;
    refuse_protected(&app, &caller, &user)?;
    let tags = match (&wanted.tags, wanted.administrator) {
        (Some(value), _) => tags(value)?,
        (None, Some(LenientBool(true))) => vec![ShortStr::from_static("administrator")],
        (None, Some(LenientBool(false))) => Vec::new(),
        (None, None) => return Err(Failure::bad_request("tags_not_present")),
    };
    // Everything is checked before anything is changed.
    let mut more = limits(&user, &wanted.limits)?;
    if app.broker.read_metadata().user(user.as_bytes()).is_none() {
        more.extend(permissions(&app, &user, wanted.permissions.as_ref())?);
    }
    let (password, warnings) = password(&app, &user, &wanted).await?;
    let detail = format!("tags {tags:?}, {}", if password.is_some() { "a password" } else { "no password" });
    let reply = app.broker.change(Command::PutUser(PutUser { user, password, tags })).await?;
    for command in more {
        app.broker.change(command).await?;
    }
    with_detail(with_warnings(answer_put(&reply), &warnings), detail)
}

async fn delete(State(app): State<App>, caller: Caller, Path(user): Path<String>) -> Outcome {
    let user = short("the user's name", &user)?;
    refuse_protected(&app, &caller, &user)?;
    gone(&app.broker.change(Command::DeleteUser { user }).await?)
}

/// Deletes several users; those that do not exist, or are protected, are passed over.
async fn bulk_delete(State(app): State<App>, caller: Caller, Body(unwanted): Body<Unwanted>) -> Outcome {
    let mut deleted = Vec::new();
    let mut seen = HashSet::new();
    for name in unwanted.users.iter().filter(|name| seen.insert(*name)) {
        let Ok(user) = ShortStr::copy_from(name) else { continue };
        if refuse_protected(&app, &caller, &user).is_err() {
            continue;
        }
        let reply = app.broker.change(Command::DeleteUser { user }).await?;
        if !matches!(reply, Reply::Done(Change::Unchanged)) {
            deleted.push(name);
        }
    }
    with_detail(no_content(), format!("{deleted:?}"))
}

/// Returns the commands that set these limits.
fn limits(user: &ShortStr, wanted: &BTreeMap<String, Whole>) -> Result<Vec<Command>, Failure> {
    let set = |(name, Whole(value)): (&String, &Whole)| {
        let limit = UserLimit::parse(name.as_bytes());
        let unknown = || Failure::bad_request(format!("{} in user-limits", unrecognised(name, Some(*value))));
        let limit = limit.ok_or_else(unknown)?;
        Ok(Command::SetUserLimit(SetUserLimit { user: user.clone(), limit, value: Some(*value) }))
    };
    wanted.iter().map(set).collect()
}

/// Returns the commands that give a new user these permissions.
fn permissions(app: &App, user: &ShortStr, wanted: Option<&BTreeMap<String, Rights>>) -> Result<Vec<Command>, Failure> {
    let set = |(vhost, rights): (&String, &Rights)| {
        let permissions = Permissions::try_from(rights)?;
        if app.broker.read_metadata().vhost(vhost.as_bytes()).is_none() {
            return Err(Failure::bad_request(format!("vhost {vhost} not found")));
        }
        let vhost = short("the vhost's name", vhost)?;
        Ok(Command::SetPermissions(SetPermissions { user: user.clone(), vhost, permissions }))
    };
    wanted.into_iter().flatten().map(set).collect()
}

/// Returns the hash of the user's password (`None`: the user has none, and only a certificate lets it in), and warnings.
async fn password(
    app: &App,
    user: &ShortStr,
    wanted: &UserBody,
) -> Result<(Option<PasswordHash>, Vec<String>), Failure> {
    let text = match (&wanted.password, &wanted.password_hash) {
        (Some(_), Some(_)) => return Err(Failure::bad_request("both_password_and_password_hash_are_provided")),
        (Some(password), None) => return Ok((app.broker.hash_password(user, password.as_bytes()).await, Vec::new())),
        (None, Some(text)) if !text.is_empty() => text,
        (None, _) => return Ok((None, Vec::new())),
    };
    let algorithm = wanted.hashing_algorithm.as_deref();
    let hash = definitions::read_hash(text, algorithm, Algorithm::Sha256).map_err(Failure::bad_request)?;
    let warnings = if hash.is_useful { Vec::new() } else { vec![definitions::USELESS_HASH.to_owned()] };
    Ok((Some(hash.password), warnings))
}
