//! Clusters whose nodes stand in zones: the voters of each group are spread over them, whatever happens to the nodes, and
//! then nothing moves any more.

use super::*;

/// A sequence of numbers that looks random and is the same each time.
struct Numbers(u64);

impl Numbers {
    fn below(&mut self, end: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % end
    }
}

impl World {
    fn stands_in(&mut self, node: u64, zone: u64) {
        let zone = ShortStr::copy_from(&format!("zone {zone}")).unwrap();
        self.zones.set(NodeId(node), &zone);
    }

    /// Nodes in zones, one of each zone at least.
    fn in_zones(nodes: u64, zones: u64, numbers: &mut Numbers) -> Self {
        let mut world = World::of(nodes);
        for node in 1..=nodes {
            let zone = if node <= zones { node } else { 1 + numbers.below(zones) };
            world.stands_in(node, zone);
        }
        world
    }

    /// How many of these nodes each zone has.
    fn by_zone<'a>(&self, nodes: impl IntoIterator<Item = &'a NodeId>) -> BTreeMap<ShortStr, usize> {
        let mut counts = BTreeMap::new();
        for node in nodes {
            *counts.entry(self.zones.of(*node).unwrap().clone()).or_default() += 1;
        }
        counts
    }

    /// Checks that the voters of each group are as far apart as the live nodes allow: one seat after the other is in the
    /// zone that has the fewest of those with a free node.
    fn assert_spread(&self, told: &str) {
        let room = self.by_zone(self.cluster.members.keys().filter(|node| self.observed.live.contains(node)));
        for (group, placement) in &self.cluster.placements {
            let mut best: BTreeMap<&ShortStr, usize> = room.keys().map(|zone| (zone, 0)).collect();
            for _ in &placement.voters {
                let free = best.iter_mut().filter(|(zone, taken)| **taken < room[**zone]);
                *free.min_by_key(|(_, taken)| **taken).unwrap().1 += 1;
            }
            let mut best: Vec<usize> = best.into_values().filter(|count| *count > 0).collect();
            let mut counts: Vec<usize> = self.by_zone(&placement.voters).into_values().collect();
            best.sort_unstable();
            counts.sort_unstable();
            assert_eq!(counts, best, "{told}: group {group} at {:?} in {:?}", placement.voters, self.zones);
        }
    }

    /// Checks that no node has many more replicas than another of its zone.
    fn assert_even(&self, told: &str) {
        let mut loads: BTreeMap<&ShortStr, Vec<usize>> = BTreeMap::new();
        for node in self.cluster.members.keys() {
            loads.entry(self.zones.of(*node).unwrap()).or_default().push(self.cluster.replicas(*node));
        }
        for (zone, loads) in loads {
            let (most, fewest) = (loads.iter().max().unwrap(), loads.iter().min().unwrap());
            assert!(most - fewest <= 1, "{told}: {zone} has {loads:?}");
        }
    }

    fn settle_spread(&mut self, told: &str) {
        self.steps = 0;
        self.settle();
        self.assert_spread(told);
    }
}

#[test]
fn voters_are_in_as_many_zones_as_there_are_through_losses_joins_and_departures() {
    for (nodes, zones) in [3, 5, 6, 9].into_iter().flat_map(|nodes| (1..=4).map(move |zones| (nodes, zones))) {
        for seed in 0..20 {
            let mut numbers = Numbers(seed);
            let told = |what: &str| format!("{nodes} nodes, {zones} zones, seed {seed}, {what}");
            let mut world = World::in_zones(nodes, zones.min(nodes), &mut numbers);
            world.settle_spread(&told("founded"));
            world.assert_even(&told("founded"));

            let lost = 1 + numbers.below(nodes);
            world.gone(lost);
            world.observed.lost.insert(NodeId(lost));
            world.steps = 0;
            world.settle();
            if nodes > 5 {
                world.assert_spread(&told("one node is lost"));
            }
            world.there(lost);
            world.settle_spread(&told("it is back"));

            world.admit("new", "new disk", None).unwrap();
            world.stands_in(nodes + 1, 1 + numbers.below(zones));
            world.there(nodes + 1);
            world.settle_spread(&told("another has joined"));
            world.assert_even(&told("another has joined"));

            world.state(1 + numbers.below(nodes), MemberState::Leaving, false).unwrap();
            world.settle_spread(&told("one has left"));
            world.assert_even(&told("one has left"));
        }
    }
}

