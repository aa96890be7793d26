//! Which groups are lost with which nodes.

use types::ShortStr;

use super::*;

/// Nodes 1 to `nodes`; each group has the voters that are given, the metadata group first.
fn cluster(nodes: u64, groups: &[&[u64]]) -> Cluster {
    let member = |node| metadata::Member {
        node: NodeId(node),
        name: ShortStr::truncated(&format!("node{node}")),
        uuid: bytes::Bytes::new(),
        address: String::new(),
        state: metadata::MemberState::Up,
        replaces: None,
    };
    let placement = |voters: &&[u64]| metadata::Placement::of(voters.iter().copied().map(NodeId).collect());
    let members = (1..=nodes).map(|node| (NodeId(node), member(node))).collect();
    let placements = (0..).map(GroupId).zip(groups.iter().map(placement)).collect();
    Cluster { members, placements, ..Cluster::default() }
}

fn without(cluster: &Cluster, away: &[u64]) -> Option<LostMajority> {
    lost(cluster, |node, _| !away.contains(&node.0))
}

#[test]
fn three_nodes_do_without_one_but_not_without_two() {
    let all: &[u64] = &[1, 2, 3];
    let cluster = cluster(3, &[all, all, all]);
    assert_eq!(without(&cluster, &[]), None);
    assert_eq!(without(&cluster, &[3]), None);
    let lost = without(&cluster, &[2, 3]).unwrap();
    assert_eq!(lost.missing, ["node2", "node3"]);
    assert!(lost.is_most());
    assert_eq!(
        lost.to_string(),
        "the majority is lost, nodes that do not answer: node2, node3; unavailable until they are back: declaring and changing queues, \
         exchanges, users and everything else; publishing to durable queues and consuming from them"
    );
}

#[test]
fn half_of_the_voters_is_no_majority() {
    let both: &[u64] = &[1, 2];
    assert!(without(&cluster(2, &[both, both]), &[2]).unwrap().is_most());
    assert_eq!(without(&cluster(1, &[&[1], &[1]]), &[]), None);
}

#[test]
fn a_few_lost_groups_are_told_and_take_no_node_out_of_service() {
    let cluster = cluster(5, &[&[1, 2, 3, 4, 5], &[1, 2, 3], &[2, 3, 4], &[3, 4, 5], &[4, 5, 1], &[5, 1, 2]]);
    let lost = without(&cluster, &[4, 5]).unwrap();
    assert_eq!((&lost.groups, lost.of), (&BTreeSet::from([GroupId(3), GroupId(4)]), 6));
    assert!(!lost.is_most());
    assert_eq!(lost.refused(), "publishing to the durable queues of groups 3, 4 and consuming from them");
    // The other side of the same cut sees less of the cluster.
    assert!(without(&cluster, &[1, 2, 3]).unwrap().is_most());
}

#[test]
fn a_voter_whose_replica_has_failed_is_missing_in_that_group_alone() {
    let all: &[u64] = &[1, 2, 3];
    let cluster = cluster(3, &[all, all]);
    let takes_part = |node: NodeId, group| node != NodeId(3) && (node, group) != (NodeId(2), GroupId(1));
    let lost = lost(&cluster, takes_part).unwrap();
    assert_eq!(
        (lost.groups, lost.missing),
        (BTreeSet::from([GroupId(1)]), vec!["node2".to_owned(), "node3".to_owned()])
    );
}

#[test]
fn a_node_is_away_when_neither_of_the_two_reaches_the_other_for_longer_than_an_election() {
    let members = Arc::new(Members::new(NodeId(1), cluster(3, &[&[1, 2, 3]])));
    let health = Health::default();
    let look = |away_after| {
        let majorities = Majorities {
            away_after,
            ..Majorities::new(NodeId(1), &Timers::default(), Arc::clone(&members), Arc::default())
        };
        majorities.look(&health, |_| false);
        majorities.lost()
    };
    assert_eq!(look(AWAY_AFTER), None, "nobody had the time to say anything");
    assert_eq!(look(Duration::ZERO).unwrap().missing, ["node2", "node3"]);
    assert!(
        Majorities::new(NodeId(1), &Timers::default(), members, Arc::default()).away_after
            > 4 * Timers::default().election_max
    );
}
