//! Moves the leadership of groups between nodes: a node that stops hands it over, and the others take over from a node
//! that is gone.

use std::{sync::Arc, time::Duration};

use futures_util::future::{OptionFuture, join, join_all};
use telemetry::task::TaskKind;
use types::{GroupId, NodeId};

use super::Host;
use crate::{machine::Machine, raft::group::Group};

impl Host {
    /// Hands every group that this node leads to another live voter. Waits for at most `limit` until they have taken
    /// over.
    pub async fn hand_over(&self, limit: Duration) {
        let groups: Vec<_> = self.shards.read().values().cloned().collect();
        let shards = join_all(groups.iter().map(|group| self.hand_over_group(group)));
        let meta = OptionFuture::from(self.meta_group.get().map(|meta| self.hand_over_group(meta)));
        if tokio::time::timeout(limit, join(shards, meta)).await.is_err() {
            tracing::warn!("no other node took over the leadership of some groups in time");
        }
    }

    /// Transfers the group's leadership, when this node has it, to another voter, and waits until it has ended.
    async fn hand_over_group<M: Machine>(&self, group: &Group<M>) {
        let mut heir = None;
        while group.raft.is_leader() && group.voters().len() > 1 {
            if heir.is_none() && group.is_leader() {
                heir = group.offer_to(self.heirs_in(group)).await;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    fn heirs_in<M: Machine>(&self, group: &Group<M>) -> Vec<NodeId> {
        group.heirs(&self.liveness, |node| self.members.may_lead(node))
    }

    /// Takes part in replacing a peer as leader, after its process has ended.
    ///
    /// In each group, the remaining voters stand for election one after the other until one leads. The first may lack
    /// entries that the second has; then nobody votes for it.
    pub(super) fn take_over(&self, gone: NodeId) {
        if let Some(meta) = self.meta_group.get() {
            self.take_over_group(meta, gone);
        }
        for group in self.shards.read().values() {
            self.take_over_group(group, gone);
        }
    }

    fn take_over_group<M: Machine>(&self, group: &Arc<Group<M>>, gone: NodeId) {
        let node = self.node;
        if group.is_offered_to(gone) {
            // openraft cannot cancel a transfer, but it can give it another target.
            let (group, mut heirs) = (Arc::clone(group), self.heirs_in(group));
            heirs.retain(|heir| *heir != gone);
            tracing::info!(group_id = %group.id, "redirecting a leadership transfer, its target's process has ended");
            telemetry::task::spawn(TaskKind::Background, "take over", async move {
                group.offer_to(heirs).await;
            });
        }
        if group.leader() != Some(gone) {
            return;
        }
        let is_fit = |n: NodeId| self.liveness.is_up(n) && self.health.could_lead(n, group.id);
        let voters = group.voters();
        let is_there = |n: NodeId| voters.contains(&n) && n != gone && (n == node || is_fit(n));
        let heirs = heirs(&self.members.nodes(), group.id, is_there, |node| self.members.may_lead(node));
        if let Some(turn) = heirs.iter().position(|heir| *heir == node) {
            let group = Arc::clone(group);
            let work = async move { group.take_over(gone, turn).await };
            telemetry::task::spawn(TaskKind::Background, "take over", work);
        }
    }
}

/// Returns the order in which nodes try to take over a group: first those that should lead groups, then the others. The
/// order begins with another node in each group.
fn heirs(
    nodes: &[NodeId],
    group: GroupId,
    is_there: impl Fn(NodeId) -> bool,
    may_lead: impl Fn(NodeId) -> bool,
) -> Vec<NodeId> {
    let start = usize::try_from(group.0).unwrap_or(0);
    let order = (0..nodes.len()).map(|i| nodes[(start + i) % nodes.len()]);
    let (first, last): (Vec<NodeId>, Vec<NodeId>) =
        order.filter(|node| is_there(*node)).partition(|node| may_lead(*node));
    [first, last].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn order(group: u32, away: &[u64], drained: &[u64]) -> Vec<u64> {
        let nodes = [1, 2, 3].map(NodeId);
        let heirs = heirs(&nodes, GroupId(group), |node| !away.contains(&node.0), |node| !drained.contains(&node.0));
        heirs.into_iter().map(|node| node.0).collect()
    }

    #[test]
    fn what_a_node_led_is_taken_over_by_others_in_turn() {
        assert_eq!(order(0, &[1], &[]), [2, 3]);
        assert_eq!(order(1, &[1], &[]), [2, 3]);
        assert_eq!(order(2, &[1], &[]), [3, 2]);
        assert_eq!(order(5, &[], &[]), [3, 1, 2]);
    }

    #[test]
    fn a_drained_node_takes_over_when_no_other_does() {
        assert_eq!(order(1, &[1], &[2]), [3, 2]);
        assert_eq!(order(1, &[1, 3], &[2]), [2]);
    }
}
