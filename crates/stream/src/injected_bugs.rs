//! Deliberate bugs that the tests of the simulation switch on, to check that it finds them. A product build has none.

/// Declares a switch for the whole process, and the function that reads it. The calling crate has the feature `injected-bugs`.
#[macro_export]
macro_rules! bug {
    ($(#[$doc:meta])* $switch:ident, $visibility:vis fn $is_on:ident) => {
        $(#[$doc])*
        #[cfg(feature = "injected-bugs")]
        pub static $switch: std::sync::atomic::AtomicBool = std::sync::atomic::AtomicBool::new(false);

        /// Returns whether the bug is switched on.
        #[cfg(feature = "injected-bugs")]
        $visibility fn $is_on() -> bool {
            $switch.load(std::sync::atomic::Ordering::Relaxed)
        }

        /// Returns `false`: this build does not contain the bug.
        #[cfg(not(feature = "injected-bugs"))]
        $visibility const fn $is_on() -> bool {
            false
        }
    };
}

bug! {
    /// Switches on a bug: a stream appends messages whose publishing ids it has seen.
    SKIP_DEDUPLICATION, pub(crate) fn skip_deduplication
}

bug! {
    /// Switches on a bug: every member of a consumer group is told that it is active.
    TWO_ACTIVE_MEMBERS, pub(crate) fn two_active_members
}

bug! {
    /// Switches on a bug: a snapshot leaves out the first named offset of each stream.
    LOSE_OFFSET_IN_CHECKPOINT, pub(crate) fn lose_offset_in_checkpoint
}
