//! The clients of a run. Each is a thread with a history of its own. It connects to its own node, and to another one
//! when it loses that.

mod consumer;
mod consuming;
mod declarer;
mod locker;
mod publisher;
mod publishing;
mod racer;
mod strayer;

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, anyhow};

use crate::{
    amqp::Client,
    check::{Finding, Findings},
    history::{Clock, Event, Op, Phase, Recorder},
    plan::{ConsumerPlan, Plan, QueuePlan},
    world::World,
};

pub use self::{declarer::DECLARED, locker::LOCK, racer::RACED, strayer::STRAYED};

/// The pause of a client after a node did not let it in.
const RECONNECT_PAUSE: Duration = Duration::from_millis(50);
/// How long a client waits for the next frame before it looks whether it is to end or to change its node.
const TURN: Duration = Duration::from_millis(50);
/// How long clients may take to end.
const END_TIME_MAX: Duration = Duration::from_secs(60);

/// What the clients of a run share.
#[derive(Debug)]
pub struct Shared {
    clock: Clock,
    folder: PathBuf,
    nodes: Vec<SocketAddr>,
    seed: u64,
    /// Whether publishers, and all others but the consumers, go on.
    publishing: AtomicBool,
    /// Whether consumers go on.
    consuming: AtomicBool,
    /// A number that grows when clients are to go back to their own nodes.
    homing: AtomicU32,
    /// The number of messages that were confirmed so far.
    confirmed: AtomicU64,
    /// The number of publishers that the broker has blocked.
    blocked: AtomicU32,
    /// How much longer than usual publishers wait for a confirm. Unit: milliseconds.
    extra_confirm_time_ms: AtomicU64,
    /// When each queue's last confirm came, by the run's clock. Unit: nanoseconds.
    last_confirm: Vec<AtomicU64>,
    /// The rules of AMQP 1.0 that the broker has broken.
    violations: Mutex<Findings>,
}

/// All clients of a run.
#[derive(Debug)]
pub struct Load {
    shared: Arc<Shared>,
    plan: Arc<Plan>,
    /// The clients that end when nobody is to publish any more: all but the consumers.
    clients: Vec<JoinHandle<Result<()>>>,
    consumers: Vec<JoinHandle<Result<()>>>,
}

impl Load {
    /// Declares the queues of the plan and starts all its clients but the late consumers. Their histories go to the
    /// folder.
    ///
    /// # Errors
    /// When a queue cannot be declared, or a history cannot be written.
    pub fn start(plan: &Arc<Plan>, world: &World, folder: &Path, clock: Clock, seed: u64) -> Result<Self> {
        let nodes = world.amqp_addresses();
        declare(plan, &nodes[..world.all().len()])?;
        // A queue that nobody publishes to has no confirms to wait for.
        let never = |queue: &QueuePlan| if queue.publishers.is_empty() { u64::MAX } else { 0 };
        let last_confirm = plan.queues.iter().map(|queue| AtomicU64::new(never(queue))).collect();
        let shared = Arc::new(Shared {
            clock,
            folder: folder.to_owned(),
            nodes,
            seed,
            publishing: AtomicBool::new(true),
            consuming: AtomicBool::new(true),
            homing: AtomicU32::new(0),
            confirmed: AtomicU64::new(0),
            blocked: AtomicU32::new(0),
            extra_confirm_time_ms: AtomicU64::new(0),
            last_confirm,
            violations: Mutex::default(),
        });
        let mut load = Load { shared, plan: Arc::clone(plan), clients: Vec::new(), consumers: Vec::new() };
        for (place, queue) in (0..).zip(&plan.queues) {
            for (number, one) in queue.publishers.iter().copied().enumerate() {
                let (plan, is_amqp10) = (Arc::clone(plan), load.speaks_amqp10(place, number));
                let work = move |seat: Seat| {
                    publisher::run(seat.speaking(is_amqp10), &plan.queues[usize::from(place)], place, one)
                };
                load.begin(number, work)?;
            }
            load.consume(place, &queue.consumers)?;
        }
        let nodes = load.shared.nodes.len();
        for number in 0..plan.declarers * nodes {
            load.begin(number, declarer::run)?;
        }
        for number in 0..plan.lockers {
            load.begin(number, move |seat| locker::run(seat, number == 0))?;
        }
        for number in 0..plan.racers {
            load.begin(number, move |seat| racer::run(seat, number))?;
        }
        for number in 0..plan.strayers {
            let queue = plan.queues.first().context("the plan has no queue")?.name.clone();
            for is_amqp10 in [false].into_iter().chain(plan.has_amqp10.then_some(true)) {
                let (queue, home) = (queue.clone(), number + 1 + usize::from(is_amqp10));
                load.begin(home, move |seat| strayer::run(seat.speaking(is_amqp10), &queue))?;
            }
        }
        Ok(load)
    }

