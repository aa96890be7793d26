//! Prints which behaviours hold and which do not, and counts them.

use anyhow::{Result, ensure};

/// The number of behaviours that passed and failed so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Report {
    passed: u32,
    failed: u32,
    lacking: u32,
    is_quick: bool,
}

impl Report {
    /// Returns the empty report of a run that leaves out the slowest tests.
    pub fn quick() -> Self {
        Report { is_quick: true, ..Report::default() }
    }

    /// Returns whether the run leaves out the slowest tests.
    pub fn is_quick(&self) -> bool {
        self.is_quick
    }

    /// Prints that a quick run leaves out these tests.
    pub fn left_to_full_run(&mut self, tests: &str) {
        self.line(&format!("skipped - {tests}: takes minutes to compile, and runs with --full"));
    }

    /// Prints the title of a group of behaviours.
    pub fn heading(&self, text: &str) {
        println!("\n-- {text}");
    }

    /// Prints and counts one behaviour; an error means that it failed.
    pub fn record(&mut self, behaviour: &str, result: Result<()>) {
        match result {
            Ok(()) => self.line(&format!("ok - {behaviour}")),
            Err(reason) => self.line(&format!("not ok - {behaviour}: {reason:#}")),
        }
    }

    /// Prints a line of a client program, and counts it if it begins with `ok - ` or `not ok - `.
    pub fn line(&mut self, line: &str) {
        println!("   {line}");
        if line.starts_with("ok - ") {
            self.passed += 1;
        } else if line.starts_with("not ok - ") {
            self.failed += 1;
        } else if line.starts_with("skipped: ") {
            self.lacking += 1;
        }
    }

    /// Prints that something is not tested because the machine or the command line lacks something. `cargo xtask test`
    /// counts these lines, and fails on them with `CI=true`.
    pub fn skipped(&mut self, why: &str) {
        self.line(&format!("skipped: {why}"));
    }

    /// Returns how many such lines there were.
    pub fn lacking(&self) -> u32 {
        self.lacking
    }

    /// Returns how many behaviours were counted.
    pub fn count(&self) -> u32 {
        self.passed + self.failed
    }

    /// Prints the totals.
    ///
    /// # Errors
    /// When a behaviour failed, or none was tested.
    pub fn finish(self) -> Result<()> {
        println!("\n{} passed, {} failed", self.passed, self.failed);
        ensure!(self.failed == 0, "{} behaviours failed", self.failed);
        ensure!(self.passed > 0, "nothing was looked at");
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use anyhow::anyhow;

    use super::*;

    #[test]
    fn only_a_report_with_passes_and_no_failures_succeeds() {
        let mut report = Report::default();
        assert!(report.finish().is_err());
        report.record("a", Ok(()));
        report.line("ok - b");
        report.line("some output");
        assert_eq!(report, Report { passed: 2, ..Report::default() });
        report.finish().unwrap();
        report.record("c", Err(anyhow!("no")));
        assert!(report.finish().is_err());
    }
}
