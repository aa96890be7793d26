//! Tracks how long groups have been on the move, on the leader of the metadata group. A replica that never completes
//! must not keep the cluster from all other changes.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use metadata::{Cluster, Observed};
use tokio::time::Instant;
use types::{GroupId, NodeId};

/// How long a move may take. A snapshot of a hundred gigabytes over a slow link fits into this.
const MOVE_TIMEOUT: Duration = Duration::from_secs(30 * 60);
/// How long a node gets no new replicas after it did not complete one.
const AVOIDED_FOR: Duration = Duration::from_secs(30 * 60);
/// How long a move waits for a new replica's disk. The room that it seems to lack may come back with a flush.
const FULL_TIMEOUT: Duration = Duration::from_secs(20);

/// The groups that are on the move, and the nodes that did not complete a replica that they were given.
#[derive(Debug, Default)]
pub(crate) struct Moves {
    /// For each group on the move: the round of its placement, and when that was first seen.
    since: BTreeMap<GroupId, (u64, Instant)>,
    avoided: BTreeMap<NodeId, Instant>,
    /// The nodes that have no room to go on copying, and since when.
    full: BTreeMap<NodeId, Instant>,
}

impl Moves {
    /// Looks at the placements, and notes in `observed` which moves have stalled and which nodes are to be avoided.
    pub(crate) fn look(&mut self, cluster: &Cluster, observed: &mut Observed, now: Instant) {
        self.avoided.retain(|node, since| now - *since < AVOIDED_FOR && cluster.members.contains_key(node));
        let moving: BTreeMap<GroupId, u64> =
            cluster.placements.iter().filter(|(_, p)| !p.is_settled()).map(|(group, p)| (*group, p.round)).collect();
        self.since.retain(|group, (round, _)| moving.get(group) == Some(round));
        self.full = observed.full.iter().map(|node| (*node, self.full.get(node).copied().unwrap_or(now))).collect();
        for (group, round) in moving {
            let (_, since) = *self.since.entry(group).or_insert((round, now));
            let placement = &cluster.placements[&group];
            let newcomers: BTreeSet<NodeId> = placement.wanted.difference(&placement.voters).copied().collect();
            // The copy is deleted then, and the plan does not repeat it while the node lacks room.
            let is_full = |node| self.full.get(node).is_some_and(|full| now - since.max(*full) >= FULL_TIMEOUT);
            if newcomers.iter().any(is_full) {
                observed.stalled.insert(group);
            }
            if now - since < MOVE_TIMEOUT {
                continue;
            }
            observed.stalled.insert(group);
            if newcomers.iter().any(|node| !self.avoided.contains_key(node)) {
                let name = |node| {
                    cluster.members.get(node).map_or_else(|| format!("{node}"), |member| member.name.to_string())
                };
                let nodes = newcomers.iter().map(name).collect::<Vec<_>>().join(", ");
                tracing::warn!(group_id = %group, nodes, "these nodes did not finish copying the group within half an hour, they get no new replicas for the next half hour");
            }
            self.avoided.extend(newcomers.into_iter().map(|node| (node, now)));
        }
        observed.avoided = self.avoided.keys().copied().collect();
    }
}

#[cfg(test)]
mod tests {
    use metadata::Placement;

    use super::*;

    #[test]
    fn who_does_not_take_a_replica_in_half_an_hour_is_passed_over_for_half_an_hour() {
        let nodes = |nodes: &[u64]| nodes.iter().copied().map(NodeId).collect::<BTreeSet<_>>();
        let mut cluster = Cluster::default();
        let member = |node| metadata::Member {
            node,
            name: types::ShortStr::from_static("n"),
            uuid: bytes::Bytes::new(),
            address: String::new(),
            state: metadata::MemberState::Up,
            replaces: None,
        };
        cluster.members = nodes(&[1, 2, 3, 4]).into_iter().map(|node| (node, member(node))).collect();
        let moving = Placement { wanted: nodes(&[1, 2, 4]), round: 1, ..Placement::of(nodes(&[1, 2, 3])) };
        cluster.placements.insert(GroupId(1), moving);
        let mut moves = Moves::default();
        let begin = Instant::now();
        let mut look = |cluster: &Cluster, after: Duration| {
            let mut observed = Observed::default();
            moves.look(cluster, &mut observed, begin + after);
            (observed.stalled.len(), observed.avoided)
        };
        assert_eq!(look(&cluster, Duration::ZERO), (0, nodes(&[])));
        assert_eq!(look(&cluster, MOVE_TIMEOUT), (1, nodes(&[4])));
        let back = Placement { round: 2, ..Placement::of(nodes(&[1, 2, 3])) };
        cluster.placements.insert(GroupId(1), back);
        assert_eq!(look(&cluster, MOVE_TIMEOUT), (0, nodes(&[4])));
        assert_eq!(look(&cluster, MOVE_TIMEOUT + AVOIDED_FOR), (0, nodes(&[])));

        let again = Placement { wanted: nodes(&[1, 2, 4]), round: 3, ..Placement::of(nodes(&[1, 2, 3])) };
        cluster.placements.insert(GroupId(1), again);
        let mut moves = Moves::default();
        let mut is_given_up = |full: &[u64], rounds: u32| {
            let mut observed = Observed { full: nodes(full), ..Observed::default() };
            moves.look(&cluster, &mut observed, begin + FULL_TIMEOUT * rounds);
            !observed.stalled.is_empty()
        };
        let given_up = [is_given_up(&[3], 0), is_given_up(&[3, 4], 1), is_given_up(&[3, 4], 2)];
        assert_eq!(given_up, [false, false, true], "only a new replica without room ends a move sooner");
    }
}
