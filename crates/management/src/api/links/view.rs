//! The status of a link in RabbitMQ's two forms, and in Quorate's own.

use links::{EndStatus, Kind, State, Status, store::Owner};
use serde_json::{Value, json};
use time::{OffsetDateTime, macros::format_description};

pub(super) fn shovel(Status { id, ends, activity, .. }: &Status) -> Value {
    let remaining = activity.remaining.map_or_else(|| json!("unlimited"), Value::from);
    let mut view = json!({
        "node": activity.node, "timestamp": timestamp(activity.since_ms), "name": id.name, "vhost": id.vhost,
        "type": "dynamic", "state": activity.state.rabbitmq_name(id.kind),
        "blocked_status": if activity.state == State::Blocked { "blocked" } else { "running" },
        "forwarded": activity.forwarded, "pending": activity.pending, "remaining": remaining,
        "remaining_unacked": remaining,
    });
    for (side, end) in ["src", "dest"].into_iter().zip(ends.iter().flatten()) {
        fields(end).for_each(|(name, value)| view[format!("{side}_{name}")] = value.into());
    }
    activity.reason.iter().for_each(|reason| view["reason"] = json!(reason));
    view
}

pub(super) fn federation(Status { id, ends, consumer_tag, activity, .. }: &Status) -> Value {
    let kind = id.kind.name();
    let mut view = json!({
        "node": activity.node, "timestamp": timestamp(activity.since_ms), "vhost": id.vhost, "id": id.short(),
        "upstream": id.upstream, "type": kind, kind: id.name, "status": activity.state.rabbitmq_name(id.kind),
    });
    if let Some([source, _]) = ends {
        view["uri"] = json!(source.uri);
        source.names.iter().for_each(|(what, name)| view[format!("upstream_{what}")] = json!(name));
    }
    if id.kind == Kind::Queue {
        view["consumer_tag"] = json!(consumer_tag);
    }
    match activity.state {
        State::Running | State::Blocked => {
            view["local_connection"] = json!(id.to_string());
            let message_stats = json!({"publish": activity.forwarded, "confirm": activity.forwarded});
            view["local_channel"] = json!({"messages_unconfirmed": activity.pending, "message_stats": message_stats});
        }
        State::Failed | State::Stopped => view["error"] = json!(activity.reason),
        State::Starting => {}
    }
    view
}

pub(super) fn link(Status { id, owner, ends, activity, .. }: &Status) -> Value {
    let user = if let Some(Owner::User(name)) = owner { Some(name) } else { None };
    let [source, destination] = [0, 1].map(|at| ends.as_ref().map(|ends| fields(&ends[at]).collect::<Value>()));
    json!({
        "vhost": id.vhost, "kind": id.kind, "name": id.name, "id": id.short(), "user": user,
        "upstream": (id.kind != Kind::Shovel).then_some(&id.upstream), "source": source, "destination": destination,
        "node": activity.node, "state": activity.state, "reason": activity.reason, "since": activity.since_ms,
        "forwarded": activity.forwarded, "pending": activity.pending, "remaining": activity.remaining,
        "backlog": activity.backlog, "next_offset": activity.next_offset, "drained": activity.is_drained,
        "shared_connection": activity.shared_connection,
    })
}

fn fields(end: &EndStatus) -> impl Iterator<Item = (&'static str, &str)> {
    [("uri", &*end.uri), ("protocol", end.protocol)]
        .into_iter()
        .chain(end.names.iter().map(|(what, name)| (*what, &**name)))
}

fn timestamp(ms: u64) -> Option<String> {
    let time = OffsetDateTime::from_unix_timestamp((ms / 1000).try_into().ok()?).ok()?;
    time.format(format_description!("[year]-[month]-[day] [hour]:[minute]:[second]")).ok()
}