    /// Returns whether a queue's publisher or consumer of this number speaks AMQP 1.0. The seed decides which ones do.
    fn speaks_amqp10(&self, place: u16, number: usize) -> bool {
        let turn = usize::from(place) + number + usize::try_from(self.shared.seed % 3).unwrap_or(0);
        self.plan.has_amqp10 && turn % 3 == 2
    }

    fn consume(&mut self, place: u16, consumers: &[ConsumerPlan]) -> Result<()> {
        for (number, one) in consumers.iter().copied().enumerate() {
            let (plan, is_amqp10) = (Arc::clone(&self.plan), self.speaks_amqp10(place, number) && one.priority == 0);
            // One node further than the publisher of that number, so that most messages travel.
            let work = move |seat: Seat| {
                consumer::run(seat.speaking(is_amqp10), &plan.queues[usize::from(place)].name, place, one)
            };
            let consumer = self.spawn(number + 1, work)?;
            self.consumers.push(consumer);
        }
        Ok(())
    }

    /// Starts the late consumers of the plan.
    ///
    /// # Errors
    /// When a history cannot be written.
    pub fn start_late(&mut self) -> Result<()> {
        let plan = Arc::clone(&self.plan);
        (0..).zip(&plan.queues).try_for_each(|(place, queue)| self.consume(place, &queue.late_consumers))
    }

    fn begin(&mut self, home: usize, work: impl FnOnce(Seat) -> Result<()> + Send + 'static) -> Result<()> {
        let client = self.spawn(home, work)?;
        self.clients.push(client);
        Ok(())
    }

    fn spawn(
        &self,
        home: usize,
        work: impl FnOnce(Seat) -> Result<()> + Send + 'static,
    ) -> Result<JoinHandle<Result<()>>> {
        let proc = u32::try_from(self.clients.len() + self.consumers.len() + 1)?;
        let recorder = Recorder::create(&self.shared.folder, self.shared.clock, proc)?;
        let home = home % self.shared.nodes.len();
        let seat = Seat { shared: Arc::clone(&self.shared), recorder, home, node: home, epoch: 0, homing: 0 };
        Ok(thread::Builder::new().name(format!("client {proc}")).spawn(move || work(seat))?)
    }

    /// Takes the rules of AMQP 1.0 that the broker has broken so far.
    pub fn violations(&self) -> Vec<Finding> {
        std::mem::take(&mut *self.shared.violations.lock().expect("no client panics while it adds one")).list()
    }

    /// Returns how many messages were confirmed so far.
    pub fn confirmed(&self) -> u64 {
        self.shared.confirmed.load(Ordering::Relaxed)
    }

    /// Whether all clients but the consumers have ended, so that nothing is published or confirmed any more.
    pub fn is_all_published(&self) -> bool {
        self.clients.iter().all(JoinHandle::is_finished)
    }

    /// Lets publishers wait this much longer for a confirm before they give up their connection.
    pub fn extend_confirm_timeout(&self, by: Duration) {
        let ms = u64::try_from(by.as_millis()).unwrap_or(u64::MAX);
        self.shared.extra_confirm_time_ms.store(ms, Ordering::Relaxed);
    }

    /// Returns how many publishers the broker has blocked.
    pub fn blocked(&self) -> u32 {
        self.shared.blocked.load(Ordering::Relaxed)
    }

    /// Whether publishers have not been told to end.
    pub fn is_publishing(&self) -> bool {
        self.shared.publishing.load(Ordering::Relaxed)
    }

    /// Returns when the last confirm came to the queue that has waited for one longest, by the run's clock. Unit:
    /// nanoseconds.
    pub fn oldest_confirm(&self) -> u64 {
        self.shared.last_confirm.iter().map(|at| at.load(Ordering::Relaxed)).min().unwrap_or(u64::MAX)
    }

    /// Tells clients that are connected to other nodes than their own to go back.
    pub fn go_home(&self) {
        self.shared.homing.fetch_add(1, Ordering::Relaxed);
    }

    /// Tells all clients but the consumers to end. Publishers first wait until what they have published is confirmed,
    /// or its outcome will stay unknown.
    pub fn stop_publishing(&self) {
        self.shared.publishing.store(false, Ordering::Relaxed);
    }

