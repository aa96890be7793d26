//! Counts passed, failed and skipped tests in the output of a step, and reads its CPU time.

use std::sync::LazyLock;

use regex::Regex;
use serde::{Deserialize, Serialize};

use super::cpu;

/// The lines in which cargo test, vitest, the simulation and the chart's rendering report how many tests they ran.
static TOTALS: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"^(?:test result: \w+\. |Tests +(?:\d+ failed \| )?|in all: )(\d+) passed")
        .expect("the pattern is valid")
});

/// The tests of a step, by result.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub(super) struct Tally {
    pub(super) passed: u64,
    /// The lines that report a failure.
    pub(super) failed: Vec<String>,
    /// The lines that report a test that is left out on every machine: `skipped - TEST: REASON`.
    pub(super) excluded: Vec<String>,
    /// The lines that report a test for which this machine lacks something: `skipped: REASON` or
    /// `TEST: skipped, REASON`.
    pub(super) missing: Vec<String>,
    /// The time of all the step's processes, where the system reports it.
    pub(super) cpu_seconds: Option<f64>,
}

impl Tally {
    pub(super) fn add(&mut self, line: &str) {
        let line = line.trim();
        let is_rust_test = line.starts_with("test ");
        if line.starts_with("ok - ") {
            self.passed += 1;
        } else if line.starts_with("not ok - ") || (is_rust_test && line.ends_with("... FAILED")) {
            self.failed.push(line.to_owned());
        } else if line.starts_with("skipped - ") || (is_rust_test && line.contains("... ignored")) {
            self.excluded.push(line.to_owned());
        } else if line.starts_with("skipped: ") || line.contains(": skipped, ") {
            self.missing.push(line.to_owned());
        } else if let Some(seconds) = line.strip_prefix(cpu::REPORT) {
            self.cpu_seconds = seconds.parse().ok();
        } else if let Some(totals) = TOTALS.captures(line) {
            self.passed += totals[1].parse::<u64>().unwrap_or_default();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tally(output: &str) -> Tally {
        let mut tally = Tally::default();
        output.lines().for_each(|line| tally.add(line));
        tally
    }

    #[test]
    fn each_runner_s_tests_are_counted_once() {
        let cargo =
            "test a ... ok\ntest b ... FAILED\ntest c ... ignored, slow\ntest result: FAILED. 1 passed; 1 failed";
        let vitest = " Test Files  2 passed (2)\n      Tests  1 failed | 20 passed (21)";
        let own = "   ok - a\n   not ok - b: no\n1 passed, 1 failed\nin all: 300 passed, 0 failed";
        let tally = tally(&[cargo, vitest, own].join("\n"));
        assert_eq!((tally.passed, tally.failed.len(), tally.excluded.len()), (322, 2, 1));
    }

    #[test]
    fn a_missing_tool_is_distinguished_from_a_test_that_is_always_left_out() {
        let tally = tally("  skipped: no go\nS1 a partition: skipped, this needs root\nskipped - smol: same as tokio");
        assert_eq!(tally.missing, ["skipped: no go", "S1 a partition: skipped, this needs root"]);
        assert_eq!(tally.excluded, ["skipped - smol: same as tokio"]);
        assert_eq!(tally.passed, 0);
    }
}
