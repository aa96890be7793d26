//! Puts one load on one broker. The load generator is the cluster's own binary for all brokers.

use std::{
    fs,
    io::{BufRead, BufReader},
    process::{Command, Stdio},
    thread,
    time::Duration,
};

use anyhow::{Context, Result, bail, ensure};

use super::{Broker, activity::Activity, asking::Asking, memory, outcome::Outcome, usage::Usage, work::Load};
use crate::{cluster::Cluster, process::KillOnDrop, shell};

/// How many queues one client declares or deletes.
const FEW_QUEUES: &str = "declare --connections 1 --count 100";
/// The clients that lose their node.
const SUBSCRIBERS: &str = "subscribe --count 10k --concurrency 500";
/// Queues that are led where they are consumed, each with one publisher, and an ack for every message.
const MANY: &str = "--queues 200 --publishers 200 --consumers 200 --rate 5 --random-times --spread-queues \
                    --confirm-window 100 --prefetch 100 --ack-every 1";
/// With [`crossed`] publishers, one queue for each pair of nodes.
const ZONES: &str = "--queues 9 --publishers 9 --consumers 9 --spread-queues";
/// The queues of a backlog. The drain needs the number of publishers too, to check their messages.
const BACKLOG: &str = "run --queues 8 --publishers 8 --consumers 8 --prefetch 1 --ack-every 1";
/// The messages of a backlog for each second that other loads run: about what a small machine drains in that time.
const BACKLOG_PER_SECOND: u64 = 4000;
/// How long a backlog waits for its consumers. Quorate keeps written entries in memory for up to ten seconds.
const BACKLOG_AGE: Duration = Duration::from_secs(11);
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
            Load::Groups => self.run("--size 1024 --groups 1000 --consumers 8", self.seconds),
            Load::Part(part) => {
                let most = self.run("--warmup 1", 3)?.rate.unwrap_or_default();
                self.run(&format!("--rate {:.0}", (most * part).max(1.0)), self.seconds)
            }
            Load::Stream(arguments) => {
                Outcome::of_pass(&self.report(&format!("stream {arguments}{}", self.pids()), uris)?, "")
            }
            Load::Rpc => {
                let arguments = format!("rpc --seconds {}{}{}", self.seconds, warmup(self.seconds), self.pids());
                Outcome::of_pass(&self.report(&arguments, uris)?, "")
            }
            Load::Many => self.run_at(&format!("{MANY} --consumer-uri {uris}"), self.seconds, &crossed(uris)),
            Load::Followers(arguments) => self.on_followers(arguments),
            Load::Zones => self.run_at(&format!("{ZONES} --consumer-uri {uris}"), self.seconds, &crossed(uris)),
            Load::Balanced => self.balanced(),
            Load::Backlog => self.backlog(),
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
        self.run_at(arguments, seconds, &self.broker.uris)
    }

    fn run_at(&self, arguments: &str, seconds: u32, uris: &str) -> Result<Outcome> {
        let (pids, warmup) = (self.pids(), warmup(seconds));
        let (used, active) = (Usage::of(self.broker)?, Activity::of(&self.broker.pids)?);
        let arguments = format!("run --seconds {seconds} {arguments}{warmup}{pids}");
        let (report, peak_mib) = memory::with_peak_mib(&self.broker.pids, || self.report(&arguments, uris));
        let report = report?;
        // The threads of other brokers do not have fixed jobs.
        let busiest = Activity::of(&self.broker.pids)?.busiest_since(&active).filter(|_| !self.broker.http.is_empty());
        Outcome::read(&report, &Usage { busiest, peak_mib, ..Usage::of(self.broker)?.since(&used) })
    }

    fn on_followers(&self, arguments: &str) -> Result<Outcome> {
        let nodes: Vec<&str> = self.broker.uris.split(',').collect();
        let [leader, publisher, consumer] = nodes[..] else { bail!("the cluster does not have three nodes") };
        self.report("run --messages 1 --keep", leader)?;
        self.run_at(&format!("{arguments} --consumer-uri {consumer}"), self.seconds, publisher)
    }

    fn balanced(&self) -> Result<Outcome> {
        let mut ctl = Command::new(self.cluster.spec().binary());
        ctl.args(["ctl", "--node", &self.broker.http[0], "--user", "guest", "--password", "guest", "policies", "set"]);
        shell::quiet(ctl.args(["balanced", "^perf-", r#"{"queue-leader-locator": "balanced"}"#]))?;
        self.run("--queues 12 --publishers 12 --consumers 12", self.seconds)
    }

    /// Measures the drain alone. All clients use the first node, which leads the queues.
    fn backlog(&self) -> Result<Outcome> {
        let first = self.broker.uris.split(',').next().unwrap_or_default();
        let messages = BACKLOG_PER_SECOND * u64::from(self.seconds);
        self.report(&format!("{BACKLOG} --fill --messages {messages}"), first)?;
        thread::sleep(BACKLOG_AGE);
        Outcome::read(&self.report(&format!("{BACKLOG} --drain{}", self.pids()), first)?, &Usage::default())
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

/// Returns the option that leaves out the warm-up of a run that is too short for one.
fn warmup(seconds: u32) -> &'static str {
    if seconds <= 2 { " --warmup 0" } else { "" }
}

/// Returns a list for publishers that pairs each node equally often with each node of the consumers' list `uris`. With one list for
/// both, every publisher would be on the node of its queue.
fn crossed(uris: &str) -> String {
    let nodes: Vec<&str> = uris.split(',').collect();
    nodes.iter().flat_map(|node| vec![*node; nodes.len()]).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn publishers_meet_consumers_on_every_pair_of_nodes() {
        let publishers = crossed("a,b,c");
        let pairs: Vec<_> = publishers.split(',').zip(["a", "b", "c"].into_iter().cycle()).collect();
        assert_eq!((pairs.len(), BTreeSet::from_iter(&pairs).len()), (9, 9));
        assert_eq!(crossed("a"), "a");
    }
}
