//! Queues in the memory of a node whose process is gone.

use ::metadata::{DeclareQueue, Event, Home, Reply as MetadataReply};
use queue::{Command, QueueConfig, Refusal, Reply};
use replication::{Answer, ChunkReplies, Metadata};
use types::{FieldTable, GroupId, QueueId, ShortStr};

use crate::cluster::{Cluster, Node, TIMERS};

const VHOST: &str = "memories";

/// A queue in that node's memory, as a client of it declares it.
fn declare(node: &Node) -> QueueId {
    let reply = node.propose(::metadata::Command::DeclareQueue(DeclareQueue {
        vhost: ShortStr::from_static(VHOST),
        name: ShortStr::from_static("q"),
        default_type: None,
        replicas: None,
        server_named: false,
        durable: false,
        auto_delete: false,
        exclusive: false,
        arguments: FieldTable::default(),
        connection: Default::default(),
        home: Home { node: node.id, boot: node.boot },
        group: GroupId::local(node.id),
    }));
    let MetadataReply::Queue { queue, .. } = reply else { panic!("{reply:?}") };
    let create = Command::CreateQueue { queue, config: QueueConfig::default() };
    node.submit(GroupId::local(node.id), node.session(1), 0, vec![create]);
    node.recorder.answers(node.session(1), GroupId::local(node.id), 1);
    queue
}

/// Who asks for the queue of a node that was killed hears that it is not there, once it has begun anew elsewhere. (The grace of nodes that are
/// silent is a minute here, and after a quarter of that all who wait hear that nobody knows.)
fn begins_anew(victim: impl Fn(&Cluster) -> usize, is_back_at_once: bool) {
    let mut cluster = Cluster::in_memory();
    cluster.settle();
    cluster.node(0).propose(crate::metadata::put(VHOST));
    let victim = victim(&cluster);
    let other = (victim + 1) % 3;
    let queue = declare(cluster.node(victim));
    let home = Home { node: cluster.node(victim).id, boot: cluster.node(victim).boot };
    let group = GroupId::local(home.node);
    let ask = |node: &Node, token| node.submit(group, node.session(2), token, vec![Command::Inspect { queue }]);
    ask(cluster.node(other), 1);
    cluster.node(other).recorder.answers(cluster.node(other).session(2), group, 1);
    cluster.kill(victim);
    ask(cluster.node(other), 2);
    if is_back_at_once {
        cluster.revive(victim, TIMERS);
    }
    let node = cluster.node(other);
    let answers = node.recorder.answers(node.session(2), group, 2);
    assert_eq!(answers[1], (2, ChunkReplies::Applied(vec![Answer::Reply(Reply::Refused(Refusal::NoSuchQueue))])));
    let successor = {
        let machine = node.replication.read();
        let successor = machine.queue(VHOST.as_bytes(), b"q").expect("it has begun anew");
        (successor.id, successor.home)
    };
    assert!(successor.0 != queue && successor.1 != home);
    let is_told = |event: &Event| matches!(event, Event::QueueDeleted { queue: gone, .. } if *gone == queue);
    node.recorder.wait("the end of the queue", |told| told.events.iter().any(is_told).then_some(()));
}

#[test]
fn queues_in_the_memory_of_a_killed_node_begin_anew_and_who_waits_for_them_looks_again() {
    begins_anew(|cluster| (leader_of_metadata(cluster) + 1) % 3, false);
}

#[test]
fn queues_in_the_memory_of_a_killed_leader_of_the_metadata_begin_anew() {
    begins_anew(leader_of_metadata, false);
}

#[test]
fn queues_in_the_memory_of_a_node_that_is_started_again_at_once_begin_anew() {
    begins_anew(|cluster| (leader_of_metadata(cluster) + 1) % 3, true);
}

fn leader_of_metadata(cluster: &Cluster) -> usize {
    let leader = cluster.node(0).replication.leader(GroupId::META).expect("the cluster is settled");
    cluster.nodes().position(|node| node.id == leader).unwrap()
}
