//! The queue of decisions that wait for a group's task: effects in the order of the log, and what sessions report of
//! their pace.

use std::{collections::VecDeque, sync::Arc};

use parking_lot::Mutex;
use queue::{ChunkReply, DeadLetters, HeldPart, Outcome};
use tokio::sync::{Notify, oneshot};
use types::{ConsumerKey, NodeId, QueueId, SessionId};

use crate::api::Answer;

/// Number of waiting outcomes from which on no more entries are applied. There is one per log entry, so together they
/// refer to the message bodies of no more entries than that.
const WAITING_MAX: usize = 128;

/// Something that a leading machine wants to have done.
#[derive(Debug)]
pub(crate) enum Effect {
    /// This node leads in that term: all nodes are to be told.
    Lead(u64),
    /// The outcome of a log entry.
    Outcome(Outcome),
    /// That of an entry with only publishes and acks. Its replies need no message bodies, and may overtake earlier deliveries.
    Confirming(Outcome),
    /// The next outcome sends everything that the sessions of that node hold again.
    Anew(NodeId),
    /// The next outcome sends everything that a session holds in a queue again.
    Resume(SessionId, QueueId),
    /// A session has enough messages for this consumer for now.
    Pause(ConsumerKey, QueueId),
    /// A session asks for the next messages of this consumer. `None` when it holds no more.
    More(ConsumerKey, QueueId, Option<HeldPart>),
    /// Message bodies that consumers may wait for were repaired, or given up. With the dead letters in flight.
    Repaired(Vec<DeadLetters>),
    /// Loads records for a task of this node.
    Read(Vec<types::MessageRef>, oneshot::Sender<Answer>),
    /// Reports that all effects before it were carried out.
    Barrier(oneshot::Sender<()>),
}

/// Effects in the order of the log, on their way to the group's task.
#[derive(Debug, Default)]
pub(crate) struct EffectQueue {
    waiting: Mutex<Waiting>,
    wake: Notify,
    drained: Arc<Notify>,
}

#[derive(Debug, Default)]
struct Waiting {
    effects: VecDeque<Effect>,
    /// Set while the task carries out an effect.
    busy: bool,
}

/// A job, and the future of its records.
pub(crate) type PendingJob = (queue::LabelJob, oneshot::Receiver<Answer>);

impl EffectQueue {
    /// Has the records of a queue's next job loaded. The machine must be locked, so that no effect deletes them first.
    pub(crate) fn label_job(&self, machine: &queue::Machine, queue: QueueId) -> Option<PendingJob> {
        let job = machine.label_job(queue)?;
        let (sender, records) = oneshot::channel();
        self.push(Effect::Read(job.messages.iter().map(|(_, message)| *message).collect(), sender));
        Some((job, records))
    }

    pub(crate) fn push(&self, effect: Effect) {
        self.waiting.lock().effects.push_back(effect);
        self.wake.notify_one();
    }

    /// Returns `None` when more effects may come. When too many wait, returns a notification after which to ask again;
    /// only one task may wait for it.
    pub(crate) fn congested(&self) -> Option<Arc<Notify>> {
        (self.waiting.lock().effects.len() >= WAITING_MAX).then(|| Arc::clone(&self.drained))
    }

    /// Returns `None` when all effects were carried out, else a notification after which to ask again; only one task
    /// may wait for it.
    pub(crate) fn unsettled(&self) -> Option<Arc<Notify>> {
        let waiting = self.waiting.lock();
        (!waiting.effects.is_empty() || waiting.busy).then(|| Arc::clone(&self.drained))
    }

    /// Returns whether such a delivery waits.
    pub(super) fn has_delivery(&self, is_such: impl Fn(&queue::Delivery) -> bool) -> bool {
        self.waiting.lock().effects.iter().any(|effect| match effect {
            Effect::Outcome(outcome) | Effect::Confirming(outcome) => outcome.deliveries.iter().any(&is_such),
            _ => false,
        })
    }

    /// Takes the next effect. The one before it is finished.
    pub(in crate::queues) fn pop(&self) -> Option<Effect> {
        let mut waiting = self.waiting.lock();
        let effect = waiting.effects.pop_front();
        waiting.busy = effect.is_some();
        drop(waiting);
        self.drained.notify_one();
        effect
    }

    /// Passes on the replies that may overtake deliveries as they come, until the future is dropped.
    pub(super) async fn pass_confirms(&self, mut send: impl FnMut(Vec<ChunkReply>)) {
        loop {
            send(self.take_confirms());
            self.woken().await;
        }
    }

    /// Takes those replies, up to the first that may not overtake. So all replies stay in order, and behind the ends of consumers.
    fn take_confirms(&self) -> Vec<ChunkReply> {
        let mut replies = Vec::new();
        let mut may_overtake = true;
        self.waiting.lock().effects.retain_mut(|effect| match effect {
            Effect::Confirming(outcome) if may_overtake => {
                replies.append(&mut outcome.replies);
                may_overtake = outcome.cancelled.is_empty();
                *outcome != Outcome::default()
            }
            Effect::Pause(..) | Effect::More(..) | Effect::Read(..) | Effect::Barrier(_) => true,
            _ => {
                may_overtake = false;
                true
            }
        });
        self.drained.notify_one();
        replies
    }

    /// Waits until there may be effects. Cancel safe.
    pub(super) async fn woken(&self) {
        self.wake.notified().await;
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use queue::{ChunkResult, Producer};

    use super::*;

    fn outcome(seq: u64) -> Outcome {
        let reply = ChunkReply {
            producer: Producer::default(),
            seq,
            session: SessionId::default(),
            result: ChunkResult::Duplicate,
        };
        Outcome { replies: vec![reply], ..Outcome::default() }
    }

    #[test]
    fn confirms_overtake_deliveries_but_no_other_replies() {
        let queue = EffectQueue::default();
        let mut sent = Vec::new();
        queue.push(Effect::Confirming(Outcome { dead: vec![9], ..outcome(1) }));
        {
            let mut passing = std::pin::pin!(queue.pass_confirms(|replies| sent.extend(replies)));
            passing.as_mut().now_or_never();
            queue.push(Effect::Confirming(outcome(2)));
            queue.push(Effect::Outcome(outcome(3)));
            queue.push(Effect::Confirming(outcome(4)));
            passing.as_mut().now_or_never();
        }
        assert_eq!(sent.iter().map(|reply| reply.seq).collect::<Vec<_>>(), [1, 2]);
        let left = std::iter::from_fn(|| match queue.pop()? {
            Effect::Outcome(outcome) | Effect::Confirming(outcome) => Some(outcome),
            _ => None,
        });
        assert_eq!(left.collect::<Vec<_>>(), [Outcome { dead: vec![9], ..Outcome::default() }, outcome(3), outcome(4)]);
    }
}
