//! The way of a message or a command to the groups of queues, and of their answers back.

use std::sync::Arc;

use metadata::QueueType;
use queue::Command;
use replication::{Answer, ChunkReplies, Counts, Groups, Metadata, MetadataUnavailable};
use types::{Blob, GroupId, QueueId};

use super::{Registry, Senders, Tables};

/// What work on queues needs, whoever does it.
pub(crate) struct Backend {
    /// The groups of queues.
    pub(crate) groups: Arc<dyn Groups>,
    /// The metadata, as this node has applied it.
    pub(crate) metadata: Arc<dyn Metadata>,
    /// Brings that metadata up to date.
    pub(crate) barrier: Arc<super::metadata_barrier::MetadataBarrier>,
    /// What is counted over all nodes.
    pub(crate) counts: Arc<dyn Counts>,
    /// The routing table.
    pub(crate) tables: Arc<Tables>,
    /// The queues that drop duplicates.
    pub(crate) deduplicating: Arc<super::deduplicating::DeduplicatingQueues>,
    /// Stamps and guards messages.
    pub(crate) senders: Arc<Senders>,
    /// Where answers are heard.
    pub(crate) registry: Arc<Registry>,
    /// The accounts of quotas.
    pub(crate) quotas: Arc<super::quotas::Quotas>,
}

impl std::fmt::Debug for Backend {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Backend").finish_non_exhaustive()
    }
}

impl Backend {
    /// Returns whether a queue is declared as `quorum`; not so when it is gone.
    pub(crate) fn is_quorum(&self, queue: QueueId) -> bool {
        self.metadata.read().queue_by_id(queue).is_some_and(|queue| queue.declared_type == QueueType::Quorum)
    }

    /// Submits commands to a group and returns its answers; `None` when the commands were applied, or refused, and the
    /// answers are lost.
    ///
    /// # Errors
    /// When no majority of the group answers.
    pub(crate) async fn ask(
        &self,
        group: GroupId,
        commands: Vec<Command>,
        blob: Blob,
    ) -> Result<Option<Vec<Answer>>, MetadataUnavailable> {
        let (session, answer) = self.registry.open_waiter();
        self.groups.submit(group, session, 0, commands, blob);
        match answer.await {
            Ok(ChunkReplies::Applied(answers)) => Ok(Some(answers)),
            Ok(ChunkReplies::AppliedUnanswered) => Ok(None),
            Ok(ChunkReplies::Unavailable) | Err(_) => Err(MetadataUnavailable),
        }
    }
}
