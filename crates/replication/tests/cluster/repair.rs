//! Damaged message bodies are fetched from another replica, and those that none has are reported.

use queue::{Command, ConsumerOptions, StreamStart};
use replication::{Answer, ChunkReplies, Disks, Groups, Metadata, Pace, RequestHandlers, create_command};
use storage::{LogStore, sim::BlobDamage};
use types::{ConsumerKey, FieldTable, FieldValue, GroupId, QueueId, SeqRange, ShortStr};

use crate::{
    cluster::{Cluster, TIMERS},
    recorder::{DEADLINE, until},
    time::declare_with,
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
        let mut filled = Filled::on(3, &[]);
        filled.restart();
        filled
    }

    /// Fills a queue while only the first nodes run.
    fn on(nodes: usize, arguments: &[(&'static str, &'static str)]) -> Self {
        let mut cluster = Cluster::in_memory();
        cluster.settle();
        (nodes..3).for_each(|at| cluster.kill(at));
        let node = cluster.node(0);
        let mut table = FieldTable::default();
        for &(key, value) in arguments {
            table.push(ShortStr::from_static(key), FieldValue::LongStr(value.into()));
        }
        let (queue, session) = (declare_with(node, GROUP, table), node.session(1));
        let create = create_command(&node.replication.read(), queue);
        node.submit(GROUP, session, 0, vec![create]);
        for (count, body) in (2..).zip(BODIES) {
            node.publish(GROUP, session, 1, queue, &[body.to_owned()]);
            node.recorder.answers(session, GROUP, count);
        }
        let stored = |at: usize| {
            Vec::from_iter((0..100).filter(|index| cluster.gate(at).read_blob(GROUP, *index).unwrap().is_some()))
        };
        until("all replicas have the messages", || (0..nodes).all(|at| stored(at).len() == BODIES.len()));
        let entries = stored(0);
        Filled { cluster, queue, entries }
    }

    fn restart(&mut self) {
        (0..3).for_each(|at| self.cluster.kill(at));
        self.start();
        until("all replicas have applied them", || {
            self.cluster.nodes().all(|node| node.stats(GROUP, self.queue).ready == 3)
        });
        until("the first scrubs are over", || {
            self.disks().nodes.iter().filter(|node| node.scrub.passes > 0).count() == 3
        });
    }

    fn start(&mut self) {
        (0..3).for_each(|at| self.cluster.revive(at, TIMERS));
        self.cluster.nodes().for_each(|node| node.replication.serve_requests(RequestHandlers::default()));
        self.cluster.settle();
    }

    /// Submits commands in a new session, and returns the answer to the last.
    fn ask(&self, session: u64, commands: Vec<Command>) -> Option<Answer> {
        let node = self.cluster.node(0);
        node.submit(GROUP, node.session(session), 0, commands);
        match node.recorder.answers(node.session(session), GROUP, 1).remove(0).1 {
            ChunkReplies::Applied(mut answers) => answers.pop(),
            ChunkReplies::AppliedUnanswered | ChunkReplies::Unavailable => None,
        }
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

    let withhold = Command::Withhold { queue, number: 1, ranges: vec![SeqRange::one(2)] };
    node.submit(GROUP, consumer.session, 1, vec![withhold]);
    node.recorder.answers(consumer.session, GROUP, 2);
    assert_eq!(node.runtime().block_on(node.replication.drop_lost(queue, false)).unwrap(), 1);
    until("the alarm ends", || node.replication.incomplete_replicas().is_empty() && filled.disks().lost.is_empty());
}

#[test]
fn a_peek_is_put_off_until_it_has_all_messages() {
    let filled = Filled::new();
    filled.damage(filled.cluster.leader(GROUP), 1, BlobDamage::Unreadable);
    let mut sessions = 2..;
    until("the page comes", || {
        let peek = Command::Peek { queue: filled.queue, from: 0, bytes_max: 1000 };
        let Some(Answer::Peeked(page)) = filled.ask(sessions.next().unwrap(), vec![peek]) else { return false };
        assert_eq!(page.records.iter().filter(|record| !record.is_empty()).count(), 3);
        true
    });
}

