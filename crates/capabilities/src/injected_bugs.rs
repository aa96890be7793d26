//! A deliberate bug that a test switches on, to check that the replay of old logs finds it. A product build has none.

use std::cell::Cell;

use crate::Capability;

thread_local! {
    /// A capability that every format and level has on this thread.
    pub static FORCED: Cell<Option<Capability>> = const { Cell::new(None) };
}
