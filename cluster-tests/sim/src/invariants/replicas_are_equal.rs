//! I11: replicas that have applied the same entries are equal, whether from the log or from a snapshot.

use std::collections::BTreeMap;

use types::GroupId;

use crate::{invariants::Invariant, oracle::Verdict};

/// Digests by group and index, with who had them first.
#[derive(Debug, Default)]
pub(crate) struct Digests(BTreeMap<(GroupId, u64), (usize, u64)>);

impl Digests {
    pub(crate) fn retain(&mut self, is_kept: impl Fn(GroupId, u64) -> bool) {
        self.0.retain(|(group, index), _| is_kept(*group, *index));
    }

    pub(crate) fn at(&mut self, node: usize, group: GroupId, index: u64, digest: u64) -> Verdict {
        let (first, known) = *self.0.entry((group, index)).or_insert((node, digest));
        if known != digest {
            return Err(Invariant::ReplicasAreEqual.broken(format_args!(
                "group {group}: after entry {index} the machine of node {} differs from that of node {}",
                node + 1,
                first + 1
            )));
        }
        Ok(())
    }
}
