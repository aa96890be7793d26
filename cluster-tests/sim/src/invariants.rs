//! Checks what must hold, with one file for each invariant. Numbers such as I1 are those of
//! `docs/dev/details/guarantees.md`.
//!
//! The invariants of clients are called by the [book](crate::oracle) of what clients saw; those of Raft are told what
//! the replicas do.

pub(crate) mod acked_never_returns;
pub(crate) mod annotations_are_kept;
pub(crate) mod bodies_are_there;
pub(crate) mod confirmed_is_kept;
pub(crate) mod declared_is_there;
mod election_safety;
pub(crate) mod fifo;
mod leader_completeness;
pub(crate) mod log_matching;
mod monotonic;
pub(crate) mod no_phantom;
pub(crate) mod nothing_is_given_up;
pub(crate) mod one_holder;
pub(crate) mod ordered_groups;
pub(crate) mod redelivery_is_flagged;
mod replicas_are_equal;
mod state_machine_safety;

use std::{collections::BTreeMap, fmt::Display};

use clap::ValueEnum;
use replication::{EntryId, ReplicaView};
use types::GroupId;

use crate::oracle::Verdict;

/// The invariants that a violation can name, so that an injected bug can say which one must catch it. Most are the modules here.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Invariant {
    AckedNeverReturns,
    AnnotationsAreKept,
    BodiesAreThere,
    ConfirmedIsKept,
    DeclaredIsThere,
    ElectionSafety,
    Fifo,
    LeaderCompleteness,
    LogMatching,
    Monotonic,
    NoPhantom,
    NothingIsGivenUp,
    OneHolder,
    OrderedGroups,
    RedeliveryIsFlagged,
    ReplicasAreEqual,
    StateMachineSafety,
    /// The cluster works again, and every queue is drained, after the last fault.
    Recovers,
    /// A restored backup has every job.
    BackupIsWhole,
    /// A restore and a salvage have the messages that clients are told of, also while a command is half done.
    OfflineToolsAgree,
    /// A transaction of the bank is whole or absent.
    AtomicCommits,
    /// A stream has each message once.
    StreamHasNoDuplicates,
    /// A consumer group has one active member.
    OneActiveMember,
    /// A stored offset is read back.
    OffsetsAreKept,
    /// A message at QoS 2 arrives once.
    MqttExactlyOnce,
    /// No will follows a normal DISCONNECT.
    MqttNoFalseWill,
    /// A confirmed message is consumed, unless a rule that a user has set discards it.
    DiscardsAreEarned,
    /// The messages published to a queue are those consumed, held and discarded.
    CountsAddUp,
    /// A requeued message is delivered again before later ones.
    RequeuedComesFirst,
}

impl Invariant {
    /// Returns the invariant's name in violations and in the documentation.
    pub(crate) fn name(self) -> String {
        self.to_possible_value().map_or_else(String::new, |value| value.get_name().to_owned())
    }

    /// Returns the text of a violation of this invariant.
    pub(crate) fn broken(self, what: impl Display) -> String {
        format!("[{}] {what}", self.name())
    }

    /// Returns whether a violation is one of this invariant. Its text may have been given a context in front.
    pub(crate) fn is_broken_by(self, violation: &str) -> bool {
        violation.contains(&self.broken(""))
    }
}

/// Checks Raft's invariants over all nodes of a run.
#[derive(Debug, Default)]
pub(crate) struct Raft {
    applied: state_machine_safety::Applied,
    digests: replicas_are_equal::Digests,
    progress: monotonic::Progress,
}

impl Raft {
    /// Checks an entry that a node has applied. `content` is a hash of the entry, `digest` one of the state after it.
    pub(crate) fn applied(
        &mut self,
        node: usize,
        group: GroupId,
        entry: EntryId,
        content: u64,
        digest: Option<u64>,
    ) -> Verdict {
        self.progress.applied(node, group, entry)?;
        self.applied.applied(node, group, entry, content)?;
        digest.map_or(Ok(()), |digest| self.digests.at(node, group, entry.index, digest))
    }

    /// Checks a state that a node has taken over: its own checkpoint, or a leader's snapshot.
    pub(crate) fn restored(&mut self, node: usize, group: GroupId, up_to: EntryId, digest: u64) -> Verdict {
        self.progress.restored(node, group, up_to);
        self.applied.covers(node, group, up_to)?;
        self.digests.at(node, group, up_to.index, digest)
    }

    /// Checks a node that begins to lead. `first` is the first entry that it has proposed; `find` looks into its log.
    pub(crate) fn leads(
        &mut self,
        node: usize,
        group: GroupId,
        first: EntryId,
        find: impl Fn(u64) -> leader_completeness::Found,
    ) -> Verdict {
        // Others may have applied that entry, and what later leaders proposed: then it is compared with theirs, as all
        // are.
        let Some(committed) = self.applied.last(group).filter(|committed| committed.index < first.index) else {
            return Ok(());
        };
        election_safety::check(group, first, committed)?;
        leader_completeness::check(node, group, first, committed, find)
    }

    /// Checks how a replica looks now.
    pub(crate) fn seen(&mut self, node: usize, view: &ReplicaView) -> Verdict {
        self.progress.seen(node, view)
    }

    /// Notes that a node's process is over: what was in its memory may be lost.
    pub(crate) fn ended(&mut self, node: usize) {
        self.progress.ended(node);
    }

    /// Notes that a node has deleted its replica. The next one begins from nothing, but for what this one has promised.
    pub(crate) fn deleted(&mut self, node: usize, group: GroupId) {
        self.progress.deleted(node, group);
    }

    /// Notes that a node has a new disk: it is a new member, without a past.
    pub(crate) fn wiped(&mut self, node: usize) {
        self.progress.wiped(node);
    }

    /// Returns the last index of each group that any node has applied.
    pub(crate) fn ends(&self) -> BTreeMap<GroupId, u64> {
        self.applied.ends()
    }

    pub(crate) fn is_committed(&self, group: GroupId, entry: EntryId) -> bool {
        self.applied.has(group, entry)
    }

    /// Forgets the entries after these, which a disaster has destroyed.
    pub(crate) fn rewind(&mut self, ends: &BTreeMap<GroupId, u64>) {
        let is_kept = |group: GroupId, index: u64| ends.get(&group).is_some_and(|end| (1..=*end).contains(&index));
        self.applied.retain(is_kept);
        self.digests.retain(is_kept);
    }

    /// Returns the last entry of a group that any node has applied.
    pub(crate) fn last_applied(&self, group: GroupId) -> Option<EntryId> {
        self.applied.last(group)
    }
}

pub(crate) use leader_completeness::Found;
