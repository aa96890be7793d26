//! `quorate ctl queues show`: one queue, why its messages wait, and who holds the unacknowledged ones.

use anyhow::Result;
use api_documents::{HeldMessage, Holder, Queue, QueueProgress};
use serde_json::{Value, json};

use super::status::{amount, duration, titled_lines};
use crate::{
    client::{Client, Error, part},
    output::{self, Format},
};

/// Returns a summary for people, or for any other format the queue's document with the field `progress`.
pub(super) fn run(client: &Client, vhost: &str, name: &str, format: Format) -> Result<String> {
    let path = format!("queues/{}/{}", part(vhost), part(name));
    let mut queue = client.get(&path)?;
    let progress = match client.get(&format!("quorate/{path}/progress")) {
        Ok(progress) => Some(progress),
        // The queue exists, so the node runs an older version.
        Err(Error::NotFound(_)) => None,
        Err(other) => return Err(other.into()),
    };
    if format != Format::Table {
        if let (Some(fields), Some(progress)) = (queue.as_object_mut(), progress) {
            fields.insert("progress".to_owned(), progress);
        }
        return Ok(serde_json::to_string_pretty(&queue)? + "\n");
    }
    let mut rows = facts(&serde_json::from_value(queue)?);
    let Some(progress) = progress else { return Ok(titled_lines(&rows)) };
    let progress: QueueProgress = serde_json::from_value(progress)?;
    if progress.reasons.is_empty() {
        rows.push(("Waiting", "nothing holds messages back".to_owned()));
    }
    for reason in &progress.reasons {
        rows.extend([("Waiting", reason.cause.clone()), ("  Next step", reason.next_step.clone())]);
    }
    Ok(titled_lines(&rows) + &tables(&progress))
}

/// What the node does not know is left out.
fn facts(queue: &Queue) -> Vec<(&'static str, String)> {
    let number = |count: Option<u64>| count.map(|count| count.to_string());
    let statistics = queue.statistics.as_ref();
    let arguments = queue.arguments.as_object().filter(|arguments| !arguments.is_empty());
    let rows = [
        ("Name", Some(queue.name.clone())),
        ("Virtual host", Some(queue.vhost.clone())),
        ("Type", Some(queue.kind.clone())),
        ("State", Some(queue.state.clone())),
        ("Leader", queue.leader.clone()),
        ("Replicas", Some(queue.members.join(", "))),
        ("Policy", queue.policy.clone()),
        ("Arguments", arguments.map(|_| queue.arguments.to_string())),
        (if queue.kind == "stream" { "Retained" } else { "Ready" }, number(queue.counts.messages_ready)),
        ("Unacknowledged", number(queue.counts.messages_unacknowledged)),
        ("Delayed", number(statistics.map(|statistics| statistics.messages_delayed).filter(|count| *count > 0))),
        ("Size", statistics.map(|statistics| amount(Some(statistics.message_bytes)))),
        ("Oldest message", statistics.and_then(|statistics| statistics.head_message_age).map(duration)),
        ("Consumers", number(queue.consumers.map(u64::from))),
    ];
    rows.into_iter().filter_map(|(title, value)| Some((title, value?))).collect()
}

fn tables(progress: &QueueProgress) -> String {
    let groups = progress.held_groups.iter().map(|group| {
        let mut row = row(&group.message);
        row["waiting"] = json!(format!("{}{}", group.waiting, if group.has_more { "+" } else { "" }));
        row
    });
    let messages = progress.unacknowledged.iter().map(row);
    table("Held message groups", &groups.collect::<Vec<_>>(), &["message group", "waiting", "held for", "held by"])
        + &table(
            "Oldest unacknowledged messages",
            &messages.collect::<Vec<_>>(),
            &["age", "held for", "message id", "routing key", "held by"],
        )
}

/// Leaves out the columns that are empty, and a table without rows.
fn table(title: &str, rows: &[Value], columns: &[&str]) -> String {
    let used: Vec<&str> = columns.iter().copied().filter(|name| rows.iter().any(|row| !row[name].is_null())).collect();
    if used.is_empty() {
        return String::new();
    }
    format!("\n{title}\n{}", output::list(rows, &output::columns(&used), Format::Table))
}

fn row(message: &HeldMessage) -> Value {
    json!({
        "age": message.age.map(duration), "held for": message.held_for.map(duration),
        "message id": message.message_id, "routing key": message.routing_key,
        "message group": message.message_group, "held by": holder(&message.holder),
    })
}

fn holder(holder: &Holder) -> String {
    match (&holder.consumer_tag, &holder.channel, &holder.consumer_id) {
        (Some(tag), Some(channel), _) => format!("{tag} at {channel}"),
        (_, _, Some(_)) => format!("a consumer on {}", holder.node),
        (_, _, None) => format!("basic.get on {}", holder.node),
    }
}
