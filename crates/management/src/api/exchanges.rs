//! `/api/exchanges`

use api_documents::Exchange;
use auth::{Access, Kind};
use axum::extract::{Query, State};
use metadata::{Command, DeclareExchange, DeleteExchange, Machine};
use serde::Deserialize;
use serde_json::{Value, json};
use types::ShortStr;

use super::{
    body::{Body, LenientBool},
    caller::Caller,
    conditions::Flag,
    path::{Names, exchange as named},
    rights::refused,
};
use crate::{
    app::App,
    fields,
    list::ListQuery,
    outcome::{Failure, Outcome, found, gone, put as answer_put, short},
    route_table::{
        Access::{Permitted, User, Vhost},
        Routes,
    },
    statistics::Ranges,
};

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct New {
    #[serde(rename = "type")]
    kind: Option<String>,
    durable: Option<LenientBool>,
    auto_delete: Option<LenientBool>,
    internal: Option<LenientBool>,
    arguments: Value,
}

#[derive(Debug, Default, Deserialize)]
pub(crate) struct Unless {
    #[serde(rename = "if-unused", default)]
    if_unused: Flag,
}

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Exchanges, queues and clients")
        .with_binary_names()
        .at("/exchanges")
        .get(User, "Lists the exchanges", list)
        .at("/exchanges/{vhost}")
        .get(Vhost, "Lists the exchanges of a virtual host", of_vhost)
        .at("/exchanges/{vhost}/{name}")
        .get(Vhost, "Shows an exchange; the default exchange is `amq.default`", one)
        .put(Permitted, "Declares an exchange", put)
        .delete(Permitted, "Deletes an exchange; with `?if-unused=true`, only if it has no bindings", delete)
        .with_query_conditions(&["if-unused"])
}

async fn list(State(app): State<App>, caller: Caller, query: ListQuery) -> Outcome {
    let views = {
        let machine = app.broker.read_metadata();
        let vhosts = machine.vhosts().filter(|vhost| caller.sees(&machine, vhost.name.as_bytes()));
        vhosts.flat_map(|vhost| in_order(&machine, &vhost.name)).collect()
    };
    answer(app, views, &query)
}

async fn of_vhost(State(app): State<App>, Names([vhost]): Names<1>, query: ListQuery) -> Outcome {
    let views = in_order(&app.broker.read_metadata(), &vhost);
    answer(app, views, &query)
}

async fn one(State(app): State<App>, Names([vhost, name]): Names<2>, query: ListQuery) -> Outcome {
    let name = named(name);
    let view = {
        let machine = app.broker.read_metadata();
        match machine.exchange(vhost.as_bytes(), name.as_bytes()) {
            Some(exchange) => Some(view(&machine, exchange)),
            None => name.is_empty().then(|| default(&vhost)),
        }
    };
    let view = view.ok_or_else(Failure::not_found)?;
    let mut view = if query.has_no_stats { json!(view) } else { with_statistics(&app, view, &query.ranges) };
    // Who publishes to an exchange, and what it passes on to whom, is not counted for each pair.
    (view["incoming"], view["outgoing"]) = (json!([]), json!([]));
    found(&view)
}

async fn put(State(app): State<App>, caller: Caller, Names([vhost, name]): Names<2>, Body(new): Body<New>) -> Outcome {
    let is_set = |truth: Option<LenientBool>| truth.is_some_and(|LenientBool(is_set)| is_set);
    let declare = DeclareExchange {
        vhost,
        name: named(name),
        kind: short("the type", new.kind.as_deref().unwrap_or("direct"))?,
        durable: is_set(new.durable),
        auto_delete: is_set(new.auto_delete),
        internal: is_set(new.internal),
        arguments: fields::from_json(&new.arguments).map_err(|why| Failure::bad_request(why.to_string()))?,
        history: None,
    };
    caller.may_declare(&app, Kind::Exchange, (&declare.vhost, &declare.name), &declare.arguments).await?;
    answer_put(&app.broker.change_by(caller.creator(), Command::DeclareExchange(declare)).await.map_err(refused)?)
}

async fn delete(
    State(app): State<App>,
    caller: Caller,
    Names([vhost, name]): Names<2>,
    Query(unless): Query<Unless>,
) -> Outcome {
    let delete = DeleteExchange { vhost, name: named(name), if_unused: unless.if_unused.0 };
    caller.may(&app, Access::Configure, Kind::Exchange, (&delete.vhost, &delete.name)).await?;
    if delete.name == app.broker.security().mqtt_exchange {
        caller.may_use_topic(&app, Access::Read, &delete.vhost, &delete.name, &broker_core::ALL_TOPICS).await?;
    }
    gone(&app.broker.change(Command::DeleteExchange(delete)).await.map_err(refused)?)
}

/// Returns all exchanges of a vhost, the default one first.
fn in_order(machine: &Machine, vhost: &ShortStr) -> Vec<Exchange> {
    let others = machine.exchanges(vhost.as_bytes()).map(|exchange| view(machine, exchange));
    std::iter::once(default(vhost)).chain(others).collect()
}

fn default(vhost: &ShortStr) -> Exchange {
    Exchange {
        vhost: vhost.to_string(),
        kind: "direct".to_owned(),
        durable: true,
        arguments: json!({}),
        ..Exchange::default()
    }
}

fn view(machine: &Machine, exchange: &metadata::Exchange) -> Exchange {
    let policy = machine.applied_to_exchange(exchange).and_then(|applied| applied.policy_name());
    Exchange {
        name: exchange.name.to_string(),
        vhost: exchange.vhost.to_string(),
        kind: exchange.kind.as_str().to_owned(),
        durable: exchange.durable,
        auto_delete: exchange.auto_delete,
        internal: exchange.internal,
        arguments: fields::to_json(&exchange.arguments),
        policy: policy.map(ToString::to_string),
        messages_delayed: None,
        message_stats: None,
    }
}

fn with_statistics(app: &App, mut view: Exchange, ranges: &Ranges) -> Value {
    view.message_stats = app.statistics.of_exchange(&view.vhost, &view.name, ranges);
    let holding = app
        .broker
        .read_metadata()
        .holding_queue(view.vhost.as_bytes(), view.name.as_bytes())
        .map(|queue| (queue.group, queue.id));
    let levels = holding.and_then(|(group, queue)| app.statistics.known_levels(group, queue));
    view.messages_delayed = levels.map(|levels| levels.messages().total());
    json!(view)
}

fn answer(app: App, views: Vec<Exchange>, query: &ListQuery) -> Outcome {
    let has_stats = !query.has_no_stats;
    query.answer_rows(
        views,
        |row| [row.vhost.as_bytes(), row.name.as_bytes()],
        move |row, ranges| if has_stats { with_statistics(&app, row.clone(), ranges) } else { json!(row) },
    )
}
