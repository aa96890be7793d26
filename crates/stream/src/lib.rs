//! The deterministic state machine behind streams (ADR 0050). It knows which log entry holds the message of each offset,
//! the stored offsets and publishing ids, and the active member of each consumer group.
//!
//! Architecture invariant: no IO, no clock, no randomness, no message bytes. Two machines that were given the same
//! commands are equal, and so are their replies and snapshots.
//!
//! A shard group's queue machine hosts one [`Machine`]. The host keeps what queues and streams share: the time, the
//! reference counts of log entries, sessions and tombstones. [`Machine::apply`] changes the state, and
//! [`Machine::query`] and [`Stream::index()`] read it. Everything that data format 2 needs is in [`legacy`].

mod block_map;
mod command;
mod consumers;
mod entries;
mod group;
mod index;
pub mod injected_bugs;
pub mod legacy;
mod machine;
mod name;
mod query;
mod snapshot;
mod state;

pub use block_map::BlockMap;
pub use command::{Append, Batch, Command, Context, Membership, Messages, References, Refusal, Reply};
pub use entries::{ENTRIES_MAX, Entry, EntryKind, EntryPage};
pub use group::{ConsumerGroup, Role};
pub use index::{GENERATION_SIZE, Index, Retention, Run, StreamPart, StreamStart, StreamState, generation_start};
pub use legacy::NameHash;
pub use machine::Machine;
pub use name::{Key, Name, NameTooLong};
pub use query::{Answer, PAGE_MAX, Query};
pub use snapshot::RestoreError;
pub use state::{InvariantBroken, Stream};
