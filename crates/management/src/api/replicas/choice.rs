//! Chooses the move that adds a replica of a queue on a node, or removes one.

use metadata::Replicas;
use replication::MoveTarget;
use types::GroupId;

/// An available shard group.
#[derive(Clone, Copy, Debug)]
pub(super) struct Candidate {
    pub(super) group: GroupId,
    pub(super) size: Replicas,
    pub(super) queues: usize,
    /// Set if the group has a replica on the node.
    pub(super) has_node: bool,
}

/// Chooses a group of the next size with a replica on the node. A new one will do if it spans all `nodes`.
pub(super) fn with_node(groups: &[Candidate], size: Replicas, nodes: usize) -> Option<MoveTarget> {
    let next = Replicas::new(u32::from(size) + 2)?;
    emptiest(groups, next, true).or_else(|| (nodes <= next.count()).then_some(MoveTarget::Replicas(next)))
}

/// Chooses a group of the previous size without a replica on the node. Three replicas are never reduced to one.
pub(super) fn without_node(groups: &[Candidate], size: Replicas) -> Option<MoveTarget> {
    emptiest(groups, if size > Replicas::USUAL { Replicas::at_least(u32::from(size) - 2) } else { size }, false)
}

fn emptiest(groups: &[Candidate], size: Replicas, has_node: bool) -> Option<MoveTarget> {
    let fitting = groups.iter().filter(|one| one.size == size && one.has_node == has_node);
    fitting.min_by_key(|one| one.queues).map(|one| MoveTarget::Group(one.group))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_chosen_group_has_or_lacks_the_node_and_keeps_the_queue_replicated() {
        let size = Replicas::at_least;
        let groups = [(1, 1, 0, false), (2, 3, 9, true), (3, 3, 4, true), (4, 3, 0, false), (5, 5, 0, false)]
            .map(|(id, count, queues, has_node)| Candidate { group: GroupId(id), size: size(count), queues, has_node });
        let group = |id| Some(MoveTarget::Group(GroupId(id)));
        let added = [1, 3, 5, 7].map(|count| with_node(&groups, size(count), 7));
        assert_eq!(added, [group(3), None, Some(MoveTarget::Replicas(size(7))), None]);
        assert_eq!([1, 3, 5, 7].map(|count| without_node(&groups, size(count))), [1, 4, 4, 5].map(group));
        assert_eq!(without_node(&groups[..3], size(3)), None);
    }
}
