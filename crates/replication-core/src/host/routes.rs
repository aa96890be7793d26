//! Finds the way of a submission: to a batcher of this node, to this node's memory group, or to a peer.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::RwLock;
use types::{GroupId, NodeId};

use crate::{
    peers::Peers,
    queues::local::LocalQueue,
    raft::batcher::{Batcher, Route, Submission},
};

/// The destinations of submissions from this node.
pub(super) struct Routes {
    pub(super) node: NodeId,
    pub(super) peers: Arc<Peers>,
    pub(super) batchers: RwLock<BTreeMap<GroupId, Arc<Batcher>>>,
    pub(super) local: Arc<LocalQueue>,
}

impl Route for Routes {
    fn submit(&self, to: NodeId, group: GroupId, submission: Submission) {
        if to != self.node {
            self.peers.forward(to, submission.into_wire(group));
        } else if group == GroupId::local(self.node) {
            self.local.push(submission);
        } else if let Some(batcher) = self.batchers.read().get(&group) {
            let cost = if group == GroupId::META { 0 } else { proto::chunk::cost(&submission.chunk) };
            batcher.push_with_cost(submission, cost);
        }
    }
}
