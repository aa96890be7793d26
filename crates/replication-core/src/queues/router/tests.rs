//! A router with the real state machines, where each test decides what arrives when.

use metadata::{Cluster, ClusterCommand, DeclareQueue, Member, MemberState, MoveCommand, PutVhost};
use queue::{At, Chunk, ConsumerOptions, Enqueue, EnqueueRun, Outcome, QueueConfig, QueueEnded, SlotRange};
use types::{BlobBuilder, FieldTable, SeqRange, ShortStr, Timestamp};

use super::*;
use crate::{
    api::{AlarmKind, DeadLetterBatch, SessionDelivery},
    peers::answers::{AnswerResult, Answered},
    raft::batcher::Submission,
};

const NODE: NodeId = NodeId(1);
const SESSION: SessionId = SessionId { node: NODE, serial: 7 };
const FROM: GroupId = GroupId(1);
const TO: GroupId = GroupId(2);
const MOVING: QueueId = QueueId(1);
const STAYING: QueueId = QueueId(2);

#[derive(Default)]
struct Ends {
    sent: Mutex<VecDeque<(GroupId, Submission)>>,
    replies: Mutex<BTreeMap<u64, ChunkReplies>>,
    cancelled: Mutex<Vec<CancelReason>>,
    lost: Mutex<Vec<GroupId>>,
    ended: Mutex<Vec<SessionId>>,
}

impl Route for Ends {
    fn submit(&self, _: NodeId, group: GroupId, submission: Submission) {
        self.sent.lock().push_back((group, submission));
    }
}

impl Sessions for Ends {
    fn replied(&self, _: SessionId, _: GroupId, token: u64, replies: ChunkReplies) {
        assert!(token == 0 || self.replies.lock().insert(token, replies).is_none());
    }
    fn cancelled(&self, cancelled: Cancelled) {
        self.cancelled.lock().push(cancelled.reason);
    }
    fn sessions_lost(&self, group: GroupId) {
        self.lost.lock().push(group);
    }
    fn some_sessions_lost(&self, address: GroupId, sessions: &[SessionId]) {
        self.lost.lock().push(address);
        self.ended.lock().extend(sessions);
    }
    fn connection_key(&self, session: SessionId) -> Option<usize> {
        usize::try_from(session.serial / 10).ok()
    }
    fn deliver(&self, _: SessionDelivery) {}
    fn dead_letters(&self, _: GroupId, _: DeadLetterBatch) {}
    fn queues_ended(&self, _: GroupId, _: Vec<QueueEnded>) {}
    fn alarms_changed(&self, _: Vec<(NodeId, AlarmKind)>) {}
}

impl MetadataObserver for Ends {
    fn changed(&self, _: &metadata::Machine, _: &[Event]) {}
    fn replaced(&self, _: &metadata::Machine) {}
}

struct World {
    router: Arc<Router>,
    ends: Arc<Ends>,
    meta: metadata::Machine,
    groups: BTreeMap<GroupId, queue::Machine>,
    /// The records that each group has accepted, in order.
    records: BTreeMap<GroupId, Vec<u8>>,
}

impl World {
    fn new() -> Self {
        let ends = Arc::new(Ends::default());
        let router = Arc::new(Router::new(NODE, 1, ends.clone(), ends.clone(), ends.clone(), Arc::default()));
        let mut world =
            World { router, ends, meta: metadata::Machine::new(), groups: BTreeMap::new(), records: BTreeMap::new() };
        let (vhost, now) = (ShortStr::from_static("/"), Timestamp(0));
        let member = Member {
            node: NODE,
            name: ShortStr::EMPTY,
            uuid: "".into(),
            address: String::new(),
            state: MemberState::Up,
            replaces: None,
        };
        world.meta.apply(&metadata::Command::Cluster(ClusterCommand::Record(Cluster::founded([member], 2))), now);
        world.meta.apply(&metadata::Command::PutVhost(PutVhost { vhost: vhost.clone(), ..PutVhost::default() }), now);
        for queue in [MOVING, STAYING] {
            let declare = DeclareQueue {
                vhost: vhost.clone(),
                name: ShortStr::truncated(&queue.to_string()),
                default_type: None,
                replicas: None,
                server_named: false,
                durable: true,
                auto_delete: false,
                exclusive: false,
                arguments: FieldTable::default(),
                connection: metadata::ConnectionId::default(),
                home: metadata::Home::default(),
                group: FROM,
            };
            world.meta.apply(&metadata::Command::DeclareQueue(declare), now);
            world.own(FROM, Command::CreateQueue { queue, config: QueueConfig::default() });
        }
        [FROM, TO].into_iter().for_each(|group| world.router.client(group).leader(NODE, 1));
        world
    }

