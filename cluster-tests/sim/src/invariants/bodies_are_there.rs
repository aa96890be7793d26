//! For each message that a machine refers to, the store has a body: bodies are deleted after their messages, never
//! before. A replica that is behind may lack some: it will find the end of their messages in its log, and only a leader
//! reads bodies. Bodies that the simulation has [damaged](crate::damage) may be lacking until the end of the run, but no
//! replica takes such a hole over from one that has applied the entry.

use replication::{EntryId, ReplicaView};

use crate::{invariants::Invariant, oracle::Verdict};

pub(crate) fn check(
    node: usize,
    view: &ReplicaView,
    committed: Option<EntryId>,
    is_there_or_damaged: impl Fn(u64) -> bool,
) -> Verdict {
    if view.applied != committed {
        return Ok(());
    }
    match view.live.iter().find(|index| !is_there_or_damaged(**index)) {
        Some(index) => Err(Invariant::BodiesAreThere.broken(format_args!(
            "group {}: node {} needs the bodies of entry {index}, which are gone",
            view.group,
            node + 1
        ))),
        None => Ok(()),
    }
}
