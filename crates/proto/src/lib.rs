//! Encodes what nodes store and send each other, and decodes it: queue commands, metadata commands and metadata
//! snapshots.
//!
//! The layouts are the protobuf files in `/proto`, from which [`generated`] is made. [`chunk`], [`metadata`] and
//! [`stream_query`] convert between those messages and the types of the crates `queue`, `metadata` and `stream`.
//!
//! Architecture invariant: nothing but data. What is read from bytes is checked here, so that the machines only see
//! commands that have a meaning.

pub mod chunk;
mod codec;
mod error;
pub mod metadata;
pub mod requests;
mod stream_command;
pub mod stream_query;

pub use error::DecodeError;

/// The Rust types that the protobuf compiler makes of the files in `/proto`.
#[allow(
    missing_docs,
    unreachable_pub,
    unused_qualifications,
    missing_debug_implementations,
    clippy::all,
    clippy::pedantic,
    clippy::as_conversions,
    clippy::or_fun_call,
    clippy::match_wildcard_for_single_variants,
    clippy::allow_attributes_without_reason,
    reason = "generated code"
)]
pub mod generated {
    /// Messages between nodes, from `peer.proto`.
    pub mod peer {
        tonic::include_proto!("quorate.peer.v1");
    }
    /// Entries in the logs of shard groups, from `shard.proto`.
    pub mod shard {
        tonic::include_proto!("quorate.shard.v1");
    }
    /// Metadata commands and snapshots, from `metadata.proto`.
    pub mod metadata {
        tonic::include_proto!("quorate.metadata.v1");
    }
}
