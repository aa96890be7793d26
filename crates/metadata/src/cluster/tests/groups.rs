//! Groups that are added, and groups of other sizes.

use super::*;

impl World {
    fn grow_to(&mut self, nodes: u64) {
        for node in self.cluster.last_node + 1..=nodes {
            self.admit(&format!("n{node}"), &format!("disk {node}"), None).unwrap();
            self.there(node);
        }
        self.settle();
    }

    fn add(&mut self, replicas: u32) -> GroupId {
        self.apply(self.cluster.next_group(Replicas::at_least(replicas), &self.zones, |_| true).unwrap()).unwrap();
        let group = GroupId(self.cluster.shard_count());
        self.moved(group, self.voters(group));
        group
    }
}

#[test]
fn sizes_are_rounded_up() {
    assert_eq!(
        [0, 1, 2, 3, 4, 6, 7, 8, 256].map(|count| Replicas::at_least(count).count()),
        [1, 1, 3, 3, 5, 7, 7, 7, 7]
    );
    assert_eq!((0..300).filter(|count| Replicas::new(*count).is_some()).collect::<Vec<_>>(), [1, 3, 5, 7]);
}

#[test]
fn each_node_of_a_grown_cluster_leads_and_stores_its_share() {
    for sizes in [&[3, 7][..], &[3, 9], &[3, 4, 5, 6, 7, 8], &[27]] {
        let mut world = World::of(1);
        world.observed.groups_per_node = 2;
        for nodes in sizes {
            world.grow_to(*nodes);
            let leaders = world.cluster.leaders().split_off(&GroupId(1));
            for (node, replicas) in world.replicas() {
                assert_eq!(
                    (leaders.values().filter(|leader| leader.0 == node).count(), replicas),
                    (2, 6),
                    "{node} of {nodes}"
                );
            }
        }
    }
}

#[test]
fn groups_and_the_metadata_get_their_voters_as_nodes_join() {
    let mut world = World::of(3);
    let groups = [GroupId::META, world.add(1), world.add(5), world.add(7)];
    for (nodes, voters) in [(3, [3, 1, 3, 3]), (5, [5, 1, 5, 5]), (8, [7, 1, 5, 7])] {
        world.grow_to(nodes);
        assert_eq!(groups.map(|group| world.voters(group).len()), voters);
    }
}

#[test]
fn five_replicas_survive_the_loss_of_any_of_three_zones() {
    let mut world = World::of(9);
    world.zones = (1..=9).map(|node| (NodeId(node), ShortStr::truncated(&((node - 1) / 3).to_string()))).collect();
    for _ in 0..9 {
        let group = world.add(5);
        let voters = world.voters(group);
        assert!(voters.iter().all(|node| world.zones.neighbours(*node, &voters) < 2), "{voters:?}");
    }
}

#[test]
fn a_single_replica_is_given_up_only_when_its_node_is_forgotten() {
    let mut world = World::of(4);
    let group = world.add(1);
    let node = world.voters(group).pop_first().unwrap();
    world.gone(node.0);
    world.observed.lost.insert(node);
    world.state(node.0, MemberState::Leaving, true).unwrap();
    while world.step() {}
    assert!(world.waits_for().contains("no majority"));
    world.apply(ClusterCommand::Forget(node)).unwrap();
    assert!(world.step() && world.cluster.is_gone(node) && world.cluster.placements[&group].is_new);
}
