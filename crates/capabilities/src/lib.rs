//! What each data format and feature level allows, so that nodes of different releases can work together (ADR 0012).
//!
//! A node serves in two formats: the previous release's and its own. Code asks a cluster, a group or a peer for a
//! [`Capability`] of the later one by name, and only [`Missing`] words the refusal. What earlier formats lack matters only to
//! the replay of old logs, so each state machine keeps those [`rules!`] private.
//!
//! Architecture invariant: no other crate compares the number of a format or level. The types have no order, and `tidy`
//! checks the rest.

mod feature;
mod format;
#[cfg(feature = "injected-bugs")]
pub mod injected_bugs;
mod level;
mod missing;
mod table;

pub use feature::Feature;
pub use format::DataFormat;
pub use level::Level;
pub use missing::Missing;
pub use table::Capability;
