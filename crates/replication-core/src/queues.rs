//! The groups that have queues in them: shards, which are replicated, and the queues in this node's memory, which are
//! not.
//!
//! This module owns the way of a command from a session to the group's leader and of its answer back. It also owns what
//! a leader does when its queues decide something: deliveries, dead letters, expiry. It must not know how the cluster
//! is founded and changed.

pub mod chores;
pub mod client;
pub(crate) mod deadlines;
pub(crate) mod disconnected;
pub(crate) mod effects;
pub(crate) mod local;
pub(crate) mod reconcile;
pub mod repair;
mod reply_cache;
pub(crate) mod request;
pub mod router;
pub mod settings;
pub mod shard;
pub mod spill;
mod traffic;
pub mod trim;
