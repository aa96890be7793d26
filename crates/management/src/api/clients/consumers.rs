//! `/api/consumers`, also those of one vhost. These lists are never cut into pages.

use axum::extract::{Path, RawQuery, State};
use serde_json::Value;
use types::QueueId;

use super::{HEADING, has_stats, listing, seen_by};
use crate::{
    api::caller::Caller,
    app::App,
    list::ListQuery,
    outcome::{Failure, Outcome},
    route_table::{Access::User, Routes},
    view::{ClientsOf, question::ClientsQuestion},
};

pub(super) fn routes() -> Routes {
    Routes::new(HEADING).at("/consumers").get(User, "Lists the consumers", list).at("/consumers/{vhost}").get(
        User,
        "Lists the consumers in a virtual host",
        of_vhost,
    )
}

async fn list(State(app): State<App>, caller: Caller, query: ListQuery, RawQuery(raw): RawQuery) -> Outcome {
    has_stats(query.has_no_stats)?;
    let all = ClientsQuestion::all(ClientsOf::Consumers, raw);
    listing::answer(&app, query, ClientsQuestion { user: seen_by(&caller), ..all }).await
}

async fn of_vhost(
    State(app): State<App>,
    caller: Caller,
    query: ListQuery,
    RawQuery(raw): RawQuery,
    Path(vhost): Path<String>,
) -> Outcome {
    has_stats(query.has_no_stats)?;
    if caller.sees_all() && app.broker.read_metadata().vhost(vhost.as_bytes()).is_none() {
        return Err(Failure::not_found());
    }
    let all = ClientsQuestion::all(ClientsOf::Consumers, raw);
    listing::answer(&app, query, ClientsQuestion { user: seen_by(&caller), vhost: Some(vhost), ..all }).await
}

/// Returns the consumers of a queue.
pub(in crate::api) async fn of_queue(app: &App, queue: QueueId) -> Vec<Value> {
    let all = ClientsQuestion::all(ClientsOf::Consumers, None);
    listing::all(app, ClientsQuestion { queue: Some(queue.0), ..all }).await
}
