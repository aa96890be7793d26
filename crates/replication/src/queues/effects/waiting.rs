//! The queue of decisions that wait for a group's task: effects in the order of the log, and what sessions report of
//! their pace.

use std::{collections::VecDeque, sync::Arc};

use parking_lot::Mutex;
use queue::{DeadLetters, HeldPart, Outcome};
use tokio::sync::{Notify, oneshot};
use types::{ConsumerKey, NodeId, QueueId, SessionId};

/// Number of waiting outcomes from which on no more entries are applied. There is one per log entry, so together they
/// refer to the message bodies of no more entries than that.
const WAITING_MAX: usize = 64;

/// Something that a leading machine wants to have done.
#[derive(Debug)]
pub(crate) enum Effect {
    /// This node leads in that term: all nodes are to be told.
    Lead(u64),
    /// The outcome of a log entry.
    Outcome(Outcome),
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
    /// Whether the task has taken effects and has not finished them.
    busy: bool,
}

impl EffectQueue {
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

    pub(in crate::queues) fn take(&self) -> VecDeque<Effect> {
        let mut waiting = self.waiting.lock();
        waiting.busy = !waiting.effects.is_empty();
        let effects = std::mem::take(&mut waiting.effects);
        drop(waiting);
        self.drained.notify_one();
        effects
    }

    /// Waits until there may be effects. Cancel safe.
    pub(super) async fn woken(&self) {
        self.wake.notified().await;
    }
}
