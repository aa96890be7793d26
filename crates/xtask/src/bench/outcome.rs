//! The figures of one run of a load.

use std::fmt;

use anyhow::{Context, Result, ensure};
use serde::Deserialize;

use super::{table::TABLES, usage::Usage};

/// Takes one figure from an outcome.
pub(super) type Figure = fn(&Outcome) -> Option<f64>;

/// The figures of one run. Those that are not known are `None`.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Outcome {
    /// Messages that were confirmed and consumed, whichever is less; or requests that were answered. Unit: per second.
    pub(super) rate: Option<f64>,
    /// Half of them waited less than this for their confirm or answer.
    pub(super) p50_ms: Option<f64>,
    /// 99 of a hundred waited less than this.
    pub(super) p99_ms: Option<f64>,
    /// 999 of a thousand waited less than this.
    pub(super) p999_ms: Option<f64>,
    /// The most resident memory that all nodes had together.
    pub(super) memory_mib: Option<f64>,
    /// How often the threads of the busiest node were woken. Unit: per second.
    pub(super) wakes: Option<f64>,
    /// CPU time of all nodes per message, or per call. Unit: microseconds.
    pub(super) cpu_us: Option<f64>,
    /// Cores that all nodes kept busy.
    pub(super) cores: Option<f64>,
    /// Bytes that RocksDB wrote on the busiest node per byte published.
    pub(super) store_factor: Option<f64>,
    /// Bytes between the nodes per byte published.
    pub(super) network_factor: Option<f64>,
    /// The rate at which the busiest thread would fill a core. It estimates the most on a machine with enough cores.
    pub(super) ceiling: Option<f64>,
    /// The busiest Raft thread's share of the CPU time of all those of its node.
    pub(super) raft_share: Option<f64>,
}

/// The part of the load generator's report that an outcome needs.
#[derive(Deserialize)]
struct Report {
    config: Config,
    stages: Vec<Stage>,
    missing: u64,
}

#[derive(Deserialize)]
struct Config {
    size: f64,
}

#[derive(Deserialize)]
struct Stage {
    confirmed_per_second: f64,
    consumed_per_second: f64,
    total: Total,
    confirm_latency: Option<Latency>,
    brokers: Option<Cpu>,
}

#[derive(Deserialize)]
struct Total {
    sent: f64,
}

#[derive(Deserialize)]
struct Latency {
    p50_us: f64,
    p99_us: f64,
    p999_us: f64,
}

#[derive(Deserialize)]
struct Pass {
    cpu_us: Option<f64>,
    cores: Option<f64>,
    per_second: f64,
    latency: Option<Latency>,
}

#[derive(Deserialize)]
struct Cpu {
    us_per_message: f64,
    cores: f64,
}

impl Outcome {
    /// Makes an outcome from the load generator's report and the bytes that the nodes wrote.
    pub(super) fn read(report: &[u8], used: &Usage) -> Result<Self> {
        let report: Report = serde_json::from_slice(report).context("the load generator's report has another form")?;
        ensure!(report.missing == 0, "{} messages were lost", report.missing);
        let stage = report.stages.last().context("the load generator's report is empty")?;
        let published = stage.total.sent * report.config.size;
        let confirmed = if published > 0.0 { stage.confirmed_per_second } else { f64::INFINITY };
        Ok(Outcome {
            cpu_us: stage.brokers.as_ref().map(|cpu| cpu.us_per_message),
            cores: stage.brokers.as_ref().map(|cpu| cpu.cores),
            memory_mib: used.peak_mib,
            store_factor: factor(&used.store, published),
            network_factor: factor(used.between_nodes.as_slice(), published),
            ceiling: used.busiest.filter(|_| stage.total.sent > 0.0).map(|busiest| stage.total.sent / busiest.seconds),
            raft_share: used.busiest.and_then(|busiest| busiest.raft_share),
            ..Outcome::timed(confirmed.min(stage.consumed_per_second), stage.confirm_latency.as_ref())
        })
    }

