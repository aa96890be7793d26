//! No message is reported as lost while a replica that has it answers, or has been silent for less than 30 seconds. The
//! simulation always leaves a good copy.

use std::time::Duration;

use replication::IncompleteReplicas;

use crate::{invariants::Invariant, oracle::Verdict, plan::SILENT_TIMEOUT};

/// Checks a node's reports. `damaged_for` is the time since the first damage of the run.
pub(crate) fn check(reports: &[IncompleteReplicas], damaged_for: Option<Duration>) -> Verdict {
    match reports.first() {
        Some(report) if damaged_for.is_none_or(|time| time < SILENT_TIMEOUT) => {
            Err(Invariant::NothingIsGivenUp.broken(format_args!("a false alarm: {report}")))
        }
        _ => Ok(()),
    }
}
