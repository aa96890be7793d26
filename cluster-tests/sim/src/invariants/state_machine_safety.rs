//! State machine safety: no two nodes apply different entries at one index (Raft §5.4.3, figure 3).

use std::collections::BTreeMap;

use replication::EntryId;
use types::GroupId;

use crate::{invariants::Invariant, oracle::Verdict};

/// The entries that were applied, by group and index, each with a hash of its content.
#[derive(Debug, Default)]
pub(crate) struct Applied(BTreeMap<GroupId, BTreeMap<u64, (EntryId, u64)>>);

impl Applied {
    pub(crate) fn applied(&mut self, node: usize, group: GroupId, entry: EntryId, content: u64) -> Verdict {
        let known = *self.0.entry(group).or_default().entry(entry.index).or_insert((entry, content));
        if known != (entry, content) {
            return Err(Invariant::StateMachineSafety.broken(format_args!(
                "group {group}: node {} applies {entry:?}, where {:?} was applied (contents {content:x} and {:x})",
                node + 1,
                known.0,
                known.1
            )));
        }
        Ok(())
    }

    /// Checks a state that a node has taken over, which ends with this entry.
    pub(crate) fn covers(&self, node: usize, group: GroupId, entry: EntryId) -> Verdict {
        match self.0.get(&group).and_then(|entries| entries.get(&entry.index)) {
            Some((known, _)) if *known != entry => Err(Invariant::StateMachineSafety.broken(format_args!(
                "group {group}: node {} takes over a state up to {entry:?}, but {known:?} was applied",
                node + 1
            ))),
            _ => Ok(()),
        }
    }

    pub(crate) fn has(&self, group: GroupId, entry: EntryId) -> bool {
        self.0.get(&group).and_then(|entries| entries.get(&entry.index)).is_some_and(|(known, _)| *known == entry)
    }

    pub(crate) fn ends(&self) -> BTreeMap<GroupId, u64> {
        self.0.keys().filter_map(|group| Some((*group, self.last(*group)?.index))).collect()
    }

    pub(crate) fn retain(&mut self, is_kept: impl Fn(GroupId, u64) -> bool) {
        for (group, entries) in &mut self.0 {
            entries.retain(|index, _| is_kept(*group, *index));
        }
    }

    /// Returns the last entry that any node has applied.
    pub(crate) fn last(&self, group: GroupId) -> Option<EntryId> {
        let (_, (entry, _)) = self.0.get(&group)?.last_key_value()?;
        Some(*entry)
    }
}
