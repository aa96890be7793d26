//! Stores everything that a node keeps on disk, in one RocksDB: the logs of its Raft groups, message bodies, votes,
//! checkpoints of the groups' machines, and the node's own identity.
//!
//! Raft groups use the store through [`LogStore`] only. [`RocksStore`] is the store of a running node, with one thread
//! that writes and one that syncs. [`sim::SimStore`] behaves the same in memory, for tests, and crashes on demand.
//!
//! Architecture invariant: no other crate names RocksDB, and log entries and checkpoints are opaque bytes here.
//! Operations become durable in the order in which they were queued, so that a crash loses only the newest; each is
//! reported done only after its fsync. Only a large checkpoint, and what relies on it, may come later.

mod api;
mod change;
#[cfg_attr(not(feature = "rocks"), expect(dead_code, reason = "a part is for the store of a running node alone"))]
mod done;
mod error;
#[cfg_attr(not(feature = "rocks"), expect(dead_code, reason = "a part is for the store of a running node alone"))]
mod keys;
#[cfg_attr(not(feature = "rocks"), expect(dead_code, reason = "a part is for the store of a running node alone"))]
mod op;
pub mod packed;
pub mod sim;

// The store of a running node. A simulation is built without it, and so without RocksDB.
#[cfg(feature = "rocks")]
pub mod damage;
#[cfg(feature = "rocks")]
mod handoff;
#[cfg(feature = "rocks")]
mod index_runs;
#[cfg(feature = "rocks")]
pub mod metrics;
#[cfg(feature = "rocks")]
mod options;
#[cfg(feature = "rocks")]
mod rocks;
mod rules;
#[cfg(feature = "rocks")]
mod seal_keys;
#[cfg(feature = "rocks")]
mod syncer;
#[cfg(feature = "rocks")]
mod watch;
#[cfg(feature = "rocks")]
mod writer;

pub use api::{
    BlobView, Checkpoint, Completion, GroupState, InstalledSnapshot, LogRecord, LogStore, ReadableHeads, Verified,
};
pub use change::Change;
pub use error::{DiskError, Error, may_pass};
#[cfg(feature = "rocks")]
pub use options::{Fault, OnFatal, Options};
#[cfg(feature = "rocks")]
pub use rocks::{RocksStore, Space, StorageStatistics};
#[cfg(feature = "rocks")]
pub use seal_keys::SealKeys;
