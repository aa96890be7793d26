//! Who may stop without taking the majority away from a group.

use replication::{CriticalGroup, RequestHandlers};
use types::GroupId;

use crate::{
    cluster::{Cluster, SHARDS, TIMERS},
    recorder::until,
};

fn critical(cluster: &Cluster, at: usize) -> Vec<CriticalGroup> {
    let node = cluster.node(at);
    node.runtime().block_on(node.replication.critical_groups())
}

#[test]
fn a_node_may_stop_while_the_others_are_there_and_no_longer_when_one_has_gone() {
    let mut cluster = Cluster::in_memory();
    cluster.settle();
    cluster.nodes().for_each(|node| node.replication.serve_requests(RequestHandlers::default()));
    for at in 0..3 {
        until("the others do without it", || critical(&cluster, at).is_empty());
    }

    cluster.kill(2);
    let all: Vec<_> = (0..=SHARDS).map(|id| CriticalGroup { group: GroupId(id), is_temporary: true }).collect();
    for at in 0..2 {
        until("every group needs it", || critical(&cluster, at) == all);
    }

    cluster.revive(2, TIMERS);
    cluster.node(2).replication.serve_requests(RequestHandlers::default());
    until("the others do without it again", || critical(&cluster, 0).is_empty());
}
