//! What each data format and feature level allows, so that nodes of different releases can work together (ADR 0012).
//!
//! Code asks a cluster, a group, a store or a peer for a [`Capability`] by name. Only the table in `table.rs` knows which
//! [`DataFormat`] or [`Level`] that takes, and only [`Missing`] words the refusal.
//!
//! Architecture invariant: no other crate compares the number of a format or level. The types have no order, and `tidy`
//! checks the rest.

mod format;
#[cfg(feature = "injected-bugs")]
pub mod injected_bugs;
mod level;
mod missing;
mod table;

pub use format::DataFormat;
pub use level::{Level, Requirement};
pub use missing::Missing;
pub use table::Capability;
