//! The state of a run's bank: its ledger, and the stages in which it closes after the last fault.

use parking_lot::Mutex;
use replication::Replication;
use test_streams::bank::Ledger;

/// The number of commits that must succeed after the last fault.
const COMMITS_AFTER_FAULTS: u64 = 5;

#[derive(Debug, Default)]
pub(crate) struct Bank {
    pub(crate) ledger: Ledger,
    pub(crate) stage: Mutex<Stage>,
    /// The number of backups that have passed the audit.
    pub(crate) backups: Mutex<u64>,
}

/// The stages in their order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    /// Clients work during the faults.
    #[default]
    Open,
    /// The faults are over. Clients work until there are so many commits, all confirms, and a backup.
    Recovering { commits: u64 },
    /// Clients disconnect, and their messages return to the queues.
    Closing,
    /// The auditor of this node waits until no group has a prepared transaction or a decision.
    FinishingTransactions { node: usize },
    /// That auditor reads all queues.
    Audit,
    /// That auditor deletes the queues, after which no message body may be left.
    Deleting,
}

impl Bank {
    pub(crate) fn stage(&self) -> Stage {
        *self.stage.lock()
    }

    pub(crate) fn is_open(&self) -> bool {
        self.stage() < Stage::Closing
    }

    /// Enters the next stage after the faults, if it is due. `auditor` is a serving node once the cluster is at rest.
    /// Returns what the bank waits for.
    pub(crate) fn advance(&self, auditor: Option<usize>) -> Option<String> {
        let (counts, backups) = (self.ledger.counts(), *self.backups.lock());
        let mut stage = self.stage.lock();
        match (*stage, auditor) {
            (Stage::Open, _) => *stage = Stage::Recovering { commits: counts.committed + COMMITS_AFTER_FAULTS },
            (Stage::Recovering { commits }, _)
                if counts.committed >= commits && backups > 0 && self.ledger.is_all_confirmed() =>
            {
                *stage = Stage::Closing;
            }
            (Stage::Closing, Some(node)) => *stage = Stage::FinishingTransactions { node },
            (Stage::Deleting, _) => return None,
            _ => {}
        }
        Some(format!("the bank is in the stage {:?}, with {}", *stage, self.summary()))
    }

    /// Returns what a node's replicas have left of the deleted queues.
    pub(crate) fn leftovers(&self, replication: &Replication) -> Vec<String> {
        let mut what = Vec::new();
        for view in replication.inspect() {
            if self.stage() == Stage::Deleting && !view.live.is_empty() {
                what.push(format!("keeps the bodies of {:?} in group {}", view.live, view.group));
            }
        }
        what
    }

    pub(crate) fn summary(&self) -> String {
        format!("{}, {} backups", self.ledger.counts(), self.backups.lock())
    }
}
