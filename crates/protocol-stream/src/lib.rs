//! Serves RabbitMQ's stream protocol on the broker's core (ADR 0051).
//!
//! [`stream_codec`] has the frames. A [`Session`] has the handshake and the timers, and translates requests into those
//! of [`broker_core::streams`], and the results back. A [`StreamConnection`] joins it with its client for a listener.
//!
//! Architecture invariant: this crate only translates. It decides nothing about users, streams or messages.

mod config;
mod connection;
mod ending;
mod handshake;
pub mod metrics;
mod output;
mod requests;
mod results;
mod session;

pub use config::Config;
pub use connection::StreamConnection;
pub use session::{PROTOCOL, Session};
