//! Nodes take turns in importing their definitions when they start: one waits while another imports, and for those
//! before it that have yet to.

use std::{
    sync::atomic::{AtomicU8, Ordering},
    time::Duration,
};

use replication::Replication;
use tokio::time::Instant;

use super::file::{IMPORT_TIMEOUT, PAUSE};
use crate::peers::{self, stage::Stage};

/// How long nodes that are not there are waited for: when a cluster starts, the links between its nodes come up one by
/// one.
const LINKS: Duration = Duration::from_secs(3);

/// Where this node is with its definitions, as other nodes ask for it.
#[derive(Debug)]
pub struct ImportProgress(AtomicU8);

impl ImportProgress {
    /// Returns the turn of a node that starts: one that has a file has yet to import it.
    pub fn new(has_file: bool) -> Self {
        let turn = ImportProgress(AtomicU8::new(0));
        turn.set(if has_file { Stage::Waiting } else { Stage::Done });
        turn
    }

    pub(crate) fn stage(&self) -> Stage {
        Stage::ALL[usize::from(self.0.load(Ordering::Relaxed))]
    }

    /// Waits for this node's turn. Who begins says so first and looks again then, so that of two that begin at once one
    /// goes back.
    pub(super) async fn take(&self, replication: &Replication) {
        let begin = Instant::now();
        while begin.elapsed() < IMPORT_TIMEOUT {
            let is_link_awaited = begin.elapsed() < LINKS;
            let waits = |stage: Option<Stage>, comes_before| match stage {
                Some(stage) => stage.is_waited_for(comes_before),
                None => is_link_awaited,
            };
            if !peers::any_definitions(replication, waits).await {
                self.set(Stage::Importing);
                if !peers::any_definitions(replication, |stage, _| stage == Some(Stage::Importing)).await {
                    return;
                }
                self.set(Stage::Waiting);
            }
            tokio::time::sleep(PAUSE).await;
        }
        tracing::warn!("other nodes did not finish their import of definitions in time, this node starts its own");
    }

    /// Notes that this node has imported its file, or did not need to.
    pub(super) fn end(&self) {
        self.set(Stage::Done);
    }

    fn set(&self, stage: Stage) {
        let at = Stage::ALL.iter().position(|one| *one == stage).unwrap_or_default();
        self.0.store(u8::try_from(at).unwrap_or_default(), Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_without_a_file_has_nothing_to_wait_for() {
        assert_eq!(
            (ImportProgress::new(false).stage(), ImportProgress::new(true).stage()),
            (Stage::Done, Stage::Waiting)
        );
    }

    #[test]
    fn of_two_nodes_that_wait_for_each_other_only_one_does() {
        assert!(Stage::Waiting.is_waited_for(true) && !Stage::Waiting.is_waited_for(false));
        assert!(Stage::Importing.is_waited_for(true) && Stage::Importing.is_waited_for(false));
        assert!(!Stage::Done.is_waited_for(true));
        for stage in Stage::ALL {
            assert_eq!(Stage::parse(stage.as_str()), stage);
        }
        assert_eq!(Stage::parse("of a later version"), Stage::Done);
    }
}
