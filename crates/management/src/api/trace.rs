//! `/api/quorate/trace`: the way that a message would take, and why. Nothing is published.

use std::sync::Arc;

use axum::extract::State;
use broker_core::{Fate, Fullness, Inquiry, LegKind, NearBinding, Note, Place, PlaceKind, Way, Weight};
use serde::Deserialize;
use serde_json::{Map, Value, json};
use types::{FieldTable, ShortStr};

use super::{
    bindings::properties_key,
    body::{Body, Whole},
    caller::Caller,
};
use crate::{
    app::App,
    fields,
    outcome::{Failure, Outcome, found_or_not, short},
    route_table::{Access::Vhost, Routes},
};

/// Most queues whose names are listed.
const NAMES_MAX: usize = 100;

/// The message whose way is asked for.
#[derive(Debug, Deserialize)]
pub(crate) struct Asked {
    vhost: String,
    #[serde(default)]
    exchange: String,
    #[serde(default)]
    routing_key: String,
    #[serde(default)]
    headers: Value,
    #[serde(default)]
    properties: Map<String, Value>,
    user: Option<String>,
}

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Diagnostics").at("/quorate/trace").post(
        Vhost,
        "Shows how a message would be routed, or why it is unroutable, without publishing it",
        trace,
    )
}

pub(crate) async fn trace(State(app): State<App>, caller: Caller, Body(asked): Body<Asked>) -> Outcome {
    caller.enters(&app, &asked.vhost)?;
    let inquiry = inquiry(&asked)?;
    if inquiry.user.is_some() && inquiry.user != caller.user {
        caller.administrates()?;
    }
    let budgets = Arc::clone(&app.budgets);
    let way = move || {
        let fullness = |group, queue| {
            let Some(stats) = app.view.queue_stats(group, queue) else {
                return app.statistics.fullness_of_queue(queue);
            };
            Some(Fullness { ready: stats.ready, ready_bytes: stats.ready_bytes, consumers: stats.consumers })
        };
        app.broker.way_of(&inquiry, &fullness)
    };
    let way = budgets
        .searches
        .run(way)
        .await
        .map_err(|_| Failure::unavailable("the search failed with an internal error"))?;
    found_or_not(way.as_ref().map(document))
}

fn inquiry(asked: &Asked) -> Result<Inquiry, Failure> {
    let Asked { vhost, exchange, routing_key, headers, properties, user } = asked;
    let mut headers = table(headers)?;
    // Where RabbitMQ's route for publishing has them.
    if let Some(more) = properties.get("headers") {
        headers.0.extend(table(more)?.0);
    }
    let text = |name: &str| match properties.get(name) {
        None | Some(Value::Null) => Ok(None),
        Some(Value::String(text)) => short(name, text).map(Some),
        Some(Value::Number(number)) => short(name, &number.to_string()).map(Some),
        Some(_) => Err(Failure::bad_request(format!("the property {name} has to be a string"))),
    };
    let timestamp = properties.get("timestamp").filter(|value| !value.is_null());
    let timestamp = timestamp.map(|value| serde_json::from_value::<Whole>(value.clone())).transpose();
    let timestamp = timestamp.map_err(|why| Failure::bad_request(format!("the property timestamp: {why}")))?;
    Ok(Inquiry {
        vhost: short("the vhost's name", vhost)?,
        exchange: short("the exchange's name", if exchange == "amq.default" { "" } else { exchange })?,
        routing_key: short("the routing key", routing_key)?,
        headers,
        message_id: text("message_id")?,
        correlation_id: text("correlation_id")?,
        timestamp: timestamp.and_then(|Whole(seconds)| u64::try_from(seconds).ok()),
        expiration: text("expiration")?,
        user_id: text("user_id")?,
        user: user.as_deref().filter(|user| !user.is_empty()).map(|user| short("the user's name", user)).transpose()?,
    })
}

fn table(value: &Value) -> Result<FieldTable, Failure> {
    fields::from_json(value).map_err(|why| Failure::bad_request(format!("headers: {why}")))
}

fn document(way: &Way) -> Value {
    let outcome = match way.fate() {
        Fate::Refused => "refused",
        Fate::Unroutable => "unroutable",
        Fate::Lost => "lost",
        Fate::Queued => "queued",
    };
    let reply_code = match (&way.refusal, way.fate()) {
        (Some((code, _)), _) => *code,
        // NO_ROUTE, with which a mandatory message comes back.
        (None, Fate::Unroutable) => 312,
        (None, Fate::Refused | Fate::Lost | Fate::Queued) => 0,
    };
    let queues = way.places.iter().filter(|place| place.is_destination()).take(NAMES_MAX);
    let legs = way.legs.iter().map(|leg| {
        let kind = match leg.kind {
            LegKind::Binding => "binding",
            LegKind::Default => "default",
            LegKind::Alternate => "alternate",
            LegKind::DeadLetter => "dead-letter",
        };
        let binding = leg.binding.as_ref().map(|(key, arguments)| (key, arguments));
        with_binding(json!({"from": leg.from, "to": leg.to, "kind": kind, "why": leg.why}), binding)
    });
    json!({
        "outcome": outcome,
        "text": way.summary(),
        "reply_code": reply_code,
        "queues": queues.map(|place| place.name.to_string()).collect::<Vec<_>>(),
        "queue_count": way.queue_count,
        "nodes": way.places.iter().enumerate().map(node).collect::<Vec<_>>(),
        "edges": legs.collect::<Vec<_>>(),
        "near": way.near.iter().map(near).collect::<Vec<_>>(),
        "cut": way.is_cut,
    })
}

fn node((id, place): (usize, &Place)) -> Value {
    let (kind, its_type) = match place.kind {
        PlaceKind::Exchange(kind) => ("exchange", kind.as_str()),
        PlaceKind::MissingExchange => ("exchange", ""),
        PlaceKind::Queue(kind) => ("queue", kind.as_str()),
        PlaceKind::Stream => ("queue", "stream"),
    };
    let note = |Note { weight, code, text }: &Note| {
        let level = match weight {
            Weight::Info => "info",
            Weight::Warning => "warning",
            Weight::Error => "error",
        };
        json!({"level": level, "code": code, "text": text})
    };
    json!({
        "id": id,
        "kind": kind,
        "name": place.name.to_string(),
        "type": its_type,
        "exists": place.kind != PlaceKind::MissingExchange,
        "level": place.level,
        "role": if place.is_after_death { "dead-letter" } else { "route" },
        "policy": place.policy.as_ref().map(ShortStr::to_string),
        "operator_policy": place.operator_policy.as_ref().map(ShortStr::to_string),
        "notes": place.notes.iter().map(note).collect::<Vec<_>>(),
    })
}

fn near(binding: &NearBinding) -> Value {
    let view = json!({
        "source": binding.source.to_string(),
        "destination": binding.destination.to_string(),
        "destination_type": if binding.leads_to_queue { "queue" } else { "exchange" },
        "differs": binding.differs,
    });
    with_binding(view, Some((&binding.routing_key, &binding.arguments)))
}

fn with_binding(mut view: Value, binding: Option<(&ShortStr, &FieldTable)>) -> Value {
    view["routing_key"] = json!(binding.map_or_else(String::new, |(key, _)| key.to_string()));
    view["arguments"] = binding.map_or_else(|| json!({}), |(_, arguments)| fields::to_json(arguments));
    view["properties_key"] = json!(binding.map(|(key, arguments)| properties_key(key, arguments)));
    view
}
