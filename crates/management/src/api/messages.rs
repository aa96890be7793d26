//! Messages: published and taken as AMQP clients do, looked at, and moved.

mod change;
mod search;

use auth::{Access, Kind};
use axum::{
    extract::{ConnectInfo, Query, State},
    http::StatusCode,
};
use base64::{Engine, engine::general_purpose::STANDARD};
use broker_core::{ClientError, Fetched, LocalClient, Moved, QueueUse, Settlement};
use bytes::Bytes;
use metadata::Cluster;
use origin::Stamped;
use replication::OwnState;
use serde::Deserialize;
use serde_json::{Value, json};
use types::ShortStr;

use super::{
    audit::with_detail,
    body::{Body, Whole},
    caller::Caller,
    path::{Names, exchange as named},
    rights::{missing, refused},
};
use crate::{
    app::App,
    body_limits::PUBLISH_BYTES_MAX,
    budgets::{Reservation, holding},
    listener::Peer,
    outcome::{Failure, Outcome, found, json_text, short},
    properties,
    route_table::{Access::Permitted, Routes},
    sender,
};

/// An answer has no further messages when their bodies have come to this. Unit: bytes.
const ANSWER_BYTES: usize = 16 * 1024 * 1024;

/// The same limit while too many larger answers are in flight. Unit: bytes.
const SMALL_ANSWER_BYTES: usize = 1024 * 1024;

/// What a message counts for in an answer beside its body, unless its properties are larger. Unit: bytes.
const MESSAGE_BYTES: usize = 1024;

/// How many messages are shown at once to somebody who looks at a queue: unless asked otherwise, and at most.
const SEEN: usize = 50;
const SEEN_MAX: usize = 500;

/// How much of a body is shown to somebody who looks at a queue, unless asked otherwise. Unit: bytes.
pub(super) const SEEN_BODY: usize = 50_000;

