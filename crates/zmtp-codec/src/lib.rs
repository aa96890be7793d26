//! The server's side of ZMTP 3.0 and 3.1, the protocol of ZeroMQ, with the mechanisms NULL, PLAIN and CURVE (ZeroMQ's
//! RFCs 23, 37, 24 and 26).
//!
//! Architecture invariant: no IO, clock or randomness. Decoding never copies a body or panics, and allocates only in
//! proportion to the bytes that have arrived.

mod curve;
mod error;
pub mod frame;
mod handshake;
mod server;

pub use curve::{Entropy, ServerKey};
pub use error::Error;
pub use handshake::{Credentials, Mechanisms, Peer, SocketType, Version};
pub use server::{Event, Limits, Server};
