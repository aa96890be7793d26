//! RabbitMQ's stream protocol as bytes: the [`Request`]s of clients, the [frames](Output) of the server, and the
//! [records](record) in which a stream keeps the messages of both protocols (ADR 0055).
//!
//! Architecture invariant: no IO, clock or randomness. No input makes it panic, or reserve memory for something that is
//! only announced.

mod chunk;
mod code;
mod entry;
mod output;
pub mod record;
mod request;
#[cfg(test)]
mod tests;
mod wire;

pub use chunk::ChunkHead;
pub use code::Code;
pub use entry::{Entry, Published};
pub use output::{Advertised, Answer, Output};
pub use request::{Call, Offset, Pairs, Request, Subscribe, Topology};
pub use wire::FrameError;
