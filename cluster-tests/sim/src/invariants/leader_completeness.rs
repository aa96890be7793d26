//! Leader completeness: whoever leads has all entries that were committed before (Raft §5.4.3, figure 3). What anybody
//! has applied was committed.

use replication::EntryId;
use types::GroupId;

use crate::{invariants::Invariant, oracle::Verdict};

/// What a log has at an index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Found {
    /// This entry.
    Entry(EntryId),
    /// The log begins later: a checkpoint covers it.
    Covered,
    /// Nothing.
    Nothing,
}

/// Checks a node that begins to lead. `first` is the first entry that it has proposed; `committed` is the last entry
/// before it that any node has applied; `find` looks into the node's log.
pub(crate) fn check(
    node: usize,
    group: GroupId,
    first: EntryId,
    committed: EntryId,
    find: impl Fn(u64) -> Found,
) -> Verdict {
    match find(committed.index) {
        Found::Covered => Ok(()),
        Found::Entry(found) if found == committed => Ok(()),
        found => Err(Invariant::LeaderCompleteness.broken(format_args!(
            "group {group}: node {} leads from {first:?} on without {committed:?}, which was applied (it has {found:?})",
            node + 1
        ))),
    }
}
