//! `/api/queues`

mod order;
mod places;
mod progress;
mod retype;
mod stream;
mod view;

use std::sync::Arc;

use auth::Kind;
use axum::{
    extract::{ConnectInfo, Query, State},
    http::StatusCode,
    response::IntoResponse,
};
use broker_core::{NewQueue, QueueUse};
use metadata::{Command, QueueType, STATE_QUEUE, SetQueueType};
use serde::Deserialize;
use serde_json::Value;
use types::ShortStr;

use self::order::QueueSelection;
pub(super) use self::view::levels;
use super::{
    audit::with_detail,
    body::{Body, LenientBool},
    caller::Caller,
    conditions::Flag,
    path::Names,
    rights::refused,
    warnings::with_warnings,
};
use crate::{
    app::App,
    fields,
    list::ListQuery,
    listener::Peer,
    outcome::{Failure, Outcome, found, no_content},
    route_table::{
        Access::{Administrator, Permitted, User, Vhost},
        Routes,
    },
};

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct New {
    durable: Option<LenientBool>,
    auto_delete: Option<LenientBool>,
    arguments: Value,
    /// A node that has to be up. Where the queue is, the cluster decides.
    node: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
pub(crate) struct Unless {
    #[serde(rename = "if-unused", default)]
    if_unused: Flag,
    #[serde(rename = "if-empty", default)]
    if_empty: Flag,
}

#[derive(Debug, Deserialize)]
struct NewType {
    #[serde(rename = "type")]
    kind: String,
}

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Exchanges, queues and clients")
        .with_binary_names()
        .at("/queues")
        .get(User, "Lists the queues with their messages and consumers", list)
        .at("/queues/detailed")
        .get(User, "Lists the queues; an alias of `/api/queues`", list)
        .at("/queues/{vhost}")
        .get(Vhost, "Lists the queues of a virtual host", of_vhost)
        .at("/queues/{vhost}/{name}")
        .get(Vhost, "Shows a queue", one)
        .put(Permitted, "Declares a queue", put)
        .delete(Permitted, "Deletes a queue; `?if-unused=true` and `?if-empty=true` set conditions", delete)
        .with_query_conditions(&["if-unused", "if-empty"])
        .at("/queues/{vhost}/{name}/contents")
        .delete(Permitted, "Purges a queue's ready messages", purge)
        .at("/quorate/queues/{vhost}/{name}/progress")
        .get(Vhost, "Shows why a queue's messages wait, and who holds the oldest unacknowledged ones", progress::show)
        .at("/quorate/queues/{vhost}/{name}/keys")
        .delete(Permitted, "Makes a queue forget its deduplication keys", forget_keys)
        .at("/queues/{vhost}/{name}/pause")
        .put(Permitted, "Pauses a queue's deliveries", pause)
        .at("/queues/{vhost}/{name}/resume")
        .put(Permitted, "Resumes a queue's deliveries", resume)
        .at("/queues/{vhost}/{name}/type")
        .put(
            Administrator,
            "Changes a durable queue's `type` to `classic` or `quorum`, and keeps its messages",
            set_type,
        )
        .at("/queues/{vhost}/{name}/actions")
        .post(Permitted, "Returns 400: queue actions are not supported", act)
}

async fn list(
    State(app): State<App>,
    caller: Caller,
    ConnectInfo(peer): ConnectInfo<Peer>,
    query: ListQuery,
) -> Outcome {
    let vhosts = {
        let machine = app.broker.read_metadata();
        let seen = machine.vhosts().filter(|vhost| caller.sees(&machine, vhost.name.as_bytes()));
        seen.map(|vhost| vhost.name.clone()).collect()
    };
    answer(app, &peer, vhosts, query).await
}

async fn of_vhost(
    State(app): State<App>,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Names([vhost]): Names<1>,
    query: ListQuery,
) -> Outcome {
    answer(app, &peer, vec![vhost], query).await
}

/// Answers with a page of the queues of some vhosts, or with all of them, one part after the other.
async fn answer(app: App, peer: &Peer, vhosts: Vec<ShortStr>, query: ListQuery) -> Outcome {
    if query.page.is_none() {
        // Some readers take a long list slowly.
        peer.extend();
    }
    // With a hundred thousand queues this takes tens of milliseconds, in which clients are to be served.
    let budgets = Arc::clone(&app.budgets);
    let finding = budgets.searches.run(move || {
        let QueueSelection { total, queues } = order::find(&app, &vhosts, &query)?;
        let Some(page) = &query.page else { return Ok(query.answer_in_order(view::several(app, queues, &query))) };
        let views = view::several(app, queues[page.cut(queues.len())?].to_vec(), &query);
        Ok(query.answer_page(page, total, queues.len(), views))
    });
    finding.await.map_err(|_| Failure::unavailable("listing the queues failed with an internal error"))?
}

