//! Runs a scenario from the founding of its cluster to the verdict. The stage is what the scenario acts on: the nodes,
//! the clients, and means to make faults.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, anyhow, ensure};
use rand::{RngExt, SeedableRng, rngs::StdRng, seq::IndexedRandom};

use crate::{
    check::{
        self, Counts, Finding,
        gaps::{self, Gap, Mark},
        linear, replicas,
    },
    history::{Clock, Merged},
    plan::Plan,
    scenario::Scenario,
    witness::Witness,
    workload::{DECLARED, Load},
    world::{Listeners, Shape, World},
};

/// How long clients work before the first fault.
const WARM_UP: Duration = Duration::from_millis(1500);
/// How long clients work after the last fault.
const COOL_DOWN: Duration = Duration::from_millis(1500);
/// How long every queue may take to accept messages again after a fault is over.
pub const RECOVERY_MAX: Duration = Duration::from_secs(10);
/// How long publishers may wait for their last confirms, and for new connections before they see that they are to end.
const PUBLISHED_TIME_MAX: Duration = Duration::from_secs(60);
/// How long draining all queues may take, as long as there is progress.
const DRAIN_TIME_MAX: Duration = Duration::from_secs(60);
/// How long replicas may take to come level when all is quiet.
const LEVEL_TIME_MAX: Duration = Duration::from_secs(20);
/// The tolerance of measured gaps: a fault begins a shell's start after its mark, and a confirm is seen when the next
/// message is due.
const MEASURING: Duration = Duration::from_millis(50);
/// The pause between two looks at what is waited for.
pub(crate) const POLL: Duration = Duration::from_millis(50);

/// The parameters of a run.
#[derive(Clone, Debug)]
pub struct Setting {
    /// The broker that is tested.
    pub binary: PathBuf,
    /// The library that can stand between nodes and their kernels.
    pub shim: PathBuf,
    /// The release from which the scenario upgrades its nodes, if it does.
    pub old_binary: Option<PathBuf>,
    /// The folder below which histories and reports go.
    pub folder: PathBuf,
    /// The folder below which the nodes' files go.
    pub world: PathBuf,
    /// The seed of everything that happens by chance.
    pub seed: u64,
    /// How long the scenario makes faults.
    pub faults_for: Duration,
    /// Whether times without confirms that are longer than their bounds are findings.
    pub is_timed: bool,
}

/// A running cluster and its clients, for a scenario to act on.
#[derive(Debug)]
pub struct Stage {
    /// The nodes.
    pub world: World,
    /// The clients.
    pub load: Load,
    /// The source of everything that the scenario does by chance.
    pub rng: StdRng,
    /// The plan of the clients.
    pub plan: Arc<Plan>,
    /// What the scenario itself found wrong.
    pub findings: Vec<Finding>,
    /// Whether gaps that exceed their bounds are findings.
    pub is_timed: bool,
    clock: Clock,
    marks: Vec<Mark>,
    until: Instant,
}

/// The results of a run.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The scenario's name.
    pub scenario: &'static str,
    /// What happens in the scenario, in a few words.
    pub title: &'static str,
    /// The seed of the run.
    pub seed: u64,
    /// The faults, each with the longest time without confirms and how long the machine itself stood still in that
    /// time.
    pub faults: Vec<(Mark, Gap, Duration)>,
    /// How many messages the history has.
    pub counts: Counts,
    /// Everything that was found wrong.
    pub findings: Vec<Finding>,
    /// When publishers stopped, by the run's clock. Unit: nanoseconds.
    pub over: u64,
    /// The folder with the history.
    pub history: PathBuf,
}

impl Stage {
    /// Whether there is time for another fault.
    pub fn goes_on(&self) -> bool {
        Instant::now() < self.until
    }

    /// Returns the values in turn: each once, and again for as long as there is time.
    pub fn rounds<T: Clone, const N: usize>(&self, values: [T; N]) -> impl Iterator<Item = T> + use<T, N> {
        let until = self.until;
        values.clone().into_iter().chain(values.into_iter().cycle().take_while(move |_| Instant::now() < until))
    }

    /// Lets the clients work for a time.
    pub fn work_for(&self, time: Duration) {
        thread::sleep(time);
    }

    /// Returns a time between two limits by chance. Unit of the limits: milliseconds.
    pub fn random_ms(&mut self, from: u64, to: u64) -> Duration {
        Duration::from_millis(self.rng.random_range(from..=to))
    }

