//! Deliberate bugs that the tests of the simulation switch on, to check that it finds them. A product build has none.

#[cfg(feature = "injected-bugs")]
pub use stream::injected_bugs::{LOSE_OFFSET_IN_CHECKPOINT, SKIP_DEDUPLICATION, TWO_ACTIVE_MEMBERS};

/// Switches on a bug for the whole process: a leader counts the answers of followers that have seen a later term.
#[cfg(feature = "injected-bugs")]
pub static ACK_OF_OLD_TERM: std::sync::atomic::AtomicBool = std::sync::atomic::AtomicBool::new(false);

/// Returns whether [`ACK_OF_OLD_TERM`] is switched on.
#[cfg(feature = "injected-bugs")]
pub(crate) fn ack_of_old_term() -> bool {
    ACK_OF_OLD_TERM.load(std::sync::atomic::Ordering::Relaxed)
}

/// Returns `false`: this build does not contain the bug.
#[cfg(not(feature = "injected-bugs"))]
pub(crate) const fn ack_of_old_term() -> bool {
    false
}

/// Switches on a bug for the whole process: groups go on while a backup takes its cut.
#[cfg(feature = "injected-bugs")]
pub static BACKUP_WITHOUT_PAUSE: std::sync::atomic::AtomicBool = std::sync::atomic::AtomicBool::new(false);

/// Returns whether [`BACKUP_WITHOUT_PAUSE`] is switched on.
#[cfg(feature = "injected-bugs")]
pub(crate) fn backup_without_pause() -> bool {
    BACKUP_WITHOUT_PAUSE.load(std::sync::atomic::Ordering::Relaxed)
}

/// Returns `false`: this build does not contain the bug.
#[cfg(not(feature = "injected-bugs"))]
pub(crate) const fn backup_without_pause() -> bool {
    false
}

/// Switches on a bug for the whole process: a queue moves as it was just before it was frozen.
#[cfg(feature = "injected-bugs")]
pub static HAND_OVER_STALE_STATE: std::sync::atomic::AtomicBool = std::sync::atomic::AtomicBool::new(false);

/// Returns whether [`HAND_OVER_STALE_STATE`] is switched on.
#[cfg(feature = "injected-bugs")]
pub fn hand_over_stale_state() -> bool {
    HAND_OVER_STALE_STATE.load(std::sync::atomic::Ordering::Relaxed)
}

/// Returns `false`: this build does not contain the bug.
#[cfg(not(feature = "injected-bugs"))]
pub const fn hand_over_stale_state() -> bool {
    false
}

/// Switches on a bug for the whole process: a replica takes message bodies that it lacks for consumed ones.
#[cfg(feature = "injected-bugs")]
pub static MISSING_IS_CONSUMED: std::sync::atomic::AtomicBool = std::sync::atomic::AtomicBool::new(false);

/// Returns whether [`MISSING_IS_CONSUMED`] is switched on.
#[cfg(feature = "injected-bugs")]
pub(crate) fn missing_is_consumed() -> bool {
    MISSING_IS_CONSUMED.load(std::sync::atomic::Ordering::Relaxed)
}

/// Returns `false`: this build does not contain the bug.
#[cfg(not(feature = "injected-bugs"))]
pub(crate) const fn missing_is_consumed() -> bool {
    false
}

/// Switches on a bug for the whole process: a leader aborts an abandoned transaction without asking for its decision.
#[cfg(feature = "injected-bugs")]
pub static ABORT_WITHOUT_ASKING: std::sync::atomic::AtomicBool = std::sync::atomic::AtomicBool::new(false);

/// Returns whether [`ABORT_WITHOUT_ASKING`] is switched on.
#[cfg(feature = "injected-bugs")]
pub fn abort_without_asking() -> bool {
    ABORT_WITHOUT_ASKING.load(std::sync::atomic::Ordering::Relaxed)
}

/// Returns `false`: this build does not contain the bug.
#[cfg(not(feature = "injected-bugs"))]
pub const fn abort_without_asking() -> bool {
    false
}