async fn one(State(app): State<App>, Names([vhost, name]): Names<2>, query: ListQuery) -> Outcome {
    let queue = app.broker.read_metadata().queue(vhost.as_bytes(), name.as_bytes()).map(|queue| queue.id);
    let view = view::alone(&app, queue.ok_or_else(Failure::not_found)?, &query).await;
    found(&view.ok_or_else(Failure::not_found)?)
}

async fn put(State(app): State<App>, caller: Caller, Names([vhost, name]): Names<2>, Body(new): Body<New>) -> Outcome {
    let node = new.node;
    let is_set = |truth: Option<LenientBool>| truth.is_some_and(|LenientBool(is_set)| is_set);
    let new = NewQueue {
        vhost,
        name,
        durable: is_set(new.durable),
        auto_delete: is_set(new.auto_delete),
        arguments: fields::from_json(&new.arguments).map_err(|why| Failure::bad_request(why.to_string()))?,
    };
    caller.may_declare(&app, Kind::Queue, (&new.vhost, &new.name), &new.arguments).await?;
    if let Some(node) = node.as_deref().filter(|node| !node.is_empty())
        && !app.view.cluster().nodes.iter().any(|there| there.name == node && there.live)
    {
        return Err(Failure::bad_request(format!("Node {node} could not be contacted")));
    }
    let created = app.broker.declare_queue(new).await.map_err(refused)?;
    Ok(if created { StatusCode::CREATED } else { StatusCode::NO_CONTENT }.into_response())
}

async fn delete(
    State(app): State<App>,
    caller: Caller,
    Names(names): Names<2>,
    Query(unless): Query<Unless>,
) -> Outcome {
    let queue = caller.use_queue(&app, QueueUse::Control, &names).await?;
    app.broker.delete_queue(queue, unless.if_unused.0, unless.if_empty.0).await?;
    warn_of_state_queue(&names, "the MQTT session state, wills and retained messages of the virtual host were deleted")
}

async fn purge(State(app): State<App>, caller: Caller, Names(names): Names<2>) -> Outcome {
    let queue = caller.use_queue(&app, QueueUse::Purge, &names).await?;
    app.broker.purge_queue(queue).await?;
    warn_of_state_queue(&names, "a purge does not change amq.state: use `quorate ctl mqtt delete-retained`")
}

async fn forget_keys(State(app): State<App>, caller: Caller, Names(names): Names<2>) -> Outcome {
    app.broker.forget_keys(caller.use_queue(&app, QueueUse::Control, &names).await?).await?;
    no_content()
}

/// Answers 204, with the warning if the queue is the state queue of MQTT.
fn warn_of_state_queue([_, name]: &[ShortStr; 2], warning: &str) -> Outcome {
    with_warnings(no_content(), (*name == STATE_QUEUE).then(|| warning.to_owned()).as_slice())
}

async fn pause(State(app): State<App>, caller: Caller, Names(names): Names<2>) -> Outcome {
    set_paused(&app, &caller, &names, true).await
}

async fn resume(State(app): State<App>, caller: Caller, Names(names): Names<2>) -> Outcome {
    set_paused(&app, &caller, &names, false).await
}

async fn set_paused(app: &App, caller: &Caller, names: &[ShortStr; 2], is_paused: bool) -> Outcome {
    let queue = caller.use_queue(app, QueueUse::Control, names).await?;
    app.broker.change(Command::PauseQueue { queue, is_paused }).await?;
    no_content()
}

async fn set_type(State(app): State<App>, Names([vhost, name]): Names<2>, Body(new): Body<NewType>) -> Outcome {
    let Some(queue_type @ (QueueType::Classic | QueueType::Quorum)) = QueueType::parse(new.kind.as_bytes()) else {
        return Err(Failure::bad_request("type must be classic or quorum"));
    };
    retype::check_policies(&app.broker.read_metadata(), &vhost, &name, queue_type)?;
    app.broker.change(Command::SetQueueType(SetQueueType { vhost, name, queue_type })).await?;
    with_detail(no_content(), format!("type={}", queue_type.as_str()))
}

async fn act(State(app): State<App>, caller: Caller, Names(names): Names<2>, Body(order): Body<Value>) -> Outcome {
    caller.use_queue(&app, QueueUse::Control, &names).await?;
    let action = order.get("action").ok_or_else(|| Failure::bad_request("[{key_missing,action}]"))?;
    let action = action.as_str().map_or_else(|| action.to_string(), str::to_owned);
    // Queues were synchronised by hand while they had mirrors.
    Err(Failure::bad_request(format!("not_supported: {action}")))
}
