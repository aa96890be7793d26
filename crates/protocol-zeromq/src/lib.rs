//! Serves ZeroMQ sockets on the broker's core (`docs/reference/zeromq.md`).
//!
//! ZMTP has no addresses, so a connection has one destination, which is opened before its READY. It then either publishes
//! or consumes, depending on its socket type.
//!
//! Architecture invariant: no IO. It decides nothing about users, queues or messages.

mod config;
mod connection;
mod deliver;
mod destination;
mod end;
mod open;
mod prefixes;
mod publish;
mod wire;

pub use config::Config;
pub use connection::ZeroMqConnection;
pub use zmtp_codec::ServerKey;
