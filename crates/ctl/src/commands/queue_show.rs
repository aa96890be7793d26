//! `quorate ctl queues show`: one queue, why its messages wait, and who holds the unacknowledged ones.

use anyhow::Result;
use api_documents::{HeldMessage, Holder, Queue, QueueProgress};
use serde_json::{Value, json};

use super::status::{amount, duration, titled_lines};
use crate::{
    client::{Client, Error, part},
    output::{self, Format},
};

/// Returns a summary, or as JSON the queue's document with the field `progress`.
pub(super) fn run(client: &Client, vhost: &str, name: &str, format: Format) -> Result<String> {
    let path = format!("queues/{}/{}", part(vhost), part(name));
    // This comes first, since it waits for a leader that hangs, and the queue may be elsewhere by then.
    let progress = match client.get(&format!("quorate/{path}/progress")) {
        Ok(progress) => Some(progress),
        // The next request says that there is no such queue.
        Err(Error::NotFound(_)) => None,
        Err(other) => return Err(other.into()),
    };
    let mut queue = client.get(&path)?;
    if format == Format::Json {
        if let (Some(fields), Some(progress)) = (queue.as_object_mut(), progress) {
            fields.insert("progress".to_owned(), progress);
        }
        return Ok(serde_json::to_string_pretty(&queue)? + "\n");
    }
    let mut queue: Queue = serde_json::from_value(queue)?;
    let progress: QueueProgress = progress.map(serde_json::from_value).transpose()?.unwrap_or_default();
    // The statistics are some seconds older than the reasons.
    if let Some(counts) = &progress.counts {
        queue.counts = counts.clone();
    }
    let mut rows = facts(&queue);
    rows.extend(verdict(&queue, &progress));
    if format == Format::Table {
        return Ok(titled_lines(&rows) + &tables(&progress));
    }
    let rows: Vec<Value> = rows.iter().map(|(title, value)| json!({"name": title.trim(), "value": value})).collect();
    Ok(output::list(&rows, &output::columns(&["name", "value"]), format))
}

/// Only a queue that was examined, and in which no message waits, is declared fine.
fn verdict(queue: &Queue, progress: &QueueProgress) -> Vec<(&'static str, String)> {
    let lines = |cause: &str, next_step: &str| [("Waiting", cause.to_owned()), ("  Next step", next_step.to_owned())];
    if !progress.reasons.is_empty() {
        return progress.reasons.iter().flat_map(|reason| lines(&reason.cause, &reason.next_step)).collect();
    }
    match &progress.counts {
        Some(counts) if counts.messages_ready == Some(0) => vec![("Waiting", "nothing holds messages back".to_owned())],
        Some(_) => {
            lines("No reason was found: a purge or a commit may be in progress.", "Run this command again.").into()
        }
        None if queue.kind == "stream" => lines(
            "Streams are not examined: each consumer reads at its own pace.",
            "quorate ctl streams consumers shows their lag.",
        )
        .into(),
        None => vec![("Waiting", "not examined".to_owned())],
    }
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
        ("Parked", number(statistics.map(|statistics| statistics.messages_parked).filter(|count| *count > 0))),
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

#[cfg(test)]
mod tests {
    use api_documents::MessageCounts;

    use super::*;

    #[test]
    fn a_lack_of_reasons_does_not_make_a_queue_fine() {
        for (kind, ready, said) in [
            ("quorum", Some(0), "nothing holds"),
            ("quorum", Some(1), "No reason was found"),
            ("quorum", None, "not examined"),
            ("stream", None, "Streams are not examined"),
        ] {
            let counts = ready.map(|_| MessageCounts { messages_ready: ready, ..MessageCounts::default() });
            let queue = Queue { kind: kind.to_owned(), ..Queue::default() };
            let lines = verdict(&queue, &QueueProgress { counts, ..QueueProgress::default() });
            assert!(lines[0].1.starts_with(said), "{lines:?}");
        }
    }
}
