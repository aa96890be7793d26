//! The server side of one AMQP 0-9-1 connection, without IO: the caller passes in received bytes and the time, and
//! takes out events for the broker and bytes to send.
//!
//! The caller is the task that has the client's socket, together with the broker. It repeats these steps:
//!
//! 1. It passes in what has happened: [`Connection::handle_bytes`], [`Connection::handle_timeout`] or
//!    [`Connection::handle_eof`].
//! 2. It calls [`Connection::poll_event`] until there is no event. The broker acts on each event before the next is
//!    polled, and answers at once or later with [`Connection::send`], [`Connection::deliver`], [`Connection::confirm`]
//!    and their like.
//! 3. It calls [`Connection::poll_transmit`] and writes the bytes to the socket in the order in which it gets them.
//!
//! The broker may answer at any time between these steps; step 3 follows then.
//!
//! Frames that arrive together still take effect one after the other. What a frame brings about (an answer, an error of
//! its channel) happens when its turn comes in step 2, after the broker has acted on the frames before it.
//!
//! Architecture invariant: no IO, no clock, no randomness, no knowledge of queues and exchanges; delivery tags never
//! leave this crate; bytes from the socket never panic it and never make it hold more memory than its limits allow.

mod body;
mod channel;
mod config;
mod confirms;
mod connection;
mod delivery;
mod event;
mod events;
mod fault;
mod held;
mod octets;
mod phase;
mod text;

pub use body::Body;
pub use config::{Config, server_capabilities};
pub use connection::{ChannelStats, CloseReason, Connection, Tuning};
pub use delivery::{Delivery, Origin};
pub use event::{Event, Publish, Settled, SettledList, Verb};