    /// Tells all clients to end, and waits until they have.
    ///
    /// # Errors
    /// When a client failed in a way that is no fault of the broker's, or does not end.
    pub fn finish(self) -> Result<()> {
        self.shared.publishing.store(false, Ordering::Relaxed);
        self.shared.consuming.store(false, Ordering::Relaxed);
        let deadline = Instant::now() + END_TIME_MAX;
        for client in self.clients.into_iter().chain(self.consumers) {
            while !client.is_finished() {
                if Instant::now() > deadline {
                    return Err(anyhow!("a client does not end"));
                }
                thread::sleep(TURN);
            }
            client.join().map_err(|_| anyhow!("a client panicked"))??;
        }
        Ok(())
    }
}

fn declare(plan: &Plan, nodes: &[SocketAddr]) -> Result<()> {
    for (number, queue) in plan.queues.iter().enumerate() {
        // Each at another node, which most likely leads it then.
        let address = nodes.get(number % nodes.len()).context("no nodes")?;
        let mut client = Client::open(*address, "declare")?;
        client.declare(&queue.name, queue.table(), false)?;
        client.close()?;
    }
    Ok(())
}

/// A client's place in the run: its history, its own node, and the node that it is connected to.
#[derive(Debug)]
pub struct Seat {
    shared: Arc<Shared>,
    recorder: Recorder,
    home: usize,
    node: usize,
    epoch: u32,
    homing: u32,
}

impl Seat {
    fn speaking(mut self, is_amqp10: bool) -> Self {
        self.recorder.context.is_amqp10 = is_amqp10;
        self
    }

    fn is_amqp10(&self) -> bool {
        self.recorder.context.is_amqp10
    }

    /// Connects to the client's current node. When that fails, returns `None`, and the next node is the current one.
    fn connect(&mut self) -> Result<Option<Client>> {
        self.connect_with(Client::open)
    }

    /// Connects as [`Seat::connect`] does. `open` gets the node's address and the connection's name.
    fn connect_with<C>(&mut self, open: impl FnOnce(SocketAddr, &str) -> Result<C>) -> Result<Option<C>> {
        let homing = self.shared.homing.load(Ordering::Relaxed);
        if homing != self.homing {
            (self.homing, self.node) = (homing, self.home);
        }
        self.epoch += 1;
        self.recorder.context.node = u8::try_from(self.node + 1)?;
        self.recorder.context.conn_epoch = self.epoch;
        self.record(Op::Connect, Phase::Invoke, |_| ())?;
        let name = format!("client {} connection {}", self.recorder.proc(), self.epoch);
        match open(self.shared.nodes[self.node], &name) {
            Ok(client) => {
                self.record(Op::Connect, Phase::Ok, |_| ())?;
                Ok(Some(client))
            }
            Err(error) => {
                self.note_violation(&error);
                self.record(Op::Connect, Phase::Fail, |_| ())?;
                self.next_node();
                thread::sleep(RECONNECT_PAUSE);
                Ok(None)
            }
        }
    }

    fn next_node(&mut self) {
        self.node = (self.node + 1) % self.shared.nodes.len();
    }

    /// Records the end of a connection. `session` is `Ok` when it was closed in good order; otherwise the next node is
    /// the current one.
    fn disconnected(&mut self, session: &Result<()>) -> Result<()> {
        let Err(error) = session else { return self.record(Op::Disconnect, Phase::Ok, |_| ()) };
        self.note_violation(error);
        self.next_node();
        self.record(Op::Disconnect, Phase::Info, |_| ())
    }

    fn note_violation(&self, error: &anyhow::Error) {
        if let Some(amqp10_client::Error::Violation(rule)) = error.downcast_ref() {
            let mut violations = self.shared.violations.lock().expect("no client panics while it adds one");
            let example = || format!("{rule}, at client {} connection {}", self.recorder.proc(), self.epoch);
            violations.add("protocol", "the broker violated AMQP 1.0", example);
        }
    }

    fn record(&mut self, op: Op, phase: Phase, with: impl FnOnce(&mut Event)) -> Result<()> {
        self.recorder.record(op, phase, with).map(drop)
    }

    fn is_publishing(&self) -> bool {
        self.shared.publishing.load(Ordering::Relaxed)
    }

    fn is_consuming(&self) -> bool {
        self.shared.consuming.load(Ordering::Relaxed)
    }

    /// Whether the client is to go back to its own node, and is elsewhere.
    fn is_called_home(&self) -> bool {
        self.shared.homing.load(Ordering::Relaxed) != self.homing && self.node != self.home
    }

    fn confirmed(&self, queue: u16, at: u64) {
        self.shared.confirmed.fetch_add(1, Ordering::Relaxed);
        if let Some(last) = self.shared.last_confirm.get(usize::from(queue)) {
            last.store(at, Ordering::Relaxed);
        }
    }

    /// A seed of the client's own.
    fn seed(&self) -> u64 {
        self.shared.seed.wrapping_mul(0x9E37_79B9_7F4A_7C15) ^ u64::from(self.recorder.proc())
    }
}
