//! Tells the audit log who changes what, and who is refused: once for each request, with the path as it was asked for.
//!
//! Bodies are not written, since some hold passwords. A handler says [what](Detail) it has set.

use std::{
    borrow::Cow,
    sync::{Arc, OnceLock},
};

use axum::{
    extract::Request,
    http::{StatusCode, request::Parts},
    middleware::Next,
    response::Response,
};
use telemetry::audit::{self, Who};

use crate::outcome::{Outcome, Reason};

/// What is asked with a body, and changes nothing.
const QUESTIONS: [&str; 4] = ["/api/login", "/api/quorate/trace", "/api/quorate/may", "/api/quorate/policies/preview"];

/// Whoever has read it can join the cluster, even after losing the login.
const CLUSTER_SECRET: &str = "/api/cluster/secret";

/// A follower sends it every few seconds, after the request for a round, which is in the log.
const STORED_ROUND: &str = "PUT /api/quorate/backup/follower";

/// Whom a request comes from, once that is known.
#[derive(Clone, Debug, Default)]
struct Sender(Arc<OnceLock<Who>>);

/// What a request has set, without secrets.
#[derive(Clone, Debug)]
struct Detail(String);

/// Notes who has logged in to make this request.
pub(super) fn note_sender(parts: &Parts, who: Who) {
    if let Some(sender) = parts.extensions.get::<Sender>() {
        // A request has one sender, whoever looks for it.
        sender.0.get_or_init(|| who);
    }
}

/// Adds what was set to an answer, for the audit log.
pub(super) fn with_detail(outcome: Outcome, detail: String) -> Outcome {
    outcome.map(|mut response| {
        response.extensions_mut().insert(Detail(detail));
        response
    })
}

/// Serves a request, and writes the entry of what it changes or is refused.
pub(super) async fn around(mut request: Request, next: Next) -> Response {
    let sender = Sender::default();
    request.extensions_mut().insert(sender.clone());
    let path = request.uri().path();
    let is_change = (!request.method().is_safe() && !QUESTIONS.contains(&path)) || path == CLUSTER_SECRET;
    // As it was sent: names are still encoded there, so that they cannot be taken for something else.
    let action = format!("{} {}", request.method(), without_secret(request.uri().path()));
    let response = next.run(request).await;
    let Some(who) = sender.0.get() else { return response };
    let (status, extensions) = (response.status(), response.extensions());
    let reason = || extensions.get::<Reason>().map_or_else(|| status.to_string(), |reason| reason.0.clone());
    if status == StatusCode::UNAUTHORIZED {
        audit::access_refused(who, &format!("{action}: {}", reason()));
    } else if is_change && action != STORED_ROUND {
        let detail = extensions.get::<Detail>().map_or("", |detail| &detail.0);
        if status.is_success() {
            audit::changed(who, &action, detail, Ok(()));
        } else {
            audit::changed(who, &action, detail, Err(&reason()));
        }
    }
    response
}

/// Returns a path without what is secret in it: one route has a password there.
fn without_secret(path: &str) -> Cow<'_, str> {
    const BEFORE: &str = "/api/auth/hash_password/";
    if path.starts_with(BEFORE) { Cow::Owned(format!("{BEFORE}***")) } else { Cow::Borrowed(path) }
}
