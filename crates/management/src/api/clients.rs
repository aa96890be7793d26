//! `/api/connections`, `/api/channels`, `/api/consumers`, and their like under `/api/stream`: what clients of all nodes have open.

mod channels;
mod connections;
pub(super) mod consumers;
mod listing;
mod streams;

use axum::http::HeaderMap;
use serde_json::Value;

use super::caller::{Caller, NOT_THEIRS};
use crate::{
    app::App,
    outcome::Failure,
    route_table::Routes,
    view::{ClientsOf, question::ClientsQuestion},
};

/// The reason that a client is given when an operator closes its connection without giving one.
const DEFAULT_REASON: &str = "Closed via management plugin";

/// The heading of the routes in the reference.
const HEADING: &str = "Exchanges, queues and clients";

/// Returns the routes of this folder.
pub(super) fn routes() -> Routes {
    connections::routes().merge(channels::routes()).merge(consumers::routes()).merge(streams::routes())
}

/// Counts the connections, channels and consumers that the caller finds in their lists.
pub(super) async fn counts(app: &App, caller: &Caller) -> [u64; 3] {
    let count =
        |what| listing::count(app, ClientsQuestion { user: seen_by(caller), ..ClientsQuestion::all(what, None) });
    tokio::join!(count(ClientsOf::Connections), count(ClientsOf::Channels), count(ClientsOf::Consumers)).into()
}

/// Returns the user whose clients the caller may see; `None`: everybody's.
fn seen_by(caller: &Caller) -> Option<String> {
    caller.user.as_ref().filter(|_| !caller.sees_all()).map(ToString::to_string)
}

/// Checks that the caller may see what belongs to that user. To others it does not exist.
fn sees(caller: &Caller, user: &str) -> Result<(), Failure> {
    if caller.sees_all() || caller.is(user) { Ok(()) } else { Err(Failure::not_found()) }
}

/// Checks that the caller may close what belongs to that user.
fn closes(caller: &Caller, user: &str) -> Result<(), Failure> {
    sees(caller, user)?;
    if caller.administrates().is_ok() || caller.is(user) { Ok(()) } else { Err(not_theirs()) }
}

fn not_theirs() -> Failure {
    Failure::not_authorized(NOT_THEIRS)
}

fn user_of(item: &Value) -> &str {
    item["user"].as_str().unwrap_or_default()
}

/// Returns what the client is told of why its connection is closed.
fn reason(headers: &HeaderMap) -> String {
    let given = headers.get("X-Reason").map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned());
    given.unwrap_or_else(|| DEFAULT_REASON.to_owned())
}

fn has_stats(is_without: bool) -> Result<(), Failure> {
    if is_without { Err(Failure::bad_request("Stats in management UI are disabled on this node")) } else { Ok(()) }
}
