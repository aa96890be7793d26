//! The server side of one AMQP 1.0 connection, without IO. It has the SASL exchange, sessions with their windows, and
//! links with their credit and unsettled deliveries. Its caller, the broker, decides logins, addresses and outcomes.
//!
//! The caller repeats these steps:
//!
//! 1. It passes in what has happened: [`Connection::handle_bytes`], [`Connection::handle_timeout`] or
//!    [`Connection::handle_eof`].
//! 2. It calls [`Connection::poll_event`] until there is none, and answers each [`Event`] at once or later. A frame takes
//!    effect only when the events of the frames before it have been polled.
//! 3. It calls [`Connection::poll_transmit`], and writes the bytes to the socket.
//!
//! The broker names a link by a [`LinkId`], and a message by a sequence number of that link. Ids are never reused, and a
//! call for a link that has ended does nothing, so an answer may come at any time. One link never waits for another.
//!
//! An error ends the smallest scope that the specification allows: a link, a session or the connection. Links are not
//! resumed, so the unsettled deliveries of a detached link go back to the broker.
//!
//! Architecture invariant: no IO, clock or randomness, and no knowledge of queues. Channels, handles and delivery ids
//! never leave this crate. No input makes it panic, or hold more memory than its [`Config`] allows.

mod config;
mod connection;
mod event;
mod input;
mod numbers;
mod runs;
mod session;
mod shared;
mod state;

pub use config::Config;
pub use connection::{CloseReason, Connection, Tuning};
pub use event::{DetachCause, Detached, Event, LinkId, LinkOptions, Message, NotSent, Receipt, Settlement};
pub use state::{LinkStatus, SessionState};
