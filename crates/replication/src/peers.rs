//! The streams to the other nodes, and what this node knows of those nodes.
//!
//! This module owns the gRPC connections (one for each peer and kind of link, dialled by the side that has something to
//! ask), the messages on them, and what nodes tell of themselves: whether they live, what their clocks say, their
//! alarms and counts. It must not know what a group replicates: it carries the requests of Raft and the answers to
//! clients, and hands them on.

pub(crate) mod alarms;
pub(crate) mod announcement;
pub(crate) mod answers;
pub(crate) mod ask;
pub(crate) mod counts;
pub(crate) mod delays;
pub(crate) mod health;
pub(crate) mod history;
pub(crate) mod link;
mod links;
pub(crate) mod liveness;
pub(crate) mod outbox;
pub(crate) mod server;
pub(crate) mod snapshot;
pub(crate) mod starvation;
pub(crate) mod wire;

pub(crate) use link::{
    Down, LinkEvents, LinkKind, ask_endpoint, client as ask_client, found_at, hello, join_at, replaceable_at,
};
pub(crate) use links::{PeerAddress, Peers};
#[cfg(feature = "fuzzing")]
pub(crate) use server::append_again;
pub(crate) use server::{Node, Port, PortBox, Service, serve};
pub(crate) use snapshot::Live;

/// This node's identity, with which it opens every stream: its cluster, its id and its incarnation.
#[derive(Clone, Debug)]
pub(crate) struct Local {
    pub cluster_id: bytes::Bytes,
    pub node: types::NodeId,
    pub boot: u64,
    pub hold: crate::config::Hold,
}

/// Version of the protocol between nodes.
pub(crate) const VERSION: u32 = 1;

/// Largest message between nodes. An entry carries at most one message above the batch size, and a message is at most 32 MiB.
pub(crate) const MESSAGE_BYTES_MAX: usize = 64 * 1024 * 1024;
