//! Puts one load on one broker. The load generator is the cluster's own binary for all brokers.

use std::{
    fs,
    io::{BufRead, BufReader},
    process::{Command, Stdio},
    thread,
    time::Duration,
};

use anyhow::{Context, Result, ensure};

use super::{Broker, activity::Activity, asking::Asking, outcome::Outcome, usage::Usage, work::Load};
use crate::{cluster::Cluster, process::KillOnDrop, shell};

/// How many queues one client declares or deletes.
const FEW_QUEUES: &str = "declare --connections 1 --count 100";
/// The clients that lose their node.
const SUBSCRIBERS: &str = "subscribe --count 10k --concurrency 500";
/// How long a cluster gets to end what it has begun before it counts as idle: leaders move after five seconds.
pub(super) const SETTLING: Duration = Duration::from_secs(8);

/// A load generator and the broker that it works on.
pub(super) struct Generator<'a> {
    pub(super) broker: &'a Broker,
    pub(super) cluster: &'a Cluster,
    /// How long a load runs, with its warm-up.
    pub(super) seconds: u32,
}

impl Generator<'_> {
    /// Runs the load and returns its figures.
    pub(super) fn measure(&self, load: Load) -> Result<Outcome> {
        let asking = self.broker.asked.map(|rate| Asking::begin(self.broker.http.clone(), rate));
        let uris = &self.broker.uris;
        let outcome = match load {
            Load::Run(arguments) => self.run(arguments, self.seconds),
            Load::Part(part) => {
                let most = self.run("--warmup 1", 3)?.rate.unwrap_or_default();
                self.run(&format!("--rate {:.0}", (most * part).max(1.0)), self.seconds)
            }
            Load::Stream(arguments) => {
                Outcome::of_pass(&self.report(&format!("stream {arguments}{}", self.pids()), uris)?, "")
            }
            Load::Declare => Outcome::of_pass(&self.report(FEW_QUEUES, uris)?, "/declare"),
            Load::Delete => Outcome::of_pass(&self.report(FEW_QUEUES, uris)?, "/delete"),
            Load::DeclareAgain => {
                self.report(&format!("{FEW_QUEUES} --keep"), uris)?;
                Outcome::of_pass(&self.report(FEW_QUEUES, uris)?, "/declare")
            }
            Load::Idle => self.idle(),
            Load::Return => self.lose_node(SUBSCRIBERS),
            Load::Agents(arguments) => self.lose_node(&format!("agents {arguments}")),
        };
        asking.map(Asking::end).transpose()?;
        outcome
    }

    fn run(&self, arguments: &str, seconds: u32) -> Result<Outcome> {
        let pids = self.pids();
        let warmup = if seconds <= 2 { " --warmup 0" } else { "" };
        let before = Usage::of(self.broker)?;
        let report = self.report(&format!("run --seconds {seconds} {arguments}{warmup}{pids}"), &self.broker.uris)?;
        Outcome::read(&report, &Usage::of(self.broker)?.since(&before))
    }

    fn pids(&self) -> String {
        self.broker.pids.iter().map(|pid| format!(" --broker-pids {pid}")).collect()
    }

    fn idle(&self) -> Result<Outcome> {
        self.report("declare --count 10k --connections 6 --window 50 --keep", &self.broker.uris)?;
        let _clients = self.hold("connect --count 1000 --channel", &self.broker.uris)?;
        thread::sleep(SETTLING);
        let before = Activity::of(&self.broker.pids)?;
        thread::sleep(Duration::from_secs(self.seconds.into()));
        Ok(Activity::of(&self.broker.pids)?.since(&before))
    }

    fn lose_node(&self, clients: &str) -> Result<Outcome> {
        let (first, others) = self.broker.uris.split_once(',').context("the cluster has only one node")?;
        let _clients = self.hold(clients, first)?;
        thread::sleep(SETTLING);
        shell::quiet(Command::new("kill").args(["-KILL", &self.broker.pids[0].to_string()]))?;
        Outcome::of_pass(&self.report(&format!("{clients} --hold 0"), others)?, "")
    }

    /// Returns when all connections are open.
    fn hold(&self, arguments: &str, uris: &str) -> Result<KillOnDrop> {
        let mut perf = self.command(arguments, uris);
        let mut holding = KillOnDrop(perf.args(["--hold", "3600"]).stdout(Stdio::piped()).spawn()?);
        let mut line = String::new();
        BufReader::new(holding.0.stdout.as_mut().context("the load generator has no output")?).read_line(&mut line)?;
        ensure!(line.starts_with("opened"), "`quorate perf {arguments}` has not opened its connections");
        Ok(holding)
    }

    /// Runs the load generator to its end, and returns its report.
    pub(super) fn report(&self, arguments: &str, uris: &str) -> Result<Vec<u8>> {
        let file = self.cluster.spec().folder.join("perf.json");
        shell::quiet(self.command(arguments, uris).arg("--json").arg(&file))?;
        fs::read(&file).with_context(|| format!("cannot read {}", file.display()))
    }

    /// Returns the command of the load generator.
    pub(super) fn command(&self, arguments: &str, uris: &str) -> Command {
        let binary = self.cluster.spec().binary();
        let mut perf = Command::new(&binary);
        if let Some(seconds) = self.broker.timeout_s {
            perf = Command::new("timeout");
            perf.args(["--verbose", "--foreground", &seconds.to_string()]).arg(binary);
        }
        perf.arg("perf").args(arguments.split_whitespace()).args(["--uri", uris]);
        perf
    }
}