#[test]
fn dead_letters_keep_their_order_and_numbers_through_a_repair() {
    let mut filled = Filled::on(3, &[("x-dead-letter-exchange", "dead")]);
    filled.restart();
    let (leader, queue) = (filled.cluster.leader(GROUP), filled.queue);
    filled.damage(leader, 1, BlobDamage::Unreadable);
    let mut commands = vec![Command::Get { queue, no_ack: false }; 3];
    commands.push(Command::Discard { queue, number: ConsumerKey::GET, ranges: vec![SeqRange { first: 1, last: 3 }] });
    filled.ask(2, commands);
    let letters = filled.cluster.node(leader).recorder.wait("three letters", |told| {
        let letters = told.dead_letters.iter().flat_map(|(_, batch)| &batch.letters);
        let letters = Vec::from_iter(letters.map(|(letter, _)| (letter.number, letter.message.index)));
        (letters.len() >= 3).then_some(letters)
    });
    assert_eq!(letters, Vec::from_iter((1..).zip(filled.entries.iter().copied())));
}

#[test]
fn lost_messages_are_withheld_without_a_consumer() {
    let filled = Filled::new();
    (0..3).for_each(|at| filled.damage(at, 2, BlobDamage::Missing));
    filled.scrub();
    until("the others are left", || filled.cluster.node(0).stats(GROUP, filled.queue).ready == 2);
}

#[test]
fn a_reader_learns_that_the_end_of_a_stream_is_lost() {
    let mut filled = Filled::on(3, &[("x-queue-type", "stream")]);
    filled.restart();
    (0..3).for_each(|at| filled.damage(at, 2, BlobDamage::Unreadable));
    let node = filled.cluster.node(0);
    for start in [StreamStart::Offset(2), StreamStart::Last { end: 3 }] {
        let read = node.replication.read_stream_or_gap(GROUP, filled.queue, start);
        let page = node.runtime().block_on(async { tokio::time::timeout(DEADLINE, read).await.unwrap() });
        assert_eq!((page.offset, page.records.len()), (3, 0));
    }
}

#[test]
fn a_forced_drop_frees_a_group_whose_majority_needs_a_replica_that_cannot_catch_up() {
    let mut filled = Filled::on(2, &[]);
    (0..2).for_each(|at| filled.cluster.kill(at));
    (0..2).for_each(|at| filled.damage(at, 1, BlobDamage::Unreadable));
    filled.start();
    until("both report it", || filled.cluster.node(0).replication.incomplete_replicas().len() == 2);
    let leader = (0..2).find(|at| filled.cluster.node(*at).replication.is_leader(GROUP)).unwrap_or(0);
    filled.cluster.kill(1 - leader);
    let (node, queue) = (filled.cluster.node(leader), filled.queue);
    assert!(node.runtime().block_on(node.replication.drop_lost(queue, false)).is_err());
    until("the drop is done", || node.runtime().block_on(node.replication.drop_lost(queue, true)).is_ok());
    until("the third replica has the others", || {
        let stats = filled.cluster.node(2).stats(GROUP, queue);
        (stats.ready, stats.purged) == (2, 1)
    });
}

#[test]
fn a_voter_stays_while_its_successor_lacks_an_entry() {
    let mut filled = Filled::new();
    (0..3).for_each(|at| filled.damage(at, 2, BlobDamage::Unreadable));
    let fourth = filled.cluster.add();
    let (node, successor) = (filled.cluster.node(0), filled.cluster.node(fourth));
    successor.replication.serve_requests(RequestHandlers::default());
    until("the third node is to leave", || node.order(|node| node.decommission(filled.cluster.name(2), false)).is_ok());
    let votes =
        || node.replication.status().iter().any(|one| one.group == GROUP && one.members.contains(&successor.id));
    until("the successor is stuck", || successor.replication.left_behind_in().contains(&GROUP));
    assert!(!votes());
    assert_eq!(node.runtime().block_on(node.replication.drop_lost(filled.queue, false)).unwrap(), 1);
    until("the successor votes", votes);
}
