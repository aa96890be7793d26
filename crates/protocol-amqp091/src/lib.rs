//! Serves AMQP 0-9-1 on the broker's core.
//!
//! [`amqp_connection`] has the protocol's state: handshake, channels, delivery tags and confirms. A
//! [`ConnectionHandler`] translates its events into the requests of [`broker_core`], and the results back. An
//! [`AmqpConnection`] joins the two for a listener.
//!
//! Architecture invariant: this crate only translates. It decides nothing about users, queues or messages.

mod connection;
mod handler;
mod requests;
mod results;

pub use connection::AmqpConnection;
pub use handler::ConnectionHandler;
