//! Tells a node with a damaged store whether it may set that store aside: each group in which it votes must have a healthy
//! majority without it.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use proto::generated::peer::{ReplaceableReply, ReplaceableRequest};
use types::{GroupId, NodeId};

use super::{Inner, quorum::Told};

impl Inner {
    pub(super) async fn judge_replaceable(&self, request: &ReplaceableRequest) -> ReplaceableReply {
        let refused = |reason: String, is_final| ReplaceableReply { is_replaceable: false, reason, is_final };
        if request.cluster_name != self.host.config.cluster_name {
            return refused("a node that it asked belongs to another cluster".to_owned(), false);
        }
        if self.is_behind() {
            return refused("the metadata group has no leader without it".to_owned(), false);
        }
        let cluster = self.host.members.cluster();
        let named = cluster.members.values().filter(|member| member.name == request.name.as_str());
        let damaged: BTreeSet<NodeId> = named.map(|member| member.node).collect();
        if damaged.is_empty() {
            return refused("it is not a member of the cluster".to_owned(), true);
        }
        let used: BTreeSet<GroupId> = self.host.meta.read().queues().map(|queue| queue.group).collect();
        let mut groups = Vec::new();
        for (group, placement) in
            cluster.placements.iter().filter(|(_, placement)| !placement.voters.is_disjoint(&damaged))
        {
            let others: Vec<NodeId> = placement.voters.difference(&damaged).copied().collect();
            // A group of one replica that has no queues starts again on another node.
            if others.is_empty() && *group != GroupId::META && !used.contains(group) {
                continue;
            }
            if others.len() * 2 <= placement.voters.len() {
                return refused(format!("group {group} has too few other replicas for a majority"), true);
            }
            groups.push((*group, others, placement.voters.len()));
        }
        let leader_of = |group| {
            if group == GroupId::META { self.host.meta.known_leader() } else { self.host.client(group).known_leader() }
        };
        let leaders: BTreeSet<NodeId> = groups.iter().filter_map(|(group, ..)| leader_of(*group)).collect();
        let asked = leaders.into_iter().map(|leader| async move { (leader, self.ask_leader(leader).await) });
        let told: BTreeMap<NodeId, Told> = join_all(asked).await.into_iter().collect();
        let incomplete = self.disks.incomplete_replicas();
        for (group, others, voters) in groups {
            let told = leader_of(group).and_then(|leader| told.get(&leader)).unwrap_or(&Told::Nothing);
            let is_healthy = |node: NodeId| {
                let is_up = node == self.identity.node || self.host.liveness.is_up(node);
                let is_complete = incomplete.get(&node).is_none_or(|groups| !groups.contains(&group));
                is_up
                    && is_complete
                    && self.host.health.takes_part(self.identity.node, node, group)
                    && told.has(group, node)
            };
            if others.into_iter().filter(|node| is_healthy(*node)).count() * 2 <= voters {
                return refused(format!("group {group} has no healthy majority without it"), false);
            }
        }
        ReplaceableReply { is_replaceable: true, ..ReplaceableReply::default() }
    }
}
