//! Serves MQTT 3.1, 3.1.1 and 5 on the broker's core (ADR 0062).
//!
//! A connection is one session of the core. It has at most one call in flight, and meanwhile neither reads packets nor sends
//! messages. Publishes and acknowledgements at QoS 0 and 1 need no call.
//!
//! Architecture invariant: a packet that depends on the state of a persistent session is sent only after that state is committed.

mod batch;
mod config;
mod connect;
mod connection;
mod deliver;
mod departures;
mod errors;
mod inflight;
mod job;
mod notes;
mod progress;
mod publish;
mod queues;
mod resume;
mod rights;
mod subscribe;
mod subscriptions;
mod update;
mod wire;

pub use config::Config;
pub use connection::MqttConnection;
pub use departures::Departures;
