//! A deliberate bug that a test switches on, to check that the replay of old logs finds it. A product build has none.

use std::cell::Cell;

thread_local! {
    /// The name of a feature that every format has on this thread.
    pub static FORCED: Cell<Option<&'static str>> = const { Cell::new(None) };
}
