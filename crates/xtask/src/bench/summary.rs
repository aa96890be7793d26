//! Six loads in plain words, with one figure each: the table that a report and the performance page open with.

use comfy_table::{Table, presets::ASCII_MARKDOWN};

use super::{
    Series,
    outcome::{Figure, Outcome, Spread},
};

/// A load's name, the words for it, the words for its figure, and that figure.
type Row = (&'static str, &'static str, &'static str, Figure);

const MESSAGES: &str = "messages a second";
const RATE: Figure = |outcome| outcome.rate;

const ROWS: [Row; 6] = [
    ("rpc: one call at a time", "RPC, one call at a time", "calls a second", RATE),
    ("many: 200 queues at 5/s", "200 quiet queues", "CPU us per message (less is better)", |outcome| outcome.cpu_us),
    ("backlog: 8 queues, prefetch 1", "8 backlogs, drained with prefetch 1", MESSAGES, RATE),
    ("1 + 1, 1 KiB", "1 KiB messages in bulk", MESSAGES, RATE),
    ("1 + 1, 1 MiB", "1 MiB messages", MESSAGES, RATE),
    ("20 + 4, 8 MiB", "8 MiB messages from 20 publishers", MESSAGES, RATE),
];

/// Formats those of the six loads that have run, as Markdown; `None` if none has. `comparison` names the brokers.
pub(super) fn render(series: &[Series], comparison: &str) -> Option<String> {
    let is_compared = comparison.contains(" : ");
    let mut table = Table::new();
    table.load_style(ASCII_MARKDOWN);
    let ratio = is_compared.then_some("Ratio (range of the rounds)");
    table.set_header(["Load", "Result"].into_iter().chain(comparison.split(" : ")).chain(ratio));
    for (name, load, unit, figure) in ROWS {
        let Some(one) = series.iter().find(|one| one.work.name == name && !one.ours.is_empty()) else { continue };
        let mut cells = vec![load.to_owned(), unit.to_owned(), median(&one.ours, figure)];
        if is_compared {
            cells.push(median(&one.theirs, figure));
            cells.push(one.ratios(figure).map(|ratio| ratio.text(2)).unwrap_or_default());
        }
        table.add_row(cells);
    }
    (!table.is_empty()).then(|| format!("{table}\n"))
}

/// Formats the median of the rounds, with a decimal where a whole number would have fewer than three digits.
fn median(rounds: &[Outcome], figure: Figure) -> String {
    let Some(Spread { median, .. }) = Spread::of(rounds.iter().filter_map(figure)) else { return String::new() };
    format!("{median:.*}", usize::from(median < 100.0))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::work::WORKS;

    fn rows(ours: &[f64], theirs: &[f64], comparison: &str) -> Vec<String> {
        let rounds = |rates: &[f64]| {
            rates
                .iter()
                .map(|rate| Outcome { rate: Some(*rate), cpu_us: Some(1e3 / rate), ..Outcome::default() })
                .collect()
        };
        let series =
            WORKS.iter().map(|work| Series { ours: rounds(ours), theirs: rounds(theirs), ..Series::new(work) });
        let table = render(&series.collect::<Vec<_>>(), comparison).unwrap_or_default();
        table.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
    }

    #[test]
    fn a_whole_run_gives_six_rows_with_one_figure_each() {
        let rows = rows(&[200.0, 300.0], &[100.0, 100.0], "A : B");
        assert_eq!(rows.len(), 2 + 6);
        assert_eq!(rows[0], "| Load | Result | A | B | Ratio (range of the rounds) |");
        assert_eq!(rows[2], "| RPC, one call at a time | calls a second | 250 | 100 | 2.50 (2.00-3.00) |");
        assert!(rows[3].ends_with("(less is better) | 4.2 | 10.0 | 0.42 (0.33-0.50) |"), "{}", rows[3]);
    }

    #[test]
    fn figures_that_were_not_measured_are_left_out() {
        assert_eq!(rows(&[200.0], &[], "A")[2], "| RPC, one call at a time | calls a second | 200 |");
        assert_eq!(rows(&[200.0], &[], "A : B")[2], "| RPC, one call at a time | calls a second | 200 | | |");
        assert_eq!(rows(&[], &[], "A : B"), [""; 0]);
    }
}
