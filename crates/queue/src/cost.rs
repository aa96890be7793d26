//! What a command costs the nodes that apply it.
//!
//! The size of a message says little about that: 16 bytes to 5,000 queues change 5,000 queues on every replica. Flow
//! control and batching therefore count this cost beside the bytes of messages. Its unit is bytes, since it is about the
//! memory that the machine takes for the command, and CPU time grows in step with that.

use crate::{Command, Delay, Enqueue, EnqueueOptions, EnqueueRun, KeyedCommand, TransactionStep, number};

/// The cost of any command. Unit: bytes.
const COMMAND_COST: usize = 64;
/// The cost of a range of delivery numbers. Unit: bytes.
const RANGE_COST: usize = 16;
/// The cost of a message in one queue: its size is noted. Unit: bytes.
const MESSAGE_COST: usize = 4;
/// The cost of a message with a TTL or a delay in one queue, which may have to keep it apart from its run. Unit: bytes.
const TIMED_MESSAGE_COST: usize = 32;
/// The cost of changing one key of keyed state or of deduplication. Unit: bytes.
const KEY_COST: usize = 256;
/// The cost of a label, or of one of its values. Unit: bytes.
const LABEL_COST: usize = 96;
/// The cost of a scan of retained messages or of recent commits. Unit: bytes.
const SCAN_COST: usize = 32 * 1024;

impl Command {
    /// The cost at which a chunk or a log entry takes no more commands. Applying that much takes a few milliseconds, and
    /// some ten if every message is also delivered. Unit: bytes.
    pub const BATCH_COST_MAX: usize = 1024 * 1024;

    /// The size at which a chunk or a log entry with delayed messages takes no more. These leave in another order than they
    /// came, and each delivery from the disk reads the messages of a whole entry. Unit: bytes.
    pub const DELAYED_BATCH_BYTES: usize = 8 * 1024;

    /// Returns whether the command enqueues a message with a delay of its own.
    pub fn has_delays(&self) -> bool {
        let (Command::Enqueue(enqueue) | Command::EnqueueOnce(enqueue, _)) = self else { return false };
        enqueue.runs.iter().any(|run| run.options.delay != Delay::None)
    }

    /// Returns what the command costs, beside the records of its messages. Unit: bytes.
    pub fn cost(&self) -> usize {
        let variable = match self {
            Command::Enqueue(enqueue) | Command::EnqueueOnce(enqueue, _) => enqueue.cost(),
            Command::Transaction(step) => step.cost(),
            Command::Settle { ranges, .. }
            | Command::Return { ranges, .. }
            | Command::Decline { ranges, .. }
            | Command::Discard { ranges, .. }
            | Command::Withhold { ranges, .. }
            | Command::SettleDead { ranges, .. }
            | Command::ParkDead { ranges, .. }
            | Command::RetryDead { ranges, .. } => ranges.len() * RANGE_COST,
            Command::WithholdEntries { entries, .. }
            | Command::ReleaseWithheld { entries, .. }
            | Command::DropLost { entries, .. } => entries.len() * RANGE_COST,
            Command::Stream(stream::Command::Append(append)) => append.messages.ids.len().saturating_mul(MESSAGE_COST),
            Command::Keyed { command, .. } => match &**command {
                KeyedCommand::Update { notes, retained } => (notes.len() + retained.len()) * KEY_COST,
                KeyedCommand::Scan { .. }
                | KeyedCommand::ScanMany { .. }
                | KeyedCommand::DeleteRetained { .. }
                | KeyedCommand::List { .. } => SCAN_COST,
                KeyedCommand::Claim(_)
                | KeyedCommand::Release { .. }
                | KeyedCommand::Disconnect { .. }
                | KeyedCommand::Keep { .. } => KEY_COST,
            },
            Command::Label { labels, .. } => {
                labels.messages.iter().map(|label| LABEL_COST * label.values.len().max(1)).sum()
            }
            Command::Take { .. } => KEY_COST,
            _ => 0,
        };
        variable.saturating_add(COMMAND_COST)
    }
}

impl TransactionStep {
    fn cost(&self) -> usize {
        match self {
            Self::Commit(changes) | Self::Prepare(_, changes) => {
                let ranges: usize = changes.settlements.iter().map(|settlement| settlement.ranges.len()).sum();
                changes.enqueue.cost().saturating_add(ranges * RANGE_COST)
            }
            Self::Finish(finish) => finish.budget,
            Self::Resolve(_) => SCAN_COST,
            Self::Decide(_) | Self::Forget(_) => 0,
        }
    }
}

impl Enqueue {
    fn cost(&self) -> usize {
        self.runs.iter().map(EnqueueRun::cost).fold(0, usize::saturating_add)
    }
}

impl EnqueueRun {
    /// The cost of a run, without that of its messages. Unit: bytes.
    pub const COST: usize = 32;

    fn cost(&self) -> usize {
        number::index(self.count).saturating_mul(self.options.message_cost()).saturating_add(Self::COST)
    }
}

impl EnqueueOptions {
    /// Returns what a message with these options costs in each of its queues. Replicas take that from the budget of a commit's
    /// step, so only a new data format may change it. Unit: bytes.
    #[inline]
    pub fn message_cost(&self) -> usize {
        if self.key.is_some() {
            return KEY_COST;
        }
        if self.ttl_ms.is_none() && self.delay == Delay::None { MESSAGE_COST } else { TIMED_MESSAGE_COST }
    }
}
