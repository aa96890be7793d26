//! Shovels and federation: one engine that takes messages from a source to a destination (ADR 0059).
//!
//! Runtime parameters and policies define the links, and [`store`] notes who has started them. Each node's [`Links`]
//! derives the same `plan` from that, and `run`s the links that it owns. An `end` is a session of this broker, or a
//! connection to another one.
//!
//! Architecture invariant: a message is acknowledged at its source only after its destination has confirmed it. While a
//! link runs it gives no message back, since that would use up the source's delivery limit. The exception is a
//! blocked link whose messages fill a shared connection: it returns them once.

mod config;
mod definition;
mod end;
mod environment;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod hosts;
pub mod metrics;
mod plan;
mod rewrite;
mod run;
pub mod secrets;
mod setup;
mod spec;
mod status;
pub mod store;
mod supervisor;
pub mod tables;
mod uri;
mod window;

pub use config::Config;
pub use definition::{Checked, Component};
pub use environment::{Environment, Network, Socket};
pub use hosts::Hosts;
pub use status::{Activity, EndStatus, Kind, LinkId, State, Status};
pub use supervisor::Links;
