//! Serves STOMP 1.0, 1.1 and 1.2 on the broker's core, with RabbitMQ's destinations and headers.
//!
//! A connection is one session of the core. Each frame becomes a list of requests. The connection has at most one call in
//! flight, and reads no frames meanwhile. Publishes and acknowledgements need no call.
//!
//! Architecture invariant: a RECEIPT is sent only after its frame and all earlier ones have taken effect.

mod acks;
mod config;
mod connect;
mod connection;
mod deliver;
mod destination;
mod error;
mod headers;
mod progress;
mod queues;
mod receipts;
mod send;
mod subscribe;
mod transactions;
mod wire;
mod writer;

pub use config::Config;
pub use connection::StompConnection;
