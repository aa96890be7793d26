//! Messages to many queues: target sets come with data format 3.

use queue::{Command, Enqueue, EnqueueOptions, EnqueueRun, QueueConfig};
use replication::Groups;
use types::{BlobBuilder, GroupId, QueueId, RecordParts};

use crate::{
    cluster::{Cluster, Node},
    recorder::until,
};

const GROUP: GroupId = GroupId(1);
const QUEUES: u64 = 600;
const MESSAGES: u32 = 4;

/// Publishes messages of different priorities to all queues, as the chunk with that number of its session.
fn publish(node: &Node, number: usize) {
    let (mut blob, mut enqueue) = (BlobBuilder::default(), Enqueue::default());
    for first_slot in 0..MESSAGES {
        blob.push(&RecordParts { exchange: b"", routing_key: b"", properties: b"", body: &[] });
        enqueue.sizes.push(0);
        let options = EnqueueOptions { priority: u8::try_from(first_slot).ok(), ..EnqueueOptions::default() };
        enqueue.runs.extend((1..=QUEUES).map(|id| EnqueueRun { queue: QueueId(id), first_slot, count: 1, options }));
    }
    let session = node.session(2);
    node.replication.submit(GROUP, session, 0, vec![Command::Enqueue(enqueue)], blob.finish());
    node.recorder.answers(session, GROUP, number);
}

#[test]
fn target_sets_take_less_of_the_log() {
    let cluster = Cluster::in_memory();
    cluster.settle();
    let leader = cluster.leader(GROUP);
    let node = cluster.node((leader + 1) % 3);
    let create = |id| Command::CreateQueue { queue: QueueId(id), config: QueueConfig::default() };
    node.submit(GROUP, node.session(1), 0, (1..=QUEUES).map(create).collect());
    node.recorder.answers(node.session(1), GROUP, 1);

    publish(node, 1);
    let last_head_bytes =
        || cluster.on_disk_of(leader, GROUP).last.map_or(0, |entry| u64::try_from(entry.head.len()).unwrap());
    until("the chunk is written with a target set", || (QUEUES..2 * QUEUES).contains(&last_head_bytes()));
    let expected = u64::from(MESSAGES);
    let has_all = |node: &Node| (1..=QUEUES).all(|id| node.stats(GROUP, QueueId(id)).ready == expected);
    until("every replica has every message in every queue", || cluster.nodes().all(has_all));
}
