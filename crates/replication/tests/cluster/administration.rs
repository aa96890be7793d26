//! What nodes tell and ask each other apart from messages: alarms, and questions of administration.

use replication::{AlarmKind, Counts};
use types::NodeId;

use crate::{
    cluster::{Cluster, Node, TIMERS},
    recorder::until,
};

/// Waits until a node was told last that these stand.
fn wait_for_alarms(node: &Node, alarms: &[(NodeId, AlarmKind)]) {
    let last = |told: &crate::recorder::Told| told.alarms.last().cloned().unwrap_or_default();
    node.recorder.wait("alarms", |told| (last(told) == alarms).then_some(()));
    assert_eq!(node.replication.alarms(), alarms);
}

#[test]
fn all_nodes_know_the_alarms_of_all_that_are_there() {
    let mut cluster = Cluster::in_memory();
    cluster.settle();
    let [first, second] = [0, 1].map(|at| cluster.node(at).id);
    cluster.node(0).replication.set_local_alarm(AlarmKind::Memory, true);
    for node in cluster.nodes() {
        wait_for_alarms(node, &[(first, AlarmKind::Memory)]);
    }
    cluster.node(1).replication.set_local_alarm(AlarmKind::Disk, true);
    let both = [(first, AlarmKind::Memory), (second, AlarmKind::Disk)];
    cluster.nodes().for_each(|node| wait_for_alarms(node, &both));
    cluster.kill(0);
    cluster.nodes().for_each(|node| wait_for_alarms(node, &both[1..]));
    cluster.revive(0, TIMERS);
    cluster.nodes().for_each(|node| wait_for_alarms(node, &both[1..]));
    cluster.node(1).replication.set_local_alarm(AlarmKind::Disk, false);
    cluster.nodes().for_each(|node| wait_for_alarms(node, &[]));
}

/// Waits until a node knows that so much is counted.
fn wait_for_count(node: &Node, count: u64) {
    until(&format!("node {} counts {count}", node.id), || node.replication.total(b"name") == count);
}

#[test]
fn all_nodes_know_what_is_counted_on_all_that_are_there() {
    let mut cluster = Cluster::in_memory();
    cluster.settle();
    for (at, count) in [(0, 3), (1, 2), (2, 1)] {
        cluster.node(at).replication.add(b"name", count);
    }
    cluster.nodes().for_each(|node| wait_for_count(node, 6));
    cluster.node(1).replication.add(b"name", -2);
    cluster.nodes().for_each(|node| wait_for_count(node, 4));
    cluster.kill(0);
    cluster.nodes().for_each(|node| wait_for_count(node, 1));
    cluster.revive(0, TIMERS);
    cluster.node(0).replication.add(b"name", 5);
    cluster.nodes().for_each(|node| wait_for_count(node, 6));
}
