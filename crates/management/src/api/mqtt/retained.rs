//! Reads retained messages with the rights of a subscriber, and deletes them with those of a publisher.

use auth::{Access, Kind};
use axum::{
    extract::{Query, State},
    http::StatusCode,
};
use message::{Stored, mqtt};
use metadata::{STATE_QUEUE, senders};
use serde::Deserialize;
use serde_json::{Value, json};
use types::ShortStr;

use super::{page_limit, view::topic};
use crate::{
    api::{audit::with_detail, caller::Caller, messages, path::Names},
    app::App,
    budgets::holding,
    outcome::{Failure, Outcome, found, json_text},
};

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Selection {
    filter: Option<String>,
    after: String,
    limit: Option<usize>,
    truncate: Option<usize>,
}

pub(super) async fn list(
    State(app): State<App>,
    caller: Caller,
    Names([vhost]): Names<1>,
    Query(selection): Query<Selection>,
) -> Outcome {
    let limit = page_limit(selection.limit)?;
    let pattern = binding_key(selection.filter.as_deref().unwrap_or("#"))?;
    let after = routing_key("after", &selection.after)?;
    let exchange = &app.broker.security().mqtt_exchange;
    check_topic(&app, &caller, Access::Read, &vhost, &pattern).await?;
    let is_administrator = caller.administrates().is_ok();
    let is_shown = |Stored { message, .. }: &Stored| {
        // A subscriber's first wildcard does not match these, so its permission does not cover them [MQTT-4.7.2-1].
        let is_hidden = message.routing_key.as_bytes().starts_with(b"$") && !pattern.as_bytes().starts_with(b"$");
        let is_public =
            message.exchange == *exchange && !is_hidden && !routing::is_private_key(message.routing_key.as_bytes());
        message.routing_key != after && (is_public || is_administrator)
    };

    let mut shown = Vec::new();
    let mut rest = Some(after.clone());
    while shown.is_empty()
        && let Some(from) = rest.take()
    {
        let page = app.broker.retained(&vhost, &pattern, from).await?;
        shown.extend(page.messages.into_iter().filter(is_shown));
        rest = page.next;
    }
    let has_more = rest.is_some() || shown.len() > limit;
    shown.truncate(limit);
    // The broker's own cursor may be a topic that the caller must not learn.
    let next = shown.last().filter(|_| has_more).map(|last| topic(last.message.routing_key.as_bytes()));

    let truncate = selection.truncate.unwrap_or(messages::SEEN_BODY);
    let bytes = shown.iter().map(|stored| stored.message.body.len().min(truncate)).sum();
    let mut reservation = None;
    messages::reserve_answer(&app, &caller, bytes, &mut reservation)?;
    let mut answer = json!({"next": next});
    answer["items"] = shown.into_iter().map(|stored| describe(stored, truncate)).collect();
    Ok(json_text(StatusCode::OK, holding(answer.to_string().into_bytes(), reservation)))
}

pub(super) async fn delete(
    State(app): State<App>,
    caller: Caller,
    Names([vhost]): Names<1>,
    Query(selection): Query<Selection>,
) -> Outcome {
    let filter = selection.filter.ok_or_else(|| Failure::bad_request("filter is required; %23 matches all topics"))?;
    let key = binding_key(&filter)?;
    check_topic(&app, &caller, Access::Write, &vhost, &key).await?;
    if caller.administrates().is_err()
        && let Some(case) = restriction(&app, &vhost, &filter, &key)
    {
        return Err(Failure::not_authorized(format!("Only administrators can delete retained messages {case}")));
    }
    let deleted = app.broker.delete_retained(&vhost, &key).await?;
    with_detail(found(&json!({"deleted": deleted})), format!("deleted={deleted} filter={filter}"))
}

async fn check_topic(
    app: &App,
    caller: &Caller,
    access: Access,
    vhost: &ShortStr,
    key: &ShortStr,
) -> Result<(), Failure> {
    let exchange = &app.broker.security().mqtt_exchange;
    caller.may(app, access, Kind::Exchange, (vhost, exchange)).await?;
    // Retained messages outlive their exchange, without which topic permissions are not checked.
    if !app.broker.read_metadata().is_topic_exchange(vhost.as_bytes(), exchange.as_bytes()) {
        caller.administrates()?;
    }
    caller.may_use_topic(app, access, vhost, exchange, key).await
}

/// Names the case, if any, in which the permission to write a key does not suffice for a deletion.
fn restriction(app: &App, vhost: &ShortStr, filter: &str, key: &ShortStr) -> Option<&'static str> {
    // A permission that matches the text of a filter need not match the topics below it.
    if !mqtt_codec::topic::is_name(filter.as_bytes()) {
        return Some("by a wildcard");
    }
    if mqtt::is_system_key(key.as_bytes()) || routing::is_private_key(key.as_bytes()) {
        return Some("of a reserved topic");
    }
    let machine = app.broker.read_metadata();
    let exchange = machine.exchange(vhost.as_bytes(), app.broker.security().mqtt_exchange.as_bytes())?;
    machine.applied_to_exchange(exchange)?.value(senders::REQUIRED).map(|_| "of an exchange with require-origin")
}

fn binding_key(filter: &str) -> Result<ShortStr, Failure> {
    if !mqtt_codec::topic::is_filter(filter.as_bytes()) {
        return Err(Failure::bad_request(
            "invalid topic filter: it must not be empty, + and # must be whole levels, and # must be the last",
        ));
    }
    routing_key("filter", filter)
}

fn routing_key(parameter: &str, topic: &str) -> Result<ShortStr, Failure> {
    mqtt::routing_key(topic.as_bytes())
        .ok_or_else(|| Failure::bad_request(format!("{parameter} is longer than 255 bytes")))
}

fn describe(stored: Stored, truncate: usize) -> Value {
    let head = mqtt::Head::decode(&stored.message.properties);
    let stamped = stored.into_amqp091(&STATE_QUEUE);
    let mut view = messages::record(&stamped, truncate);
    view["topic"] = json!(topic(stamped.message.routing_key.as_bytes()));
    view["qos"] = json!(head.map(|head| head.qos.number()));
    view
}
