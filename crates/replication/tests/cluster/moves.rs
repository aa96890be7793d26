//! Groups that are added, and queues that move into them.

use metadata::{ClusterCommand, ConnectionId, DeclareQueue, Home, MoveCommand, PutPolicy, PutVhost, Replicas};
use queue::{Command, ConsumerOptions};
use replication::{Checkpoints, Groups, Metadata, MoveTarget};
use types::{ConsumerKey, FieldTable, FieldValue, GroupId, QueueId, ShortStr};

use crate::{
    cluster::{Cluster, Node, SHARDS, TIMERS},
    recorder::until,
};

const ADDED: GroupId = GroupId(SHARDS + 1);
const NAME: ShortStr = ShortStr::from_static("q");

/// Declares a queue, and publishes one message to it.
fn declare(cluster: &Cluster, at: usize, replicas: Option<Replicas>) -> QueueId {
    cluster.settle();
    let node = cluster.node(at);
    node.propose(metadata::Command::PutVhost(PutVhost { vhost: NAME, ..PutVhost::default() }));
    node.propose(metadata::Command::DeclareQueue(DeclareQueue {
        vhost: NAME,
        name: NAME,
        default_type: None,
        replicas,
        server_named: false,
        durable: true,
        auto_delete: false,
        exclusive: false,
        arguments: FieldTable::default(),
        connection: ConnectionId::default(),
        home: Home { node: node.id, boot: node.boot },
        group: GroupId(1),
    }));
    publish(node, 1, "first");
    declared(node).id
}

fn declared(node: &Node) -> metadata::Queue {
    until("the node knows the queue", || node.replication.read().queue(b"q", b"q").is_some());
    node.replication.read().queue(b"q", b"q").unwrap().clone()
}

fn publish(node: &Node, session: u64, body: &str) {
    let (queue, session) = (declared(node), node.session(session));
    node.create(queue.address(), session, queue.id);
    node.publish(queue.address(), session, 1, queue.id, &[body.to_owned()]);
    node.recorder.answers(session, queue.address(), 2);
}

fn attach(node: &Node) -> ConsumerKey {
    let (queue, session, options) =
        (declared(node), node.session(90), ConsumerOptions { prefetch: 9, ..ConsumerOptions::default() });
    node.submit(queue.address(), session, 0, vec![Command::Attach { queue: queue.id, number: 1, options }]);
    ConsumerKey { session, number: 1 }
}

#[test]
fn a_policy_moves_a_queue_with_its_consumer_to_five_replicas_which_survive_two_losses() {
    let mut cluster = Cluster::of(5, Checkpoints::default());
    declare(&cluster, 0, None);
    let (node, consumer) = (cluster.node(0), attach(cluster.node(0)));
    let definition = FieldTable(vec![(ShortStr::from_static("target-group-size"), FieldValue::I64(5))]);
    node.propose(metadata::Command::PutPolicy(PutPolicy {
        vhost: NAME,
        name: NAME,
        pattern: "q".to_owned(),
        priority: 0,
        apply_to: ShortStr::from_static("all"),
        definition,
        operator: false,
    }));
    until("the queue has moved", || declared(node).group == ADDED);
    // The queue's first group loses its majority.
    until("the move has ended", || node.replication.read().moves().attempts.is_empty());
    let voters = node.replication.status().remove(1).members;
    let victims: Vec<usize> = (1..5).filter(|at| voters.contains(&cluster.node(*at).id)).take(2).collect();
    victims.into_iter().for_each(|at| cluster.kill(at));
    publish(cluster.node(0), 2, "second");
    assert_eq!(cluster.node(0).recorder.received(consumer, 2), ["first", "second"]);
    let node = &cluster.node(0).replication;
    until("only the group of five takes new queues", || node.is_available(ADDED) && !node.is_available(GroupId(1)));
}

#[test]
fn a_single_replica_leaves_with_its_node_and_begins_again_when_its_disk_is_lost() {
    let mut cluster = Cluster::of(4, Checkpoints::default());
    let (queue, leaver) = (declare(&cluster, 3, Some(Replicas::ONE)), cluster.node(3).id);
    assert_eq!(cluster.leader(ADDED), 3);
    cluster.node(0).order(|node| node.decommission(cluster.name(3), false)).unwrap();
    until("the node has left", || cluster.node(0).replication.read().cluster().is_gone(leaver));
    cluster.kill(3);
    let holder = cluster.leader(ADDED);
    assert_eq!(cluster.node(holder).recorder.received(attach(cluster.node(holder)), 1), ["first"]);

    cluster.kill(holder);
    cluster.wipe(holder);
    cluster.revive(holder, TIMERS);
    let node = cluster.node((holder + 1) % 3);
    until("the queue is replaced", || declared(node).id != queue);
    publish(node, 2, "second");
    assert_eq!(node.recorder.received(attach(node), 1), ["second"]);
}

#[test]
fn the_recovery_from_a_lost_majority_keeps_added_groups_and_moved_queues() {
    let mut cluster = Cluster::in_memory();
    let (queue, node) = (declare(&cluster, 0, None), cluster.node(0));
    assert!(node.order(|node| node.grow_groups(2, Replicas::USUAL)).is_err());
    node.order(|node| node.grow_groups(4, Replicas::USUAL)).unwrap();
    node.runtime().block_on(node.replication.move_queue(queue, MoveTarget::Group(ADDED))).unwrap();
    until("the queue has arrived", || node.stats(ADDED, queue).ready == 1 && declared(node).group == ADDED);
    (0..3).for_each(|at| cluster.kill(at));
    assert!(cluster.recover(0).kept.contains(&ADDED));
    cluster.revive(0, TIMERS);
    assert_eq!(cluster.node(0).recorder.received(attach(cluster.node(0)), 1), ["first"]);
}

#[test]
fn the_destination_ends_an_attempt_whose_source_has_died() {
    let mut cluster = Cluster::in_memory();
    let queue = declare(&cluster, 2, Some(Replicas::ONE));
    cluster.kill(2);
    let node = cluster.node(0);
    for step in [MoveCommand::Request { queue, to: GroupId(1) }, MoveCommand::Begin { attempt: 1, queue }] {
        node.propose(metadata::Command::Cluster(ClusterCommand::Move(step)));
    }
    until("the destination is free", || !node.replication.read().moves().is_busy(GroupId(1)));
    assert_eq!(node.replication.read().moves().wanted[&queue].error, "its group has no majority");
}
