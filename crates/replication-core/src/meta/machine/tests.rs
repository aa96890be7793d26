//! What becomes of proposals that come twice.

use metadata::{Change, Command, PutVhost, Reply};
use types::ShortStr;

use super::*;
use crate::{environment::Environment, peers::Local};

const NODE: NodeId = NodeId(1);
const AT: types::Timestamp = types::Timestamp(1);

/// Keeps what is sent.
#[derive(Default)]
struct Sent(Mutex<Vec<Submission>>);

impl Route for Sent {
    fn submit(&self, _: NodeId, _: GroupId, submission: Submission) {
        self.0.lock().push(submission);
    }
}

/// Counts events.
#[derive(Default)]
struct Observer(Mutex<Vec<metadata::Event>>);

impl MetadataObserver for Observer {
    fn changed(&self, _: &metadata::Machine, events: &[metadata::Event]) {
        self.0.lock().extend_from_slice(events);
    }

    fn replaced(&self, _: &metadata::Machine) {}
}

/// One node that proposes, and its machine.
struct World {
    sent: Arc<Sent>,
    observer: Arc<Observer>,
    state: Arc<MetaState>,
    machine: MetaMachine,
    index: u64,
}

impl World {
    fn new() -> Self {
        let (sent, observer) = (Arc::<Sent>::default(), Arc::<Observer>::default());
        let local = Local { cluster_id: Bytes::new(), node: NODE, boot: 7, ..Local::default() };
        let peers = Arc::new(Peers::new(Environment::default().network, Environment::default().threads, local, &[]));
        let members = Arc::new(Members::new(NODE, metadata::Cluster::default()));
        let others = Others { peers, route: sent.clone(), liveness: Arc::default(), members };
        let state = MetaState::new(NODE, 7, observer.clone(), others);
        let state = Arc::new(state);
        state.leader(NODE, 1);
        let machine = MetaMachine::new(Arc::clone(&state), Arc::default());
        World { sent, observer, state, machine, index: 0 }
    }

    fn propose(&self, description: &str) -> oneshot::Receiver<(u64, Reply)> {
        let vhost = ShortStr::copy_from("v").unwrap();
        let put = PutVhost { vhost, description: Some(description.to_owned()), ..PutVhost::default() };
        let (sender, answer) = oneshot::channel();
        self.state.send(&Command::PutVhost(put), sender).unwrap();
        answer
    }

    /// Applies everything that was sent, as one entry.
    fn apply(&mut self) {
        let batcher = Batcher::default();
        batcher.lead(1, AT);
        self.sent.0.lock().drain(..).for_each(|submission| batcher.push(submission));
        let batch = batcher.next(|| AT).unwrap();
        self.index += 1;
        self.machine.apply(EntryAt { index: self.index, leading: false }, &batch);
    }

    fn description(&self) -> String {
        self.state.read().vhost(b"v").unwrap().description.clone()
    }
}

#[test]
fn what_is_sent_again_to_a_new_leader_is_applied_once() {
    let mut world = World::new();
    let answers = [world.propose("one"), world.propose("two")];
    let copies = world.sent.0.lock().clone();
    world.apply();
    for (mut answer, change) in answers.into_iter().zip([Change::Created, Change::Updated]) {
        assert_eq!(answer.try_recv().unwrap().1, Reply::Done(change));
    }
    let events = world.observer.0.lock().len();
    world.sent.0.lock().extend(copies);
    world.apply();
    assert_eq!(world.description(), "two");
    assert_eq!(world.observer.0.lock().len(), events);
}

#[test]
fn a_new_leader_gets_everything_that_is_not_answered() {
    let mut world = World::new();
    let mut first = world.propose("one");
    world.sent.0.lock().clear();
    world.state.leader(NodeId(2), 2);
    let mut second = world.propose("two");
    world.apply();
    assert_eq!(first.try_recv().unwrap().1, Reply::Done(Change::Created));
    assert_eq!(second.try_recv().unwrap().1, Reply::Done(Change::Updated));
}

#[test]
fn copies_are_known_after_a_checkpoint_and_whoever_waits_for_one_is_not_kept_waiting() {
    let mut world = World::new();
    let mut answer = world.propose("one");
    let copy = world.sent.0.lock().clone();
    world.sent.0.lock().clear();
    // Another replica has applied it, and something after it, before this one is given its snapshot.
    let mut other = World::new();
    other.sent.0.lock().extend(copy.clone());
    other.apply();
    world.machine.restore(other.machine.snapshot()).unwrap();
    assert_eq!(world.description(), "one");
    world.sent.0.lock().extend(copy);
    world.apply();
    assert!(matches!(answer.try_recv(), Err(oneshot::error::TryRecvError::Closed)));
}

#[test]
fn a_snapshot_without_seen_proposals_is_read() {
    let mut world = World::new();
    drop(world.propose("one"));
    world.apply();
    let old = proto::metadata::encode_snapshot(&world.state.read());
    world.machine.restore(old).unwrap();
    assert_eq!(world.description(), "one");
}

#[tokio::test]
async fn a_change_gives_way_to_a_reader_and_is_applied_afterwards() {
    let mut world = World::new();
    let mut answer = world.propose("one");
    let state = Arc::clone(&world.state);
    let reader = state.read();
    world.apply();
    world.machine.step();
    assert!(world.machine.has_steps() && answer.try_recv().is_err() && state.busy.is_own());
    drop(reader);
    world.machine.step();
    assert!(!world.machine.has_steps() && !state.busy.is_own());
    assert_eq!(answer.try_recv().unwrap().1, Reply::Done(Change::Created));
}

#[tokio::test(start_paused = true)]
async fn a_proposal_waits_longer_only_behind_an_unfinished_entry() {
    let mut world = World::new();
    let state = Arc::clone(&world.state);
    let (answer, start) = (world.propose("one"), tokio::time::Instant::now());
    let mut waiting = std::pin::pin!(state.await_answer(answer));
    assert!(futures_util::FutureExt::now_or_never(&mut waiting).is_none());
    let reader = state.read();
    world.apply();
    drop(reader);
    assert!(waiting.await.is_none());
    assert_eq!(start.elapsed(), 2 * ANSWER_TIMEOUT);
}

#[tokio::test(start_paused = true)]
async fn an_answer_waits_for_a_lagging_node_as_long_as_that_says_it_is_busy() {
    let (state, other) = (World::new().state, NodeId(2));
    for (busy_ms, has_spread, waited_ms) in [(0, false, 1000), (2600, false, 4000), (2600, true, 2600)] {
        let start = tokio::time::Instant::now();
        let lagging = async {
            let listener = Arc::clone(&state);
            let work = Arc::<Busy>::default().begin(move || listener.busy.heard_from(other));
            tokio::time::sleep(Duration::from_millis(busy_ms)).await;
            drop(work);
            state.spread.note(other, if has_spread { 5 } else { 4 }, [other].into_iter());
        };
        let (outcome, ()) = tokio::join!(state.await_spread(5, state.spread.wait(5, [other].into_iter())), lagging);
        assert_eq!((outcome, start.elapsed().as_millis()), (has_spread, waited_ms));
    }
}
