//! The client side of one AMQP 0-9-1 connection, without IO. Links, the load generator, the fault
//! tests and the simulation use it.
//!
//! The caller owns both buffers. It appends what it reads to the input, calls [`Client::poll_event`] until there is no
//! event, and writes the output. After [`Event::Opened`] it [`send`]s `channel.open`, and then any other method.
//! A caller with several channels sets [`Config::channel_max`], and calls [`Client::poll_channel_event`].
//!
//! A caller that only counts messages can use a [`Handshake`] alone, and then read frames in place with [`scan`].
//!
//! Architecture invariant: no IO, clock or randomness, and no code in common with the server but the codec.

mod client;
mod config;
mod content;
mod error;
mod event;
mod handshake;
mod output;
pub mod scan;

pub use client::Client;
pub use config::{Config, Login};
pub use error::{CloseReason, Error};
pub use event::{Event, Message, Opened};
pub use handshake::Handshake;
pub use output::{CHANNEL, close, send};