    /// Chooses a node by chance.
    pub fn any_node(&mut self) -> usize {
        let all = self.world.all();
        *all.choose(&mut self.rng).expect("there are nodes")
    }

    /// Waits until nothing is left of the last fault, chooses a queue by chance, and returns the node that leads it.
    ///
    /// # Errors
    /// When the cluster does not recover, or the queue has no leader, within the time that recovery may take.
    pub fn leader(&mut self) -> Result<usize> {
        self.whole()?;
        let queue = self.plan.queues.choose(&mut self.rng).context("the plan has no queue")?.name.clone();
        self.leader_of(&queue)
    }

    /// Returns the node that leads a queue; waits until there is one.
    ///
    /// # Errors
    /// When the queue has no leader within the time that recovery may take.
    pub fn leader_of(&self, queue: &str) -> Result<usize> {
        let deadline = Instant::now() + RECOVERY_MAX;
        loop {
            // A leader knows best that it is one.
            let knows = |node: &usize| {
                self.world.is_running(*node)
                    && self.world.api(*node).leader(queue).is_ok_and(|leader| leader == Some(*node))
            };
            if let Some(leader) = self.world.all().into_iter().find(knows) {
                return Ok(leader);
            }
            ensure!(Instant::now() < deadline, "queue {queue} has no leader");
            thread::sleep(POLL);
        }
    }

    /// Waits until a condition holds; returns whether it did in time.
    pub fn wait(&mut self, limit: Duration, is_so: impl Fn(&Stage) -> bool) -> bool {
        let deadline = Instant::now() + limit;
        while !is_so(self) {
            if Instant::now() > deadline {
                return false;
            }
            thread::sleep(POLL);
        }
        true
    }

    /// Kills all nodes and starts them again, as a fault without a bound. Unlike [`Stage::fault`] it does not wait for
    /// confirms before, so that it can be used while nobody can publish.
    ///
    /// # Errors
    /// When the nodes do not come back.
    pub fn restart_all(&mut self, name: String) -> Result<()> {
        let begin = self.clock.now();
        let all = self.world.all();
        self.world.kill(&all)?;
        self.world.restart(&all)?;
        self.marks.push(Mark { name, begin, end: self.clock.now(), bound: None });
        Ok(())
    }

    /// Makes a fault and notes its time. `act` makes the fault and also ends it. Before that, this waits until nothing
    /// is left of the last fault and clients are connected to their own nodes.
    ///
    /// # Errors
    /// When the cluster has not recovered from the last fault, or `act` fails.
    pub fn fault(
        &mut self,
        name: impl Into<String>,
        bound: impl Into<Option<Duration>>,
        act: impl FnOnce(&mut Stage) -> Result<()>,
    ) -> Result<()> {
        self.whole()?;
        self.work_for(Duration::from_millis(700));
        let begin = self.clock.now();
        let name = name.into();
        self.marks.push(Mark { name: name.clone(), begin, end: u64::MAX, bound: bound.into() });
        let place = self.marks.len() - 1;
        let done = act(self);
        self.marks[place].end = self.clock.now();
        done.with_context(|| name)
    }

    /// Waits until nothing is left of the last fault: bounds are promised for one fault at a time.
    ///
    /// # Errors
    /// When nodes that run do not find each other, or a queue has no confirms, within the time that recovery may take.
    fn whole(&mut self) -> Result<()> {
        self.load.go_home();
        let running: Vec<usize> = self.world.all().into_iter().filter(|node| self.world.is_running(*node)).collect();
        let sees_all = |stage: &Stage, node: &usize| {
            stage.world.api(*node).linked().is_ok_and(|linked| running.iter().all(|other| linked.contains(other)))
        };
        if !self.wait(RECOVERY_MAX, |stage| running.iter().all(|node| sees_all(stage, node))) {
            let text = format!("nodes do not find each other for {RECOVERY_MAX:?} though all is well");
            self.findings.push(Finding { invariant: "I12", count: 1, text });
            return Err(anyhow!("nodes do not find each other"));
        }
        self.flowing()
    }

    /// Waits until every queue has had new confirms.
    ///
    /// # Errors
    /// When a queue has none within the time that recovery may take. That is a finding, too.
    pub fn flowing(&mut self) -> Result<()> {
        self.flowing_within(RECOVERY_MAX)
    }