    fn apply(&mut self, group: GroupId, chunk: Chunk) -> Answered {
        let (machine, mut out, boot, seq) =
            (self.groups.entry(group).or_default(), Outcome::default(), chunk.producer.boot, chunk.seq);
        machine.apply_entry(At { index: machine.next_index(), proposed_at: Timestamp(0) }, &[chunk], &mut out);
        Answered { boot, seq, result: AnswerResult::plain(out.replies.remove(0).result) }
    }

    fn own(&mut self, group: GroupId, command: Command) {
        self.apply(group, Chunk { commands: vec![command], slots: 1, ..Chunk::default() });
    }

    /// Lets chunks and answers arrive until none is left.
    fn run(&mut self) {
        loop {
            self.router.follow_fences();
            self.router.release();
            self.router.continue_steps();
            let Some((group, Submission { chunk, blob, .. })) = self.ends.sent.lock().pop_front() else { return };
            let answer = self.apply(group, proto::chunk::decode(chunk).unwrap());
            if matches!(answer.result, AnswerResult::Applied(_)) {
                self.records.entry(group).or_default().extend(&blob.as_bytes()[..blob.record_bytes()]);
            }
            self.router.client(group).answered(vec![answer]);
        }
    }

    fn decide(&mut self, commands: impl IntoIterator<Item = MoveCommand>) {
        for command in commands {
            self.meta.apply(&metadata::Command::Cluster(ClusterCommand::Move(command)), Timestamp(0));
        }
    }

    fn freeze(&mut self) {
        let (queue, attempt) = (MOVING, 1);
        self.decide([
            MoveCommand::Request { queue, to: TO },
            MoveCommand::Begin { attempt, queue },
            MoveCommand::HandOver(attempt),
        ]);
        self.own(FROM, Command::Move(Move::Freeze { attempt, queue }));
    }

    /// Completes the move of a queue with at most one message. The router does not hear of it.
    fn commit(&mut self) {
        let (attempt, copy) =
            (1, types::MessageRef { index: self.groups.entry(TO).or_default().next_index(), slot: 0 });
        let state = self.groups[&FROM].export_frozen(attempt).unwrap().encode(|_, _| Some(copy)).unwrap();
        let state = state.into_iter().map(|segment| Move::State { attempt, segment });
        let steps = [Move::Stage { attempt, bytes: 0 }].into_iter().chain(state);
        steps
            .chain([Move::Prepare { attempt }, Move::End { attempt, keep: true }])
            .for_each(|step| self.own(TO, Command::Move(step)));
        self.decide([MoveCommand::Commit(attempt), MoveCommand::End(attempt)]);
    }

    fn hear(&mut self) {
        self.router.replaced(&self.meta);
        self.run();
    }

    /// Publishes a record of one byte to each queue.
    fn publish(&self, session: SessionId, token: u64, messages: &[(QueueId, u8)]) {
        let mut blob = BlobBuilder::default();
        let run = |&(queue, record): &(QueueId, u8)| EnqueueRun {
            queue,
            first_slot: blob.push_record(&[record]),
            count: 1,
            ..EnqueueRun::default()
        };
        let enqueue = Enqueue { runs: messages.iter().map(run).collect(), ..Enqueue::default() };
        self.router.submit(FROM, session, token, vec![Command::Enqueue(enqueue)], blob.finish());
    }

    fn tell(&self, address: GroupId, commands: Vec<Command>) {
        self.router.submit(address, SESSION, 0, commands, Blob::default());
    }

    /// Returns a world whose queue has moved with a held message, before the router hears of it.
    fn moved_with_consumer() -> Self {
        let mut world = World::new();
        world.publish(SESSION, 0, &[(MOVING, b'a')]);
        world.tell(
            FROM,
            vec![Command::Attach {
                queue: MOVING,
                number: 1,
                options: ConsumerOptions { prefetch: 1, ..ConsumerOptions::default() },
            }],
        );
        world.run();
        world.freeze();
        world.commit();
        world
    }

