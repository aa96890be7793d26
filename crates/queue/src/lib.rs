//! The deterministic state machine behind queues: it knows which messages are in which queue, and which consumer holds
//! them.
//!
//! Architecture invariant: no IO, no clock, no randomness, no message bytes. Two machines that were given the same
//! entries are equal, and so are their outcomes.
//!
//! One Raft log entry holds a batch of [`Chunk`]s; a chunk is the [`Command`]s (enqueue, settle, attach a consumer) of
//! one AMQP channel. [`Machine::apply_entry`] applies them and adds to an [`Outcome`] the replies, the deliveries and
//! whatever else has to be done outside of the machine.
//!
//! The machine also hosts the group's streams, which are a [`stream::Machine`].

mod backlog;
mod check;
mod command;
mod commands;
mod config;
mod consumers;
mod cost;
mod format;
mod frozen;
mod garbage;
mod held;
mod index;
#[doc(hidden)]
pub mod injected_bugs;
mod keyed;
mod lanes;
mod leases;
mod legacy_stream;
mod letters;
mod live;
mod machine;
mod moves;
mod number;
mod outcome;
mod pile;
mod producers;
mod progress;
mod queue;
mod receipts;
mod references;
mod remains;
mod rows;
#[cfg(test)]
mod scaling;
mod sessions;
mod snapshot;
mod sources;
mod stats;
mod steps;
mod streams;
mod transactions;

pub use command::{
    Chunk, Command, ConsumerOptions, DeadLetterSource, DeduplicationKey, Delay, Enqueue, EnqueueOptions, EnqueueRun,
    Producer, Provenance,
};
pub use commands::restart::{Restart, first_of_generation};
pub use config::{
    DeadLetterStrategy, Deduplication, DelayedRetry, Grouping, Offline, Overflow, QueueConfig, RetryKind,
};
pub use format::{GROUP_FORMAT_LATEST, switch_command};
pub use garbage::Garbage;
pub use index::{COLUMNS_MAX, Label, LabelJob, LabelRound, Labels, Scan, Selector};
pub use keyed::{
    Claim, ClientInfo, ClientPage, DISCARDED_NOTE, Earlier, Handover, INHERITED_NOTE, KeyedCommand, NewRetained,
    NewWill, Quota, SessionUser, WillInfo,
};
pub use lanes::PEEKED_MAX;
pub use legacy_stream::Mark;
pub use machine::{At, HeldPart, Machine, OfflineMachine};
pub use moves::{Export, Move};
pub use outcome::{
    CancelReason, Cancelled, ChunkReply, ChunkResult, DeadLetter, DeadLetters, DeathReason, Delivered, Delivery,
    EndReason, Got, Outcome, ParkCause, Peeked, QueueEnded, Refusal, Reply, SlotRange,
};
pub use progress::{OwnedGroup, Progress, Unacked};
pub use queue::{ParkedPlace, Place};
pub use references::{Reference, ReferenceCounts};
pub use snapshot::RestoreError;
pub use stats::{ConsumerInfo, DeadLetterStats, NodePresence, QueueStats, STORED_OVERHEAD, STORED_PARTS, StoredParts};
pub use stream::{Retention, StreamPart, StreamStart};
pub use transactions::{
    Changes, Decision, Finish, PreparedTransaction, RollbackCause, Settlement, SettlementKind, TransactionHeader,
    TransactionId, TransactionStep,
};