    /// Waits until every queue has had new confirms, for at most `limit`.
    ///
    /// # Errors
    /// When a queue has none in that time. That is a finding, too.
    pub fn flowing_within(&mut self, limit: Duration) -> Result<()> {
        let since = self.clock.now();
        let deadline = Instant::now() + limit;
        while self.load.oldest_confirm() < since {
            if Instant::now() > deadline {
                let text = format!("a queue takes no messages for {limit:?} though a majority works");
                self.findings.push(Finding { invariant: "I12", count: 1, text });
                return Err(anyhow!("confirms do not flow"));
            }
            thread::sleep(POLL);
        }
        Ok(())
    }
}

/// Runs a scenario from the founding of its cluster to the verdict.
///
/// # Errors
/// When the run itself fails. What the broker does wrong is in the outcome.
pub fn run(scenario: &'static Scenario, setting: &Setting) -> Result<Outcome> {
    let history = setting.folder.join(format!("{}-{}", scenario.id, setting.seed));
    if history.exists() {
        fs::remove_dir_all(&history)?;
    }
    fs::create_dir_all(&history).with_context(|| format!("cannot make {}", history.display()))?;
    let shape = Shape {
        nodes: scenario.nodes,
        members: scenario.nodes - scenario.joiners,
        need: scenario.need,
        detours: scenario.detours,
        listeners: if scenario.has_mqtt { Listeners::AmqpAndMqtt } else { Listeners::Amqp },
        shim: scenario.shimmed.then(|| setting.shim.clone()),
        settings: scenario.settings,
        variables: scenario.variables,
        old_binary: setting.old_binary.clone(),
    };
    let world = World::build(&setting.world, &setting.binary, shape, setting.seed)?;
    let clock = Clock::new();
    let plan = Arc::new((scenario.plan)());
    let witness = Witness::start(&setting.world, clock)?;
    let load = Load::start(&plan, &world, &history, clock, setting.seed)?;
    let mut stage = Stage {
        world,
        load,
        rng: StdRng::seed_from_u64(setting.seed),
        plan: Arc::clone(&plan),
        findings: Vec::new(),
        is_timed: setting.is_timed,
        clock,
        marks: Vec::new(),
        until: Instant::now() + setting.faults_for,
    };
    stage.work_for(WARM_UP);
    let done = (scenario.run)(&mut stage);
    let ended = end(&mut stage);
    stage.findings.extend(stage.load.violations());
    let (findings, marks, over) =
        (stage.findings, stage.marks, ended.as_ref().map_or_else(|_| clock.now(), |over| *over));
    let finished = stage.load.finish();
    let stalls = witness.finish()?;
    let mut outcome = judge(scenario, setting, &plan, &history, (marks, over))?;
    for (_, gap, stall) in &mut outcome.faults {
        *stall = stalls.between(gap.begin, gap.end);
    }
    outcome.findings.extend(findings);
    if setting.is_timed {
        outcome.findings.extend(late(&outcome.faults));
    }
    for result in [done, ended.map(drop), finished] {
        if let Err(error) = result {
            let text = format!("the run did not come to its end: {error:#}");
            outcome.findings.push(Finding { invariant: "run", count: 1, text });
        }
    }
    Ok(outcome)
}

/// Ends a run when its faults are over: repairs everything, lets clients go on for a while, stops publishers, lets
/// consumers drain the queues, and waits until replicas are level. Returns when publishers stopped.
fn end(stage: &mut Stage) -> Result<u64> {
    stage.world.thaw().ok();
    stage.world.heal()?;
    let running = stage.world.all().into_iter().filter(|node| stage.world.is_running(*node)).collect::<Vec<_>>();
    stage.world.resume(&running)?;
    let dead = stage.world.others(&running);
    stage.world.restart(&dead)?;
    stage.world.wait_ready(&stage.world.all(), Duration::from_secs(30))?;
    let mut flowing = Ok(());
    if stage.load.is_publishing() {
        stage.load.go_home();
        flowing = stage.flowing();
        stage.work_for(COOL_DOWN);
    }
    let over = stage.clock.now();
    stage.load.stop_publishing();
    // A queue that is empty before has not been drained: consumers would end before the last message is there.
    let all_published = stage.wait(PUBLISHED_TIME_MAX, |stage| stage.load.is_all_published());
    // Also after a failure: without a drain, every message that still waits would count as lost.
    let drained = drain(stage).context("the queues are not drained, so I1 also counts messages that wait");
    stage.findings.extend(drained?);
    flowing?;
    ensure!(all_published, "publishers do not end");
    let level = level(stage)?;
    stage.findings.extend(level);
    stage.findings.extend(false_damage(&stage.world));
    Ok(over)
}

