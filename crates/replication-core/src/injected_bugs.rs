//! Deliberate bugs that the tests of the simulation switch on, to check that it finds them. A product build has none.

#[cfg(feature = "injected-bugs")]
pub use queue::injected_bugs::{IMPATIENT_EXPIRY, TINY_BUDGETS};
use stream::bug;
#[cfg(feature = "injected-bugs")]
pub use stream::injected_bugs::{LOSE_OFFSET_IN_CHECKPOINT, SKIP_DEDUPLICATION, TWO_ACTIVE_MEMBERS};

bug! {
    /// Switches on a bug: a leader counts the answers of followers that have seen a later term.
    ACK_OF_OLD_TERM, pub(crate) fn ack_of_old_term
}

bug! {
    /// Switches on a bug: groups go on while a backup takes its cut.
    BACKUP_WITHOUT_PAUSE, pub(crate) fn backup_without_pause
}

bug! {
    /// Switches on a bug: a queue moves as it was just before it was frozen.
    HAND_OVER_STALE_STATE, pub fn hand_over_stale_state
}

bug! {
    /// Switches on a bug: a replica takes message bodies that it lacks for consumed ones.
    MISSING_IS_CONSUMED, pub(crate) fn missing_is_consumed
}

bug! {
    /// Switches on a bug: a leader aborts an abandoned transaction without asking for its decision.
    ABORT_WITHOUT_ASKING, pub fn abort_without_asking
}

bug! {
    /// Switches on a bug: a transaction's message is unroutable by stale metadata.
    STALE_ROUTE_IN_COMMIT, pub fn stale_route_in_commit
}

bug! {
    /// Switches on a bug: a node that is cut off confirms messages by the bindings that it knows.
    CONFIRM_WITHOUT_LEASE, pub fn confirm_without_lease
}

bug! {
    /// Switches on a bug: a message is dropped at the default delivery limit.
    DEFAULT_LIMIT_DROPS, pub fn default_limit_drops
}

bug! {
    /// Switches on a bug: a dead letter that cannot be delivered is dropped by default.
    DEFAULT_STRATEGY_DROPS, pub fn default_strategy_drops
}

bug! {
    /// Switches on a bug: a delivery counts as failed although the broker has ended its session.
    INTERRUPTION_COUNTS, pub fn interruption_counts
}

bug! {
    /// Switches on a bug: of two clocks that disagree, the earlier one alone counts.
    EARLIER_CLOCK_COUNTS, pub(crate) fn earlier_clock_counts
}

bug! {
    /// Switches on a bug: a consumer's reserve stays when its client requeues messages.
    RESERVE_OVERTAKES, pub fn reserve_overtakes
}
