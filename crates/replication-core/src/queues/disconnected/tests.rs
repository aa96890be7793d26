//! A node with consumers becomes unreachable, and a queue machine applies the leader's proposals.

use queue::{At, ChunkResult, ConsumerOptions, Enqueue, EnqueueRun, Outcome, Producer, QueueConfig};

use super::*;

const NODE: NodeId = NodeId(2);
const BOOT: u64 = 7;
const BACK: NodeStatus = NodeStatus::Judged(Verdict::Here { boot: BOOT });

/// Queues with timeouts of 1 s, of the grace period of 10 s, and of 60 s.
const SHORT: QueueId = QueueId(1);
const PLAIN: QueueId = QueueId(2);
const LONG: QueueId = QueueId(3);

fn timeout(queue: QueueId) -> Option<Duration> {
    [(SHORT, 1), (LONG, 60)].into_iter().find(|(id, _)| *id == queue).map(|(_, seconds)| Duration::from_secs(seconds))
}

fn unreachable_ms(ms: u64) -> NodeStatus {
    NodeStatus::Unreachable(Duration::from_millis(ms))
}

fn session(number: u64) -> SessionId {
    SessionId { node: NODE, serial: crate::queues::chores::first_session_serial(BOOT) + number }
}

fn attach(queue: QueueId) -> Command {
    Command::Attach { queue, number: 1, options: ConsumerOptions { prefetch: 1, ..ConsumerOptions::default() } }
}

#[derive(Default)]
struct World {
    queues: queue::Machine,
    disconnected: Disconnected,
    /// The last chunk number of each incarnation of the node.
    seqs: BTreeMap<u64, u64>,
}

impl World {
    /// Creates the three queues with one message each. In the given ones, a consumer of the node holds that message.
    fn consuming(used: &[QueueId]) -> Self {
        let mut world = World::default();
        for queue in [SHORT, PLAIN, LONG] {
            let runs = vec![EnqueueRun { queue, first_slot: 0, count: 1, ..EnqueueRun::default() }];
            let enqueue = Enqueue { first_slot: 0, sizes: vec![1], runs, source: None };
            let create = Command::CreateQueue { queue, config: QueueConfig::default() };
            world.apply(Chunk { commands: vec![create, Command::Enqueue(enqueue)], slots: 1, ..Chunk::default() });
        }
        for queue in used {
            assert!(world.submit(BOOT, session(queue.0), attach(*queue)));
        }
        world
    }

    fn apply(&mut self, chunk: Chunk) -> ChunkResult {
        let (chunks, mut outcome) = ([chunk], Outcome::default());
        let at = At { index: self.queues.next_index() + 1, ..At::default() };
        self.queues.apply_entry(at, &chunks, &mut outcome);
        self.disconnected.applied(&chunks, &self.queues);
        outcome.replies.remove(0).result
    }

    /// Applies a command of the node. Returns `false` if that incarnation is fenced.
    fn submit(&mut self, boot: u64, session: SessionId, command: Command) -> bool {
        let seq = *self.seqs.entry(boot).and_modify(|seq| *seq += 1).or_insert(1);
        let producer = Producer { node: NODE, boot };
        self.apply(Chunk { producer, seq, session, commands: vec![command], slots: 0, epoch: 0 }) != ChunkResult::Fenced
    }

    fn proposals(&mut self, status: NodeStatus) -> Proposals {
        let timeouts = Timeouts { of_queue: &timeout, grace: Duration::from_secs(10) };
        let mut proposals = Proposals::default();
        for known in self.queues.nodes() {
            self.disconnected.check(known, status, &timeouts, &self.queues, &mut proposals);
        }
        proposals
    }

    /// Runs one round of the leader. Returns the queues whose message is held afterwards.
    fn round(&mut self, status: NodeStatus) -> Vec<QueueId> {
        let Proposals { of_group, of_sessions } = self.proposals(status);
        self.apply(Chunk { commands: of_group, ..Chunk::default() });
        for (session, command) in of_sessions {
            self.apply(Chunk { session, commands: vec![command], ..Chunk::default() });
        }
        let is_held = |queue: &QueueId| {
            let stats = self.queues.stats(*queue).unwrap();
            assert_eq!(stats.ready + stats.unacked, 1, "no message is lost");
            stats.unacked == 1
        };
        self.queues.queues().filter(is_held).collect()
    }
}

#[test]
fn without_timeouts_one_command_ends_the_node_after_the_grace_period() {
    let mut world = World::consuming(&[PLAIN]);
    for ms in [0, 9_999, 10_000] {
        assert_eq!(world.proposals(unreachable_ms(ms)), Proposals::default());
    }
    let down = Command::NodeDown { node: NODE, boot: BOOT, sessions_up_to: session(PLAIN.0).serial };
    assert_eq!(world.proposals(unreachable_ms(10_001)), Proposals { of_group: vec![down], of_sessions: Vec::new() });
}

