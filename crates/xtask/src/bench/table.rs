//! Prints the figures of all loads as tables, which are Markdown too.

use std::collections::BTreeSet;

use comfy_table::{Table, presets::ASCII_MARKDOWN};

use super::{
    Series,
    outcome::{Figure, Outcome, Spread},
    ratios,
    work::PLAIN,
};

/// A column: its title, how to get its figure, and how many decimals it is shown with.
pub(super) type Column = (&'static str, Figure, usize);

/// The columns of each table.
pub(super) const TABLES: [&[Column]; 4] = [
    &[("per second", |o| o.rate, 0), ("CPU us/message", |o| o.cpu_us, 1), ("cores", |o| o.cores, 3)],
    &[("p50 ms", |o| o.p50_ms, 2), ("p99 ms", |o| o.p99_ms, 2), ("p99.9 ms", |o| o.p999_ms, 1)],
    &[
        ("RocksDB bytes/byte", |o| o.store_factor, 2),
        ("peak memory MiB", |o| o.memory_mib, 0),
        ("wake-ups/s", |o| o.wakes, 0),
    ],
    &[
        ("ceiling per second (estimate)", |o| o.ceiling, 0),
        ("busiest Raft thread's share", |o| o.raft_share, 2),
        ("bytes between nodes/byte", |o| o.network_factor, 2),
    ],
];

/// Formats the tables, with one row per load. With another broker, cells are `ours : theirs = ratio (least-most)`;
/// `comparison` says who they are.
pub(super) fn render(series: &[Series], comparison: &str) -> String {
    let render = |columns: &[Column]| {
        let mut table = Table::new();
        table.load_style(ASCII_MARKDOWN);
        table.set_header(std::iter::once(comparison).chain(columns.iter().map(|(title, ..)| *title)));
        for one in series {
            let cells: Vec<_> = columns.iter().map(|(_, figure, decimals)| cell(one, *figure, *decimals)).collect();
            if cells.iter().any(Option::is_some) {
                let cells = cells.into_iter().map(Option::unwrap_or_default);
                table.add_row(std::iter::once(one.work.name.to_owned()).chain(cells));
            }
        }
        format!("{table}\n")
    };
    let tables = TABLES.map(render).into_iter().chain(references(series, comparison));
    tables.chain(protocols(series)).chain(series.iter().filter_map(relative_to_plain)).collect::<Vec<_>>().join("\n")
}

/// Formats the loads that have references, with a column for each broker and each reference.
fn references(series: &[Series], comparison: &str) -> Option<String> {
    let names: BTreeSet<&str> = series.iter().flat_map(|one| one.references.keys().map(String::as_str)).collect();
    let mut table = Table::new();
    table.load_style(ASCII_MARKDOWN);
    table.set_header(["Load", "Median"].into_iter().chain(comparison.split(" : ")).chain(names.iter().copied()));
    for one in series.iter().filter(|one| !one.references.is_empty()) {
        for (title, figure, decimals) in TABLES[..2].iter().flat_map(|columns| &columns[..2]) {
            let median = |rounds: Option<&Vec<Outcome>>| {
                let spread = Spread::of(rounds.into_iter().flatten().filter_map(figure));
                spread.map_or_else(String::new, |spread| format!("{:.decimals$}", spread.median))
            };
            let others = names.iter().map(|name| one.references.get(*name));
            let cells = [Some(&one.ours), Some(&one.theirs)].into_iter().chain(others).map(median);
            table.add_row([one.work.name, title].map(str::to_owned).into_iter().chain(cells));
        }
    }
    (!names.is_empty()).then(|| format!("{table}\n"))
}

/// Compares our rate over AMQP 1.0 with that of the same load over AMQP 0-9-1.
fn protocols(series: &[Series]) -> Option<String> {
    let [amqp091, amqp10] = series.windows(2).find(|pair| pair[1].work.is_amqp10())? else { return None };
    let ratio = ratios(&amqp10.ours, &amqp091.ours, |outcome| outcome.rate)?;
    Some(format!(
        "Quorate's rate over AMQP 1.0, relative to \"{}\" over AMQP 0-9-1: {}.\n",
        amqp091.work.name,
        ratio.text(2)
    ))
}

/// Compares our rate with that of the plain load, if the two took turns.
fn relative_to_plain(series: &Series) -> Option<String> {
    let ratio = ratios(&series.ours, &series.plain, |outcome| outcome.rate)?;
    Some(format!("Quorate's rate with {}, relative to \"{}\": {}.\n", series.work.name, PLAIN.name, ratio.text(2)))
}

fn cell(series: &Series, figure: Figure, decimals: usize) -> Option<String> {
    let ours = Spread::of(series.ours.iter().filter_map(figure))?;
    let theirs = Spread::of(series.theirs.iter().filter_map(figure));
    Some(match (theirs, series.ratios(figure)) {
        (Some(theirs), Some(ratio)) => {
            format!("{:.decimals$} : {:.decimals$} = {}", ours.median, theirs.median, ratio.text(2))
        }
        _ => ours.text(decimals),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::work::WORKS;

    fn rates(ours: &[f64], theirs: &[f64]) -> Option<String> {
        let all =
            |rates: &[f64]| rates.iter().map(|rate| Outcome { rate: Some(*rate), ..Outcome::default() }).collect();
        cell(&Series { ours: all(ours), theirs: all(theirs), ..Series::new(&WORKS[0]) }, |o| o.rate, 0)
    }

    #[test]
    fn cells_hold_what_is_known() {
        assert_eq!(rates(&[60_000.0], &[15_000.0]).unwrap(), "60000 : 15000 = 4.00");
        assert_eq!(rates(&[12.3, 9.0, 20.0], &[]).unwrap(), "12 (9-20)");
        assert_eq!(rates(&[1.0], &[0.0]).unwrap(), "1");
        assert_eq!(rates(&[], &[]), None);
    }

    #[test]
    fn amqp10_is_compared_with_the_load_before_it() {
        let series =
            |work, rate| Series { ours: vec![Outcome { rate: Some(rate), ..Outcome::default() }], ..Series::new(work) };
        let text = protocols(&[series(&WORKS[0], 100.0), series(&WORKS[1], 85.0)]).unwrap();
        assert!(text.ends_with("\"1 + 1, 1 KiB\" over AMQP 0-9-1: 0.85.\n"), "{text}");
        assert_eq!(protocols(&[series(&WORKS[0], 100.0), series(&WORKS[2], 85.0)]), None);
    }

    #[test]
    fn a_reference_has_its_own_column_which_is_empty_for_other_loads() {
        let rounds = |rate| vec![Outcome { rate: Some(rate), ..Outcome::default() }];
        let series = |name: &str, rate| Series {
            ours: rounds(1.0),
            references: [(name.to_owned(), rounds(rate))].into(),
            ..Series::new(&WORKS[0])
        };
        let table = references(&[series("NATS", 3.0), series("Floor", 4.0)], "A : B").unwrap().replace(' ', "");
        for row in ["|Median|A|B|Floor|NATS|", "|persecond|1|||3|", "|persecond|1||4||"] {
            assert!(table.contains(row), "{table}");
        }
        assert_eq!(references(&[Series::new(&WORKS[0])], "A : B"), None);
    }

    #[test]
    fn ratios_are_taken_round_by_round() {
        assert_eq!(rates(&[10.0, 40.0, 90.0], &[10.0, 5.0, 30.0]).unwrap(), "40 : 10 = 3.00 (1.00-8.00)");
    }
}
