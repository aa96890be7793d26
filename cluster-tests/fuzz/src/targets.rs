//! The fuzz targets: one function for each decoder. Most of them also check how much memory decoding takes.

mod amqp10;
mod archives;
mod certificates;
mod checkpoints;
mod chunks;
mod connection;
mod definitions;
mod filters;
mod frames;
mod headers;
mod link_replies;
mod logins;
mod messages;
mod metadata_commands;
mod metadata_snapshots;
mod methods;
mod mqtt_packets;
mod peer_messages;
mod raft_records;
mod requests;
mod rounds;
mod stomp_frames;
mod stream_frames;
mod tables;
mod topics;
mod websocket;
mod zmtp_frames;

pub(crate) use amqp10::encoded as amqp10_encoded;
pub use amqp10::{amqp10_connection, amqp10_frames};
pub(crate) use archives::{BACKUP, item_piece};
pub use archives::{archive_contents, archives};
pub use certificates::{certificates, revocation_lists};
pub use checkpoints::checkpoints;
pub use chunks::chunks;
pub use connection::connection;
pub(crate) use connection::handshake;
pub use definitions::definitions;
pub use filters::filters;
pub use frames::frames;
pub use headers::headers;
pub(crate) use link_replies::UNFRAMED;
pub use link_replies::{link_replies, link_transcript};
pub use logins::logins;
pub use messages::messages;
pub use metadata_commands::metadata_commands;
pub use metadata_snapshots::metadata_snapshots;
pub use methods::methods;
pub use mqtt_packets::mqtt_packets;
pub use peer_messages::peer_messages;
pub use raft_records::raft_records;
pub(crate) use requests::{TOKEN, request};
pub use requests::{http_requests, metrics_requests};
pub(crate) use rounds::NAMES as ROUND_FILES;
pub use rounds::rounds;
pub use stomp_frames::stomp_frames;
pub use stream_frames::stream_frames;
pub use tables::tables;
pub use topics::topics;
pub use websocket::{websocket_frames, websocket_handshakes};
pub use zmtp_frames::zmtp_frames;

/// A function that feeds bytes to a decoder. It returns, or panics because something is wrong.
pub type Target = fn(&[u8]);

/// All targets, by their names. Their binaries and their folders in `corpus` have the same names.
pub const ALL: [(&str, Target); 32] = [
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
    ("amqp10_frames", amqp10_frames),
    ("amqp10_connection", amqp10_connection),
    ("filters", filters),
    ("mqtt_packets", mqtt_packets),
    ("stomp_frames", stomp_frames),
    ("zmtp_frames", zmtp_frames),
    ("http_requests", http_requests),
    ("metrics_requests", metrics_requests),
    ("websocket_frames", websocket_frames),
    ("websocket_handshakes", websocket_handshakes),
    ("archives", archives),
    ("archive_contents", archive_contents),
    ("rounds", rounds),
    ("link_replies", link_replies),
    ("certificates", certificates),
    ("revocation_lists", revocation_lists),
];
