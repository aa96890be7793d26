//! Publishers do not wait for a subscriber on a silent node.
//!
//! An exclusive, auto-delete or reply queue in a node's memory is deleted if that node is lost, so its subscriber was
//! promised nothing. While the node is silent, messages for such queues are confirmed at once, and kept for its return.
//! If too many gather, their queues are deleted instead: a subscriber gets all messages, or is cancelled.

use metadata::Machine;
use queue::{Command, Overflow, Reply};
use types::{Blob, GroupId, QueueId, SessionId};

use super::Inner;
use crate::{
    api::{Answer, ChunkReplies},
    queue_config,
};

impl Inner {
    /// Answers the publishers that wait for the subscribers of silent nodes.
    pub(super) fn release_publishers(&self) {
        for (group, client) in self.router.clients() {
            if !self.is_remote_memory(group) {
                continue;
            }
            let released = {
                let machine = self.meta.read();
                client.release_if_silent(|commands| subscriptions(&machine, commands).is_some())
            };
            for (waiter, commands) in released {
                waiter.answer(&*self.sessions, all_done(commands));
            }
            if !client.is_waiting() {
                self.memories.abandoned.lock().retain(|(of, _)| *of != group);
            }
        }
    }

    /// Returns whether the group is the memory of another node that does not answer.
    pub(super) fn is_silent_memory(&self, group: GroupId) -> bool {
        self.is_remote_memory(group) && self.client(group).is_silent()
    }

    /// Deletes the subscriptions of a silent node for whose messages there is no room. Returns the answers if it has.
    pub(super) fn abandon_subscribers(&self, group: GroupId, commands: &[Command]) -> Option<ChunkReplies> {
        if !self.client(group).is_overflowing() {
            return None;
        }
        let mut queues = subscriptions(&self.meta.read(), commands)?;
        queues.retain(|queue| self.memories.abandoned.lock().insert((group, *queue)));
        if !queues.is_empty() {
            tracing::warn!(group_id = %group, count = queues.len(), "deleting subscriptions on a silent node, too many messages wait for them");
            let deletions =
                queues.into_iter().map(|queue| Command::DeleteQueue { queue, if_unused: false, if_empty: false });
            let nobody = SessionId { node: self.identity.node, serial: 0 };
            self.router.submit(group, nobody, 0, deletions.collect(), Blob::default());
        }
        Some(all_done(commands.len()))
    }

    fn is_remote_memory(&self, group: GroupId) -> bool {
        group.local_node().is_some_and(|node| node != self.identity.node)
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
