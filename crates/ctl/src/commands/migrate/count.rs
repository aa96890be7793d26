//! Compares what the shovels have moved with what the destination has, at the end of a migration.

use std::collections::BTreeMap;

use anyhow::{Result, bail};
use serde_json::{Value, json};

use super::{
    definitions::{Name, by_name},
    documents::{Definitions, Link, Queue},
    policies::Policies,
    shovels::Direction,
    status::{Row, Status, table},
};
use crate::output::{self, Format, columns};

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

/// Sums up the counters of shovels, which begin at zero whenever `finish` changes a shovel. A run that has overtaken the one
/// before it between two looks is taken for the same, so the sum may be too low, but is never too high.
#[derive(Default)]
pub(super) struct Tally(BTreeMap<Name, Runs>);

#[derive(Default)]
struct Runs {
    earlier: u64,
    last: u64,
}

impl Tally {
    pub(super) fn starting_with(links: &[Link], direction: Direction) -> Self {
        let own = links.iter().filter(|link| link.direction() == Some(direction));
        Tally(own.filter_map(|link| Some((link.queue()?, Runs { earlier: 0, last: link.forwarded }))).collect())
    }

    pub(super) fn add_earlier_runs(&mut self, rows: &mut [Row]) {
        for row in rows {
            let runs = self.0.entry(row.key()).or_default();
            // A shovel whose node does not answer shows zero too, and later its old count again.
            if row.forwarded < runs.last && (row.forwarded > 0 || row.is_in("running")) {
                *runs = Runs { earlier: runs.earlier + runs.last, last: 0 };
            }
            runs.last = runs.last.max(row.forwarded);
            row.set_total(runs.earlier + runs.last);
        }
    }
}

impl Outcome {
    fn of(row: &Row, may_shrink: bool) -> Self {
        let delivered = row.delivered_at_destination.unwrap_or(0);
        let found = row.at_destination.unwrap_or(0).saturating_add(delivered);
        if found >= row.total {
            return Outcome::Counted;
        }
        // A node that fails takes its counters of deliveries with it. Earlier runs were for consumers, who may have left.
        let is_unread = row.consumers_at_destination == Some(0) && delivered == 0;
        let is_short = row.at_destination.is_some() && found < row.forwarded;
        if is_short && is_unread && !may_shrink { Outcome::Missing } else { Outcome::Confirmed }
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
    pub(super) fn of(status: Status, destination: &Definitions) -> Self {
        let policies = Policies::of(destination);
        let queues = by_name(&destination.queues);
        let mut rows = Vec::new();
        for row in status.queues {
            let outcome = Outcome::of(&row, queues.get(&row.key()).is_some_and(|queue| may_shrink(queue, &policies)));
            // The status has a stream's offset there, which is not a number of messages.
            let mut shown = json!(Row { moved: row.total, ..row });
            shown["result"] = outcome.name().into();
            rows.push((outcome, COLUMNS.iter().map(|column| (*column, shown[column].clone())).collect()));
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
fn may_shrink(queue: &Queue, policies: &Policies) -> bool {
    let keys: &[&str] = if queue.is_stream() { &["max-age", "max-length-bytes"] } else { &["dead-letter-exchange"] };
    keys.iter().any(|key| policies.has(queue, key))
}

#[cfg(test)]
mod tests {
    use super::{super::documents::examples::queue, *};

    #[test]
    fn a_ttl_or_a_length_limit_does_not_excuse_a_loss() {
        for (kind, argument, expected) in [
            ("classic", "x-message-ttl", false),
            ("quorum", "x-max-length-bytes", false),
            ("classic", "x-dead-letter-exchange", true),
            ("stream", "x-max-length-bytes", true),
        ] {
            let queue = queue("q", kind, json!({argument: 1}));
            assert_eq!(may_shrink(&queue, &Policies::of(&Definitions::default())), expected);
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
            let row = Row {
                total: 100,
                forwarded: 100,
                at_destination: held,
                delivered_at_destination: Some(delivered),
                consumers_at_destination: Some(consumers),
                ..Row::default()
            };
            assert_eq!(Outcome::of(&row, has_limit), expected);
        }
    }

    #[test]
    fn a_restart_of_a_shovel_takes_nothing_off_the_count() {
        let mut tally = Tally::default();
        let looks = [(934, "running"), (0, "starting"), (934, "running"), (802, "running"), (0, "running")];
        let rows = looks.map(|(forwarded, state)| {
            let mut rows = [Row { forwarded, state: Some(state.to_owned()), ..Row::default() }];
            tally.add_earlier_runs(&mut rows);
            let [row] = rows;
            row
        });
        assert_eq!(rows.each_ref().map(|row| row.moved), [934, 934, 934, 1736, 1736]);
        assert_eq!(Outcome::of(&rows[4], false), Outcome::Confirmed);
    }
}
