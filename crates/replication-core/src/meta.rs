//! The metadata group, which every node follows: vhosts, users, exchanges, queues and their bindings, the members of
//! the cluster, and where groups are placed.
//!
//! This module owns this node's copy of the metadata, its way to propose changes, and the supervisor that keeps each
//! group in line with the metadata. It must not know what queues hold.

pub(crate) mod applied_everywhere;
pub mod busy;
pub(crate) mod changes;
pub mod machine;
pub mod members;
pub(crate) mod proposals;
pub mod replay;
pub mod supervisor;
mod write_turn;
