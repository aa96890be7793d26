//! Prints the figures of all loads as tables, which are Markdown too.

use comfy_table::{Table, presets::ASCII_MARKDOWN};

use super::{
    Series,
    outcome::{Figure, Spread},
    ratios,
};

/// A column: its title, how to get its figure, and how many decimals it is shown with.
pub(super) type Column = (&'static str, Figure, usize);

/// The columns of each table.
pub(super) const TABLES: [&[Column]; 3] = [
    &[("per second", |o| o.rate, 0), ("CPU us/message", |o| o.cpu_us, 1), ("cores", |o| o.cores, 3)],
    &[("p50 ms", |o| o.p50_ms, 2), ("p99 ms", |o| o.p99_ms, 2), ("p99.9 ms", |o| o.p999_ms, 1)],
    &[
        ("disk bytes/byte", |o| o.kernel_factor, 2),
        ("RocksDB bytes/byte", |o| o.store_factor, 2),
        ("memory MiB", |o| o.memory_mib, 0),
        ("wake-ups/s", |o| o.wakes, 0),
    ],
];

/// Formats the tables, with one row per load. With another broker, cells are `ours : theirs = ratio (least-most)`;
/// `comparison` says who they are.
pub(super) fn render(series: &[Series], comparison: &str) -> String {
    let render = |columns: &[Column]| {
        let mut table = Table::new();
        table.load_preset(ASCII_MARKDOWN);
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
    TABLES.map(render).into_iter().chain(protocols(series)).collect::<Vec<_>>().join("\n")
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
    use crate::bench::{outcome::Outcome, work::WORKS};

    fn rates(ours: &[f64], theirs: &[f64]) -> Option<String> {
        let all =
            |rates: &[f64]| rates.iter().map(|rate| Outcome { rate: Some(*rate), ..Outcome::default() }).collect();
        cell(&Series { work: &WORKS[0], ours: all(ours), theirs: all(theirs) }, |o| o.rate, 0)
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
        let series = |work, rate| Series {
            work,
            ours: vec![Outcome { rate: Some(rate), ..Outcome::default() }],
            theirs: Vec::new(),
        };
        let text = protocols(&[series(&WORKS[0], 100.0), series(&WORKS[1], 85.0)]).unwrap();
        assert!(text.ends_with("\"1 + 1, 1 KiB\" over AMQP 0-9-1: 0.85.\n"), "{text}");
        assert_eq!(protocols(&[series(&WORKS[0], 100.0), series(&WORKS[2], 85.0)]), None);
    }

    #[test]
    fn ratios_are_taken_round_by_round() {
        assert_eq!(rates(&[10.0, 40.0, 90.0], &[10.0, 5.0, 30.0]).unwrap(), "40 : 10 = 3.00 (1.00-8.00)");
    }
}
