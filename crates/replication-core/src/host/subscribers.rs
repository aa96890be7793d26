//! Publishers do not wait for a subscriber on a silent node.
//!
//! An exclusive, auto-delete or reply queue in a node's memory is deleted if that node is lost, so its subscriber was
//! promised nothing. While the node is silent, messages for such queues are confirmed at once, and kept for its return.
//! If too many gather, or this node stops or is fenced, their queues are deleted instead, so that the gap is not silent.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures_util::future::join_all;
use metadata::Machine;
use queue::{Command, Overflow, Reply};
use telemetry::TaskKind;
use types::{Blob, GroupId, QueueId, SessionId, ShortStr};

use super::Host;
use crate::{
    api::{Answer, ChunkReplies},
    queues::settings::queue_config,
};

/// The buffer size for a silent node above which its largest subscriptions are deleted. Unit: bytes.
const OWED_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Beyond that, the virtual hosts are still guaranteed equal parts of this much, and so are the queues. Unit: bytes.
const GUARANTEED_BYTES: usize = OWED_BYTES_MAX / 4;

/// How long a node that stops waits for the deletions.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);

/// The confirmed messages that this node keeps for one silent node. Unit: bytes.
#[derive(Debug, Default)]
pub(super) struct Owed {
    /// This node's incarnation in that group. The messages are dropped when it changes.
    boot: u64,
    bytes: usize,
    by_vhost: BTreeMap<ShortStr, usize>,
    by_queue: BTreeMap<QueueId, usize>,
    /// The queues whose deletion is submitted.
    abandoned: BTreeSet<QueueId>,
}

impl Owed {
    fn add(&mut self, vhost: ShortStr, queues: &[QueueId], bytes: usize) {
        self.bytes += bytes;
        *self.by_vhost.entry(vhost).or_default() += bytes;
        for queue in queues {
            *self.by_queue.entry(*queue).or_default() += bytes;
        }
    }

    fn has_room(&self, vhost: &ShortStr, queues: &[QueueId]) -> bool {
        self.bytes < OWED_BYTES_MAX
            || is_within_share(&self.by_vhost, vhost)
            || queues.iter().any(|queue| is_within_share(&self.by_queue, queue))
    }
}

fn is_within_share<K: Ord>(sizes: &BTreeMap<K, usize>, key: &K) -> bool {
    sizes.get(key).is_none_or(|bytes| *bytes < GUARANTEED_BYTES / sizes.len())
}

impl Host {
    /// Deletes the subscriptions on silent nodes whose confirmed messages only this node has. To be called when it stops.
    pub async fn cancel_silent_subscribers(&self) {
        let mut owed = std::mem::take(&mut *self.memories.owed.lock());
        owed.retain(|group, owed| self.client(*group).kept() != (owed.boot, false));
        let deletions = join_all(owed.into_values().map(|owed| self.cancel(owed)));
        if tokio::time::timeout(STOP_TIMEOUT, deletions).await.is_err() {
            tracing::warn!("cannot delete subscriptions that have missed messages");
        }
    }

    /// Answers the publishers that wait for the subscribers of silent nodes.
    pub(super) fn release_publishers(&self) {
        for (group, client) in self.router.clients() {
            if !self.is_remote_memory(group) {
                continue;
            }
            let (boot, has_kept) = client.kept();
            let ended = self.memories.owed.lock().get(&group).is_some_and(|owed| owed.boot != boot || !has_kept);
            let owed = ended.then(|| self.memories.owed.lock().remove(&group)).flatten();
            if let Some(dropped) = owed.filter(|owed| owed.boot != boot) {
                telemetry::spawn(TaskKind::Background, "cancelling subscribers", self.cancel(dropped));
            }
            let released = {
                let machine = self.meta.read();
                let mut all = self.memories.owed.lock();
                client.release_if_silent(|commands, bytes| {
                    let Some(queues) = subscriptions(&machine, commands) else { return false };
                    all.entry(group).or_insert_with(|| Owed { boot, ..Owed::default() }).add(
                        vhost_of(&machine, &queues),
                        &queues,
                        bytes,
                    );
                    true
                })
            };
            for (waiter, commands) in released {
                waiter.answer(&*self.sessions, all_done(commands));
            }
        }
    }

