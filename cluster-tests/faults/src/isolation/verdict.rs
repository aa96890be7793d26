//! The measurements and failures of a cell, which make up its line in the output.

use std::{fmt, time::Instant};

use anyhow::Result;

use super::Cell;

/// Collects all failures of a cell, so that the first does not hide the others.
pub(super) struct Verdict {
    cell: Cell,
    /// Set to check the time bounds.
    pub(super) is_timed: bool,
    began: Instant,
    notes: Vec<String>,
    failures: Vec<String>,
}

impl Verdict {
    pub(super) fn new(cell: Cell, is_timed: bool) -> Self {
        Verdict { cell, is_timed, began: Instant::now(), notes: Vec::new(), failures: Vec::new() }
    }

    pub(super) fn note(&mut self, measurement: String) {
        self.notes.push(measurement);
    }

    pub(super) fn fail(&mut self, failure: String) {
        self.failures.push(failure);
    }

    /// Records an error as a failure.
    pub(super) fn record(&mut self, result: Result<()>) {
        self.failures.extend(result.err().map(|error| format!("{error:#}")));
    }

    pub(super) fn holds(&self) -> bool {
        self.failures.is_empty()
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let line = format!("{}: {} ({:.1} s)", self.cell, self.notes.join("; "), self.began.elapsed().as_secs_f64());
        if self.holds() { write!(f, "ok - {line}") } else { write!(f, "not ok - {line}: {}", self.failures.join("; ")) }
    }
}
