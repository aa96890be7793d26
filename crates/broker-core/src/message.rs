//! A message on its way into queues: what its properties ask for, where it goes, and how several become one batch.
//!
//! Nothing here knows sessions, groups or connections.

pub(crate) mod batch;
pub(crate) mod guard;
pub(crate) mod labels;
pub(crate) mod options;
pub(crate) mod ranges;
pub(crate) mod route;
pub(crate) mod runs;
pub(crate) mod streamed;
pub(crate) mod way;
