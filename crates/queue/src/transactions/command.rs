//! The commands of transactions, as they stand in the log.

use std::collections::BTreeMap;

use types::{ConsumerKey, GroupId, NodeId, QueueId, SeqRange};

use crate::Enqueue;

/// Identifies a commit that has two phases.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct TransactionId {
    /// The client's node.
    pub node: NodeId,
    /// Grows with each commit of that node, also across restarts, as the serials of its sessions do.
    pub serial: u64,
}

/// A step of a commit. Reply: `Done` unless said otherwise.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TransactionStep {
    /// Makes all changes at once, or replies `RolledBack`. It is refused with `SeveralGroups` if a move has parted its queues.
    Commit(Changes),
    /// Adds changes that cannot fail any more and are not visible yet, or replies `RolledBack`.
    Prepare(TransactionHeader, Changes),
    /// Records that the transaction commits. It is refused with `Aborted` after a `Resolve`.
    Decide(Decision),
    /// Makes or drops the prepared changes. After the reply `Unfinished` it has to be repeated.
    Finish(Finish),
    /// Asks whether the transaction has committed. Otherwise it is refused with `Aborted`, and neither this transaction nor
    /// an earlier one of its node can be decided here any more.
    Resolve(TransactionId),
    /// Drops a decision that all queues have carried out.
    Forget(TransactionId),
}

/// The publishes and settlements of a transaction in one chunk.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Changes {
    /// The messages.
    pub enqueue: Enqueue,
    /// The settlements, which may be those of other sessions.
    pub settlements: Vec<Settlement>,
    /// The queues that must get their messages, ascending. Any other is passed over if it has just been deleted.
    pub required: Vec<QueueId>,
}

/// Deliveries of one consumer that a transaction settles.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settlement {
    /// The queue.
    pub queue: QueueId,
    /// The consumer.
    pub consumer: ConsumerKey,
    /// The effect on the messages.
    pub kind: SettlementKind,
    /// The delivery numbers.
    pub ranges: Vec<SeqRange>,
}

/// The effect of a settlement, which is that of the [`Command`](crate::Command) of the same name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SettlementKind {
    /// The messages leave the queue.
    Settle,
    /// They die.
    Discard,
    /// They return to the queue.
    Return {
        /// Set if their deliveries count towards the delivery limit.
        failed: bool,
    },
    /// They return for other consumers.
    Decline {
        /// Set if their deliveries count towards the delivery limit.
        failed: bool,
    },
}

/// All that a leader needs to end a prepared transaction without its client.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TransactionHeader {
    /// The transaction.
    pub id: TransactionId,
    /// The groups of its queues. The first records the decision.
    pub groups: Vec<GroupId>,
    /// The cluster's generation when the commit began.
    pub generation: u64,
    /// The time after which it is resolved although its node is up. Unit: milliseconds.
    pub timeout_ms: u64,
}

/// The decision to commit.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Decision {
    /// The transaction.
    pub id: TransactionId,
    /// Its queues, by the group in which they were when it began.
    pub queues: BTreeMap<GroupId, Vec<QueueId>>,
}

/// See [`TransactionStep::Finish`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Finish {
    /// The transaction.
    pub id: TransactionId,
    /// Set to make the changes.
    pub is_commit: bool,
    /// The queues. Those without prepared changes are passed over.
    pub queues: Vec<QueueId>,
    /// The [cost](crate::Command::cost) after which it adds no more messages. Unit: bytes.
    pub budget: usize,
    /// Set to add the messages only. A later step settles the deliveries. From data format 5 on.
    pub keeps_locks: bool,
}

/// The reason why a queue cannot take part in a commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RollbackCause {
    /// It does not exist.
    Missing,
    /// It rejects messages beyond its limit, and has no room for all.
    Full,
    /// It has taken back a message that the transaction acknowledges.
    NotHeld,
}

impl SettlementKind {
    /// In the order of their numbers.
    const ALL: [SettlementKind; 6] = [
        SettlementKind::Settle,
        SettlementKind::Discard,
        SettlementKind::Return { failed: false },
        SettlementKind::Return { failed: true },
        SettlementKind::Decline { failed: false },
        SettlementKind::Decline { failed: true },
    ];

    /// Returns the number under which it is stored.
    pub fn number(self) -> u32 {
        match self {
            SettlementKind::Settle => 0,
            SettlementKind::Discard => 1,
            SettlementKind::Return { failed } => 2 + u32::from(failed),
            SettlementKind::Decline { failed } => 4 + u32::from(failed),
        }
    }

    /// Undoes [`SettlementKind::number`].
    pub fn from_number(number: u32) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.number() == number)
    }
}

impl Changes {
    /// Returns the queues and streams. One may come several times.
    pub fn queues(&self) -> impl Iterator<Item = QueueId> + '_ {
        let published = self.enqueue.runs.iter().map(|run| run.queue);
        published.chain(self.settlements.iter().map(|settlement| settlement.queue))
    }

    /// Divides the changes by a key of their queues.
    pub fn split_by<K: Ord>(self, key: impl Fn(QueueId) -> K) -> BTreeMap<K, Changes> {
        let mut parts = BTreeMap::<K, Changes>::new();
        for (key, enqueue) in self.enqueue.split_by(&key) {
            parts.insert(key, Changes { enqueue, settlements: Vec::new(), required: self.required.clone() });
        }
        for settlement in self.settlements {
            parts.entry(key(settlement.queue)).or_default().settlements.push(settlement);
        }
        parts
    }
}

impl TransactionStep {
    /// Returns the changes that it brings.
    pub fn changes(&self) -> Option<&Changes> {
        match self {
            Self::Commit(changes) | Self::Prepare(_, changes) => Some(changes),
            Self::Decide(_) | Self::Finish(_) | Self::Resolve(_) | Self::Forget(_) => None,
        }
    }

    /// Returns the queues that it follows when they move.
    pub fn queues(&self) -> impl Iterator<Item = QueueId> + '_ {
        let finished: &[QueueId] = if let Self::Finish(finish) = self { &finish.queues } else { &[] };
        self.changes().into_iter().flat_map(Changes::queues).chain(finished.iter().copied())
    }
}

impl From<TransactionStep> for crate::Command {
    fn from(step: TransactionStep) -> Self {
        crate::Command::Transaction(Box::new(step))
    }
}