    fn node_down(&mut self, group: GroupId, boot: u64) {
        self.own(group, Command::NodeDown { node: NODE, boot, sessions_up_to: u64::MAX });
    }

    /// Returns the consumers, and the ready and settled messages, of the queue that has moved.
    fn moved(&self) -> (u32, u64, u64) {
        self.groups[&TO].stats(MOVING).map(|stats| (stats.consumers, stats.ready, stats.settled)).unwrap()
    }
}

#[test]
fn refused_chunks_follow_their_queues_once_and_in_order() {
    let mut world = World::new();
    world.publish(SESSION, 1, &[(MOVING, b'a')]);
    let (_, unanswered) = world.ends.sent.lock().pop_front().unwrap();
    world.apply(FROM, proto::chunk::decode(unanswered.chunk).unwrap());
    world.publish(SESSION, 2, &[(STAYING, b'x'), (MOVING, b'b'), (QueueId(9), b'y')]);
    let late_copies = world.ends.sent.lock().clone();
    world.freeze();
    world.commit();
    world.hear();
    world.publish(SESSION, 3, &[(MOVING, b'c')]);
    world.run();
    assert!(world.records.is_empty(), "the outcome of the first chunk is not known");
    world.router.client(FROM).leader(NODE, 2);
    world.ends.sent.lock().extend(late_copies);
    world.run();
    assert_eq!(world.records, [(FROM, b"xy".to_vec()), (TO, b"bc".to_vec())].into());
    let missing = Reply::NotTaken { rejected: Vec::new(), missing: vec![SlotRange { first: 2, count: 1 }] };
    let [second, third] = [missing, Reply::Done].map(|reply| ChunkReplies::Applied(vec![Answer::Reply(reply)]));
    assert_eq!(*world.ends.replies.lock(), [(1, ChunkReplies::AppliedUnanswered), (2, second), (3, third)].into());
    assert_eq!(world.moved(), (0, 3, 0));
}

#[test]
fn a_long_pause_fails_the_requests_for_its_queue_and_holds_up_no_other_session() {
    let mut world = World::new();
    world.freeze();
    world.hear();
    world.publish(SESSION, 1, &[(MOVING, b'a')]);
    world.publish(SessionId { serial: 8, ..SESSION }, 2, &[(STAYING, b'x')]);
    world.run();
    (0..TICKS_MAX).for_each(|_| world.router.tick());
    world.publish(SESSION, 3, &[(MOVING, b'b')]);
    world.router.tick();
    assert_eq!(world.ends.replies.lock()[&3], ChunkReplies::Unavailable);
    assert_eq!(world.ends.replies.lock()[&1], ChunkReplies::Unavailable);
    world.commit();
    world.hear();
    assert_eq!(world.records, [(FROM, b"x".to_vec())].into());
}

#[test]
fn the_end_of_a_session_in_the_destination_does_not_overtake_its_last_ack() {
    let mut world = World::moved_with_consumer();
    world.tell(TO, vec![Command::CloseSession]);
    world.hear();
    world.tell(
        FROM,
        vec![Command::Settle { queue: MOVING, number: 1, ranges: vec![SeqRange::one(1)] }, Command::CloseSession],
    );
    world.run();
    assert_eq!((world.moved(), world.ends.cancelled.lock().len()), ((0, 0, 1), 0));
}

#[test]
fn the_end_of_a_session_reaches_the_destination_when_the_source_has_fenced_the_node() {
    let mut world = World::moved_with_consumer();
    world.node_down(FROM, 1);
    world.tell(FROM, vec![Command::CloseSession]);
    world.hear();
    assert_eq!(world.moved(), (0, 1, 0));
}

#[test]
fn a_session_that_the_destination_has_ended_is_told_with_or_without_a_fence() {
    for (boot, lost) in [(0, vec![]), (1, vec![FROM])] {
        let mut world = World::moved_with_consumer();
        world.node_down(TO, boot);
        world.hear();
        assert_eq!(
            (&*world.ends.cancelled.lock(), &*world.ends.lost.lock()),
            (&vec![CancelReason::SessionLost { queue: MOVING }], &lost)
        );
    }
}

