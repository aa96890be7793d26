//! Rounds of backups: what they send, what they do without, and what a promotion makes of them.

use std::{collections::BTreeMap, io::Read, ops::Range, sync::Arc};

use archive::rounds::{Choice, Chosen, Follower, Gap, Memory, Packing, Stored};
use queue::Command;
use replication::{
    Metadata, RequestHandlers, clock, create_command,
    restore::{Contents, Part},
};
use storage::{LogStore, sim::BlobDamage};
use types::{FieldTable, FieldValue, GroupId, MessageRecord, QueueId, SeqRange, ShortStr};

use crate::{
    cluster::{Cluster, Node, TIMERS},
    recorder::until,
    time::declare_with,
};

const GROUP: GroupId = GroupId(1);

/// A cluster with one queue, and its follower.
struct Site {
    cluster: Cluster,
    queue: QueueId,
    folder: Memory,
    sessions: u64,
}

/// The queue after a promotion.
struct Promoted {
    bodies: Vec<String>,
    without_body: u64,
    queues: queue::OfflineMachine,
}

impl Site {
    fn new(arguments: FieldTable) -> Self {
        let cluster = Cluster::in_memory();
        serve(&cluster);
        let node = cluster.node(0);
        let queue = declare_with(node, GROUP, arguments);
        let create = create_command(&node.replication.read(), queue);
        let mut site = Site { cluster, queue, folder: Memory::default(), sessions: 0 };
        site.run(|node, session| node.submit(GROUP, session, 0, vec![create]));
        site
    }

    /// Submits one chunk in a new session of the group's leader, and waits for its answer.
    fn run(&mut self, submit: impl FnOnce(&Node, types::SessionId)) {
        self.sessions += 1;
        let node = self.cluster.node(self.cluster.leader(GROUP));
        submit(node, node.session(self.sessions));
        node.recorder.answers(node.session(self.sessions), GROUP, 1);
    }

    /// Publishes each number in an entry of its own.
    fn publish(&mut self, numbers: Range<u64>) {
        let queue = self.queue;
        for body in bodies(numbers) {
            self.run(|node, session| node.publish(GROUP, session, 0, queue, &[body]));
        }
    }

    /// Stores the first round that succeeds, and lacks the group or not.
    fn round(&self, lacks_group: bool) -> Stored {
        let packing = Packing::new(false, Vec::new()).unwrap();
        let mut follower = Follower::open(Box::new(self.folder.clone()), packing, None, &mut |_| {}).unwrap();
        let (node, mut found) = (self.cluster.nodes().next().unwrap(), None);
        until("a round is cut", || {
            found = node.runtime().block_on(async {
                let mut backup = node.replication.backup_round(follower.base()).await.ok()?;
                let mut round = backup.manifest().encode().to_vec();
                while let Some(frames) = backup.next_frames().await.ok()? {
                    round.extend(frames);
                }
                (backup.manifest().left_out.contains(&GROUP.0) == lacks_group).then_some(round)
            });
            found.is_some()
        });
        follower.store(&mut &found.unwrap()[..]).unwrap()
    }

    fn promote(&self, accepts_partial: bool) -> Promoted {
        let choice = Choice { at_ms: None, accepts_partial };
        let round = Chosen::choose(Box::new(self.folder.clone()), Vec::new(), choice, &mut |_, _| {}).unwrap();
        let mut contents = Contents::<Box<dyn Read>>::open(round.read()).unwrap();
        let (mut blobs, mut state) = (BTreeMap::new(), None);
        let take = &mut |group, part| {
            match part {
                Part::Blob { index, blob, .. } => drop(blobs.insert(index, blob)),
                Part::State(queues) if group == GROUP => state = Some(*queues),
                Part::State(_) => {}
            }
            Ok(())
        };
        contents.read_shards(clock::now(), take).unwrap();
        let queues = state.unwrap();
        let records = queues.messages_of(self.queue).map(|at| blobs[&at.index].kept_record(at.slot).unwrap());
        let body = |record| String::from_utf8(MessageRecord::decode_with_meta(record).unwrap().0.body.into()).unwrap();
        Promoted { bodies: records.map(body).collect(), without_body: contents.without_body().values().sum(), queues }
    }

    /// Stops all nodes, changes their disks, and starts them again.
    fn restart(&mut self, change: impl FnOnce(&Cluster)) {
        (0..3).for_each(|at| self.cluster.kill(at));
        change(&self.cluster);
        (0..3).for_each(|at| self.cluster.revive(at, TIMERS));
        serve(&self.cluster);
    }
}

