//! Connections, channels and consumers in the JSON form of RabbitMQ's API.
//!
//! Lists are made of each node's [`share`].

mod channel;
mod connection;
mod consumer;
mod item;
pub(crate) mod places;
mod sessions;
pub(crate) mod share;
mod stream;

pub(crate) use self::{channel::written as time_text, consumer::id as consumer_id};

/// The `protocol` of a stream connection.
pub(crate) const STREAM_PROTOCOL: &str = "stream";