/// Finds nodes that have taken another fault for damage. They recover by themselves, so no client would notice.
/// Scenarios that do damage a store remove the traces.
fn false_damage(world: &World) -> Vec<Finding> {
    let damaged = world.all().into_iter().filter(|node| world.has_found_damage(*node));
    let finding =
        |node| Finding { invariant: "I15", count: 1, text: format!("node{node} has set a sound store aside") };
    damaged.map(finding).collect()
}

/// Waits until consumers have emptied their queues, on every node.
fn drain(stage: &Stage) -> Result<Vec<Finding>> {
    let deadline = Instant::now() + DRAIN_TIME_MAX;
    loop {
        let mut depths = Vec::new();
        for queue in stage.plan.queues.iter().filter(|queue| queue.is_drained()) {
            for node in stage.world.all() {
                depths.push((node, queue.name.clone(), stage.world.api(node).depth(&queue.name)?));
            }
        }
        let findings = replicas::drained(&depths);
        if findings.is_empty() || Instant::now() > deadline {
            return Ok(findings);
        }
        thread::sleep(POLL);
    }
}

/// Waits until replicas have applied the same, and are the same.
fn level(stage: &Stage) -> Result<Vec<Finding>> {
    let deadline = Instant::now() + LEVEL_TIME_MAX;
    loop {
        let replicas = |node| Ok((node, stage.world.api(node).replicas()?));
        let nodes = stage.world.all().into_iter().map(replicas).collect::<Result<Vec<_>>>()?;
        let (level, mut findings) = (replicas::are_level(&nodes), replicas::compare(&nodes));
        // While entries are applied, a digest may be that of the next index: it has to differ for good.
        if level && findings.is_empty() {
            return Ok(findings);
        }
        if Instant::now() > deadline {
            if !level {
                let text = format!("replicas do not come level: {nodes:?}");
                findings.push(Finding { invariant: "I11", count: 1, text });
            }
            return Ok(findings);
        }
        thread::sleep(POLL);
    }
}

fn judge(
    scenario: &'static Scenario,
    setting: &Setting,
    plan: &Plan,
    history: &Path,
    (marks, over): (Vec<Mark>, u64),
) -> Result<Outcome> {
    let verdict = check::all(plan, Merged::open(history)?)?;
    let gaps = gaps::find(&marks, plan.queues.len(), Duration::from_secs(2), over, Merged::open(history)?)?;
    let mut findings = verdict.findings;
    findings.extend(linear::check(DECLARED, Merged::open(history)?)?);
    // Clients reconnect after any failure, so a broker that never serves them would break no invariant.
    if plan.has_amqp10 && (verdict.counts.confirmed_amqp10 == 0 || verdict.counts.delivered_amqp10 == 0) {
        let text = "no message was confirmed, or none delivered, over AMQP 1.0".to_owned();
        findings.push(Finding { invariant: "run", count: 1, text });
    }
    let faults = marks.into_iter().zip(gaps).map(|(mark, gap)| (mark, gap, Duration::ZERO)).collect();
    Ok(Outcome {
        scenario: scenario.id,
        title: scenario.title,
        seed: setting.seed,
        faults,
        counts: verdict.counts,
        findings,
        over,
        history: history.to_owned(),
    })
}

/// Finds times without confirms that are longer than their bounds (I12). The machine's own stalls are allowed for.
fn late(faults: &[(Mark, Gap, Duration)]) -> Vec<Finding> {
    let late = faults.iter().filter_map(|(mark, gap, stall)| {
        let (bound, gap) = (mark.bound?, gap.length());
        (gap > bound + MEASURING + *stall).then(|| Finding {
            invariant: "I12",
            count: 1,
            text: format!(
                "no confirms for {gap:.0?} after \"{}\": more than {bound:?} (stalls of {stall:.0?})",
                mark.name
            ),
        })
    });
    late.collect()
}
