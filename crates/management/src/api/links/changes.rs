//! Sets, starts and stops the definitions of links. A link runs with the rights of the caller who has started it.

use axum::extract::{Path, State};
use broker_core::AdminError;
use links::{
    Component,
    store::{Definition, Owner},
};
use serde_json::Value;

use crate::{
    api::{caller::Caller, limits::invalid, parameters::parsed, warnings::with_warnings},
    app::App,
    outcome::{self, Failure, Outcome, no_content, short},
};

const NO_OWNER: &str = "a link outlives a login, so it needs an internal user or an administrator to start it";

pub(crate) async fn put(app: &App, caller: &Caller, definition: &Definition, mut value: Value) -> Outcome {
    let owner = owner(caller);
    definition
        .restore_passwords(&app.broker.read_metadata(), owner.as_ref(), &mut value)
        .map_err(|why| invalid(&why))?;
    let (mut warnings, value) = (check(app, caller, definition, &value)?, value.to_string());
    let reply = definition.put(&app.broker, value.clone()).await?;
    match owner {
        Some(owner) => match definition.start(&app.broker, &value, owner).await {
            Err(AdminError::Refused { text, .. }) => warnings.push(format!("it is not started: {text}")),
            started => started?,
        },
        None if definition.component == Component::UpstreamSet => {}
        None => warnings.push(format!("it is not started: {NO_OWNER}")),
    }
    let warnings: Vec<_> =
        warnings.iter().map(|warning| format!("parameter '{}': {warning}", definition.name)).collect();
    with_warnings(outcome::put(&reply), &warnings)
}

pub(super) async fn start(
    State(app): State<App>,
    caller: Caller,
    Path(path): Path<(String, String, String)>,
) -> Outcome {
    let (definition, value) = find(&app, &path)?;
    let owner = owner(&caller).ok_or_else(|| Failure::not_authorized(NO_OWNER))?;
    // The new owner could otherwise change the link, and keep another user's passwords.
    if !definition.belongs_to(&app.broker.read_metadata(), &owner) {
        return Err(Failure::not_authorized("only an administrator or the user who has set the link may start it"));
    }
    let warnings = check(&app, &caller, &definition, &parsed(&value))?;
    definition.start(&app.broker, &value, owner).await?;
    with_warnings(no_content(), &warnings)
}

pub(super) async fn stop(State(app): State<App>, Path(path): Path<(String, String, String)>) -> Outcome {
    find(&app, &path)?.0.stop(&app.broker).await?;
    no_content()
}

/// Returns the definition that a path names, with its value.
fn find(app: &App, (component, vhost, name): &(String, String, String)) -> Result<(Definition, String), Failure> {
    let component = Component::parse(component.as_bytes()).filter(|component| *component != Component::UpstreamSet);
    let (vhost, name) = (short("the vhost's name", vhost)?, short("the parameter's name", name)?);
    let definition = Definition { vhost, component: component.ok_or_else(Failure::not_found)?, name };
    let value = definition.value(&app.broker.read_metadata()).ok_or_else(Failure::not_found)?.to_owned();
    Ok((definition, value))
}

fn owner(caller: &Caller) -> Option<Owner> {
    match &caller.user {
        Some(user) if caller.is_internal() => user.as_str().map(|name| Owner::User(name.to_owned())),
        _ => caller.administrates().is_ok().then_some(Owner::Operator),
    }
}

/// Returns the warnings about a value that is valid for this caller.
fn check(app: &App, caller: &Caller, definition: &Definition, value: &Value) -> Result<Vec<String>, Failure> {
    let checked = definition.component.check(&definition.name.to_string(), value).map_err(|why| invalid(&why))?;
    match checked.local_vhosts.iter().find(|vhost| !caller.sees(&app.broker.read_metadata(), vhost.as_bytes())) {
        Some(vhost) => Err(invalid(&format!("the user may not connect to vhost \"{vhost}\""))),
        None => Ok(checked.warnings),
    }
}
