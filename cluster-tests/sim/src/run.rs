//! Runs one seed: carries out its plan step by step, and gathers what is found.

mod disaster;
mod end;
mod swarm;

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, SystemTime},
};

use anyhow::{Result, anyhow};
use storage::{LogStore, sim::SimStore};
use test_streams::Progress;
use turmoil::Sim;

use crate::{
    damage, determinism,
    disk::Disk,
    expectations::{Expectation, Expectations},
    injected_bug::InjectedBug,
    invariants::Invariant,
    moves,
    mqtt::Fleet,
    network::Links,
    node::{self, NO_MEMBER, REVERTED, Setup},
    offline::{self, Auditor},
    plan::{Fault, Plan},
    witness,
    world::{World, name},
};

/// One step of simulated time. What happens within a step is simultaneous for the network.
const STEP: Duration = Duration::from_millis(1);
/// How often the replicas are looked at from outside. Unit: steps.
const LOOK_EVERY: u64 = 50;
/// How long everything may take to be well again after the last fault. A connection whose packets were dropped is given
/// up after eight seconds of silence, and several things may have to happen after that.
const CONVERGE: Duration = Duration::from_secs(90);
/// How long a cut whose packets were dropped is felt after it has ended.
const AFTERMATH: Duration = Duration::from_secs(14);

/// Whether a panic happened, which the panic hook notes: no panic is in order.
static PANICKED: AtomicBool = AtomicBool::new(false);

/// The outcome of a run.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) violations: Vec<String>,
    pub(crate) digest: u64,
    pub(crate) events: u64,
    pub(crate) simulated: Duration,
    /// The number of messages sent, of those confirmed, and of deliveries heard.
    pub(crate) counts: (usize, usize, u64),
    /// The name and the counts of each stream.
    pub(crate) streams: Vec<(String, Progress)>,
    /// The number of backups that had jobs and were restored.
    pub(crate) backups: u64,
    pub(crate) rounds: crate::agents::follower::Counts,
    /// The number of attempts to move a queue, and of the moves that were seen.
    pub(crate) moves: (u64, u64),
    pub(crate) damage: damage::Counts,
    pub(crate) offline: offline::Counts,
    /// The fate of the messages, if there was a disaster.
    pub(crate) disaster: Option<String>,
    /// The work of the bank, if there was one.
    pub(crate) bank: Option<String>,
    /// The work of the MQTT devices, if there were any.
    pub(crate) mqtt: Option<String>,
    /// The messages of the swarm, if there was one.
    pub(crate) swarm: Option<String>,
    /// The number of messages that have crossed each shovel or federation link.
    pub(crate) forwarded: BTreeMap<&'static str, u64>,
}

/// Runs a seed. A process can do this once, since the seed takes the place of its randomness and its clocks.
pub(crate) fn run(seed: u64, bug: Option<InjectedBug>, is_printed: bool) -> Result<Outcome> {
    determinism::begin(seed);
    std::panic::set_hook(Box::new(|panic| {
        PANICKED.store(true, Ordering::SeqCst);
        eprintln!("{panic}");
    }));
    replication::injected_bugs::TINY_BUDGETS.store(true, Ordering::Relaxed);
    if let Some(bug) = bug {
        bug.switch_on();
    }
    let plan = Arc::new(Plan::draw(seed));
    let world = World::new(&plan, is_printed, bug);
    if is_printed {
        println!("{plan:#?}");
    }
    let mut run = Run::new(&plan, &world);
    run.work()?;
    if let Some(disaster) = &plan.disaster {
        run.disaster(disaster)?;
    }
    if world.violations().is_empty() {
        run.converge()?;
    }
    let (digest, events) = world.trace.digest();
    let counts = world.oracle.lock().counts();
    let streams = world.streams.all.iter().map(|stream| (stream.name.clone(), stream.oracle.progress())).collect();
    let (backups, rounds) = (world.jobs.lock().backups, *world.standby.counts.lock());
    let damage = world.damage.lock().counts;
    Ok(Outcome {
        disaster: plan.disaster.as_ref().map(|plan| format!("{:?}: {}", plan.remedy, world.disaster.lock().summary())),
        bank: plan.has_bank.then(|| world.bank.summary()),
        mqtt: run.fleet.as_ref().map(Fleet::summary),
        swarm: plan.swarm.as_ref().map(|_| world.swarm.lock().summary()),
        damage,
        offline: run.auditor.counts,
        forwarded: world.links.lock().counts(),
        backups,
        rounds,
        moves: run.moves.counts(),
        violations: world.violations(),
        digest,
        events,
        simulated: run.sim.elapsed(),
        counts,
        streams,
    })
}

