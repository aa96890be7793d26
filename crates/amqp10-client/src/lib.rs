//! The client side of one AMQP 1.0 connection with one session, without IO. Shovels, the load generator, the fault
//! tests and the simulation use it.
//!
//! The caller passes what it reads to [`Client::receive`], calls [`Client::poll_event`] until there is none, and writes
//! what [`Client::transmit`] returns. After [`Event::Opened`] it attaches links to the [`Session`].
//!
//! The deliveries of each direction are numbered from 1, over all links. An [`Error`] is final, even if the server
//! has only detached one link.
//!
//! Architecture invariant: no IO, clock or randomness, and no code in common with the server but the codec.

mod client;
mod config;
mod error;
mod event;
mod link;
mod output;
mod payload;
mod scan;
mod session;

pub use amqp10_codec as codec;
pub use client::Client;
pub use config::{Config, Login};
pub use error::Error;
pub use event::{Delivery, Event};
pub use link::{LinkId, Settling};
pub use payload::{Header, Payload};
pub use session::Session;
