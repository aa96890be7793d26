//! Deliberate bugs that the tests of the simulation switch on, to check that it finds them. A product build has none.

#[cfg(feature = "injected-bugs")]
use std::sync::atomic::{AtomicBool, Ordering};

/// Declares a switch for the whole process, and the function that reads it.
macro_rules! bug {
    ($(#[$doc:meta])* $switch:ident, $is_on:ident) => {
        $(#[$doc])*
        #[cfg(feature = "injected-bugs")]
        pub static $switch: AtomicBool = AtomicBool::new(false);

        #[cfg(feature = "injected-bugs")]
        pub(crate) fn $is_on() -> bool {
            $switch.load(Ordering::Relaxed)
        }

        #[cfg(not(feature = "injected-bugs"))]
        pub(crate) const fn $is_on() -> bool {
            false
        }
    };
}

bug! {
    /// Switches on a bug: a stream appends messages whose publishing ids it has seen.
    SKIP_DEDUPLICATION, skip_deduplication
}

bug! {
    /// Switches on a bug: every member of a consumer group is told that it is active.
    TWO_ACTIVE_MEMBERS, two_active_members
}

bug! {
    /// Switches on a bug: a snapshot leaves out the first named offset of each stream.
    LOSE_OFFSET_IN_CHECKPOINT, lose_offset_in_checkpoint
}
