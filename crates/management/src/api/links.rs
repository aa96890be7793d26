//! `/api/shovels`, `/api/federation-links` and `/api/quorate/links`

pub(super) mod changes;
mod view;

use axum::extract::{Path, State};
use links::{Component, Kind, State as LinkState, Status};
use serde_json::Value;

use super::{caller::Caller, parameters};
use crate::{
    app::App,
    list::ListQuery,
    outcome::{Failure, Outcome, no_content},
    route_table::{
        Access::{Monitoring, Policymaker, User},
        Routes,
    },
};

/// The virtual host, if the route's path has one.
type InVhost = Option<Path<String>>;

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Shovels and federation")
        .at("/shovels")
        .get(Monitoring, "Lists the shovels with their status", shovels)
        .at("/shovels/{vhost}")
        .get(Monitoring, "Lists the shovels of a virtual host", shovels)
        .at("/shovels/vhost/{vhost}/{name}")
        .get(Monitoring, "Shows a shovel's parameter", shovel)
        .delete(Policymaker, "Deletes a shovel", delete_shovel)
        .at("/shovels/vhost/{vhost}/{name}/restart")
        .delete(Policymaker, "Restarts a shovel", restart_shovel)
        .at("/federation-links")
        .get(Monitoring, "Lists the federation links with their status", federation)
        .at("/federation-links/{vhost}")
        .get(Monitoring, "Lists the federation links of a virtual host", federation)
        .at("/federation-links/state/down")
        .get(Monitoring, "Lists the federation links that have failed or are stopped", federation_down)
        .at("/federation-links/{vhost}/state/down")
        .get(Monitoring, "Lists those of a virtual host", federation_down)
        .at("/federation-links/vhost/{vhost}/{id}/{node}/restart")
        .delete(Policymaker, "Restarts a federation link, on whichever node it is", restart_federation_link)
        .at("/quorate/links")
        .get(User, "Lists shovels and federation links in one form: all for monitoring, and those of their virtual hosts for policymakers", all)
        .at("/quorate/links/{component}/{vhost}/{name}/start")
        .post(Policymaker, "Starts a `shovel` or the links of a `federation-upstream`, with the caller's rights", changes::start)
        .at("/quorate/links/{component}/{vhost}/{name}/stop")
        .post(Policymaker, "Stops them, and keeps their definition and progress", changes::stop)
}

async fn statuses(app: &App, vhost: Option<&String>) -> Result<Vec<Status>, Failure> {
    if vhost.is_some_and(|vhost| app.broker.read_metadata().vhost(vhost.as_bytes()).is_none()) {
        return Err(Failure::not_found());
    }
    let Some(links) = &app.links else { return Ok(Vec::new()) };
    Ok(links.list().await.into_iter().filter(|link| vhost.is_none_or(|vhost| link.id.vhost == *vhost)).collect())
}

fn answer(
    query: &ListQuery,
    mut links: Vec<Status>,
    is_wanted: impl Fn(&Status) -> bool,
    show: fn(&Status) -> Value,
) -> Outcome {
    links.retain(is_wanted);
    query.answer_rows(links, |link| [link.id.vhost.as_bytes(), link.id.name.as_bytes()], move |link, _| show(link))
}

async fn shovels(State(app): State<App>, vhost: InVhost, query: ListQuery) -> Outcome {
    answer(
        &query.without_page(),
        statuses(&app, vhost.as_deref()).await?,
        |link| link.id.kind == Kind::Shovel,
        view::shovel,
    )
}

async fn federation(State(app): State<App>, vhost: InVhost, query: ListQuery) -> Outcome {
    answer(
        &query.without_page(),
        statuses(&app, vhost.as_deref()).await?,
        |link| link.id.kind != Kind::Shovel,
        view::federation,
    )
}

async fn federation_down(State(app): State<App>, vhost: InVhost, query: ListQuery) -> Outcome {
    let is_down = |link: &Status| {
        link.id.kind != Kind::Shovel && matches!(link.activity.state, LinkState::Failed | LinkState::Stopped)
    };
    answer(&query.without_page(), statuses(&app, vhost.as_deref()).await?, is_down, view::federation)
}

/// Returns the links that a caller may see.
pub(super) async fn seen_by(app: &App, caller: &Caller) -> Result<Vec<Status>, Failure> {
    if !caller.sees_all() && caller.sets_policies().is_err() {
        return Ok(Vec::new());
    }
    let mut links = statuses(app, None).await?;
    links.retain(|link| caller.knows(&app.broker.read_metadata(), link.id.vhost.as_bytes()));
    Ok(links)
}

async fn all(State(app): State<App>, caller: Caller, query: ListQuery) -> Outcome {
    answer(&query, seen_by(&app, &caller).await?, |_| true, view::link)
}

async fn shovel(app: State<App>, caller: Caller, Path((vhost, name)): Path<(String, String)>) -> Outcome {
    parameters::one(app, caller, Path((Component::Shovel.name().to_owned(), vhost, name))).await
}

async fn delete_shovel(app: State<App>, caller: Caller, Path((vhost, name)): Path<(String, String)>) -> Outcome {
    parameters::delete(app, caller, Path((Component::Shovel.name().to_owned(), vhost, name))).await
}

async fn restart_shovel(State(app): State<App>, Path((vhost, name)): Path<(String, String)>) -> Outcome {
    restart(&app, &vhost, |link| link.id.kind == Kind::Shovel && link.id.name == name).await
}

async fn restart_federation_link(
    State(app): State<App>,
    Path((vhost, id, _node)): Path<(String, String, String)>,
) -> Outcome {
    restart(&app, &vhost, |link| link.id.kind != Kind::Shovel && link.id.short() == id).await
}

async fn restart(app: &App, vhost: &String, is_meant: impl Fn(&Status) -> bool) -> Outcome {
    let found = statuses(app, Some(vhost)).await?.into_iter().find(is_meant);
    let (link, links) = found.zip(app.links.as_ref()).ok_or_else(Failure::not_found)?;
    if link.activity.state == LinkState::Stopped || link.owner.is_none() {
        return Err(Failure::bad_request("the link is stopped: start it with `quorate ctl links start`"));
    }
    links.restart(&link.id).await;
    no_content()
}
