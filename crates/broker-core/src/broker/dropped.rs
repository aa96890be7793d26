//! Logs the messages that a delivery limit drops, at a rate that no client can raise.

use std::{collections::BTreeMap, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;
use types::QueueId;

/// A queue is logged at most once in this time.
const PERIOD: Duration = Duration::from_secs(10);
/// The most queues that are logged in one period. The metric counts the messages of the others too.
const QUEUES_MAX: usize = 100;

/// The queues that were logged lately.
#[derive(Debug, Default)]
pub(super) struct DropLog(Mutex<BTreeMap<QueueId, Instant>>);

impl DropLog {
    /// Returns whether a drop in this queue is to be logged now.
    pub(super) fn is_due(&self, queue: QueueId) -> bool {
        let mut logged = self.0.lock();
        logged.retain(|_, at| at.elapsed() < PERIOD);
        let is_due = logged.len() < QUEUES_MAX && !logged.contains_key(&queue);
        if is_due {
            logged.insert(queue, Instant::now());
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn each_queue_is_logged_once_in_a_period_and_only_so_many_queues() {
        let log = DropLog::default();
        assert!(log.is_due(QueueId(1)) && !log.is_due(QueueId(1)));
        assert_eq!((2..1000).filter(|id| log.is_due(QueueId(*id))).count(), QUEUES_MAX - 1);
        tokio::time::advance(PERIOD).await;
        assert!(log.is_due(QueueId(1)));
    }
}
