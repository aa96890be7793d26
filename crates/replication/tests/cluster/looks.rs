//! Questions for the depth of a queue: answered without an entry in the log, and never with less than was done before.

use queue::{Command, QueueConfig, Reply};
use replication::{Answer, ChunkReplies};
use types::GroupId;

use crate::{
    cluster::{Cluster, Node, QUEUE},
    recorder::until,
};

const GROUP: GroupId = GroupId(1);

/// Asks as a client does that declares the queue, in a session of its own. `None`: an election has cost the answer.
fn depth(node: &Node, serial: u64) -> Option<u64> {
    let session = node.session(serial);
    node.submit(GROUP, session, 1, vec![Command::Touch { queue: QUEUE }, Command::Inspect { queue: QUEUE }]);
    let (_, ChunkReplies::Applied(answers)) = node.recorder.answers(session, GROUP, 1).remove(0) else { return None };
    let [Answer::Reply(Reply::Done), Answer::Reply(Reply::Depth { messages, .. })] = answers[..] else {
        panic!("{answers:?}")
    };
    Some(messages)
}

/// The end of the longest log on a disk.
fn last_index(cluster: &Cluster) -> Option<u64> {
    (0..3).filter_map(|at| cluster.on_disk_of(at, GROUP).last).map(|last| last.index).max()
}

#[test]
fn every_node_learns_a_depth_without_a_write() {
    let cluster = Cluster::in_memory();
    let first = cluster.node(0);
    first.create(GROUP, first.session(1), QUEUE);
    first.publish(GROUP, first.session(2), 1, QUEUE, &["one".to_owned(), "two".to_owned()]);
    first.recorder.answers(first.session(2), GROUP, 1);
    let mut serials = 3..;
    for node in cluster.nodes() {
        until("the leader is sure to lead, and answers from its memory", || {
            let before = last_index(&cluster);
            let depth = depth(node, serials.next().unwrap());
            depth.inspect(|depth| assert_eq!(*depth, 2)).is_some() && last_index(&cluster) == before
        });
    }
}

#[test]
fn a_depth_counts_what_another_session_of_the_node_has_just_published() {
    let cluster = Cluster::in_memory();
    cluster.node(0).create(GROUP, cluster.node(0).session(1), QUEUE);
    for (count, at) in (1..=30).zip((0..3).cycle()) {
        let node = cluster.node(at);
        node.publish(GROUP, node.session(2), count, QUEUE, &["x".to_owned()]);
        assert_eq!(depth(node, 2 + count).unwrap_or(count), count);
    }
}

#[test]
fn declaring_a_queue_that_expires_is_written_down() {
    let cluster = Cluster::in_memory();
    let (first, config) = (cluster.node(0), QueueConfig { expires_ms: Some(3_600_000), ..QueueConfig::default() });
    first.submit(GROUP, first.session(1), 1, vec![Command::CreateQueue { queue: QUEUE, config }]);
    first.recorder.answers(first.session(1), GROUP, 1);
    for node in cluster.nodes() {
        let before = last_index(&cluster);
        depth(node, 2);
        assert!(last_index(&cluster) > before);
    }
}
