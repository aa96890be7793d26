//! A group's record of which transactions have committed. One that it does not know is aborted.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use types::{GroupId, NodeId};

use super::{Decision, TransactionHeader, TransactionId};
use crate::{Machine, Refusal, Reply, frozen::RECENT_COMMITS_MAX};

#[derive(Clone, Debug, Default)]
pub(crate) struct Decisions {
    /// The decisions that some queue may not have carried out.
    pub(crate) open: BTreeMap<TransactionId, Arc<Decision>>,
    /// For each node, the serial up to which no further transaction may be decided.
    pub(crate) fences: BTreeMap<NodeId, u64>,
    /// The last commits that this group has shared with each group. Those of a group that is down are not displaced.
    pub(crate) recent: BTreeMap<GroupId, Arc<VecDeque<TransactionId>>>,
}

impl Decisions {
    pub(super) fn decide(&mut self, decision: &Decision) -> Reply {
        let id = decision.id;
        let is_fenced = self.fences.get(&id.node).is_some_and(|fence| id.serial <= *fence);
        if is_fenced {
            return Reply::Refused(Refusal::Aborted);
        }
        self.open.insert(id, Arc::new(decision.clone()));
        Reply::Done
    }

    pub(super) fn resolve(&mut self, id: TransactionId) -> Reply {
        if self.open.contains_key(&id) || self.recent.values().any(|recent| recent.contains(&id)) {
            return Reply::Done;
        }
        let fence = self.fences.entry(id.node).or_default();
        *fence = id.serial.max(*fence);
        Reply::Refused(Refusal::Aborted)
    }

    pub(super) fn note_commit(&mut self, header: &TransactionHeader) {
        for group in &header.groups {
            let recent = self.recent.entry(*group).or_default();
            if recent.back() == Some(&header.id) {
                continue;
            }
            let recent = Arc::make_mut(recent);
            if recent.len() >= RECENT_COMMITS_MAX {
                recent.pop_front();
            }
            recent.push_back(header.id);
        }
    }
}

impl Machine {
    /// Returns the decisions that some queue may not have carried out.
    pub fn decisions(&self) -> impl Iterator<Item = &Decision> {
        self.decisions.open.values().map(|decision| &**decision)
    }

    /// Returns the transactions that this group knows to have committed. One may come several times.
    pub fn known_commits(&self) -> impl Iterator<Item = TransactionId> + '_ {
        let recent = self.decisions.recent.values().flat_map(|recent| recent.iter());
        self.decisions.open.keys().chain(recent).copied()
    }
}