#[derive(Debug, Deserialize)]
pub(crate) struct Get {
    ackmode: String,
    count: Whole,
    encoding: String,
    truncate: Option<Whole>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Publish {
    routing_key: Value,
    properties: Value,
    payload: Value,
    payload_encoding: String,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Look {
    from: Option<u64>,
    count: Option<usize>,
    truncate: Option<usize>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Move {
    to: String,
    count: Option<Whole>,
}

/// How bodies are shown.
#[derive(Clone, Copy, Debug)]
struct Show {
    /// As text where they are UTF-8.
    is_auto: bool,
    /// Only the first bytes.
    truncate: Option<usize>,
}

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Exchanges, queues and clients")
        .with_binary_names()
        .at("/exchanges/{vhost}/{name}/publish")
        .post(Permitted, "Publishes a message and reports whether it was routed", publish)
        .with_bodies_of(PUBLISH_BYTES_MAX)
        .at("/queues/{vhost}/{name}/get")
        .post(Permitted, "Gets messages from a queue, and removes or requeues them", get)
        .destructive(&["count"])
        .at("/quorate/queues/{vhost}/{name}/messages")
        .get(Permitted, "Browses a queue's messages without changing them: `?from=POSITION&count=N`", look)
        .at("/quorate/queues/{vhost}/{name}/move")
        .post(Permitted, "Moves messages to another queue without losing any", move_on)
        .destructive(&["count"])
        .at("/quorate/queues/{vhost}/{name}/messages/search")
        .get(
            Permitted,
            "Searches ready, delayed and parked messages: `?selector=TEXT&cursor=NEXT&count=N`",
            search::list::<false>,
        )
        .at("/quorate/queues/{vhost}/{name}/messages/delete")
        .post(Permitted, "Deletes the messages that match a selector", change::delete::<false>)
        .destructive(change::CONDITIONS)
        .at("/quorate/queues/{vhost}/{name}/messages/move")
        .post(Permitted, "Moves the messages that match a selector to another queue", change::move_to::<false>)
        .destructive(change::CONDITIONS)
        .at("/quorate/queues/{vhost}/{name}/messages/return")
        .post(Permitted, "Returns dead letters to the queues that they came from", change::return_to_origin)
        .destructive(change::CONDITIONS)
        .at("/quorate/exchanges/{vhost}/{name}/messages/search")
        .get(Permitted, "Searches the messages that a delayed message exchange holds", search::list::<true>)
        .at("/quorate/exchanges/{vhost}/{name}/messages/delete")
        .post(Permitted, "Deletes those of them that match a selector", change::delete::<true>)
        .destructive(change::CONDITIONS)
        .at("/quorate/exchanges/{vhost}/{name}/messages/move")
        .post(Permitted, "Moves those of them that match a selector to a queue", change::move_to::<true>)
        .destructive(change::CONDITIONS)
}

/// The global parameter that is set while a restored cluster has its data on one disk.
pub const AWAITS_REPLICAS: &str = "restore-awaits-replicas";

async fn publish(
    State(app): State<App>,
    caller: Caller,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Names([vhost, name]): Names<2>,
    Body(publish): Body<Publish>,
) -> Outcome {
    let exchange = named(name);
    caller.may(&app, Access::Write, Kind::Exchange, (&vhost, &exchange)).await?;
    if app.broker.read_metadata().global_parameter(AWAITS_REPLICAS.as_bytes()).is_some() {
        return Err(Failure::unavailable("the restored data is on one disk: start the other nodes, and publish again"));
    }
    match app.broker.read_metadata().exchange(vhost.as_bytes(), exchange.as_bytes()) {
        None if !exchange.is_empty() => return Err(missing("exchange")),
        // With 401, tools would take it for a failed login.
        Some(declared) if declared.internal => {
            return Err(Failure::bad_request(format!(
                "403 ACCESS_REFUSED - cannot publish to internal exchange '{exchange}' in vhost '{vhost}'"
            )));
        }
        _ => {}
    }
    let Publish { routing_key, properties, payload, payload_encoding } = publish;
    let routing_key = short("the routing key", routing_key.as_str().unwrap_or_default())?;
    let properties = properties::from_json(&properties).map_err(Failure::bad_request)?;
    let Value::String(payload) = payload else { return Err(Failure::bad_request("payload_not_string")) };
    let body = match payload_encoding.as_str() {
        "string" => Bytes::from(payload),
        "base64" => {
            let decoded = STANDARD.decode(&payload);
            Bytes::from(decoded.map_err(|why| Failure::bad_request(format!("the payload is not base64: {why}")))?)
        }
        other => return Err(Failure::bad_request(format!("unsupported_encoding: {other}"))),
    };
    peer.extend();
    let mut client = open(&app, &caller, &peer, &vhost).await?;
    let is_routed = client.publish(exchange, routing_key, &properties, body).await.map_err(failed)?;
    found(&json!({ "routed": is_routed }))
}

async fn get(
    State(app): State<App>,
    caller: Caller,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Names([vhost, name]): Names<2>,
    Body(get): Body<Get>,
) -> Outcome {
    caller.may(&app, Access::Read, Kind::Queue, (&vhost, &name)).await?;
    if app.broker.read_metadata().queue(vhost.as_bytes(), name.as_bytes()).is_none() {
        return Err(missing("queue"));
    }
    let settlement = match get.ackmode.as_str() {
        "ack_requeue_false" => Settlement::Ack,
        "ack_requeue_true" | "reject_requeue_true" => Settlement::Nack { requeue: true },
        "reject_requeue_false" => Settlement::Nack { requeue: false },
        other => {
            let why = format!("unknown ackmode '{other}': one of ack_requeue_true, ack_requeue_false, ");
            return Err(Failure::bad_request(why + "reject_requeue_true and reject_requeue_false is needed"));
        }
    };
    let show = Show { is_auto: is_auto(&get.encoding)?, truncate: get.truncate.map(count).transpose()? };
    let count = count(get.count)?;
    peer.extend();
    let mut client = open(&app, &caller, &peer, &vhost).await?;
    let (mut text, mut bytes, mut last, mut reservation) = (vec![b'['], 0, None, None);
    // They are settled when all are here: one that went back at once would come again.
    for _ in 0..count {
        if bytes >= SMALL_ANSWER_BYTES {
            reservation = reservation.or_else(|| app.budgets.large_answer(caller.user.as_ref()));
            if reservation.is_none() || bytes >= ANSWER_BYTES {
                break;
            }
        }
        let Some(message) = client.get(name.clone()).await.map_err(failed)? else { break };
        last = Some(message.delivery_tag);
        bytes += MESSAGE_BYTES.max(message.properties.to_bytes().len());
        bytes += show.truncate.map_or(message.body.len(), |most| most.min(message.body.len()));
        if let Err(failure) = reserve_answer(&app, &caller, bytes, &mut reservation) {
            client.settle(message.delivery_tag, Settlement::Nack { requeue: true }).await.map_err(failed)?;
            return Err(failure);
        }
        append(&mut text, &fetched(&message, client.last_stamp(), show));
    }
    if let Some(last) = last {
        client.settle(last, settlement).await.map_err(failed)?;
    }
    text.push(b']');
    Ok(json_text(StatusCode::OK, holding(text, reservation)))
}

/// Finds room for an answer that one large message has taken beyond the size of a small one.
pub(super) fn reserve_answer(
    app: &App,
    caller: &Caller,
    bytes: usize,
    reservation: &mut Option<Reservation>,
) -> Result<(), Failure> {
    /// The message, its text, and the answer.
    const COPIES: usize = 4;
    if bytes < 2 * SMALL_ANSWER_BYTES || reservation.is_some() {
        return Ok(());
    }
    *reservation = app.budgets.large_answer(caller.user.as_ref());
    if reservation.is_some() || app.broker.has_room_for(COPIES * bytes) {
        return Ok(());
    }
    Err(Failure::unavailable("the node is low on memory, and other large answers are not read yet: try again later"))
}

/// Appends an item to the text of a list that is still open.
fn append(text: &mut Vec<u8>, item: &Value) {
    if !text.ends_with(b"[") {
        text.push(b',');
    }
    serde_json::to_writer(text, item).expect("a value has a JSON form");
}

async fn look(State(app): State<App>, caller: Caller, Names(names): Names<2>, Query(look): Query<Look>) -> Outcome {
    let queue = caller.use_queue(&app, QueueUse::Browse, &names).await?;
    let count = look.count.unwrap_or(SEEN).min(SEEN_MAX);
    let mut reservation = app.budgets.large_answer(caller.user.as_ref());
    let bytes_max = if reservation.is_some() { ANSWER_BYTES } else { SMALL_ANSWER_BYTES };
    let bytes_max = u64::try_from(bytes_max).unwrap_or(u64::MAX);
    let (seen, next) =
        app.broker.look_at_stamped(queue, look.from.unwrap_or(0), count, bytes_max).await.map_err(refused)?;
    let truncate = look.truncate.unwrap_or(SEEN_BODY);
    let mut text = br#"{"messages":["#.to_vec();
    seen.iter().for_each(|message| append(&mut text, &record(message, truncate)));
    text.extend(format!(r#"],"next":{}}}"#, json!(next)).as_bytes());
    reserve_answer(&app, &caller, text.len(), &mut reservation)?;
    Ok(json_text(StatusCode::OK, holding(text, reservation)))
}

async fn move_on(
    State(app): State<App>,
    caller: Caller,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Names([vhost, name]): Names<2>,
    Body(order): Body<Move>,
) -> Outcome {
    let to = short("the queue's name", &order.to)?;
    caller.may(&app, Access::Read, Kind::Queue, (&vhost, &name)).await?;
    caller.may_move_to(&app, &vhost, &to).await?;
    let count = order.count.map(count).transpose()?.map(|count| u64::try_from(count).unwrap_or(u64::MAX));
    let source = caller.find_queue(&app, QueueUse::Take, &vhost, &name)?;
    let target = caller.find_queue(&app, QueueUse::Take, &vhost, &to)?;
    if source == target {
        return Err(Failure::bad_request("the messages are in that queue already"));
    }
    peer.extend();
    match app.broker.move_messages(source, target, count).await.map_err(refused)? {
        Moved { messages: 0, stopped: Some(why) } => Err(failed(why)),
        Moved { messages, stopped } => {
            let answer = found(&json!({ "moved": messages, "stopped": stopped.map(|why| why.to_string()) }));
            with_detail(answer, format!("done={messages} to={:?}", order.to))
        }
    }
}

/// Connects to the broker for the caller, who needs to be a user.
async fn open(app: &App, caller: &Caller, peer: &Peer, vhost: &ShortStr) -> Result<LocalClient, Failure> {
    let Some(user) = &caller.user else {
        let why =
            "publishing and getting messages requires a user: log in with a name and a password, not with a token";
        return Err(Failure::bad_request(why));
    };
    // The last round of a planned switch is taken of a drained cluster, and would lack what clients do after it.
    if crate::last_backup::round_ms(app).is_some() && is_drained(app.broker.read_metadata().cluster()) {
        return Err(Failure::unavailable(
            "all nodes are drained for a switch to the standby: undrain one to go on here",
        ));
    }
    app.broker.open_client_as(user, caller.identity.clone(), peer.address, vhost).await.map_err(failed)
}

fn is_drained(cluster: &Cluster) -> bool {
    cluster.is_recorded() && !cluster.members.values().any(|member| OwnState::Member(member.state).serves_clients())
}

/// Refuses what AMQP refuses, as RabbitMQ does: with the reply code before the text.
pub(super) fn failed(error: ClientError) -> Failure {
    match error {
        ClientError::Refused { code: 404, text } => Failure::of(StatusCode::NOT_FOUND, "not_found", text),
        ClientError::Refused { code: 403 | 530, text } => Failure::access_refused(text),
        ClientError::Refused { code, text } => Failure::bad_request(format!("{code} {text}")),
        ClientError::Rejected => Failure::bad_request(format!("rejected {error}")),
        ClientError::Unavailable => broker_core::AdminError::Unavailable.into(),
        error => Failure::unavailable(error.to_string()),
    }
}

fn count(Whole(count): Whole) -> Result<usize, Failure> {
    usize::try_from(count).map_err(|_| Failure::bad_request(format!("{count} must not be negative")))
}

fn is_auto(encoding: &str) -> Result<bool, Failure> {
    match encoding {
        "auto" => Ok(true),
        "base64" => Ok(false),
        other => Err(Failure::bad_request(format!("unknown encoding '{other}': auto or base64 is needed"))),
    }
}

fn fetched(message: &Fetched, stamp: &[u8], show: Show) -> Value {
    let mut view = json!({
        "payload_bytes": message.body.len(), "redelivered": message.redelivered,
        "exchange": message.exchange.to_string(), "routing_key": message.routing_key.to_string(),
        "message_count": message.message_count, "properties": properties::to_json(&message.properties),
        "sender": sender::of_stamp(stamp),
    });
    show.add_body(&message.body, &mut view);
    view
}

/// Describes a stored message, with at most `truncate` bytes of its body.
pub(super) fn record(Stamped { message, stamp }: &Stamped, truncate: usize) -> Value {
    let show = Show { is_auto: true, truncate: Some(truncate) };
    let mut view = json!({
        "payload_bytes": message.body.len(), "exchange": message.exchange.to_string(),
        "routing_key": message.routing_key.to_string(), "properties": properties::of_record(&message.properties),
        "sender": sender::of_stamp(stamp),
    });
    show.add_body(&message.body, &mut view);
    view
}

impl Show {
    fn add_body(self, body: &[u8], view: &mut Value) {
        let most = self.truncate.unwrap_or(usize::MAX).min(body.len());
        let text = std::str::from_utf8(body).ok().filter(|_| self.is_auto);
        let (payload, encoding) = match text {
            Some(text) => (cut(text, most).to_owned(), "string"),
            None => (STANDARD.encode(&body[..most]), "base64"),
        };
        (view["payload"], view["payload_encoding"]) = (json!(payload), json!(encoding));
    }
}

/// The beginning of a text, at most so many bytes long. No character is cut in two.
fn cut(text: &str, most: usize) -> &str {
    let end = (0..=most.min(text.len())).rev().find(|end| text.is_char_boundary(*end));
    end.and_then(|end| text.get(..end)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bodies_are_text_where_they_can_be() {
        let shown = |body: &[u8], is_auto, truncate| {
            let mut view = json!({});
            Show { is_auto, truncate }.add_body(body, &mut view);
            (view["payload"].as_str().unwrap().to_owned(), view["payload_encoding"].as_str().unwrap().to_owned())
        };
        for (body, is_auto, truncate, payload, encoding) in [
            ("grüße".as_bytes(), true, None, "grüße", "string"),
            ("grüße".as_bytes(), true, Some(3), "gr", "string"),
            ("grüße".as_bytes(), false, Some(2), "Z3I=", "base64"),
            (b"\xff\0", true, None, "/wA=", "base64"),
            (b"\xff\0", true, Some(0), "", "base64"),
            (b"", true, Some(9), "", "string"),
        ] {
            assert_eq!(shown(body, is_auto, truncate), (payload.to_owned(), encoding.to_owned()));
        }
    }
}
