//! The listeners of all protocols: accepts clients over TCP, with TLS, over WebSocket and behind proxies, and moves
//! bytes between each socket and its protocol.
//!
//! [`Listener`] binds addresses and accepts clients. For each client it starts a task, which drives a
//! [`ProtocolConnection`](broker_core::ProtocolConnection). Only `protocols` knows which protocols there are.
//!
//! Architecture invariant: this crate moves bytes and time, and interprets only the first few, to choose a protocol. A
//! connection is one task, which ends alone whatever happens to it.

mod amqp10;
mod clock;
mod config;
mod doorbell;
mod driver;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod input;
mod lingering_close;
mod listener;
pub mod metrics;
mod mqtt;
mod opening;
mod output;
mod protocols;
mod proxy;
mod secure;
mod socket;
mod sockets;
mod stomp;
mod stream;
mod websocket;

pub use amqp10::Amqp10Clients;
pub use config::Config;
pub use ipnet::IpNet;
pub use listener::Listener;
pub use mqtt::MqttClients;
pub use secure::SecureClients;
pub use stomp::StompClients;
pub use stream::StreamClients;
pub use websocket::WebSocketClients;