#[test]
fn every_group_keeps_its_majority_when_one_of_three_zones_fails() {
    for nodes in [3, 5, 6, 9] {
        let mut world = World::in_zones(nodes, 3, &mut Numbers(nodes));
        world.settle();
        for zone in world.by_zone(world.cluster.members.keys()).keys() {
            let here = |node: &NodeId| world.zones.of(*node) == Some(zone);
            for (group, placement) in &world.cluster.placements {
                let left = placement.voters.iter().filter(|node| !here(node)).count();
                // Three nodes of five in one zone cannot be avoided: the metadata has all five.
                let is_avoidable =
                    world.cluster.members.keys().filter(|node| here(node)).count() * 2 < world.cluster.members.len();
                assert!(2 * left > placement.voters.len() || !is_avoidable, "{nodes} nodes, {zone}, group {group}");
            }
        }
    }
}

#[test]
fn nothing_moves_before_all_nodes_have_told_their_zones_and_then_one_replica_at_a_time() {
    let mut world = World::of(6);
    // Neighbours share a zone, which is where groups are at first.
    for node in 1..=6 {
        world.settle();
        assert_eq!(world.steps, 0, "{} nodes have told their zones", node - 1);
        world.stands_in(node, node.div_ceil(2));
    }
    while let Plan::Do(Step { command: ClusterCommand::Place { group, wanted, .. }, is_balance }) = world.plan() {
        assert!(is_balance, "there is no hurry");
        assert_eq!(world.voters(group).difference(&wanted).count(), 1);
        world.step();
    }
    assert!(world.steps > 0);
    world.settle_spread("all have told");
}

#[test]
fn a_node_that_has_moved_to_another_zone_is_followed_by_replicas_once() {
    let mut world = World::in_zones(6, 3, &mut Numbers(1));
    world.settle();
    world.stands_in(1, 3);
    world.settle_spread("node 1 has moved");
    world.stands_in(1, 1);
    world.settle_spread("node 1 is back");
}

#[test]
fn the_machine_keeps_the_zones_of_members_and_tells_of_changes() {
    use crate::{Command, Event, Machine, Record, Refusal};
    let mut machine = Machine::latest();
    let mut apply = |command| machine.apply(&Command::Cluster(command), types::Timestamp(1));
    apply(ClusterCommand::Record(Cluster::founded((1..=4).map(member), SHARDS)));
    let zone = |node, zone| ClusterCommand::SetZone { node: NodeId(node), zone: ShortStr::from_static(zone) };
    let done = Reply::Done;
    assert_eq!(apply(zone(1, "a")), (done(Change::Updated), vec![Event::ClusterChanged]));
    assert_eq!(apply(zone(1, "a")), (done(Change::Unchanged), Vec::new()));
    assert_eq!(apply(zone(4, "b")).0, done(Change::Updated));
    assert_eq!(apply(zone(5, "b")).0, Reply::Refused(Refusal::Cluster(ClusterRefusal::NoSuchNode)));
    let kept = Machine::from_records(machine.records()).unwrap();
    assert_eq!((&kept, kept.digest()), (&machine, machine.digest()));
    assert_eq!(kept.zones().of(NodeId(1)), Some(&ShortStr::from_static("a")));
    machine.apply(&Command::Cluster(zone(1, "")), types::Timestamp(1));
    assert_ne!(kept.digest(), machine.digest());
    machine.cluster.placements.clear();
    machine.apply(&Command::Cluster(ClusterCommand::Remove { node: NodeId(4), heir: None }), types::Timestamp(1));
    assert!(machine.zones().is_empty() && !machine.records().any(|record| matches!(record, Record::Zones(_))));
}
