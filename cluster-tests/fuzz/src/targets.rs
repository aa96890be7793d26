//! The fuzz targets: one function for each decoder. Most of them also check how much memory decoding takes.

mod checkpoints;
mod chunks;
mod connection;
mod definitions;
mod frames;
mod headers;
mod logins;
mod messages;
mod metadata_commands;
mod metadata_snapshots;
mod methods;
mod peer_messages;
mod raft_records;
mod requests;
mod stream_frames;
mod tables;
mod topics;

pub use checkpoints::checkpoints;
pub use chunks::chunks;
pub use connection::connection;
pub(crate) use connection::handshake;
pub use definitions::definitions;
pub use frames::frames;
pub use headers::headers;
pub use logins::logins;
pub use messages::messages;
pub use metadata_commands::metadata_commands;
pub use metadata_snapshots::metadata_snapshots;
pub use methods::methods;
pub use peer_messages::peer_messages;
pub use raft_records::raft_records;
pub(crate) use requests::{TOKEN, request};
pub use requests::{http_requests, metrics_requests};
pub use stream_frames::stream_frames;
pub use tables::tables;
pub use topics::topics;

/// A function that feeds bytes to a decoder. It returns, or panics because something is wrong.
pub type Target = fn(&[u8]);

/// All targets, by their names. Their binaries and their folders in `corpus` have the same names.
pub const ALL: [(&str, Target); 18] = [
    ("frames", frames),
    ("methods", methods),
    ("tables", tables),
    ("headers", headers),
    ("connection", connection),
    ("topics", topics),
    ("definitions", definitions),
    ("metadata_commands", metadata_commands),
    ("metadata_snapshots", metadata_snapshots),
    ("chunks", chunks),
    ("checkpoints", checkpoints),
    ("peer_messages", peer_messages),
    ("raft_records", raft_records),
    ("logins", logins),
    ("stream_frames", stream_frames),
    ("messages", messages),
    ("http_requests", http_requests),
    ("metrics_requests", metrics_requests),
];
