//! The place where a scenario happens: a cluster with the chart, clients at work, and what was promised for each fault.

use std::{
    path::PathBuf,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use serde::{Deserialize, Serialize};

use super::{
    Image, Pod,
    broker::Broker,
    cluster::Cluster,
    data,
    load::{Load, Outcome, Section},
    report,
};
use crate::helm::Helm;

/// The queue that clients use.
pub(super) const QUEUE: &str = "load";
/// The container of a pod that runs the broker.
pub(super) const CONTAINER: &str = "quorate";
/// The name of the image that is the broker's earlier version.
pub(super) const OLD: &str = "quorate:old";
const POLL: Duration = Duration::from_millis(50);

/// What is made once for all scenarios.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Setup {
    pub scenario: String,
    pub folder: PathBuf,
    pub image: Image,
    pub old_image: Option<Image>,
    /// The interpreter that has the clients' packages.
    pub python: PathBuf,
    /// Whether a time without confirms that exceeds its bound fails the scenario.
    pub is_timed: bool,
}

/// The longest time without confirms that is promised for a fault, if any is.
type Bound = (String, Option<Duration>);

/// A cluster and its clients.
#[derive(Debug)]
pub(super) struct Stage {
    pub cluster: Arc<Cluster>,
    setup: Setup,
    load: Option<Load>,
    bounds: Vec<Bound>,
    broker: Option<Broker>,
}

impl Stage {
    pub(super) fn new(setup: Setup) -> Result<Self> {
        let mut images = vec![("quorate".to_owned(), setup.image.clone())];
        images.extend(setup.old_image.clone().map(|image| (OLD.to_owned(), image)));
        let cluster = Cluster::start(&setup.folder, Helm::new()?, images)?;
        Ok(Stage { cluster, setup, load: None, bounds: Vec::new(), broker: None })
    }

    /// Installs the chart, or upgrades it, with these arguments of Helm.
    pub(super) fn install(&self, arguments: &[&str]) -> Result<()> {
        self.cluster.install(arguments)
    }

    /// User and password of the first user, from the Secret that the chart makes.
    fn account(&self) -> Result<(String, String)> {
        let name = format!("{}-admin", self.cluster.name());
        let secret = data(&self.cluster.object("Secret", &name).context("no secret")?)?;
        let text = |key: &str| String::from_utf8(secret.get(key).cloned().unwrap_or_default());
        Ok((text("username")?, text("password")?))
    }

    /// Waits until that many pods are ready, there are no others, and all are members of one cluster in which nothing is
    /// under way.
    pub(super) fn settle(&mut self, pods: usize, within: Duration) -> Result<()> {
        if self.broker.is_none() {
            let (user, password) = self.account()?;
            self.broker = Some(Broker::new(&user, &password));
        }
        let what = format!("{pods} pods in one cluster");
        self.wait(&what, within, |stage| {
            let all = stage.cluster.pods();
            ensure!(all.len() == pods, "there are {} pods", all.len());
            if let Some(pod) = all.iter().find(|pod| !pod.is_ready()) {
                bail!("{} is not ready", pod.name());
            }
            stage.one_cluster(&all)?;
            let cluster = stage.broker()?.cluster(all.first().context("no pods")?.address())?;
            let is_settled = stage.broker()?.is_settled(all[0].address(), pods)?;
            ensure!(is_settled, "the cluster is not settled: {}", cluster["waiting"]);
            Ok(())
        })
    }

    /// Checks that all these pods know the same members.
    pub(super) fn one_cluster(&self, pods: &[Pod]) -> Result<()> {
        let mut seen = Vec::new();
        for pod in pods {
            seen.push((pod.name().to_owned(), self.broker()?.members(pod.address())?));
        }
        ensure!(seen.windows(2).all(|pair| pair[0].1 == pair[1].1), "the pods are of different clusters: {seen:?}");
        Ok(())
    }

    /// Waits until a check passes; fails with what it said last.
    pub(super) fn wait(&self, what: &str, within: Duration, check: impl Fn(&Self) -> Result<()>) -> Result<()> {
        let deadline = Instant::now() + within;
        loop {
            let Err(error) = check(self) else { return Ok(()) };
            if Instant::now() > deadline {
                return Err(error.context(format!("after {} s there are not yet {what}", within.as_secs())));
            }
            thread::sleep(POLL);
        }
    }

    fn broker(&self) -> Result<&Broker> {
        self.broker.as_ref().context("the cluster has not settled yet")
    }

    /// The pod that leads the clients' queue, and one that does not.
    pub(super) fn leader_and_follower(&self) -> Result<(Pod, Pod)> {
        let mut pods = self.cluster.pods();
        let first = pods.first().context("no pods")?.address();
        let deadline = Instant::now() + Duration::from_secs(10);
        loop {
            if let Some(name) = self.broker()?.leader(first, QUEUE)? {
                let place = pods.iter().position(|pod| pod.name() == name).context("the leader has no pod")?;
                let leader = pods.remove(place);
                return Ok((leader, pods.pop().context("there is one pod only")?));
            }
            ensure!(Instant::now() < deadline, "nobody leads the queue");
            thread::sleep(POLL);
        }
    }

    /// Starts the clients.
    pub(super) fn start_load(&mut self) -> Result<()> {
        let (user, password) = self.account()?;
        let service = self.cluster.object("Service", &self.cluster.name()).context("no service")?;
        let address = service["spec"]["clusterIP"].as_str().context("the service has no address")?;
        let load = Load::start(&self.setup.python, &self.cluster.endpoints_file(), address, (&user, &password))?;
        self.load = Some(load);
        Ok(())
    }

    /// Begins a fault: from now on confirms may pause for so long, but no longer.
    pub(super) fn begin(&mut self, name: &str, bound: Option<Duration>) -> Result<()> {
        report::say(&format!("{name} ..."));
        self.bounds.push((name.to_owned(), bound));
        self.load.as_mut().context("no clients")?.begin(name)
    }

    /// Stops the clients and checks what they saw.
    pub(super) fn finish(&mut self) -> Result<()> {
        let outcome = self.load.take().context("no clients")?.finish()?;
        report::outcome(&outcome);
        let mut wrong = wrong(&outcome);
        for section in &outcome.sections {
            let bound = self.bounds.iter().find(|(name, _)| *name == section.name).and_then(|(_, bound)| *bound);
            report::gap(section, bound);
            if self.setup.is_timed && bound.is_some_and(|bound| section.net_s() > bound.as_secs_f64()) {
                wrong.push(format!("{}: no confirm for {:.2} s", section.name, section.net_s()));
                self.explain(section);
            }
        }
        ensure!(wrong.is_empty(), "{}", wrong.join("; "));
        Ok(())
    }

    /// Shows what the nodes wrote around a gap.
    fn explain(&self, section: &Section) {
        for pod in self.cluster.pods() {
            report::log_around(&pod.log(CONTAINER), section);
        }
    }
}

/// What must not be, in words.
fn wrong(outcome: &Outcome) -> Vec<String> {
    let mut wrong = outcome.failures.clone();
    let counts = [
        (outcome.lost, "confirmed messages lost"),
        (outcome.invented, "messages that nobody sent"),
        (outcome.unflagged_duplicates, "duplicates without the redelivered flag"),
    ];
    wrong.extend(counts.iter().filter(|(count, _)| *count > 0).map(|(count, what)| format!("{count} {what}")));
    if outcome.lost > 0 {
        wrong.push(format!("the first lost ones: {}", outcome.lost_first.join(", ")));
    }
    if outcome.confirmed == 0 {
        wrong.push("nothing was confirmed".to_owned());
    }
    wrong
}
