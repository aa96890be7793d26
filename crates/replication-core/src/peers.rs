//! The streams to the other nodes, and what this node knows of those nodes.
//!
//! This module owns the gRPC connections (one for each peer and kind of link, dialled by the side that has something to
//! ask), the messages on them, and what nodes tell of themselves: whether they live, what their clocks say, their
//! alarms and counts. It must not know what a group replicates: it carries the requests of Raft and the answers to
//! clients, and hands them on.

pub mod alarms;
pub mod announcement;
pub(crate) mod answers;
pub mod ask;
pub mod counts;
pub(crate) mod delays;
pub mod health;
pub mod history;
pub(crate) mod link;
mod links;
pub mod liveness;
pub(crate) mod outbox;
pub mod pauses;
pub mod room;
pub mod server;
pub(crate) mod snapshot;
pub(crate) mod starvation;
pub mod wire;

pub(crate) use link::{Down, LinkEvents, LinkKind, ask_endpoint, client as ask_client, hello};
pub use link::{found_at, join_at, replaceable_at};
pub use links::{PeerAddress, Peers};
#[cfg(feature = "fuzzing")]
pub(crate) use server::append_again;
pub use server::{Node, Port, PortBox, Service, start_server};
pub(crate) use snapshot::Live;

/// This node's identity, with which it opens every stream: its cluster, its id and its incarnation.
#[derive(Clone, Debug, Default)]
pub struct Local {
    /// The name of its cluster.
    pub cluster_name: String,
    /// The id of its cluster.
    pub cluster_id: bytes::Bytes,
    /// Its id in that cluster.
    pub node: types::NodeId,
    /// The number of this incarnation.
    pub boot: u64,
    /// Its cluster secrets, if it uses any.
    pub secrets: Option<std::sync::Arc<crate::environment::Secrets>>,
}

/// Version of the protocol between nodes.
pub const VERSION: u32 = 1;

/// Largest message between nodes. An entry carries at most one message above the batch size, and a message is at most 32 MiB.
pub(crate) const MESSAGE_BYTES_MAX: usize = 64 * 1024 * 1024;
