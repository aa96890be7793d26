//! A simulated cluster of any size with the default timers, in which every packet and every sync takes one step.

use std::{
    cell::{Cell, OnceCell},
    rc::Rc,
    sync::Arc,
    time::{Duration, SystemTime},
};

use anyhow::{Context, Result, anyhow, ensure};
use futures_util::future::LocalBoxFuture;
use parking_lot::Mutex;
use rand::RngExt;
use replication::{Checkpoints, Clock, Config, Environment, Founder, Timers};
use storage::sim::{SimStore, SyncMode};
use telemetry::Shutdown;
use tokio::sync::{mpsc, oneshot};
use turmoil::Sim;
use types::{NodeId, Timestamp};

use super::{
    meter::{Meter, MeteredNetwork},
    traffic::Traffic,
};
use crate::{
    client, determinism,
    node::{self, BEGIN_MS},
    world::{Running, name},
};

pub(super) const GROUPS_PER_NODE: u32 = 2;
const SEED: u64 = 1;
const STEP: Duration = Duration::from_millis(1);
/// How long the traffic that follows a change is given to end.
const SETTLE: Duration = Duration::from_secs(1);
/// Longer than a leader waits before it transfers leadership to the preferred node.
const BALANCE: Duration = Duration::from_secs(6);
/// The simulated time after which a measurement fails.
const TIMEOUT: Duration = Duration::from_secs(120);

type Job = LocalBoxFuture<'static, ()>;

/// One node, as it is seen from outside of the simulation.
struct Host {
    store: Arc<SimStore>,
    syncs: Cell<u32>,
    is_disk_uneven: Cell<bool>,
    /// Set when the node serves clients.
    ready: OnceCell<(Running, mpsc::Sender<Job>)>,
}

/// The nodes and their network.
pub(super) struct Cluster {
    sim: Sim<'static>,
    hosts: Vec<Rc<Host>>,
    meter: Arc<Mutex<Meter>>,
}

impl Cluster {
    /// Founds a cluster, and waits until all groups have stable leaders.
    pub(super) fn start(nodes: u32, checkpoints: Checkpoints) -> Result<Cluster> {
        determinism::begin(SEED);
        let sim = turmoil::Builder::new()
            .rng_seed(SEED)
            .epoch(SystemTime::UNIX_EPOCH + Duration::from_millis(BEGIN_MS))
            .tick_duration(STEP)
            .simulation_duration(TIMEOUT)
            .min_message_latency(STEP)
            .max_message_latency(STEP)
            .tcp_capacity(4_096)
            .build();
        let mut cluster = Cluster { sim, hosts: Vec::new(), meter: Arc::default() };
        let names: Arc<[String]> = (0..usize::try_from(nodes)?).map(name).collect();
        for at in 0..names.len() {
            let network = MeteredNetwork { meter: Arc::clone(&cluster.meter), hosts: Arc::clone(&names), at };
            let config = config(network, nodes * GROUPS_PER_NODE, checkpoints);
            let host = Rc::new(Host {
                store: Arc::new(SimStore::new(SyncMode::Manual)),
                syncs: Cell::new(0),
                is_disk_uneven: Cell::new(false),
                ready: OnceCell::new(),
            });
            cluster.hosts.push(Rc::clone(&host));
            cluster.sim.host(name(at), move || serve(Rc::clone(&host), config.clone()));
        }
        while !(0..names.len()).all(|at| cluster.node(at).is_ok_and(|node| node.replication.leaderless().is_empty())) {
            cluster.wait(STEP * 100)?;
        }
        let mut leaders = Vec::new();
        while leaders != cluster.leaders()? {
            leaders = cluster.leaders()?;
            cluster.wait(BALANCE)?;
        }
        Ok(cluster)
    }

    /// Returns the leader of each group, as the first node knows it.
    pub(super) fn leaders(&self) -> Result<Vec<Option<NodeId>>> {
        Ok(self.node(0)?.replication.status().iter().map(|group| group.leader).collect())
    }

    pub(super) fn node(&self, at: usize) -> Result<&Running> {
        Ok(&self.ready(at)?.0)
    }

    pub(super) fn store(&self, at: usize) -> &SimStore {
        &self.hosts[at].store
    }

    pub(super) fn connections(&self) -> u32 {
        self.meter.lock().connections
    }

    /// Lets half of the syncs take two steps, so that followers do not always answer together.
    pub(super) fn vary_syncs(&self) {
        self.hosts.iter().for_each(|host| host.is_disk_uneven.set(true));
    }

