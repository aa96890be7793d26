//! `/api/connections`, also those of one user or vhost: they are listed, shown and closed.

use axum::{
    extract::{Path, RawQuery, State},
    http::HeaderMap,
};
use serde_json::{Value, json};

use super::{HEADING, closes, listing, reason, seen_by, sees, user_of};
use crate::{
    api::caller::Caller,
    app::App,
    list::ListQuery,
    outcome::{Failure, Outcome, found, no_content, short},
    route_table::{
        Access::{Administrator, Monitoring, User, Vhost},
        Routes,
    },
    view::{ClientsOf, question::ClientsQuestion},
};

pub(super) fn routes() -> Routes {
    Routes::new(HEADING)
        .at("/connections")
        .get(User, "Lists the connections to all nodes", list)
        .at("/connections/{name}")
        .get(User, "Shows a connection; other users' connections require the `monitoring` tag", one)
        .delete(User, "Closes a connection; only administrators can close those of other users", close)
        .at("/connections/{name}/channels")
        .get(User, "Lists the channels of a connection", channels)
        .at("/connections/{name}/sessions")
        .get(User, "Lists the sessions and links of an AMQP 1.0 connection; empty for other protocols", sessions)
        .at("/connections/username/{user}")
        .get(Monitoring, "Lists a user's connections; any user can list their own", of_user)
        .or_named_user()
        .delete(Administrator, "Closes a user's connections; any user can close their own", close_of_user)
        .or_named_user()
        .at("/vhosts/{vhost}/connections")
        .get(Vhost, "Lists the connections to a virtual host", of_vhost)
}

async fn list(State(app): State<App>, caller: Caller, query: ListQuery, RawQuery(raw): RawQuery) -> Outcome {
    let all = ClientsQuestion::all(ClientsOf::Connections, raw);
    let is_brief = query.has_no_stats;
    listing::answer(&app, query, ClientsQuestion { user: seen_by(&caller), is_cut: true, is_brief, ..all }).await
}

async fn one(
    State(app): State<App>,
    caller: Caller,
    query: ListQuery,
    RawQuery(raw): RawQuery,
    Path(name): Path<String>,
) -> Outcome {
    let connection = find(&app, name, raw).await?;
    sees(&caller, user_of(&connection))?;
    if query.has_no_stats { found(&json!({"name": connection["name"]})) } else { found(&connection) }
}

async fn channels(
    State(app): State<App>,
    caller: Caller,
    query: ListQuery,
    RawQuery(raw): RawQuery,
    Path(name): Path<String>,
) -> Outcome {
    sees(&caller, user_of(&find(&app, name.clone(), None).await?))?;
    let all = ClientsQuestion::all(ClientsOf::Channels, raw);
    listing::answer(&app, query, ClientsQuestion { connection: Some(name), ..all }).await
}

async fn sessions(State(app): State<App>, caller: Caller, Path(name): Path<String>) -> Outcome {
    let all = ClientsQuestion::all(ClientsOf::Connections, None);
    let question = ClientsQuestion { connection: Some(name), has_sessions: true, ..all };
    let connection = listing::one(&app, question).await.ok_or_else(Failure::not_found)?;
    sees(&caller, user_of(&connection))?;
    found(connection.get("sessions").unwrap_or(&json!([])))
}

async fn close(State(app): State<App>, caller: Caller, Path(name): Path<String>, headers: HeaderMap) -> Outcome {
    closes(&caller, user_of(&find(&app, name.clone(), None).await?))?;
    close_named(&app, &name, &headers).await
}

/// Closes a connection, at whichever node it is.
pub(super) async fn close_named(app: &App, name: &str, headers: &HeaderMap) -> Outcome {
    let reason = reason(headers);
    let is_closed = app.broker.close_connection_named(name, &reason) || app.view.close_connection(name, &reason).await;
    if is_closed { no_content() } else { Err(Failure::not_found()) }
}

async fn of_user(
    State(app): State<App>,
    query: ListQuery,
    RawQuery(raw): RawQuery,
    Path(user): Path<String>,
) -> Outcome {
    let all = ClientsQuestion::all(ClientsOf::Connections, raw);
    listing::answer(&app, query, ClientsQuestion { user: Some(user), is_cut: true, is_brief: true, ..all }).await
}

async fn close_of_user(State(app): State<App>, Path(user): Path<String>, headers: HeaderMap) -> Outcome {
    let reason = reason(&headers);
    app.broker.close_connections_of_user(&short("the user's name", &user)?, &reason);
    app.view.close_connections_of_user(&user, &reason).await;
    no_content()
}

async fn of_vhost(
    State(app): State<App>,
    caller: Caller,
    query: ListQuery,
    RawQuery(raw): RawQuery,
    Path(vhost): Path<String>,
) -> Outcome {
    let all = ClientsQuestion::all(ClientsOf::Connections, raw);
    listing::answer(&app, query, ClientsQuestion { user: seen_by(&caller), vhost: Some(vhost), ..all }).await
}

/// Returns the connection of that name.
async fn find(app: &App, name: String, query: Option<String>) -> Result<Value, Failure> {
    let all = ClientsQuestion::all(ClientsOf::Connections, query);
    listing::one(app, ClientsQuestion { connection: Some(name), is_detailed: true, ..all })
        .await
        .ok_or_else(Failure::not_found)
}
