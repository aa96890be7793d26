//! The broker's core and its protocols under the paths of earlier releases. New code uses [`broker_core`] and the
//! protocol crates directly.
//!
//! This crate's tests are those of the core together with its protocols.

mod stream_session;

pub use broker_core::*;
pub use protocol_amqp091::ConnectionHandler;
#[doc(no_inline)]
pub use protocol_amqp091::ConnectionHandler as ConnectionSession;
pub use stream_session::StreamSession;
