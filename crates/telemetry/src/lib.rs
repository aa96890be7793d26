//! Helps to watch and to stop the parts of a node: starts supervised tasks, tells them to shut down, names the fields
//! of log lines, writes the audit log, changes the log level, remembers the last lines that matter, declares metrics, keeps frequent log lines rare,
//! and reads the resource usage of the process.
//!
//! This crate exports no metrics and installs no log subscriber: the crate `node` does both. Pure crates do not depend
//! on it.

pub mod audit;
pub mod fields;
pub mod host;
pub mod log_filter;
pub mod metrics;
pub mod procfs;
pub mod recent;
mod seldom;
pub mod shutdown;
pub mod task;

pub use seldom::Seldom;
pub use shutdown::{Cause, Shutdown};
pub use task::{BoxFuture, TaskKind, spawn, spawn_thread};
