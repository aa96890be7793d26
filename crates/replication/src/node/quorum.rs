//! Tells whether this node may stop: which groups would be without a majority.
//!
//! Only the leader of a group knows how far its voters are. So each leader is asked once for all groups that it leads.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use prost::Message as _;
use proto::{
    generated::peer::{CaughtUpReply, CaughtUpVoters},
    requests::{Nothing, PeerRequest},
};
use replication_core::{machine::Machine, raft::group::Group};
use types::{GroupId, NodeId};

use super::{Inner, Replication};

/// How long a leader may take to say how far its voters are.
const LIMIT: Duration = Duration::from_secs(2);

/// A group that would have no majority without this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CriticalGroup {
    /// The group.
    pub group: GroupId,
    /// Whether the other voters would be a majority if all were up and had caught up. If not, the group has too few
    /// voters ever to do without this node.
    pub is_temporary: bool,
}

/// The voters that have caught up, for each group that one node leads.
type CaughtUp = BTreeMap<GroupId, BTreeSet<NodeId>>;

/// A group with a replica on this node.
#[derive(Clone, Debug)]
struct Standing {
    group: GroupId,
    /// The voters; while they are being changed, both the old and the new ones.
    voters: Vec<BTreeSet<NodeId>>,
    leader: Option<NodeId>,
}

/// What a leader says of the groups that it leads.
#[derive(Clone, Debug)]
pub(super) enum Told {
    CaughtUp(CaughtUp),
    /// The leader is of a version that does not know the question.
    Unknown,
    /// The leader does not answer.
    Nothing,
}

impl Replication {
    /// Returns the groups that would have no majority if this node stopped now: too few of their other voters are up
    /// and have caught up with the log. A cluster of a single node has none. Groups of one replica do not count.
    ///
    /// Waits for the leaders of the groups, for at most two seconds.
    pub async fn critical_groups(&self) -> Vec<CriticalGroup> {
        let inner = &self.0;
        let own = inner.identity.node;
        if inner.host.members.nodes().iter().all(|node| *node == own) {
            return Vec::new();
        }
        let standings = inner.standings();
        let leaders: BTreeSet<NodeId> = standings.iter().filter_map(|standing| standing.leader).collect();
        let asked = leaders.into_iter().map(|leader| async move { (leader, inner.ask_leader(leader).await) });
        let told: BTreeMap<NodeId, Told> = futures_util::future::join_all(asked).await.into_iter().collect();
        let is_critical = |standing: &Standing| {
            let told = standing.leader.and_then(|leader| told.get(&leader)).unwrap_or(&Told::Nothing);
            let is_up = |node| inner.host.liveness.is_up(node) && inner.host.health.could_lead(node, standing.group);
            needs(own, &standing.voters, |node| is_up(node) && told.has(standing.group, node))
        };
        let critical = standings.iter().filter(|standing| !inner.is_optional(standing.group) && is_critical(standing));
        let view = |standing: &Standing| CriticalGroup {
            group: standing.group,
            is_temporary: !needs(own, &standing.voters, |_| true),
        };
        critical.map(view).collect()
    }
}

impl Told {
    /// Returns whether a voter has caught up with its group, as far as that is known.
    pub(super) fn has(&self, group: GroupId, node: NodeId) -> bool {
        match self {
            Told::CaughtUp(groups) => groups.get(&group).is_some_and(|voters| voters.contains(&node)),
            Told::Unknown => true,
            Told::Nothing => false,
        }
    }
}

/// Returns whether a group has no majority without the node `own`. Where its voters are being changed, it needs a
/// majority of the old and of the new ones.
fn needs(own: NodeId, voters: &[BTreeSet<NodeId>], is_fit: impl Fn(NodeId) -> bool) -> bool {
    let is_voter = voters.iter().any(|voters| voters.contains(&own));
    let lacks_majority = |voters: &BTreeSet<NodeId>| {
        let fit = voters.iter().filter(|node| **node != own && is_fit(**node)).count();
        fit * 2 <= voters.len()
    };
    is_voter && voters.iter().any(lacks_majority)
}

impl Inner {
    fn standings(&self) -> Vec<Standing> {
        let meta = self.host.meta_group.get().map(|group| standing(group));
        let shards = self.host.shards.read();
        meta.into_iter().chain(shards.values().map(|group| standing(group))).collect()
    }