    /// Returns the number of syncs of all nodes so far.
    pub(super) fn syncs(&self) -> u32 {
        self.hosts.iter().map(|host| host.syncs.get()).sum()
    }

    /// Returns the number of gRPC messages between the nodes so far. A real node sends at most one packet for each small one.
    pub(super) fn packets(&self) -> u32 {
        self.meter.lock().packets
    }

    /// Runs `job` on a node, and returns its result.
    pub(super) fn run<T: 'static>(
        &mut self,
        at: usize,
        job: impl AsyncFnOnce(Running) -> Result<T> + 'static,
    ) -> Result<T> {
        let (node, jobs) = self.ready(at)?.clone();
        let (done, mut result) = oneshot::channel();
        let job = Box::pin(async move { drop(done.send(job(node).await)) });
        jobs.try_send(job).map_err(|_| anyhow!("{} has stopped", name(at)))?;
        loop {
            self.wait(STEP)?;
            if let Ok(result) = result.try_recv() {
                return result;
            }
        }
    }

    /// Returns the traffic during `work`. The period is extended to whole seconds, so that it has whole rounds of all
    /// periodic messages, and the last replies.
    pub(super) fn count(&mut self, work: impl FnOnce(&mut Self) -> Result<()>) -> Result<Traffic> {
        let begin = self.sim.elapsed();
        self.meter.lock().traffic = Traffic::default();
        work(self)?;
        let worked = self.sim.elapsed() - begin;
        let period = Duration::from_secs((worked + Timers::default().heartbeat * 3).as_secs() + 1);
        self.wait(period - worked)?;
        let mut traffic = std::mem::take(&mut self.meter.lock().traffic);
        traffic.seconds = period.as_secs_f64();
        Ok(traffic)
    }

    /// Lets the cluster settle, and returns its traffic without load.
    pub(super) fn count_idle(&mut self) -> Result<Traffic> {
        self.wait(SETTLE)?;
        self.count(|cluster| cluster.wait(Duration::from_secs(1)))
    }

    fn ready(&self, at: usize) -> Result<&(Running, mpsc::Sender<Job>)> {
        self.hosts.get(at).and_then(|host| host.ready.get()).context("the node has not started")
    }

    pub(super) fn wait(&mut self, time: Duration) -> Result<()> {
        let end = self.sim.elapsed() + time;
        ensure!(end < TIMEOUT, "the measurement did not end within {TIMEOUT:?} of simulated time");
        while self.sim.elapsed() < end {
            determinism::set_elapsed(self.sim.elapsed());
            self.sim.step().map_err(|error| anyhow!("{error}"))?;
        }
        Ok(())
    }
}

fn config(network: MeteredNetwork, shards: u32, checkpoints: Checkpoints) -> Config {
    Config {
        cluster_name: "sim".to_owned(),
        name: name(network.at),
        founders: (0..network.hosts.len()).map(|at| Founder { name: name(at), address: node::address(at) }).collect(),
        seeds: Vec::new(),
        address: None,
        shards,
        timers: Timers::default(),
        scrub: replication::Scrub::default(),
        checkpoints,
        environment: Environment {
            threads: replication::GroupThreads::default(),
            network: Arc::new(network),
            clock: Clock::of(|| Timestamp(BEGIN_MS + client::now().0)),
            witness: None,
        },
    }
}

/// Runs a node's process, and the jobs that it is given.
async fn serve(host: Rc<Host>, config: Config) -> turmoil::Result {
    tokio::task::spawn_local(sync(Rc::clone(&host)));
    let (shutdown, is_first) = (Shutdown::new(), config.name == name(0));
    let running = node::start(config, &host.store, None, &shutdown).await?;
    if is_first {
        node::bootstrap(running.replication.clone()).await;
    }
    running.replication.caught_up().await;
    let (sender, mut jobs) = mpsc::channel(1);
    host.ready.get_or_init(|| (running, sender));
    while let Some(job) = jobs.recv().await {
        job.await;
    }
    Ok(())
}

/// Syncs a node's disk whenever somebody waits for it.
async fn sync(host: Rc<Host>) {
    loop {
        tokio::time::sleep(STEP).await;
        if !host.store.is_awaited() {
            continue;
        }
        if host.is_disk_uneven.get() && rand::rng().random() {
            tokio::time::sleep(STEP).await;
        }
        host.store.sync();
        host.syncs.set(host.syncs.get() + 1);
    }
}
