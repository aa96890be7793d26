//! The part of `replication` that a message passes: Raft groups, and the transport between nodes. Other crates use it through
//! `replication`, which adds the operations that are rare.
//!
//! Each module uses those before it and none after it (`cargo xtask tidy` checks that):
//!
//! | Module | What it contains |
//! |---|---|
//! | files directly in `src/` | what all share: the API, settings, clocks, Raft's types, the layout of log entries, message bodies |
//! | [`peers`] | the streams to the other nodes, and what is known of those nodes |
//! | [`raft`] | the replica of one group |
//! | [`meta`] | this node's copy of the metadata, which every node follows |
//! | [`queues`] | the groups that have queues in them |
//! | [`host`] | all groups of one node |

#![expect(
    missing_debug_implementations,
    reason = "replicas and links hold trait objects, and only `replication` sees them"
)]

pub mod api;
pub mod blocking;
pub mod bodies;
pub mod clock;
pub mod config;
pub mod environment;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
#[cfg(test)]
mod golden;
pub mod host;
pub mod injected_bugs;
pub mod log_codec;
pub mod machine;
pub mod meta;
pub mod metrics;
pub mod node_values;
pub mod peers;
pub mod queues;
pub mod raft;
pub mod raft_types;
pub mod rounds;
pub mod witness;
