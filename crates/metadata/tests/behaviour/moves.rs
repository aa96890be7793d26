//! Replica counts of queues, and the decisions about their moves.

use metadata::{
    Cluster, ClusterCommand, ClusterRefusal, Command, DeclareQueue, GroupRestart, Machine, Member, MemberState,
    MoveCommand as Step, Recovery, Refusal, Replicas, Reply,
};
use types::{FieldValue, GroupId, NodeId, QueueId};

use crate::world::{NODE, World, queue, s, table};

fn world(nodes: u64) -> World {
    let member = |node| Member {
        node: NodeId(node),
        name: s("n"),
        uuid: node.to_string().into(),
        address: String::new(),
        state: MemberState::Up,
        replaces: None,
    };
    let mut world = World::new();
    world.apply(Command::Cluster(ClusterCommand::Record(Cluster::founded((1..=nodes).map(member), 3))));
    world
}

fn accepted<const N: usize>(world: &mut World, steps: [Step; N]) -> [bool; N] {
    steps.map(|step| {
        let reply = world.apply(Command::Cluster(ClusterCommand::Move(step)));
        assert_eq!(Machine::from_records(world.machine.records()).as_ref(), Ok(&world.machine));
        matches!(reply, Reply::Done(_))
    })
}

fn group_of(world: &World, queue: QueueId) -> u32 {
    world.machine.queue_by_id(queue).expect("it was declared").group.0
}

#[test]
fn an_attempt_commits_or_aborts_but_never_both() {
    let (mut world, to) = (world(3), GroupId(1));
    let (other, queue) = (world.declare(queue("other")), world.declare(queue("q")));
    let (begin, abort) =
        (|attempt, queue| Step::Begin { attempt, queue }, |attempt| Step::Abort(attempt, "why".to_owned()));
    assert_eq!(
        accepted(&mut world, [Step::Request { queue, to }, Step::Request { queue: other, to }, begin(1, queue)]),
        [true; 3]
    );
    assert_eq!(accepted(&mut world, [begin(2, other), Step::Commit(1), Step::End(1)]), [false; 3]);
    assert_eq!(
        accepted(&mut world, [Step::HandOver(1), abort(1), Step::Commit(1), Step::End(1)]),
        [true, true, false, true]
    );
    assert_eq!((group_of(&world, queue), world.machine.moves().wanted[&queue].failures), (3, 1));
    assert_eq!(
        accepted(&mut world, [begin(1, queue), begin(2, queue), Step::HandOver(2), Step::Commit(2), abort(2)]),
        [false, true, true, true, false]
    );
    assert_eq!((group_of(&world, queue), world.machine.queue_by_id(queue).unwrap().address()), (1, GroupId(3)));
}

#[test]
fn a_cancelled_move_and_that_of_a_deleted_queue_do_not_commit() {
    let (mut world, to) = (world(3), GroupId(1));
    let queue = world.declare(queue("q"));
    accepted(&mut world, [Step::Request { queue, to }, Step::Begin { attempt: 1, queue }, Step::HandOver(1)]);
    assert_eq!(accepted(&mut world.clone(), [Step::Cancel(queue), Step::Commit(1)]), [true, false]);
    world.apply(Command::DeleteQueue { queue });
    assert_eq!(
        accepted(&mut world, [Step::Commit(1), Step::Abort(1, String::new()), Step::End(1)]),
        [false, true, true]
    );
}

#[test]
fn groups_of_other_sizes_are_added_up_to_one_for_each_node_and_keep_nodes_from_leaving() {
    let mut world = world(5);
    let queues = ["a", "b", "c", "d", "e", "f"]
        .map(|name| world.declare(DeclareQueue { replicas: Replicas::new(5), ..queue(name) }));
    assert_eq!(queues.map(|queue| group_of(&world, queue)), [4, 5, 6, 7, 8, 5]);
    let leave = ClusterCommand::SetState { node: NODE, state: MemberState::Leaving, force: false };
    assert_eq!(
        world.refused(Command::Cluster(leave)),
        Refusal::Cluster(ClusterRefusal::TooFewNodes { nodes: 4, replicas: 5 })
    );
}

