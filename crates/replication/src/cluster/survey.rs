//! Compares the replicas that the surviving nodes report: which groups cannot elect a leader, and where each restarts.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use metadata::{Cluster, GroupRestart, Placement, Zones};
use proto::generated::peer::{RecoveryReply, SurvivingReplica};
use replication_core::{peers::wire, raft_types::LogId};
use types::{GroupId, NodeId};

/// The reports of all members that are not lost.
#[derive(Debug)]
pub(crate) struct Survey {
    /// The cluster as it was before the nodes were asked.
    pub cluster: Cluster,
    pub replies: BTreeMap<NodeId, RecoveryReply>,
}

impl Survey {
    /// Returns the restarts of the groups without a majority, that of the metadata group first.
    pub(crate) fn restarts(&self, zones: &Zones) -> Vec<GroupRestart> {
        let live: BTreeSet<NodeId> = self.replies.keys().copied().collect();
        // Each choice counts towards the load that the next one sees.
        let mut planned = self.cluster.clone();
        let mut restarts = Vec::new();
        for (&group, placement) in &self.cluster.placements {
            let replicas = self.replicas(group);
            if can_elect(placement, &replicas, &live) {
                continue;
            }
            let holders: Vec<NodeId> =
                replicas.iter().filter(|(_, replica)| replica.last.is_some()).map(|(node, _)| *node).collect();
            let mut wanted = planned.voters_after_restart(group, &holders, &live, zones);
            let Some(&node) = holders.iter().chain(&wanted).chain(&live).next() else { continue };
            wanted.insert(node);
            planned.placements.insert(group, Placement::of(wanted.clone()));
            let term = replicas.iter().map(|(_, replica)| replica.term).max().unwrap_or(0);
            restarts.push(GroupRestart {
                group,
                round: placement.round,
                term,
                node,
                is_empty: holders.is_empty(),
                wanted,
            });
        }
        restarts
    }

    /// Returns a running node with replicas that has joined after the metadata of this survey.
    pub(crate) fn stranger(&self) -> Option<u64> {
        let mut peers = self.replies.values().flat_map(|reply| reply.peers_with_data.iter().copied());
        peers.find(|node| *node > self.cluster.last_node)
    }

    /// Returns a group's replicas, the best first. By Raft's order of logs, it has all that the others have committed.
    pub(crate) fn replicas(&self, group: GroupId) -> Vec<(NodeId, &SurvivingReplica)> {
        let mut replicas = Vec::new();
        for (node, reply) in &self.replies {
            replicas
                .extend(reply.replicas.iter().find(|replica| replica.group == group.0).map(|replica| (*node, replica)));
        }
        replicas.sort_by_key(|(_, replica)| (Reverse(last(replica)), replica.has_failed, replica.lacking));
        replicas
    }
}

/// Returns whether a group can elect a leader. The logs decide that, since the metadata learns of voters late.
fn can_elect(placement: &Placement, replicas: &[(NodeId, &SurvivingReplica)], live: &BTreeSet<NodeId>) -> bool {
    let is_starting = placement.is_new && 2 * placement.voters.intersection(live).count() > placement.voters.len();
    if is_starting {
        return true;
    }
    let Some((_, best)) = replicas.first().filter(|(_, best)| !best.configs.is_empty()) else { return false };
    let would_vote = |voter: &&u64| {
        replicas
            .iter()
            .any(|(node, replica)| node.0 == **voter && replica.promised.map(wire::log_id_from) <= last(best))
    };
    best.configs.iter().all(|voters| 2 * voters.nodes.iter().filter(would_vote).count() > voters.nodes.len())
}

fn last(replica: &SurvivingReplica) -> Option<LogId> {
    replica.last.map(wire::log_id_from)
}

#[cfg(test)]
mod tests {
    use metadata::{Member, MemberState};
    use proto::generated::peer::Voters;

    use super::*;
    use replication_core::log_codec::log_id;

    fn replica(term: u64, index: u64, configs: &[&[u64]]) -> SurvivingReplica {
        let configs = configs.iter().map(|nodes| Voters { nodes: nodes.to_vec() }).collect();
        let last = Some(wire::log_id(&log_id(term, 1, index)));
        SurvivingReplica { group: 1, term, last, configs, ..SurvivingReplica::default() }
    }

    /// Nodes 1 to 3 of seven survive, the first of them with these replicas of group 1.
    fn restart(replicas: &[SurvivingReplica]) -> Option<GroupRestart> {
        let member = |node| Member {
            node: NodeId(node),
            name: types::ShortStr::EMPTY,
            uuid: bytes::Bytes::new(),
            address: String::new(),
            state: MemberState::Up,
            replaces: None,
        };
        let reply = |at: usize| RecoveryReply {
            replicas: Vec::from_iter(replicas.get(at).cloned()),
            ..RecoveryReply::default()
        };
        let replies = (1..=3).map(NodeId).zip((0..).map(reply)).collect();
        let survey = Survey { cluster: Cluster::founded((1..=7).map(member), 1), replies };
        survey.restarts(&Zones::default()).into_iter().find(|restart| restart.group == GroupId(1))
    }

    #[test]
    fn a_later_term_beats_a_longer_log_and_whole_bodies_break_a_tie() {
        let of = |term, index| replica(term, index, &[&[1, 2, 4, 5, 6]]);
        let best = |replicas: [SurvivingReplica; 2]| restart(&replicas).unwrap().node.0;
        assert_eq!(best([of(2, 90), of(3, 50)]), 2);
        assert_eq!(best([of(3, 51), of(3, 50)]), 1);
        assert_eq!(best([SurvivingReplica { lacking: 1, ..of(3, 50) }, of(3, 50)]), 2);
    }

    #[test]
    fn a_group_restarts_only_if_its_own_log_leaves_it_no_majority() {
        let plain = replica(2, 9, &[&[1, 2, 4]]);
        assert_eq!(restart(&[plain.clone(), plain.clone()]), None);
        assert!(restart(std::slice::from_ref(&plain)).is_some(), "node 2 has deleted its replica");
        assert!(
            restart(&[replica(2, 10, &[&[1, 2, 4], &[1, 4, 5]]), plain.clone()]).is_some(),
            "the new voters have none"
        );
        let bound = SurvivingReplica { promised: replica(3, 20, &[]).last, ..plain.clone() };
        assert!(restart(&[plain, bound]).is_some(), "node 2 may not vote for so short a log");
    }

    #[test]
    fn a_peer_that_the_metadata_has_never_had_is_noticed() {
        let stranger = |peers_with_data| {
            let replies = [(NodeId(1), RecoveryReply { peers_with_data, ..RecoveryReply::default() })].into();
            Survey { cluster: Cluster { last_node: 5, ..Cluster::default() }, replies }.stranger()
        };
        assert_eq!([vec![2, 5], vec![2, 6]].map(stranger), [None, Some(6)]);
    }

    #[test]
    fn a_group_without_a_replica_restarts_empty_at_its_full_size() {
        let restart = restart(&[]).unwrap();
        assert_eq!((restart.is_empty, restart.wanted.len()), (true, 3));
    }
}
