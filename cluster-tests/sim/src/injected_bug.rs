//! The deliberate bugs. Each must be caught by its own invariant, with its seed in [`named_seeds`](crate::named_seeds).

use std::sync::atomic::Ordering;

use clap::ValueEnum;
use replication::injected_bugs;

use crate::invariants::Invariant;

/// Marks the line with which a run reports that the invariant of its bug is broken.
pub(crate) const CAUGHT: &str = "CAUGHT";

/// A bug that is put into the nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum InjectedBug {
    /// Syncs are reported that did not happen: a crash loses what was acknowledged.
    SkipFsync,
    /// Votes are acknowledged and never written.
    VoteNotPersisted,
    /// Publishes are confirmed as soon as they are submitted.
    ConfirmBeforeCommit,
    /// Deliveries never carry `redelivered`.
    RedeliveredDropped,
    /// A leader counts the answers of followers that have seen a later term.
    AckOfOldTerm,
    /// With each dead entry's bodies the next entry's go, too.
    GcAheadOfAck,
    /// A batch of messages for many queues does not reach the last of them.
    FanoutTargetDropped,
    /// A stream appends messages whose publishing ids it has seen.
    SkipDeduplication,
    /// Every member of a consumer group is told that it is active.
    TwoActiveMembers,
    /// A checkpoint leaves out each stream's first stored offset.
    LoseOffsetInCheckpoint,
    /// Groups go on while a backup takes its cut.
    BackupWithoutPause,
    /// A queue moves as it was just before it was frozen.
    HandOverStaleState,
    /// A replica takes message bodies that it lacks for consumed ones.
    MissingIsConsumed,
    /// A leader rolls back a prepared transaction whose node is gone, without asking for the decision.
    AbortWithoutAsking,
    /// The packet ids of unfinished exchanges at QoS 2 are not stored.
    PacketIdsNotStored,
    /// A connection that is taken over does not get the bytes that wait in its socket.
    SocketNotDrained,
    /// The leader labels the last of several messages without its group.
    GroupLabelDropped,
    /// A transaction's message is unroutable by stale metadata.
    StaleRouteInCommit,
    /// A delivery counts as failed although the broker has ended its session.
    InterruptionCounts,
    /// A queue expires during an outage, and with the dead letters that it owes.
    ImpatientExpiry,
    /// Of two clocks that disagree, the earlier one alone counts.
    EarlierClockCounts,
    /// A consumer's reserve stays when its client requeues messages.
    ReserveOvertakes,
    /// A message is dropped at the default delivery limit.
    DefaultLimitDrops,
    /// A dead letter that cannot be delivered is dropped by default.
    DefaultStrategyDrops,
    /// A node that is cut off confirms messages by the bindings that it knows.
    ConfirmWithoutLease,
}

impl InjectedBug {
    /// Switches the bug on for the whole process, if it lies in the product's own code.
    pub(crate) fn switch_on(self) {
        let switch = match self {
            InjectedBug::AckOfOldTerm => &injected_bugs::ACK_OF_OLD_TERM,
            InjectedBug::SkipDeduplication => &injected_bugs::SKIP_DEDUPLICATION,
            InjectedBug::TwoActiveMembers => &injected_bugs::TWO_ACTIVE_MEMBERS,
            InjectedBug::LoseOffsetInCheckpoint => &injected_bugs::LOSE_OFFSET_IN_CHECKPOINT,
            InjectedBug::BackupWithoutPause => &injected_bugs::BACKUP_WITHOUT_PAUSE,
            InjectedBug::HandOverStaleState => &injected_bugs::HAND_OVER_STALE_STATE,
            InjectedBug::MissingIsConsumed => &injected_bugs::MISSING_IS_CONSUMED,
            InjectedBug::AbortWithoutAsking => &injected_bugs::ABORT_WITHOUT_ASKING,
            InjectedBug::StaleRouteInCommit => &injected_bugs::STALE_ROUTE_IN_COMMIT,
            InjectedBug::InterruptionCounts => &injected_bugs::INTERRUPTION_COUNTS,
            InjectedBug::ImpatientExpiry => &injected_bugs::IMPATIENT_EXPIRY,
            InjectedBug::EarlierClockCounts => &injected_bugs::EARLIER_CLOCK_COUNTS,
            InjectedBug::ReserveOvertakes => &injected_bugs::RESERVE_OVERTAKES,
            InjectedBug::DefaultLimitDrops => &injected_bugs::DEFAULT_LIMIT_DROPS,
            InjectedBug::DefaultStrategyDrops => &injected_bugs::DEFAULT_STRATEGY_DROPS,
            InjectedBug::ConfirmWithoutLease => &injected_bugs::CONFIRM_WITHOUT_LEASE,
            _ => return,
        };
        switch.store(true, Ordering::Relaxed);
    }

    /// Returns the invariant that must catch the bug. Another violation may be a side effect, or a fault of the simulation.
    pub(crate) fn invariant(self) -> Invariant {
        match self {
            InjectedBug::SkipFsync => Invariant::StateMachineSafety,
            InjectedBug::VoteNotPersisted => Invariant::Monotonic,
            InjectedBug::ConfirmBeforeCommit | InjectedBug::FanoutTargetDropped => Invariant::ConfirmedIsKept,
            InjectedBug::RedeliveredDropped => Invariant::RedeliveryIsFlagged,
            InjectedBug::AckOfOldTerm => Invariant::StateMachineSafety,
            InjectedBug::GcAheadOfAck | InjectedBug::MissingIsConsumed => Invariant::BodiesAreThere,
            InjectedBug::SkipDeduplication => Invariant::StreamHasNoDuplicates,
            InjectedBug::TwoActiveMembers => Invariant::OneActiveMember,
            InjectedBug::LoseOffsetInCheckpoint => Invariant::OffsetsAreKept,
            InjectedBug::BackupWithoutPause => Invariant::BackupIsWhole,
            InjectedBug::HandOverStaleState => Invariant::ConfirmedIsKept,
            InjectedBug::AbortWithoutAsking => Invariant::AtomicCommits,
            InjectedBug::PacketIdsNotStored => Invariant::MqttExactlyOnce,
            InjectedBug::SocketNotDrained => Invariant::MqttNoFalseWill,
            InjectedBug::GroupLabelDropped => Invariant::OrderedGroups,
            InjectedBug::StaleRouteInCommit
            | InjectedBug::InterruptionCounts
            | InjectedBug::ImpatientExpiry
            | InjectedBug::DefaultLimitDrops
            | InjectedBug::DefaultStrategyDrops
            | InjectedBug::ConfirmWithoutLease
            | InjectedBug::EarlierClockCounts => Invariant::DiscardsAreEarned,
            InjectedBug::ReserveOvertakes => Invariant::RequeuedComesFirst,
        }
    }

    /// Returns the bug's name on the command line.
    pub(crate) fn name(self) -> String {
        self.to_possible_value().map_or_else(String::new, |value| value.get_name().to_owned())
    }
}
