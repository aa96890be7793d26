//! The cluster as a whole: how nodes found it or join it, how members and replicas change, and what can be saved when a
//! majority is lost.
//!
//! This module makes the decisions; the groups carry them out. It must not know how a node is started.

pub(crate) mod added;
pub(crate) mod chores;
pub(crate) mod founding;
pub(crate) mod majority;
pub(crate) mod moves;
pub(crate) mod rebuild;
pub(crate) mod recover;
pub mod restore;
pub mod salvage;
pub(crate) mod survey;