    pub(super) async fn ask_leader(&self, leader: NodeId) -> Told {
        if leader == self.identity.node {
            return Told::CaughtUp(self.caught_up());
        }
        let Ok(answer) = self.host.asking.request(leader, PeerRequest::CaughtUp(Nothing {}), LIMIT).await else {
            return Told::Nothing;
        };
        let Some(reply) = CaughtUpReply::decode(answer).ok().filter(|reply| reply.is_known) else {
            return Told::Unknown;
        };
        let voters = |CaughtUpVoters { group, nodes }| (GroupId(group), nodes.into_iter().map(NodeId).collect());
        Told::CaughtUp(reply.groups.into_iter().map(voters).collect())
    }

    /// Answers another node's request.
    pub(super) fn caught_up_reply(&self) -> CaughtUpReply {
        let voters = |(group, nodes): (GroupId, BTreeSet<NodeId>)| CaughtUpVoters {
            group: group.0,
            nodes: nodes.into_iter().map(|node| node.0).collect(),
        };
        CaughtUpReply { is_known: true, groups: self.caught_up().into_iter().map(voters).collect() }
    }

    /// Returns the voters that have caught up, for each group that this node leads.
    fn caught_up(&self) -> CaughtUp {
        let meta = self.host.meta_group.get().and_then(|group| self.caught_up_with(group));
        let shards: Vec<_> = self.host.shards.read().values().cloned().collect();
        meta.into_iter().chain(shards.iter().filter_map(|group| self.caught_up_with(group))).collect()
    }

    fn caught_up_with<M: Machine>(&self, group: &Group<M>) -> Option<(GroupId, BTreeSet<NodeId>)> {
        let is_there = |node: &NodeId| {
            *node == self.identity.node || (self.host.liveness.is_up(*node) && group.is_caught_up(*node))
        };
        group.is_leader().then(|| (group.id, group.voters().into_iter().filter(is_there).collect()))
    }
}

fn standing<M: Machine>(group: &Group<M>) -> Standing {
    Standing { group: group.id, voters: group.voters_by_config(), leader: group.leader() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes(ids: &[u64]) -> BTreeSet<NodeId> {
        ids.iter().copied().map(NodeId).collect()
    }

    /// Whether a group with these voters needs node 1, while only these others are up and have caught up.
    fn needs_first(voters: &[&[u64]], fit: &[u64]) -> bool {
        let voters: Vec<_> = voters.iter().map(|ids| nodes(ids)).collect();
        needs(NodeId(1), &voters, |node| fit.contains(&node.0))
    }

    #[test]
    fn a_group_needs_a_voter_without_whom_it_has_no_majority() {
        for (voters, fit, expected) in [
            // One and two voters never have a majority without one of them.
            (&[1][..], &[2, 3][..], true),
            (&[1, 2], &[2], true),
            (&[1, 2, 3], &[2, 3], false),
            (&[1, 2, 3], &[2], true),
            (&[1, 2, 3], &[], true),
            (&[1, 2, 3, 4], &[2, 3, 4], false),
            (&[1, 2, 3, 4], &[2, 3], true),
            (&[1, 2, 3, 4, 5], &[2, 3, 4, 5], false),
            (&[1, 2, 3, 4, 5], &[3, 4, 5], false),
            (&[1, 2, 3, 4, 5], &[4, 5], true),
            // It has no vote, so nobody misses it.
            (&[2, 3, 4], &[2], false),
        ] {
            assert_eq!(needs_first(&[voters], fit), expected, "{voters:?}, fit: {fit:?}");
        }
    }

    #[test]
    fn a_group_whose_voters_change_needs_both_majorities() {
        assert!(!needs_first(&[&[1, 2, 3], &[2, 3, 4]], &[2, 3]));
        assert!(needs_first(&[&[1, 2, 3], &[2, 3, 4]], &[2, 4]));
        assert!(needs_first(&[&[2, 3, 4], &[1, 4, 5]], &[2, 3, 4]));
    }

    #[test]
    fn a_voter_that_still_copies_does_not_count_unless_its_leader_cannot_tell() {
        let told = Told::CaughtUp(BTreeMap::from([(GroupId(4), nodes(&[1, 2]))]));
        assert!(told.has(GroupId(4), NodeId(2)));
        assert!(!told.has(GroupId(4), NodeId(3)) && !told.has(GroupId(5), NodeId(2)));
        assert!(Told::Unknown.has(GroupId(4), NodeId(3)) && !Told::Nothing.has(GroupId(4), NodeId(3)));
    }
}