struct Run {
    plan: Arc<Plan>,
    world: Arc<World>,
    sim: Sim<'static>,
    disks: Vec<Arc<Disk>>,
    stores: Vec<Arc<SimStore>>,
    links: Links,
    /// The copy of a node's disk, and which node has been given it back and has yet to notice.
    backup: Option<SimStore>,
    reverted: Option<usize>,
    expectations: Expectations,
    moves: moves::Seen,
    auditor: Auditor,
    fleet: Option<Fleet>,
    /// Which nodes have left the cluster.
    left: Vec<bool>,
    /// Until when each node feels a fault of the network that has ended.
    shaken_until: Vec<Duration>,
    /// The place of the next fault in the plan.
    next: usize,
    steps: u64,
    /// Set once a disk has completed writes though it was meant to hang.
    has_synced_in_stall: bool,
}

impl Run {
    fn new(plan: &Arc<Plan>, world: &Arc<World>) -> Self {
        let mut builder = turmoil::Builder::new();
        builder
            .rng_seed(plan.seed)
            .epoch(SystemTime::UNIX_EPOCH + Duration::from_secs(1_800_000_000))
            .tick_duration(STEP)
            .simulation_duration(Duration::from_secs(3_600))
            .min_message_latency(Duration::ZERO)
            .max_message_latency(plan.latency_max)
            .tcp_capacity(4_096)
            .enable_random_order();
        let mut sim = builder.build();
        let disks: Vec<Arc<Disk>> = (1..)
            .take(plan.nodes)
            .map(|n| Arc::new(Disk::new(plan.seed.rotate_left(17) ^ n, plan.sync_max_ms)))
            .collect();
        for (at, disk) in disks.iter().enumerate() {
            let setup = Setup { world: Arc::clone(world), plan: Arc::clone(plan), disk: Arc::clone(disk), at };
            sim.host(name(at), move || node::run(setup.clone()));
            if at < plan.founders {
                world.started(at);
            } else {
                sim.crash(name(at));
            }
        }
        Run {
            plan: Arc::clone(plan),
            world: Arc::clone(world),
            sim,
            stores: disks.iter().map(|disk| Arc::clone(&disk.store)).collect(),
            disks,
            links: Links::new(plan.nodes),
            backup: None,
            reverted: None,
            expectations: Expectations::default(),
            moves: moves::Seen::default(),
            auditor: Auditor::new(plan.seed),
            fleet: plan.has_mqtt.then(|| Fleet::new(plan)),
            left: vec![false; plan.nodes],
            shaken_until: vec![Duration::ZERO; plan.nodes],
            next: 0,
            steps: 0,
            has_synced_in_stall: false,
        }
    }

    /// Lets clients work while things go wrong as planned.
    fn work(&mut self) -> Result<()> {
        while self.sim.elapsed() < self.plan.work && self.world.violations().is_empty() {
            while let Some((_, fault)) = self.plan.faults.get(self.next).filter(|(at, _)| *at <= self.sim.elapsed()) {
                let fault = fault.clone();
                self.next += 1;
                self.begin(fault);
            }
            self.step()?;
        }
        Ok(())
    }