#[test]
fn only_a_target_size_binds_a_queue_that_exists() {
    let mut world = world(5);
    let [initial, queue] = ["x-quorum-initial-group-size", "x-quorum-target-group-size"]
        .map(|name| world.declare(DeclareQueue { arguments: table(&[(name, FieldValue::I32(4))]), ..queue(name) }));
    assert_eq!([initial, queue].map(|queue| world.machine.resize_due(queue)), [None, Replicas::new(5)]);
    let resize = |count| Step::Resize { queue, replicas: Replicas::at_least(count), node: NODE };
    assert_eq!(
        accepted(&mut world, [resize(1), Step::Request { queue, to: GroupId(1) }, resize(5), resize(5)]),
        [false, false, true, true]
    );
    assert_eq!((world.machine.resize_due(queue), world.machine.cluster().shard_count()), (None, 4));
}

fn recover(groups: &[(u32, bool)]) -> Command {
    let restart = |&(group, is_empty)| GroupRestart {
        group: GroupId(group),
        node: NodeId(1),
        wanted: [NodeId(1)].into(),
        is_empty,
        ..GroupRestart::default()
    };
    Command::Cluster(ClusterCommand::Recover(Recovery {
        lost: [NodeId(5)].into(),
        groups: groups.iter().map(restart).collect(),
    }))
}

#[test]
fn a_recovery_gives_a_queue_that_is_being_handed_over_to_the_group_that_has_lost_less() {
    let cases: [(&[(u32, bool)], u32); 4] =
        [(&[(1, false)], 3), (&[(3, false)], 1), (&[(1, false), (3, false)], 1), (&[(1, true), (3, false)], 3)];
    for (restarts, expected) in cases {
        let mut world = world(5);
        let queue = world.declare(queue("q"));
        let begin = Step::Begin { attempt: 1, queue };
        accepted(&mut world, [Step::Request { queue, to: GroupId(1) }, begin, Step::HandOver(1), Step::Commit(1)]);
        world.apply(recover(restarts));
        assert_eq!((accepted(&mut world, [Step::End(1)]), group_of(&world, queue)), ([true], expected), "{restarts:?}");
    }
}

#[test]
fn a_recovery_touches_no_other_group_applies_once_and_lets_no_lost_node_stay() {
    let mut world = world(5);
    let untouched = world.machine.cluster().placements[&GroupId(2)].clone();
    world.apply(recover(&[(3, false)]));
    assert_eq!(world.refused(recover(&[(2, false), (3, false)])), Refusal::Cluster(ClusterRefusal::Outdated));
    assert_eq!(world.machine.cluster().placements[&GroupId(2)], untouched);
    let stay = ClusterCommand::SetState { node: NodeId(5), state: MemberState::Up, force: true };
    assert_eq!(world.refused(Command::Cluster(stay)), Refusal::Cluster(ClusterRefusal::Lost));
}

#[test]
fn an_added_group_is_retired_while_it_has_no_queue() {
    let mut world = world(3);
    let retired = |world: &World| Vec::from_iter((0..=5).filter(|group| world.machine.is_retired(GroupId(*group))));
    for _ in 0..2 {
        let queue = world.declare(DeclareQueue { replicas: Some(Replicas::ONE), ..queue("q") });
        assert!(retired(&world).is_empty());
        world.apply(Command::DeleteQueue { queue });
        assert_eq!(retired(&world), [4]);
    }
}

#[test]
fn survivors_that_were_leaving_stay_if_no_other_is_left() {
    let mut world = world(5);
    for node in (1..=4).map(NodeId) {
        world.apply(Command::Cluster(ClusterCommand::SetState { node, state: MemberState::Leaving, force: true }));
    }
    world.apply(recover(&[(3, false)]));
    assert_eq!(Vec::from_iter(world.machine.cluster().nodes_up().map(|node| node.0)), [1, 2, 3, 4]);
}
