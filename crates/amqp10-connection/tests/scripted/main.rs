//! A scripted client against the connection, with the test as the broker.

#![allow(clippy::unwrap_used, reason = "tests")]

mod client;
mod closing;
mod delivering;
mod handshake;
mod links;
mod properties;
mod publishing;
mod settling;
mod timers;
