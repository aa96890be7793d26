//! The sender of a message: the stamp that is stored with it, the views in which consumers get it, and the signatures
//! with which they check it (ADR 0048).
//!
//! Architecture invariant: no IO, no clock and no randomness; times and the seeds of keys are arguments.

mod copied;
mod digest;
mod headers;
mod key;
mod sender;
#[cfg(test)]
mod tests;
mod tree;
mod view;

pub use copied::Copied;
pub use headers::is_reserved as is_sender_header;
pub use key::{Key, Signer};
pub use sender::{Authority, Hop, HopReason, Mechanism, Sender};
pub use view::{Seal, Stamped, View};
