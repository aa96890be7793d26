//! The replica of one Raft group on this node: openraft with this project's log, state machine and network.
//!
//! This module owns the replica from the batch that the group's leader proposes to the checkpoint that covers it. It
//! must not know whether the replicated [`Machine`](crate::machine::Machine) has queues or metadata in it.

pub mod batcher;
pub mod cache_budget;
pub(crate) mod checkpoints;
pub(crate) mod copies;
pub(crate) mod entry_cache;
mod follower;
pub mod group;
pub(crate) mod group_time;
pub mod latency;
pub(crate) mod lease;
pub(crate) mod log_size;
pub mod log_store;
pub(crate) mod long_work;
pub(crate) mod network;
pub(crate) mod reconfigure;
mod rest;
pub mod retained_vote;
pub mod state_machine;
pub(crate) mod terms;
