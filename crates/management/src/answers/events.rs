//! The recent events of this node.

use serde_json::{Map, Value, json};
use telemetry::recent::{self, Happened, Kind};

use crate::view::EventsQuestion;

/// The most events in one answer.
pub(crate) const COUNT_MAX: usize = 1_000;

/// Returns what has happened on the node that answers, for itself and for others.
pub(crate) fn of_this_node(node: u64, question: &EventsQuestion) -> Value {
    let since = question.since.get(&node).copied().unwrap_or(question.since_of_others);
    let news = recent::since(since, question.count_max.min(COUNT_MAX));
    json!({"events": news.lines.iter().map(line).collect::<Vec<_>>(), "missed": news.is_missing})
}

fn line(line: &Happened) -> Value {
    let facts = line.fields.iter().map(|(name, value)| ((*name).to_owned(), json!(value)));
    let user = line.fields.iter().find(|(name, _)| *name == "user").map(|(_, value)| value);
    json!({
        "id": line.id,
        "last": line.last,
        "time": line.last / 1_000,
        "times": line.times,
        "level": match line.level {
            tracing::Level::ERROR => "error",
            tracing::Level::WARN => "warning",
            _ => "info",
        },
        "kind": line.kind.as_str(),
        "text": words(line),
        "user": user,
        "fields": facts.collect::<Map<_, _>>(),
    })
}

/// Says what has happened, for people: the audit log has one word for all changes.
fn words(line: &Happened) -> String {
    let fact = |name: &str| line.fields.iter().find(|(there, _)| *there == name).map(|(_, value)| value.as_str());
    match (line.kind, fact("outcome")) {
        (Kind::Change, Some("ok")) => fact("action").unwrap_or(&line.text).to_owned(),
        (Kind::Change, _) => {
            format!("{}: {}", fact("action").unwrap_or(&line.text), fact("reason").unwrap_or("failed"))
        }
        (Kind::Login, Some("refused")) => format!("{} refused: {}", line.text, fact("reason").unwrap_or_default()),
        _ => line.text.clone(),
    }
}
