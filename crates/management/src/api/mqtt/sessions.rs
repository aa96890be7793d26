//! Lists and ends sessions. As with connections, monitors see those of other users, and administrators end them.

use std::sync::Arc;

use auth::{Access, Kind};
use axum::extract::{Query, State};
use queue::{ClientInfo, ClientPage};
use serde::Deserialize;
use serde_json::json;
use types::ShortStr;

use super::{LIMIT_MAX, page_limit, view::SessionView};
use crate::{
    api::{caller::Caller, path::Names},
    app::App,
    outcome::{Failure, Outcome, found, no_content, short},
};

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Selection {
    /// A part of the client id.
    name: String,
    after: String,
    limit: Option<usize>,
}

pub(super) async fn list(
    State(app): State<App>,
    caller: Caller,
    Names([vhost]): Names<1>,
    Query(selection): Query<Selection>,
) -> Outcome {
    let limit = page_limit(selection.limit)?;
    let after = short("after", &selection.after)?;
    let part = short("name", &selection.name)?;
    let scanned = if caller.sees_all() { limit } else { LIMIT_MAX };
    // One more, because the first may be `after` itself.
    let ClientPage { mut clients, next } =
        app.broker.client_sessions(&vhost, after.clone(), &part, scanned + 1).await?;
    let mut next = clients.last().filter(|_| next.is_some()).map(|last| last.id.to_string());
    clients.retain(|client| client.id != after && (caller.sees_all() || owns(&caller, client)));
    if clients.len() > limit {
        clients.truncate(limit);
        next = clients.last().map(|last| last.id.to_string());
    }
    describe(app, vhost, move |view| {
        let items: Vec<_> = clients.iter().map(|client| view.summary(client)).collect();
        found(&json!({"items": items, "next": next}))
    })
    .await
}

pub(super) async fn one(State(app): State<App>, caller: Caller, Names([vhost, id]): Names<2>) -> Outcome {
    let client = find(&app, &vhost, &id).await?;
    if !owns(&caller, &client) {
        caller.monitors()?;
    }
    describe(app, vhost, move |view| found(&view.details(&client))).await
}

pub(super) async fn disconnect(State(app): State<App>, caller: Caller, Names([vhost, id]): Names<2>) -> Outcome {
    check_may_end(&caller, &find(&app, &vhost, &id).await?)?;
    app.broker.disconnect_client_id(&vhost, &id).await?;
    no_content()
}

pub(super) async fn discard(State(app): State<App>, caller: Caller, Names([vhost, id]): Names<2>) -> Outcome {
    // An imported session has only its queues, so an administrator's request must not depend on finding it.
    if caller.administrates().is_err() {
        check_may_end(&caller, &find(&app, &vhost, &id).await?)?;
        let queues = SessionView::new(&app, &vhost).queues(&id);
        for queue in queues {
            caller.may(&app, Access::Configure, Kind::Queue, (&vhost, &queue.name)).await?;
        }
    }
    if app.broker.discard_session(&vhost, &id).await? { no_content() } else { Err(Failure::not_found()) }
}

async fn find(app: &App, vhost: &ShortStr, id: &ShortStr) -> Result<ClientInfo, Failure> {
    app.broker.client_session(vhost, id).await?.ok_or_else(Failure::not_found)
}

fn owns(caller: &Caller, client: &ClientInfo) -> bool {
    client.user.is_some() && client.user == caller.user
}

fn check_may_end(caller: &Caller, client: &ClientInfo) -> Result<(), Failure> {
    if owns(caller, client) { Ok(()) } else { caller.administrates() }
}

/// Builds an answer on the blocking pool, since each session may have thousands of subscriptions.
async fn describe(
    app: App,
    vhost: ShortStr,
    answer: impl FnOnce(&SessionView<'_>) -> Outcome + Send + 'static,
) -> Outcome {
    let budgets = Arc::clone(&app.budgets);
    let answering = budgets.searches.run(move || answer(&SessionView::new(&app, &vhost)));
    answering.await.map_err(|_| Failure::unavailable("describing the sessions failed with an internal error"))?
}
