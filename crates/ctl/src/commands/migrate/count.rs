//! Compares what the shovels have moved with what the destination has, at the end of a migration.

use anyhow::{Result, bail};
use serde_json::{Value, json};

use super::{
    definitions::{by_name, is_stream},
    policies::Policies,
    status::{Status, table},
};
use crate::output::{self, Format, columns, text};

const COLUMNS: [&str; 7] = ["vhost", "queue", "left", "moved", "at_destination", "delivered_at_destination", "result"];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    /// The destination has fewer messages than it has confirmed, for no known reason.
    Missing,
    /// It has confirmed them all, but consumers, dead-lettering or retention keep its numbers from showing that.
    Confirmed,
    /// It holds or has delivered at least as many as were moved.
    Counted,
}

pub(super) struct Count {
    /// The worst come first.
    rows: Vec<(Outcome, Value)>,
    /// The queues that are not moved and have messages.
    left_out: Vec<Value>,
}

impl Outcome {
    fn of(row: &Value, may_shrink: bool) -> Self {
        let [moved, held, delivered] =
            ["moved", "at_destination", "delivered_at_destination"].map(|field| row[field].as_u64());
        if held.unwrap_or(0).saturating_add(delivered.unwrap_or(0)) >= moved.unwrap_or(0) {
            return Outcome::Counted;
        }
        // A node that fails takes its counters of deliveries with it.
        let is_unread = row["consumers_at_destination"] == 0 && delivered.unwrap_or(0) == 0;
        if held.is_some() && is_unread && !may_shrink { Outcome::Missing } else { Outcome::Confirmed }
    }

    fn name(self) -> &'static str {
        match self {
            Outcome::Missing => "missing",
            Outcome::Confirmed => "confirmed",
            Outcome::Counted => "counted",
        }
    }
}

impl Count {
    /// Takes the last status and the definitions of the destination.
    pub(super) fn of(status: Status, destination: &Value) -> Self {
        let policies = Policies::of(destination);
        let queues = by_name(&destination["queues"]);
        let mut rows = Vec::new();
        for mut row in status.queues {
            let queue = queues.get(&(text(&row["vhost"]), text(&row["queue"])));
            let may_shrink = queue.is_some_and(|queue| may_shrink(queue, &policies));
            // The status has a stream's offset there, which is not a number of messages.
            row["moved"] = row["forwarded"].clone();
            let outcome = Outcome::of(&row, may_shrink);
            row["result"] = outcome.name().into();
            rows.push((outcome, COLUMNS.iter().map(|column| (*column, row[column].clone())).collect()));
        }
        rows.sort_by_key(|(outcome, _)| *outcome);
        Count { rows, left_out: status.left_out }
    }

    /// Returns the report, as an error if messages are missing.
    pub(super) fn verdict(self, format: Format) -> Result<String> {
        let missing = self.rows.iter().take_while(|(outcome, _)| *outcome == Outcome::Missing).count();
        let rows: Vec<_> = self.rows.into_iter().map(|(_, row)| row).collect();
        if missing > 0 {
            bail!(
                "the migration has ended, but {missing} queues have fewer messages than were moved. They were purged or \
                 deleted, or their messages have expired or overflowed:\n{}",
                table(&rows[..missing], &COLUMNS)
            );
        }
        Ok(match format {
            Format::Json => format!("{:#}\n", json!({"queues": rows, "left_out": self.left_out})),
            Format::Csv | Format::Tabs => output::list(&rows, &columns(&COLUMNS), format),
            Format::Table => {
                let mut report = table(&rows, &COLUMNS);
                if !self.left_out.is_empty() {
                    report += "These queues were left out, and still have messages:\n";
                    report += &table(&self.left_out, &["vhost", "name", "messages"]);
                }
                report
                    + "All queues and streams of the plan are moved. The migration's shovels and their password are deleted.\n"
            }
        })
    }
}

/// Returns whether messages leave an unread queue without being lost. A stream's originals stay in the source.
fn may_shrink(queue: &Value, policies: &Policies) -> bool {
    let keys: &[&str] = if is_stream(queue) { &["max-age", "max-length-bytes"] } else { &["dead-letter-exchange"] };
    keys.iter().any(|key| policies.has(queue, key))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ttl_or_a_length_limit_does_not_excuse_a_loss() {
        for (kind, argument, expected) in [
            ("classic", "x-message-ttl", false),
            ("quorum", "x-max-length-bytes", false),
            ("classic", "x-dead-letter-exchange", true),
            ("stream", "x-max-length-bytes", true),
        ] {
            let queue = json!({"type": kind, "arguments": {argument: 1}});
            assert_eq!(may_shrink(&queue, &Policies::of(&json!({}))), expected);
        }
    }

    #[test]
    fn messages_are_missing_if_neither_consumers_nor_limits_explain_a_lower_count() {
        for (held, delivered, consumers, has_limit, expected) in [
            (Some(60), 40, 1, false, Outcome::Counted),
            (Some(99), 0, 0, false, Outcome::Missing),
            (Some(99), 0, 1, false, Outcome::Confirmed),
            (Some(99), 0, 0, true, Outcome::Confirmed),
            (None, 0, 0, false, Outcome::Confirmed),
        ] {
            let row = json!({
                "moved": 100, "at_destination": held, "delivered_at_destination": delivered,
                "consumers_at_destination": consumers,
            });
            assert_eq!(Outcome::of(&row, has_limit), expected);
        }
    }
}