    /// Deletes the queues of messages that were dropped, which cancels their consumers.
    fn cancel(&self, owed: Owed) -> impl Future<Output = ()> + use<> {
        let listed = owed.by_queue.into_keys().filter(|queue| self.meta.read().queue_by_id(*queue).is_some());
        let deletions = join_all(listed.map(|queue| self.meta.change(&metadata::Command::DeleteQueue { queue })));
        async move {
            if deletions.await.iter().any(Result::is_err) {
                tracing::warn!("cannot delete subscriptions that have missed messages");
            }
        }
    }

    /// Returns whether the group is the memory of another node that does not answer.
    pub(super) fn is_silent_memory(&self, group: GroupId) -> bool {
        self.is_remote_memory(group) && self.client(group).is_silent()
    }

    /// Deletes the subscriptions of a silent node for whose messages there is no room. Returns the answers if it has.
    pub(super) fn abandon_subscribers(&self, group: GroupId, commands: &[Command]) -> Option<ChunkReplies> {
        let queues = {
            let machine = self.meta.read();
            let mut queues = subscriptions(&machine, commands)?;
            let mut all = self.memories.owed.lock();
            let owed = all.get_mut(&group).filter(|owed| !owed.has_room(&vhost_of(&machine, &queues), &queues))?;
            queues.retain(|queue| owed.abandoned.insert(*queue));
            queues
        };
        if !queues.is_empty() {
            tracing::warn!(group_id = %group, count = queues.len(), "deleting subscriptions on a silent node, too many messages wait for them");
            let deletions =
                queues.into_iter().map(|queue| Command::DeleteQueue { queue, if_unused: false, if_empty: false });
            let nobody = SessionId { node: self.node, serial: 0 };
            self.router.submit(group, nobody, 0, deletions.collect(), Blob::default());
        }
        Some(all_done(commands.len()))
    }

    fn is_remote_memory(&self, group: GroupId) -> bool {
        group.local_node().is_some_and(|node| node != self.node)
    }
}

fn all_done(commands: usize) -> ChunkReplies {
    ChunkReplies::Applied(vec![Answer::Reply(Reply::Done); commands])
}

/// Returns the queues of the commands, if these only publish, and only to subscriptions.
fn subscriptions(machine: &Machine, commands: &[Command]) -> Option<Vec<QueueId>> {
    let mut queues = Vec::new();
    for command in commands {
        let (Command::Enqueue(enqueue) | Command::EnqueueOnce(enqueue, _)) = command else { return None };
        queues.extend(enqueue.runs.iter().map(|run| run.queue));
    }
    queues.sort_unstable();
    queues.dedup();
    queues.iter().all(|queue| is_subscription(machine, *queue)).then_some(queues)
}

/// A queue that the metadata does not have is a reply queue, or deleted.
fn is_subscription(machine: &Machine, id: QueueId) -> bool {
    machine.queue_by_id(id).is_none_or(|queue| {
        let ends_with_node = queue.owner.is_some() || queue.auto_delete;
        ends_with_node && queue_config(machine, id).overflow == Overflow::DropHead
    })
}

/// Returns the virtual host of a chunk's queues. Reply queues count as one of their own.
fn vhost_of(machine: &Machine, queues: &[QueueId]) -> ShortStr {
    queues.iter().find_map(|queue| machine.queue_by_id(*queue)).map(|queue| queue.vhost.clone()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_subscription_that_fills_the_buffer_loses_its_room() {
        let [busy, quiet] = ["busy", "quiet"].map(ShortStr::from_static);
        let mut owed = Owed::default();
        owed.add(quiet.clone(), &[QueueId(1)], 100);
        owed.add(busy.clone(), &[QueueId(2)], 100);
        owed.add(busy.clone(), &[QueueId(3)], OWED_BYTES_MAX);
        assert!(owed.has_room(&quiet, &[QueueId(1)]) && owed.has_room(&busy, &[QueueId(2)]));
        assert!(!owed.has_room(&busy, &[QueueId(3)]));
    }
}
