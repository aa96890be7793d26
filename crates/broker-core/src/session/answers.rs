//! Answers of groups to the chunks of a channel.

use queue::{Overflow, Refusal, Reply, SlotRange};
use replication::{Answer, ChunkReplies, queue_config};
use tokio::time::Instant;

use super::{
    Protocol,
    caller::Caller,
    order::Session,
    pending::PendingChunk,
    publishing::{CommitAnswer, Fate, Found, MissingQueue},
    shared::Context,
};
use crate::failure::Failure;

const LOST_ACKS: &str =
    "the queue has taken back messages that the transaction acknowledges: reconnect and consume again";

impl Session {
    /// Takes the answers to a chunk: publishes are confirmed, the channel's operations go on.
    pub(crate) fn replied(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        token: u64,
        replies: ChunkReplies,
        answered_at: Instant,
    ) {
        let Some(mut chunk) = self.endpoint.pending.remove(&token) else { return };
        if chunk.is_step {
            cx.shared.client.in_flight_bytes -= chunk.bytes;
            return self.step_answered(cx, chunk.group, replies);
        }
        if let Some(submitted_at) = chunk.submitted_at {
            self.endpoint.commit_time = answered_at - submitted_at;
        }
        let expected = std::mem::take(&mut chunk.expected);
        for (at, number) in std::mem::take(&mut chunk.stops) {
            self.consuming.stop_answered(cx, &mut self.endpoint, number, &replies, at);
        }
        let NotTaken { rejected, missing } = not_taken(&replies);
        let fate = match replies {
            ChunkReplies::Applied(_) => Fate::Applied(&rejected),
            // Which of them were rejected is lost with the answers.
            ChunkReplies::AppliedUnanswered if may_reject(cx, &chunk) => Fate::Unknown,
            ChunkReplies::AppliedUnanswered => Fate::Applied(&[]),
            ChunkReplies::Unavailable => Fate::Unknown,
        };
        let (group, is_done) = (chunk.group, fate == Fate::Applied(&[]));
        let has_lost_acks = chunk.is_commit && has_lost_acks(&replies);
        let is_missing = !missing.is_empty() && MissingQueue::concerns(&chunk);
        // When a queue was not there, the publisher is answered later, and so is a commit.
        let is_commit = chunk.is_commit && !is_missing;
        if is_missing {
            self.find_out(cx, MissingQueue { token, chunk, rejected, missing });
        } else {
            self.publishing.settle_chunk(cx, &self.endpoint, &chunk, fate);
        }
        if replies == ChunkReplies::Unavailable
            && expected.is_empty()
            && self.endpoint.holding.contains(&group)
            && !self.endpoint.has_failed
        {
            // Deliveries will not come, and what was settled may come again: the client must know.
            let text = "a queue that this channel uses does not answer: no majority of its replicas can be reached";
            self.fail(cx, &Failure::internal(text), Caller::default());
        }
        if has_lost_acks && !self.endpoint.has_failed {
            self.fail(cx, &Failure::internal(LOST_ACKS), Caller::default());
        }
        if is_commit {
            self.commit_answered(cx, is_done && !has_lost_acks);
        }
        self.go_on(cx, &expected, replies);
    }

    /// Lets the operations go on that have waited for a chunk's answers.
    fn go_on(&mut self, cx: &mut Context<'_, impl Protocol>, expected: &[(usize, u64)], replies: ChunkReplies) {
        if expected.is_empty() {
            return;
        }
        match replies {
            ChunkReplies::Applied(answers) => {
                let mut answers = answers.into_iter().enumerate();
                for (at, operation) in expected {
                    match answers.find(|(position, _)| position == at) {
                        Some((_, answer)) => self.answered(cx, *operation, answer),
                        None => self.unanswered(cx, *operation),
                    }
                }
            }
            ChunkReplies::AppliedUnanswered => {
                expected.iter().for_each(|(_, operation)| self.answer_lost(cx, *operation));
            }
            ChunkReplies::Unavailable => expected.iter().for_each(|(_, operation)| self.unanswered(cx, *operation)),
        }
        self.advance(cx);
    }

    /// Finds out what became of a queue that was not there, before its publisher hears of it. The channel goes on
    /// meanwhile.
    fn find_out(&mut self, cx: &mut Context<'_, impl Protocol>, missing: MissingQueue) {
        let operation = self.declaring.operations.next_id();
        self.publishing.missing_queues.insert(operation, missing);
        cx.shared.client.await_metadata(self.endpoint.address(), operation);
    }

    /// Takes the answer of a group that was asked for a queue that was not there; `None`: it does not answer. Returns
    /// whether the operation was such a question.
    pub(crate) fn found_out(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        operation: u64,
        answer: Option<&Answer>,
    ) -> bool {
        let Some(missing) = self.publishing.missing_queues.remove(&operation) else { return false };
        let answered = self.publishing.conclude(cx, &mut self.endpoint, missing, Found::by(answer));
        self.commit_answered_by(cx, answered);
        true
    }

    /// Goes on with a commit, if that was answered.
    pub(crate) fn commit_answered_by(&mut self, cx: &mut Context<'_, impl Protocol>, answer: Option<CommitAnswer>) {
        if let Some(CommitAnswer { is_done }) = answer {
            self.commit_answered(cx, is_done);
        }
    }
}

fn has_lost_acks(replies: &ChunkReplies) -> bool {
    let refusal = Answer::Reply(Reply::Refused(Refusal::NoSuchConsumer));
    matches!(replies, ChunkReplies::Applied(answers) if answers.contains(&refusal))
}

/// Whether a queue that the chunk's messages went to refuses messages when it is full.
fn may_reject(cx: &Context<'_, impl Protocol>, chunk: &PendingChunk) -> bool {
    let machine = cx.shared.client.services.metadata().read();
    let mut overflows = chunk.queues().map(|queue| queue_config(&machine, queue).overflow);
    overflows.any(|overflow| match overflow {
        Overflow::DropHead => false,
        Overflow::RejectPublish | Overflow::RejectPublishDlx => true,
    })
}

/// The messages of a chunk that a queue did not take. Slots ascend from command to command.
#[derive(Debug, Default)]
struct NotTaken {
    rejected: Vec<SlotRange>,
    missing: Vec<SlotRange>,
}

fn not_taken(replies: &ChunkReplies) -> NotTaken {
    let mut all = NotTaken::default();
    let ChunkReplies::Applied(answers) = replies else { return all };
    for answer in answers {
        if let Answer::Reply(Reply::NotTaken { rejected, missing }) = answer {
            all.rejected.extend_from_slice(rejected);
            all.missing.extend_from_slice(missing);
        }
    }
    all
}