    /// Ends all faults and waits until all is well: the nodes must come together again, and all that was confirmed must
    /// be found.
    fn converge(&mut self) -> Result<()> {
        self.world.trace.event("faults", format_args!("no more"));
        self.expectations.end();
        self.begin(Fault::Mend);
        for node in 0..self.plan.nodes {
            self.begin(Fault::Start { node });
        }
        self.disks.iter().for_each(|disk| disk.stall_until(Duration::ZERO));
        self.disks.iter().for_each(|disk| disk.slow_down(Duration::ZERO));
        if self.plan.faults.iter().any(|(_, fault)| matches!(fault, Fault::FixedLatency { .. })) {
            self.begin(Fault::FixedLatency { latency: self.plan.latency_max });
        }
        self.world.drain();
        let deadline = self.sim.elapsed() + CONVERGE;
        let mut unfinished = vec!["nothing was looked at".to_owned()];
        while self.world.violations().is_empty() {
            if self.sim.elapsed() >= deadline {
                let what = Invariant::Recovers.broken(format_args!(
                    "not well again {CONVERGE:?} after the last fault: {}",
                    unfinished.join("; ")
                ));
                self.world.violation(what);
                return Ok(());
            }
            self.step()?;
            if self.steps.is_multiple_of(LOOK_EVERY) {
                // A sync that was told to fail may have done so only now.
                (0..self.plan.nodes).for_each(|node| self.start(node));
                self.end_who_left();
                unfinished = self.unfinished();
                if let Some(fleet) = &mut self.fleet {
                    unfinished.extend(fleet.advance(unfinished.is_empty()));
                }
                unfinished.extend(self.swarm_missing(unfinished.is_empty()));
                if unfinished.is_empty() {
                    break;
                }
            }
        }
        self.last_look();
        Ok(())
    }

    fn step(&mut self) -> Result<()> {
        let now = self.sim.elapsed();
        determinism::set_elapsed(now);
        self.world.trace.set_elapsed(now);
        for node in self.links.cut_off() {
            self.world.trouble(node);
        }
        for (node, until) in self.shaken_until.iter().enumerate() {
            if now < *until {
                self.world.trouble(node);
            }
        }
        if !(0..self.plan.nodes).any(|node| self.world.is_up(node)) {
            self.world.swarm.lock().note_outage(now..now + STEP);
        }
        let stalled =
            self.stores.iter().find(|store| store.stalled_ms() > 0).map(|store| (store, store.queued_bytes()));
        self.sim.step().map_err(|error| anyhow!("{error}"))?;
        self.has_synced_in_stall |=
            stalled.is_some_and(|(store, before)| store.stalled_ms() > 0 && store.queued_bytes() < before);
        self.steps += 1;
        for node in 0..self.plan.nodes {
            if let Some(why) = self.world.failure(node) {
                if why == REVERTED && self.reverted.take_if(|reverted| *reverted == node).is_some() {
                    self.expectations.replaced.push(node);
                    self.wipe(node);
                    self.start(node);
                    continue;
                }
                // Who left while it was still joining finds that it belongs to nobody.
                let is_leaving = self.world.leaving().is_some_and(|(leaving, _)| leaving == node);
                if ((is_leaving || self.left[node]) && why == NO_MEMBER) || self.world.who_left() == Some(node) {
                    self.leaves(node);
                } else if !self.stores[node].has_failed() {
                    self.world.violation(format!("node {} stopped by itself: {why}", node + 1));
                }
                self.kill(node, false);
            }
        }
        if self.steps.is_multiple_of(LOOK_EVERY) {
            witness::look(&self.world, &self.stores);
            self.expectations.look(&self.world, &self.plan);
            self.moves.look(&self.world, &self.plan);
        }
        self.auditor.look(&self.world, self.plan.nodes);
        if let Some(fleet) = &mut self.fleet {
            fleet.poll(&self.world, &self.plan);
        }
        self.world.streams.take_violations().into_iter().for_each(|what| self.world.violation(what));
        for what in self.world.bank.ledger.take_violations() {
            self.world.violation(Invariant::AtomicCommits.broken(what));
        }
        if PANICKED.load(Ordering::SeqCst) {
            self.world.violation("a task panicked".to_owned());
        }
        Ok(())
    }