    /// Makes an outcome from the part of a report on queues, connections or calls that a JSON pointer names.
    pub(super) fn of_pass(report: &[u8], pointer: &str) -> Result<Self> {
        let report: serde_json::Value = serde_json::from_slice(report)?;
        let pass = report.pointer(pointer).and_then(|pass| Pass::deserialize(pass).ok());
        let pass = pass.context("the load generator's report has another form")?;
        Ok(Outcome { cpu_us: pass.cpu_us, cores: pass.cores, ..Outcome::timed(pass.per_second, pass.latency.as_ref()) })
    }

    /// Adds the cores that were busy, and the CPU time per message that follows from them.
    pub(super) fn with_cores(self, cores: Option<f64>) -> Self {
        Outcome { cores, cpu_us: cores.zip(self.rate).map(|(cores, rate)| cores / rate * 1e6), ..self }
    }

    fn timed(rate: f64, latency: Option<&Latency>) -> Self {
        Outcome {
            rate: Some(rate),
            p50_ms: latency.map(|latency| latency.p50_us / 1e3),
            p99_ms: latency.map(|latency| latency.p99_us / 1e3),
            p999_ms: latency.map(|latency| latency.p999_us / 1e3),
            ..Outcome::default()
        }
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let columns = TABLES.into_iter().flatten();
        let known =
            columns.filter_map(|(title, figure, decimals)| Some(format!("{title} {:.decimals$}", figure(self)?)));
        f.write_str(&known.collect::<Vec<_>>().join(", "))
    }
}

#[expect(clippy::as_conversions, reason = "bytes written stay far below 2^53, where floats are exact")]
fn factor(written: &[u64], published: f64) -> Option<f64> {
    let most = *written.iter().max()? as f64;
    (published > 0.0).then(|| most / published)
}

/// One figure over several rounds.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Spread {
    pub(super) median: f64,
    pub(super) least: f64,
    pub(super) most: f64,
}

impl Spread {
    /// Returns `None` without values.
    pub(super) fn of(values: impl IntoIterator<Item = f64>) -> Option<Self> {
        let mut values: Vec<f64> = values.into_iter().collect();
        values.sort_by(f64::total_cmp);
        let (least, most) = (*values.first()?, *values.last()?);
        Some(Spread { median: values[values.len() / 2].midpoint(values[(values.len() - 1) / 2]), least, most })
    }

    /// The median, and the range where the rounds differ.
    pub(super) fn text(&self, decimals: usize) -> String {
        let [median, least, most] = [self.median, self.least, self.most].map(|value| format!("{value:.decimals$}"));
        if least == most { median } else { format!("{median} ({least}-{most})") }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REPORT: &str = r#"{"config": {"size": 1024, "uri": "x"}, "missing": 0, "queues": [], "stages": [{
        "confirmed_per_second": 500.5, "consumed_per_second": 400.0, "total": {"sent": 1000, "confirmed": 1000},
        "confirm_latency": {"p50_us": 600, "p99_us": 2000, "p999_us": 3000},
        "brokers": {"us_per_message": 12.5, "cores": 0.7, "rss_bytes": 1048576}}]}"#;

    #[test]
    fn a_report_becomes_figures() {
        let used = Usage { store: vec![1_024_000, 2_048_000], ..Usage::default() };
        let outcome = Outcome::read(REPORT.as_bytes(), &used).unwrap();
        assert_eq!((outcome.rate, outcome.p99_ms, outcome.cpu_us), (Some(400.0), Some(2.0), Some(12.5)));
        assert_eq!(outcome.store_factor, Some(2.0));
    }

    #[test]
    fn a_run_that_lost_messages_is_no_result() {
        let lost = REPORT.replace("\"missing\": 0", "\"missing\": 1");
        assert!(Outcome::read(lost.as_bytes(), &Usage::default()).is_err());
    }

    #[test]
    fn the_median_stands_for_all_rounds() {
        assert_eq!(Spread::of([9.0, 1.0, 5.0]), Some(Spread { median: 5.0, least: 1.0, most: 9.0 }));
        assert_eq!(Spread::of([1.0, 2.0]).unwrap().median, 1.5);
        assert_eq!(Spread::of([]), None);
    }
}
