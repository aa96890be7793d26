//! The broker's core and its protocols under the paths of earlier releases. New code uses [`broker_core`] and the
//! protocol crates directly.
//!
//! This crate's tests are those of the core together with its protocols.

mod stream_session;

pub use broker_core::*;
pub use protocol_amqp091::ConnectionHandler;
#[expect(deprecated, reason = "a released path")]
pub use stream_session::StreamSession;

/// The earlier name of [`ConnectionHandler`].
#[deprecated(note = "use `ConnectionHandler`")]
pub type ConnectionSession = ConnectionHandler;
