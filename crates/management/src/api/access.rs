//! The layer that authenticates a request and enforces the [`Access`] of its route, before the query or the body is read.

use std::sync::Arc;

use axum::{
    extract::{ConnectInfo, FromRequestParts, Path, Request, State},
    http::{Method, StatusCode, header, request::Parts},
    middleware::Next,
};

use super::{
    caller::{Caller, NOT_THEIRS, is_same},
    path::{name, open_parts, route_of},
};
use crate::{
    app::App,
    listener::{Peer, local::is_local},
    login_methods::{MetricsPort, SeesNames},
    outcome::{Failure, Outcome},
    route_table::{Access, Rule},
};

/// Passes a request on if the rule admits its sender, who is added to it as a [`Caller`].
pub(super) async fn around(
    State((app, mut rule)): State<(Arc<App>, Rule)>,
    mut request: Request,
    next: Next,
) -> Outcome {
    if rule.is_metrics && opens_metrics(&app, &request) {
        rule.access = Access::Everybody;
        request.extensions_mut().insert(SeesNames);
    } else if rule.is_metrics && request.headers().contains_key(header::AUTHORIZATION) {
        // A scraper with a wrong login must not get the totals instead, or its alerts would silently lack series.
        rule.access = Access::Monitoring;
        request.extensions_mut().insert(SeesNames);
    }
    request.extensions_mut().insert(rule);
    if rule.access == Access::Everybody {
        return Ok(next.run(request).await);
    }
    let (mut parts, body) = request.into_parts();
    let caller = Caller::authenticate(&parts, &app, rule.access).await?;
    authorize(&app, rule, &caller, &mut parts).await?;
    refuse_outdated(&app, rule, &caller)?;
    refuse_unserved(&app, rule, parts.uri.path())?;
    let share = app.budgets.shares.of(caller.user.as_ref());
    if let Some(ConnectInfo(peer)) = parts.extensions.get::<ConnectInfo<Peer>>() {
        peer.count_against(&share).await?;
    }
    parts.extensions.insert(caller);
    let (body, reservation) = app.budgets.admit_body(&share, body, rule.body_bytes_max).await?;
    // A large body that comes slowly holds memory that other requests wait for.
    if reservation.is_none()
        && let Some(ConnectInfo(peer)) = parts.extensions.get::<ConnectInfo<Peer>>()
    {
        peer.authenticated();
    }
    Ok(next.run(Request::from_parts(parts, body)).await)
}

/// Returns whether a request sees all metrics without a user's login.
fn opens_metrics(app: &App, request: &Request) -> bool {
    let (headers, extensions, token) = (request.headers(), request.extensions(), &app.login_methods.metrics_token);
    let sent = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok()?.split_once(' '));
    let bearer = sent.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer")).map(|(_, sent)| sent.trim());
    app.login_methods.public_metrics
        || (extensions.get::<MetricsPort>().is_some() && is_local(request.uri(), headers, extensions))
        || (!token.is_empty() && bearer.is_some_and(|sent| is_same(sent.as_bytes(), token.as_bytes())))
}

/// Keeps users from administering a node that may not know of their deletion. Its token does not depend on the cluster.
fn refuse_outdated(app: &App, rule: Rule, caller: &Caller) -> Result<(), Failure> {
    let administers = matches!(rule.access, Access::Administrator | Access::Backup | Access::Policymaker);
    if !administers || caller.user.is_none() || !caller.is_internal() {
        return Ok(());
    }
    let Some(why) = app.view.outdated() else { return Ok(()) };
    Err(Failure::unavailable(format!("{why}: start the other nodes, or run `quorate ctl` on this one with its token")))
}

/// Leaves only what is about the cluster itself, until that has a format in which this node serves.
fn refuse_unserved(app: &App, rule: Rule, path: &str) -> Result<(), Failure> {
    let Some(why) = app.view.unserved_format() else { return Ok(()) };
    let topic = path.trim_start_matches("/api").split('/').nth(1).unwrap_or_default();
    let is_open = rule.is_metrics || ["upgrade", "cluster", "health", "nodes", "overview", "whoami"].contains(&topic);
    if is_open || path.ends_with("/quorate/problems") { Ok(()) } else { Err(Failure::unavailable(why)) }
}

async fn authorize(app: &App, rule: Rule, caller: &Caller, parts: &mut Parts) -> Result<(), Failure> {
    let allowed = match rule.access {
        Access::Everybody | Access::User => Ok(()),
        Access::Monitoring => caller.monitors(),
        Access::Backup => caller.backs_up(),
        Access::Administrator => caller.administrates(),
        Access::Vhost if rule.admits_missing_vhost && caller.administrates().is_ok() => Ok(()),
        Access::Vhost | Access::VhostOrMonitoring | Access::Permitted | Access::Policymaker => {
            let vhost = parameter(rule, parts, "vhost").await?;
            authorize_in_vhost(app, rule.access, caller, &parts.method, vhost.as_deref())
        }
    };
    if allowed.is_err() && rule.admits_named_user {
        let is_named = parameter(rule, parts, "user").await?.is_some_and(|user| caller.is(&user));
        return if is_named { Ok(()) } else { Err(Failure::not_authorized(NOT_THEIRS)) };
    }
    allowed
}

/// Checks the kinds of access that depend on a vhost. The handler of a route whose path names none checks the vhosts
/// in its body or its answer.
fn authorize_in_vhost(
    app: &App,
    access: Access,
    caller: &Caller,
    method: &Method,
    vhost: Option<&str>,
) -> Result<(), Failure> {
    match (access, vhost) {
        (Access::Policymaker, Some(vhost)) => caller.sets_policies_in(app, vhost),
        (Access::Policymaker, None) => caller.sets_policies(),
        (Access::VhostOrMonitoring, Some(vhost)) => caller.looks_at(app, vhost),
        (_, Some(vhost)) => caller.enters(app, vhost).map_err(|failure| {
            // RabbitMQ has another text for a declaration in a vhost that does not exist.
            if failure.status == StatusCode::NOT_FOUND && method == Method::PUT { Failure::no_vhost() } else { failure }
        }),
        (_, None) => Ok(()),
    }
}

/// Returns a parameter of the route's path, decoded as the route's handler decodes it.
async fn parameter(rule: Rule, parts: &mut Parts, key: &str) -> Result<Option<String>, Failure> {
    let mut keys = route_of(parts).split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'));
    let Some(at) = keys.position(|there| there == key) else { return Ok(None) };
    let value = if rule.has_binary_names {
        open_parts(parts).into_iter().nth(at).map(name).transpose()?.map(|name| name.to_string())
    } else {
        let values = Path::<Vec<String>>::from_request_parts(parts, &()).await;
        values.map_err(|rejection| Failure::bad_request(rejection.body_text()))?.0.into_iter().nth(at)
    };
    value.map(Some).ok_or_else(Failure::not_found)
}