#[test]
fn a_consumer_that_is_attached_during_the_pause_is_not_taken_for_lost() {
    let mut world = World::moved_with_consumer();
    world.tell(FROM, vec![Command::Attach { queue: MOVING, number: 2, options: ConsumerOptions::default() }]);
    world.hear();
    assert_eq!((world.moved(), world.ends.cancelled.lock().len()), ((2, 0, 0), 0));
}

#[test]
fn a_fence_spares_the_sessions_whose_queue_has_left_the_group() {
    let mut world = World::moved_with_consumer();
    world.hear();
    world.node_down(FROM, 1);
    let other = SessionId { node: NodeId(1), serial: 77 };
    world.router.submit(FROM, other, 0, vec![Command::Tick], Blob::default());
    world.run();
    assert_eq!((&*world.ends.ended.lock(), world.ends.lost.lock().len()), (&vec![other], 1));
}

/// Submits one message for both queues and 10,000 that do not exist, between two other commands.
fn publish_wide(world: &World, token: u64, record: &[u8]) {
    let mut blob = BlobBuilder::default();
    let first_slot = blob.push_record(record);
    let queues = (MOVING.0..=10_002).rev().map(QueueId);
    let runs = queues.map(|queue| EnqueueRun { queue, first_slot, count: 1, ..EnqueueRun::default() }).collect();
    let enqueue = Command::Enqueue(Enqueue { runs, ..Enqueue::default() });
    let commands = vec![Command::Inspect { queue: STAYING }, enqueue, Command::Inspect { queue: STAYING }];
    world.router.submit(FROM, SESSION, token, commands, blob.finish());
}

#[test]
fn a_message_to_very_many_queues_goes_in_steps_that_only_other_connections_overtake() {
    let mut world = World::new();
    publish_wide(&world, 1, b"w");
    world.publish(SESSION, 2, &[(MOVING, b'a')]);
    world.publish(SessionId { serial: 8, ..SESSION }, 3, &[(MOVING, b'b')]);
    world.publish(SessionId { serial: 10, ..SESSION }, 4, &[(MOVING, b'o')]);
    assert_eq!(world.router.waiting_for(), [FROM].into());
    world.run();
    assert_eq!(world.records[&FROM], b"wowwab");
    let depth = |messages| Answer::Reply(Reply::Depth { messages, consumers: 0 });
    let missing = Reply::NotTaken { rejected: Vec::new(), missing: vec![SlotRange { first: 0, count: 1 }] };
    assert_eq!(world.ends.replies.lock()[&1], ChunkReplies::Applied(vec![depth(0), Answer::Reply(missing), depth(1)]));
    assert!(world.router.is_idle());
}

#[test]
fn a_large_message_to_very_many_queues_is_not_stored_for_each_step() {
    let mut world = World::new();
    let record = vec![0; 9 * 1024 * 1024];
    publish_wide(&world, 1, &record);
    world.run();
    assert_eq!(world.records[&FROM].len(), record.len());
}

#[test]
fn the_steps_for_a_silent_group_fail_together_and_hold_up_no_later_request() {
    let mut world = World::new();
    publish_wide(&world, 1, b"w");
    world.tell(FROM, vec![Command::CloseSession]);
    (0..=TICKS_MAX + 1).for_each(|_| world.router.tick());
    assert_eq!(world.ends.replies.lock()[&1], ChunkReplies::Unavailable);
    world.run();
    assert!(world.router.is_idle());
    world.publish(SESSION, 2, &[(MOVING, b'a')]);
    world.run();
    assert_eq!(world.ends.replies.lock()[&2], ChunkReplies::Applied(vec![Answer::Reply(Reply::Done)]));
}

#[test]
fn steps_do_not_time_out_while_a_slow_group_answers() {
    let mut world = World::new();
    publish_wide(&world, 1, b"w");
    for _ in 0..3 {
        (0..TICKS_MAX).for_each(|_| world.router.tick());
        let (group, Submission { chunk, .. }) = world.ends.sent.lock().pop_front().unwrap();
        let answer = world.apply(group, proto::chunk::decode(chunk).unwrap());
        world.router.client(group).answered(vec![answer]);
        world.router.continue_steps();
    }
    assert!(matches!(world.ends.replies.lock()[&1], ChunkReplies::Applied(_)));
}