    fn begin(&mut self, fault: Fault) {
        self.world.trace.event("faults", format_args!("{fault:?}"));
        match fault {
            Fault::Cut { .. } | Fault::CutOneWay { .. } => self.links.set_fault(&self.sim, Some(fault)),
            Fault::Slow { latency } => {
                self.sim.set_max_message_latency(latency);
                self.shake(0..self.plan.nodes);
            }
            Fault::FixedLatency { latency } => {
                let nodes = self.plan.nodes;
                for (a, b) in (0..nodes).flat_map(|a| (a + 1..nodes).map(move |b| (a, b))) {
                    self.sim.set_link_latency(name(a), name(b), latency);
                }
            }
            Fault::SlowLink { pair: (a, b), latency } => self.sim.set_link_latency(name(a), name(b), latency),
            Fault::Mend => {
                self.shake(self.links.cut_off());
                self.links.set_fault(&self.sim, None);
                self.sim.set_max_message_latency(self.plan.latency_max);
            }
            Fault::Kill { node, power } => self.kill(node, power),
            Fault::KillAll => (0..self.plan.nodes).for_each(|node| self.kill(node, false)),
            Fault::Start { node } => self.start(node),
            Fault::Stall { node, lasts } => self.disks[node].stall_until(self.sim.elapsed() + lasts),
            Fault::FailSync { node } => self.stores[node].fail_next_sync(),
            // No cluster survives the loss of the last good copy.
            Fault::Wipe { node } if self.has_last_copy(node) => self.kill(node, false),
            Fault::Wipe { node } => self.wipe(node),
            Fault::Damage { seed, keeper } => {
                self.world.damage.lock().strike(&self.world, &self.plan, &self.stores, seed, keeper)
            }
            Fault::SlowSyncs { by } => self.disks.iter().for_each(|disk| disk.slow_down(by)),
            Fault::Backup { node } => self.backup = Some(self.stores[node].backup()),
            Fault::Revert { node } => {
                self.kill(node, false);
                self.stores[node].restore(self.backup.as_ref().expect("a plan makes a backup first"));
                self.world.raft.lock().wiped(node);
                self.reverted = Some(node);
            }
            // Moves record the cluster, which then rebalances replicas. The blocking writes for that sync a simulated disk.
            Fault::Expect(Expectation::Stuck { .. }) if self.plan.has_moves && self.has_synced_in_stall => {}
            Fault::Expect(expectation) => self.expectations.expect(expectation, &self.world, &self.plan),
            Fault::Decommission { node } => self.world.order_leave(node),
            Fault::SetClock { node, offset_ms } => self.world.set_clock_offset_ms(node, offset_ms),
        }
    }

    fn has_last_copy(&self, node: usize) -> bool {
        self.world.damage.lock().has_last_copy(&self.world, &self.stores, node)
    }

    fn wipe(&mut self, node: usize) {
        self.kill(node, false);
        self.disks[node].wipe();
        self.world.raft.lock().wiped(node);
    }

    fn shake(&mut self, nodes: impl IntoIterator<Item = usize>) {
        let until = self.sim.elapsed() + AFTERMATH;
        nodes.into_iter().for_each(|node| self.shaken_until[node] = until);
    }

    fn kill(&mut self, node: usize, power: bool) {
        if !self.world.is_up(node) {
            return;
        }
        self.world.trace.event(&name(node), format_args!("killed (power: {power})"));
        self.world.standby.note_kill();
        if power {
            self.links.set_dark(&self.sim, node, true);
        }
        self.world.trouble(node);
        self.world.ended(node, power);
        self.sim.crash(name(node));
        self.disks[node].crash();
        self.world.raft.lock().ended(node);
        self.world.oracle.lock().node_gone(node);
        self.world.damage.lock().ended(node);
    }

    fn start(&mut self, node: usize) {
        if !self.world.is_up(node) && !self.left[node] {
            self.power_on(node);
        }
    }

    fn power_on(&mut self, node: usize) {
        self.links.set_dark(&self.sim, node, false);
        self.world.started(node);
        self.sim.bounce(name(node));
    }

    /// Ends the process of a node that has left without hearing of it, as its operator would.
    fn end_who_left(&mut self) {
        if let Some(node) = self.world.who_left().filter(|node| !self.left[*node]) {
            self.leaves(node);
            self.kill(node, false);
        }
    }

    fn leaves(&mut self, node: usize) {
        self.left[node] = true;
        self.world.ended_for_good(node);
    }
}
