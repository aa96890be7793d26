//! Serves AMQP clients over TCP: accepts their connections, and moves bytes between each socket and the broker.
//!
//! [`Listener`] binds an address and accepts clients. For each client it starts a task, which reads the socket, passes
//! the bytes to [`amqp_connection`], has [`broker`] act on what the client asks for, and writes the answers.
//!
//! Architecture invariant: this crate moves bytes and time. What they mean is said by [`amqp_connection`], what is done
//! about it by [`broker`]. A connection is one task, which ends alone whatever happens to it.

mod clock;
mod config;
mod driver;
mod input;
mod lingering_close;
mod listener;
pub mod metrics;
mod output;
mod proxy;
mod secure;
mod socket;
mod sockets;
mod stream;

pub use config::Config;
pub use ipnet::IpNet;
pub use listener::Listener;
pub use secure::SecureClients;
pub use stream::StreamClients;
