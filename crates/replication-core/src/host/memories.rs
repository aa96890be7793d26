//! Answers the chunks that were sent to queues in another node's memory, when that node's process is gone.
//!
//! Nobody else can answer them. The metadata drops such queues, or creates them anew on another node, empty. Once this
//! node has applied that, the sessions that wait are told that the queue does not exist. They look it up again, and
//! find the one that has taken its place.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use queue::{At, Chunk, Command, Outcome, Producer, Reply};
use tokio::{sync::Notify, time::Instant};
use types::{GroupId, NodeId, Timestamp};

use super::Host;
use crate::{
    api::ChunkReplies,
    peers::{answers::AnswerResult, liveness::Verdict},
    queues::client::Orphan,
    rounds,
};

/// How often it is checked whether the metadata has dropped the queues, when nothing else reports it.
const ROUND: Duration = rounds::SHORT;
/// How long a session waits for the metadata to drop the queues. After that, no majority can have changed it, and the
/// session is told that the outcome is unknown, as for any group that does not answer.
const METADATA_TIMEOUT: Duration = Duration::from_secs(15);

/// Unanswered chunks for earlier incarnations of nodes that are up again.
#[derive(Debug, Default)]
pub(super) struct Memories {
    waiting: Mutex<Vec<Waiting>>,
    /// Locked after the metadata, and before the client of a group.
    pub(super) owed: Mutex<BTreeMap<GroupId, super::subscribers::Owed>>,
    wake: Notify,
}

#[derive(Debug)]
struct Waiting {
    node: NodeId,
    /// The incarnation that is up now.
    boot: u64,
    since: Instant,
    orphans: Vec<Orphan>,
}

impl Memories {
    /// Asks for a check: a chunk was submitted to the memory of a node that is not up.
    pub(super) fn look(&self) {
        self.wake.notify_one();
    }
}

impl Host {
    /// Answers for memories that are gone, until the future is dropped.
    pub(super) async fn answer_for_memories(self: Arc<Self>) {
        loop {
            tokio::select! {
                () = self.rounds.next(ROUND) => {}
                () = self.memories.wake.notified() => {}
                () = self.liveness.changed() => {}
                () = self.meta.changes().memory_lost() => {}
            }
            self.answer_for_dead_nodes();
            self.answer_for_earlier_incarnations();
            self.release_publishers();
        }
    }

    /// Notes that a node is up in another incarnation. Its unanswered chunks were meant for the memory of the last one.
    pub(super) fn memory_is_new(&self, node: NodeId, boot: u64) {
        let orphans = self.client(GroupId::local(node)).take_orphans(self.boot.max(self.clock.now().0));
        if !orphans.is_empty() {
            self.memories.waiting.lock().push(Waiting { node, boot, since: Instant::now(), orphans });
            self.memories.look();
        }
    }

    fn answer_for_dead_nodes(&self) {
        for (group, client) in self.router.clients() {
            let Some(node) = group.local_node().filter(|node| *node != self.node) else { continue };
            let is_gone = || {
                self.members.is_gone(node)
                    || self.liveness.verdict(node, self.config.timers.peer_grace) == Verdict::Gone
            };
            if client.is_waiting() && is_gone() && !self.has_queues(node, u64::MAX) {
                self.answer_orphans(group, client.take_orphans(self.boot.max(self.clock.now().0)));
            }
        }
    }

    fn answer_for_earlier_incarnations(&self) {
        let is_due = |waiting: &mut Waiting| {
            !self.has_queues(waiting.node, waiting.boot) || waiting.since.elapsed() > METADATA_TIMEOUT
        };
        let due: Vec<Waiting> = self.memories.waiting.lock().extract_if(.., is_due).collect();
        for Waiting { node, boot, orphans, .. } in due {
            let group = GroupId::local(node);
            if self.has_queues(node, boot) {
                for Orphan { session, token, .. } in orphans {
                    self.sessions.replied(session, group, token, ChunkReplies::Unavailable);
                }
            } else {
                self.answer_orphans(group, orphans);
            }
        }
    }

    /// Returns whether the metadata, as far as this node has applied it, has queues in the memory of incarnations
    /// before `before`.
    fn has_queues(&self, node: NodeId, before: u64) -> bool {
        self.meta.read().local_homes().any(|home| home.node == node && home.boot < before)
    }

    fn answer_orphans(&self, group: GroupId, orphans: Vec<Orphan>) {
        for Orphan { session, token, chunk, was_sent } in orphans {
            let replies = match proto::chunk::decode(chunk) {
                Ok(chunk) => answers_of_nobody(chunk, was_sent),
                Err(_) => ChunkReplies::Unavailable,
            };
            self.sessions.replied(session, group, token, replies);
        }
    }
}

/// Returns the answers that a machine without queues gives. Messages that were sent count as taken, and as lost with
/// their queue: they may have been delivered, so they can be neither returned nor routed anew.
fn answers_of_nobody(mut chunk: Chunk, was_sent: bool) -> ChunkReplies {
    for command in &mut chunk.commands {
        if let Command::CreateQueue { queue, .. } = command {
            // It is not to be made there any more.
            *command = Command::Inspect { queue: *queue };
        }
    }
    let mut outcome = Outcome::default();
    let chunk = Chunk { producer: Producer::default(), ..chunk };
    let at = At { index: 1, proposed_at: Timestamp::default() };
    queue::Machine::new().apply_entry(at, &[chunk], &mut outcome);
    let Some(reply) = outcome.replies.pop() else { return ChunkReplies::Unavailable };
    let AnswerResult::Applied(mut answers) = AnswerResult::plain(reply.result) else {
        return ChunkReplies::Unavailable;
    };
    for answer in answers.iter_mut().filter(|_| was_sent) {
        if let crate::api::Answer::Reply(reply @ Reply::NotTaken { .. }) = answer {
            *reply = Reply::Done;
        }
    }
    ChunkReplies::Applied(answers)
}

#[cfg(test)]
mod tests {
    use queue::{Enqueue, EnqueueRun, QueueConfig, Refusal, SlotRange};
    use types::{QueueId, SessionId};

    use super::*;
    use crate::api::Answer;

    fn answers(was_sent: bool) -> ChunkReplies {
        let queue = QueueId(7);
        let run = EnqueueRun { queue, first_slot: 0, count: 2, ..EnqueueRun::default() };
        let commands = vec![
            Command::Enqueue(Enqueue { runs: vec![run], ..Enqueue::default() }),
            Command::CreateQueue { queue, config: QueueConfig::default() },
            Command::Purge { queue },
            Command::Touch { queue },
        ];
        let producer = Producer { node: NodeId(1), boot: 5 };
        answers_of_nobody(
            Chunk { producer, seq: 9, session: SessionId::default(), commands, slots: 2, epoch: 0 },
            was_sent,
        )
    }

    #[test]
    fn queues_of_a_lost_memory_are_not_there_and_what_may_have_been_taken_in_is_no_error() {
        let missing = Reply::NotTaken { rejected: vec![], missing: vec![SlotRange { first: 0, count: 2 }] };
        for (was_sent, of_messages) in [(false, missing), (true, Reply::Done)] {
            let no_queue = || Reply::Refused(Refusal::NoSuchQueue);
            let replies = [of_messages, no_queue(), no_queue(), Reply::Done];
            let expected = ChunkReplies::Applied(replies.map(Answer::Reply).into());
            assert_eq!(answers(was_sent), expected);
        }
    }
}
