//! Definitions: everything that is declared, as RabbitMQ's JSON document.
//!
//! An export is read from the metadata machine. An import reads its document one item at a time and turns each into commands, in the order in which they depend
//! on each other. An item that cannot be understood or is refused is reported, and does not stop the others.

mod batch;
mod bounds;
mod document;
mod export;
pub(crate) mod file;
mod hash;
mod idle;
mod import;
mod lenient;
pub(crate) mod link_mode;
pub(crate) mod parameters;
mod read;
pub(crate) mod run;
mod source;
pub(crate) mod turn;
mod withheld;

pub(crate) use bounds::{check_permission, check_tags, check_topic_permission};
pub use export::queue_definitions;
pub(crate) use export::{export, policy, refused_by_rabbitmq, user, vhost};
pub(crate) use hash::{USELESS as USELESS_HASH, read as read_hash};
pub(crate) use idle::policy as idle_policy;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) use import::plan;
pub(crate) use import::{Planned, QueueDefinition, Step};
pub use read::read as read_definitions;
pub(crate) use read::{text as read_text, to_utf8};
pub(crate) use run::{ImportError, Refused, import_text, preview};

/// Name of the global parameter that holds the hash of the definitions file that a node imported last when it started.
/// Exports and imports leave it out, since it describes this cluster.
pub const HASH: &str = "imported_definition_hash_value";

#[cfg(test)]
mod tests;
