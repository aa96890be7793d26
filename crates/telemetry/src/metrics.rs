//! How a crate declares its metrics. Each crate that counts something has a file `metrics.rs` with a table of
//! [`Metric`]s. From these tables come the help texts that the node serves with its metrics, and the page about metrics
//! in the reference.
//!
//! Names start with `quorate_` and end with `_total`, `_bytes` or `_seconds` where that is what they count. This
//! crate's own metrics are an example.

use metrics::{SharedString, Unit, counter};

/// Name of the counter of panics in supervised tasks and threads, by `kind`.
pub const TASK_PANICS: &str = "quorate_task_panics_total";
/// Name of the counter of critical tasks that ended before a shutdown, by panic or by returning.
pub const TASK_CRITICAL_ENDS: &str = "quorate_task_critical_ends_total";

/// All metrics of this crate.
pub const METRICS: &[Metric] = &[
    Metric::counter(TASK_PANICS, Unit::Count, "Tasks and threads of the node that panicked").by(&["kind"]),
    Metric::counter(
        TASK_CRITICAL_ENDS,
        Unit::Count,
        "Critical tasks that ended unexpectedly; the first one stops the node",
    ),
];

/// Passes names, units and help texts of this crate's metrics to the recorder.
pub fn describe() {
    describe_all(METRICS);
}

/// The declaration of one metric.
#[derive(Clone, Copy, Debug)]
pub struct Metric {
    /// The metric's name, as Prometheus sees it.
    pub name: &'static str,
    /// Whether the metric is a counter, a gauge or a histogram.
    pub kind: MetricKind,
    /// The unit of the metric's values.
    pub unit: Unit,
    /// The names of the metric's labels.
    pub labels: &'static [&'static str],
    /// A sentence that says what the metric is, for someone who reads a dashboard.
    pub help: &'static str,
}

/// The kinds of metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricKind {
    /// A number that only grows.
    Counter,
    /// A number that goes up and down.
    Gauge,
    /// A distribution of values.
    Histogram,
}

impl Metric {
    /// Declares a counter.
    pub const fn counter(name: &'static str, unit: Unit, help: &'static str) -> Self {
        Metric { name, kind: MetricKind::Counter, unit, labels: &[], help }
    }

    /// Declares a gauge.
    pub const fn gauge(name: &'static str, unit: Unit, help: &'static str) -> Self {
        Metric { name, kind: MetricKind::Gauge, unit, labels: &[], help }
    }

    /// Declares a histogram.
    pub const fn histogram(name: &'static str, unit: Unit, help: &'static str) -> Self {
        Metric { name, kind: MetricKind::Histogram, unit, labels: &[], help }
    }

    /// Returns the same declaration with these labels.
    pub const fn by(self, labels: &'static [&'static str]) -> Self {
        Metric { labels, ..self }
    }
}

/// Passes names, units and help texts of a crate's metrics to the recorder. To be called once, after the recorder is
/// installed and before anything is counted.
///
/// Counters without labels show 0 from then on. Otherwise a monitoring system could not see the first event as a
/// change.
pub fn describe_all(table: &[Metric]) {
    for metric in table {
        let help = SharedString::const_str(metric.help);
        match metric.kind {
            MetricKind::Counter => {
                metrics::describe_counter!(metric.name, metric.unit, help);
                if metric.labels.is_empty() {
                    counter!(metric.name).increment(0);
                }
            }
            MetricKind::Gauge => metrics::describe_gauge!(metric.name, metric.unit, help),
            MetricKind::Histogram => metrics::describe_histogram!(metric.name, metric.unit, help),
        }
    }
}

pub(crate) fn count_panic(kind: &'static str) {
    counter!(TASK_PANICS, "kind" => kind).increment(1);
}

pub(crate) fn count_critical_end() {
    counter!(TASK_CRITICAL_ENDS).increment(1);
}