#[test]
fn a_node_without_consumers_is_fenced_after_the_grace_period() {
    let mut world = World::consuming(&[]);
    assert!(world.submit(BOOT, session(1), Command::Touch { queue: LONG }));
    world.round(unreachable_ms(10_000));
    assert_eq!(world.queues.producers().len(), 1);
    world.round(unreachable_ms(10_001));
    assert!(world.queues.producers().is_empty());
}

#[test]
fn each_queue_gets_its_messages_back_after_its_own_timeout() {
    let mut world = World::consuming(&[SHORT, PLAIN, LONG]);
    assert_eq!(world.round(unreachable_ms(1_000)), [SHORT, PLAIN, LONG]);
    assert_eq!(world.round(unreachable_ms(1_001)), [PLAIN, LONG]);
    assert_eq!(world.round(unreachable_ms(10_000)), [PLAIN, LONG]);
    assert_eq!(world.round(unreachable_ms(10_001)), [LONG]);
    assert_eq!(world.round(unreachable_ms(60_000)), [LONG]);
    assert!(world.round(unreachable_ms(60_001)).is_empty());
    assert!(world.queues.nodes().is_empty() && world.disconnected.fenced.is_empty());
}

#[test]
fn a_fetched_message_has_the_timeout_of_its_queue() {
    let mut world = World::consuming(&[LONG]);
    assert!(world.submit(BOOT, session(9), Command::Get { queue: SHORT, no_ack: false }));
    assert_eq!(world.round(unreachable_ms(1_000)), [SHORT, LONG]);
    assert_eq!(world.round(unreachable_ms(1_001)), [LONG]);
    assert_eq!(world.proposals(unreachable_ms(1_200)), Proposals::default());
}

#[test]
fn a_consumer_whose_node_returns_in_time_continues() {
    let mut world = World::consuming(&[LONG]);
    assert_eq!(world.round(unreachable_ms(59_000)), [LONG]);
    assert_eq!(world.round(BACK), [LONG]);
    assert!(world.submit(BOOT, session(LONG.0), Command::Touch { queue: LONG }));
}

#[test]
fn no_queue_waits_for_a_process_that_has_ended() {
    let mut world = World::consuming(&[SHORT, PLAIN, LONG]);
    assert!(world.round(NodeStatus::Judged(Verdict::Gone)).is_empty());
}

#[test]
fn a_node_that_returns_after_a_timeout_loses_its_old_sessions_and_keeps_its_new_ones() {
    for is_restored in [false, true] {
        let mut world = World::consuming(&[SHORT, LONG]);
        assert_eq!(world.round(unreachable_ms(1_001)), [LONG]);
        if is_restored {
            world.disconnected = Disconnected::default();
            world.disconnected.note_fenced(&world.queues);
        }
        assert!(!world.submit(BOOT, session(LONG.0), Command::CloseSession));
        assert!(world.submit(BOOT + 1, session(9), attach(PLAIN)));
        assert_eq!(world.round(BACK), [PLAIN]);
        assert_eq!(world.proposals(BACK), Proposals::default());
    }
}

#[test]
fn consumers_are_not_scanned_in_every_round() {
    let world = World::consuming(&[LONG]);
    let scans = std::cell::Cell::new(0);
    let of_queue = |queue| {
        scans.set(scans.get() + 1);
        timeout(queue)
    };
    let timeouts = Timeouts { of_queue: &of_queue, grace: Duration::from_secs(10) };
    let (mut disconnected, known) = (Disconnected::default(), world.queues.nodes()[0]);
    for ms in (0..10_000).step_by(200) {
        disconnected.check(known, unreachable_ms(ms), &timeouts, &world.queues, &mut Proposals::default());
    }
    assert_eq!(scans.get(), 5);
}

#[test]
fn the_sessions_of_a_queue_that_arrives_before_their_node_has_sent_anything_stay_open() {
    let (mut queues, mut disconnected) = (queue::Machine::new(), Disconnected::default());
    let commands = vec![
        Command::CreateQueue { queue: PLAIN, config: QueueConfig::default() },
        attach(PLAIN),
        Command::Move(queue::Move::Freeze { attempt: 1, queue: PLAIN }),
        Command::Move(queue::Move::End { attempt: 1, keep: true }),
        Command::NodeDown { node: NodeId(99), boot: 1, sessions_up_to: 0 },
    ];
    let chunks = [Chunk { session: session(1), commands, ..Chunk::default() }];
    queues.apply_entry(At::default(), &chunks, &mut Outcome::default());
    disconnected.applied(&chunks, &queues);
    assert!(queues.has_session(session(1)) && disconnected.fenced.is_empty());
}
