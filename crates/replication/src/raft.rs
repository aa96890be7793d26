//! The replica of one Raft group on this node: openraft with this project's log, state machine and network.
//!
//! This module owns the replica from the batch that the group's leader proposes to the checkpoint that covers it. It
//! must not know whether the replicated [`Machine`](crate::machine::Machine) has queues or metadata in it.

pub(crate) mod batcher;
pub(crate) mod cache_budget;
pub(crate) mod checkpoints;
pub(crate) mod entry_cache;
mod follower;
pub(crate) mod group;
pub(crate) mod group_time;
pub(crate) mod latency;
pub(crate) mod lease;
pub(crate) mod log_size;
pub(crate) mod log_store;
pub(crate) mod network;
pub(crate) mod reconfigure;
pub(crate) mod retained_vote;
pub(crate) mod state_machine;
pub(crate) mod terms;
