//! Damaged message bodies are fetched from another replica, and those that none has are reported.

use std::sync::Arc;

use queue::{Command, ConsumerOptions, QueueConfig};
use replication::{Disks, Groups, Pace};
use storage::{LogStore, sim::BlobDamage};
use types::{ConsumerKey, GroupId, QueueId};

use crate::{
    cluster::{Cluster, TIMERS},
    quorum::Silent,
    recorder::until,
    time::declare,
};

const GROUP: GroupId = GroupId(1);
const BODIES: [&str; 3] = ["first", "second", "third"];

/// A queue with one message in each of three log entries. The nodes have started after it was filled, so that no cache has them.
struct Filled {
    cluster: Cluster,
    queue: QueueId,
    entries: Vec<u64>,
}

impl Filled {
    fn new() -> Self {
        let mut cluster = Cluster::in_memory();
        cluster.settle();
        let node = cluster.node(0);
        let (queue, session) = (declare(node, GROUP), node.session(1));
        node.submit(GROUP, session, 0, vec![Command::CreateQueue { queue, config: QueueConfig::default() }]);
        for (count, body) in (2..).zip(BODIES) {
            node.publish(GROUP, session, 1, queue, &[body.to_owned()]);
            node.recorder.answers(session, GROUP, count);
        }
        until("the cluster has format 4", || node.runtime().block_on(node.replication.adopt_format_4()));
        let stored = |at: usize| {
            Vec::from_iter((0..100).filter(|index| cluster.gate(at).read_blob(GROUP, *index).unwrap().is_some()))
        };
        until("all replicas have the messages", || (0..3).all(|at| stored(at).len() == BODIES.len()));
        let entries = stored(0);
        (0..3).for_each(|at| cluster.kill(at));
        (0..3).for_each(|at| cluster.revive(at, TIMERS));
        cluster.nodes().for_each(|node| node.replication.answer_with(Arc::new(Silent)));
        cluster.settle();
        until("all replicas have applied them", || cluster.nodes().all(|node| node.stats(GROUP, queue).ready == 3));
        Filled { cluster, queue, entries }
    }

    fn damage(&self, at: usize, message: usize, damage: BlobDamage) {
        self.cluster.gate(at).damage(GROUP, self.entries[message], damage);
    }

    fn is_whole(&self, at: usize) -> bool {
        self.entries.iter().all(|index| matches!(self.cluster.gate(at).read_blob(GROUP, *index), Ok(Some(_))))
    }

    fn scrub(&self) {
        let node = self.cluster.node(0);
        until("all nodes scrub", || node.runtime().block_on(node.replication.start_scrub(None, None)).is_ok());
    }

    fn disks(&self) -> Disks {
        let node = self.cluster.node(0);
        node.runtime().block_on(node.replication.disks())
    }

    /// Attaches a consumer, and waits until it has three deliveries.
    fn consume(&self) -> ConsumerKey {
        let (node, options) = (self.cluster.node(0), ConsumerOptions { prefetch: 10, ..ConsumerOptions::default() });
        let session = node.session(2);
        node.submit(GROUP, session, 0, vec![Command::Attach { queue: self.queue, number: 1, options }]);
        let consumer = ConsumerKey { session, number: 1 };
        until("the consumer has all deliveries", || {
            let count = node.recorder.wait("a delivery", |told| told.received.get(&consumer).map(Vec::len));
            // A session asks for the rest when a delivery ends at a message that is being repaired.
            node.replication.pace(GROUP, consumer, self.queue, Pace::From(u64::try_from(count).unwrap() + 1));
            count == BODIES.len()
        });
        consumer
    }
}

#[test]
fn a_consumer_gets_all_messages_in_order_when_each_has_one_copy_left() {
    let filled = Filled::new();
    for (message, damage) in [BlobDamage::Unreadable, BlobDamage::Missing, BlobDamage::Unreadable].iter().enumerate() {
        (0..3).filter(|at| *at != message).for_each(|at| filled.damage(at, message, *damage));
    }
    let consumer = filled.consume();
    assert_eq!(filled.cluster.node(0).recorder.received(consumer, 3), BODIES);
    filled.scrub();
    until("all replicas are whole", || (0..3).all(|at| filled.is_whole(at)));
    until("the repairs are counted", || filled.disks().nodes.iter().map(|node| node.repaired).eq([2, 2, 2]));
    assert_eq!(filled.disks().lost, []);
}

#[test]
fn a_message_without_a_copy_is_reported_and_marked_and_an_operator_can_drop_it() {
    let filled = Filled::new();
    (0..3).for_each(|at| filled.damage(at, 1, BlobDamage::Unreadable));
    let (node, queue, consumer) = (filled.cluster.node(0), filled.queue, filled.consume());
    assert_eq!(node.recorder.received(consumer, 3), ["first", "", "third"]);
    assert_eq!(node.recorder.wait("the mark", |told| Some(told.lost_messages.clone())), [(consumer, 2)]);
    until("it is reported", || filled.disks().lost.iter().map(|lost| (lost.queue, lost.messages)).eq([(queue, 1)]));
    until("the alarm is raised", || !node.replication.incomplete_replicas().is_empty());

    let withhold = Command::Withhold { queue, number: 1, ranges: vec![types::SeqRange::one(2)] };
    node.submit(GROUP, consumer.session, 1, vec![withhold]);
    node.recorder.answers(consumer.session, GROUP, 2);
    assert_eq!(node.runtime().block_on(node.replication.drop_lost(queue, false)).unwrap(), 1);
    until("the alarm ends", || node.replication.incomplete_replicas().is_empty() && filled.disks().lost.is_empty());
}