fn serve(cluster: &Cluster) {
    cluster.nodes().for_each(|node| node.replication.serve_requests(RequestHandlers::default()));
    cluster.settle();
}

fn bodies(numbers: Range<u64>) -> Vec<String> {
    numbers.map(|number| number.to_string()).collect()
}

#[test]
fn a_restart_goes_on_from_the_last_round_and_disks_that_are_put_back_do_not() {
    let (mut site, mut copies) = (Site::new(FieldTable::default()), Vec::new());
    site.publish(0..2);
    site.round(false);
    site.restart(|cluster| copies.extend((0..3).map(|at| cluster.gate(at).backup())));
    assert_eq!(site.round(false).blob_bytes, 0);
    site.publish(100..120);
    site.round(false);
    site.restart(|cluster| (0..3).for_each(|at| cluster.gate(at).restore(&copies[at])));
    // All groups pass the terms and indexes of the last round.
    for _ in 0..3 {
        site.restart(|_| {});
    }
    site.publish(2..40);
    site.round(false);
    assert_eq!(site.promote(false).bodies, bodies(0..40));
}

#[test]
fn consumed_messages_are_not_sent_with_a_live_one_of_their_entry() {
    let mut site = Site::new(FieldTable::default());
    let (queue, batch) = (site.queue, ["j".repeat(10_000), "note".to_owned(), "j".repeat(10_000)]);
    site.run(|node, session| node.publish(GROUP, session, 0, queue, &batch));
    let attach =
        Command::Attach { queue, number: 1, options: queue::ConsumerOptions { prefetch: 9, ..Default::default() } };
    let node = site.cluster.node(0);
    node.submit(GROUP, node.session(99), 0, vec![attach]);
    node.recorder.received(types::ConsumerKey { session: node.session(99), number: 1 }, 3);
    let ranges = [1, 3].map(|seq| SeqRange { first: seq, last: seq }).into();
    node.submit(GROUP, node.session(99), 1, vec![Command::Settle { queue, number: 1, ranges }, Command::CloseSession]);
    node.recorder.answers(node.session(99), GROUP, 2);
    assert!(site.round(false).blob_bytes < 100);
    assert_eq!(site.promote(false).bodies, ["note"]);
}

#[test]
fn a_group_whose_leader_has_a_hanging_disk_is_taken_from_the_last_round() {
    let mut site = Site::new(FieldTable::default());
    site.publish(0..2);
    site.round(false);
    site.publish(2..4);
    let gates = Vec::from_iter((0..3).map(|at| Arc::clone(site.cluster.gate(at))));
    // A cut waits for a barrier. With all disks, it does not matter which node leads.
    gates.iter().for_each(|gate| gate.hang_barriers());
    let gaps = site.round(true).summary.gaps;
    assert!(matches!(gaps[..], [Gap::Older { group: 1, .. }]), "{gaps:?}");
    assert_eq!([site.promote(false).bodies, site.promote(true).bodies], [bodies(0..2), bodies(0..2)]);
    gates.iter().for_each(|gate| gate.resume());
    assert_eq!(site.round(false).summary.gaps, []);
    assert_eq!(site.promote(false).bodies, bodies(0..4));
}

#[test]
fn a_body_that_no_replica_has_costs_a_round_only_its_message() {
    let mut site = Site::new(FieldTable::default());
    site.publish(0..3);
    let stored = |cluster: &Cluster, at: usize| {
        Vec::from_iter((0..100).filter(|index| cluster.gate(at).read_blob(GROUP, *index).unwrap().is_some()))
    };
    until("all replicas have the messages", || (0..3).all(|at| stored(&site.cluster, at).len() == 3));
    site.restart(|cluster| {
        let index = stored(cluster, 0)[1];
        (0..3).for_each(|at| cluster.gate(at).damage(GROUP, index, BlobDamage::Unreadable));
    });
    assert_eq!(site.round(false).summary.gaps, [Gap::Bodies(1)]);
    let Promoted { bodies, without_body, .. } = site.promote(true);
    assert_eq!((bodies, without_body), (vec!["0".to_owned(), "2".to_owned()], 1));
}

#[test]
fn a_promoted_stream_goes_on_beyond_seven_forced_recoveries_of_the_old_site() {
    let mut arguments = FieldTable::default();
    arguments.push(ShortStr::from_static("x-queue-type"), FieldValue::LongStr("stream".into()));
    let site = Site::new(arguments);
    site.round(false);
    let state = site.promote(false).queues.stream_state(site.queue).unwrap();
    assert_eq!(state.next_offset, 8 * stream::GENERATION_SIZE);
}
