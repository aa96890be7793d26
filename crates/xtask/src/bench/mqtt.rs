//! `cargo xtask bench --mqtt`: the rate at QoS 1, the memory of idle connections, and devices that lose their node.
//!
//! Memory is measured on new clusters, since allocators keep what an earlier load has freed.

mod users;

use std::{
    collections::BTreeMap,
    fs,
    io::{BufRead, BufReader},
    path::Path,
    process::Stdio,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use serde::Deserialize;

use super::{
    BenchArgs, Broker, RABBITMQ, Series, cluster_spec, end,
    load::Generator,
    memory, table, take_turns,
    work::{self, Work},
};
use crate::{
    cluster::{Cluster, ClusterSpec, NODES},
    cpu_time,
    process::{self, KillOnDrop},
    rabbitmq::RabbitMq,
};

/// The limit of unacknowledged deliveries on both brokers. Consumers ask for as many as their publisher has in flight,
/// since fewer would build up a backlog.
const PREFETCH: u16 = 1000;
/// How long RabbitMQ may take to subscribe and to deliver its backlog, beside the measured time. Unit: seconds.
const OVERTIME_S: u32 = 15;
/// How long new nodes are idle before their memory is read. Quorate releases memory of its startup after about 13 s,
/// which would otherwise be subtracted from that of the connections.
const STARTUP: Duration = Duration::from_secs(20);
/// How long the connections are idle before the memory is read again.
const SETTLING: Duration = Duration::from_secs(4);
/// The rate of first logins that the timeout allows for, when each needs a hash.
const HASHES_PER_SECOND_MIN: u32 = 5;

/// The loads of many connections.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fleet {
    Idle,
    OneUser,
    UserPerDevice,
}

const FLEETS: [(&str, Fleet); 3] = [
    ("idle connections", Fleet::Idle),
    ("devices with persistent sessions", Fleet::OneUser),
    ("devices with their own users and passwords", Fleet::UserPerDevice),
];

static RATES: [Work; 2] = [
    work::run("QoS 1: 1 + 1, 1 KiB, window 1,000", "--protocol mqtt --prefetch 1000"),
    work::run(
        "QoS 1: 4 + 4, 1 KiB, window 128",
        "--protocol mqtt --publishers 4 --consumers 4 --queues 4 --confirm-window 128 --prefetch 128",
    ),
];

/// The part of the report of `quorate perf devices` that is shown.
#[derive(Deserialize)]
struct Report {
    opened: u32,
    reconnected: u32,
    sessions_lost: u32,
}

struct Bench<'a> {
    cluster: Cluster,
    binary: &'a Path,
    args: &'a BenchArgs,
}

/// Runs the loads and prints their results. Only a failure of Quorate is an error.
pub(super) fn run(root: &Path, binary: &Path, args: &BenchArgs) -> Result<()> {
    ensure!(args.against.as_ref().is_none_or(|other| other == RABBITMQ), "with --mqtt, --against takes no URIs");
    let settings = format!("\n[mqtt]\nprefetch = {PREFETCH}\n");
    let spec = ClusterSpec { settings, has_all_protocols: true, ..cluster_spec(root, "bench") };
    let bench = Bench { cluster: Cluster::new(spec), binary, args };
    let result = bench.measure();
    end(&bench.cluster, &result).and(result)
}

impl Bench<'_> {
    fn measure(&self) -> Result<()> {
        let mut series: Vec<Series> = RATES.iter().filter(|work| self.args.wants(work.name)).map(Series::new).collect();
        let mut fleets = FLEETS.to_vec();
        fleets.retain(|(name, _)| self.args.wants(name));
        ensure!(series.len() + fleets.len() > 0, "no MQTT load has such a name; use QoS, idle or devices");
        if !series.is_empty() {
            self.rates(&mut series)?;
        }
        let mut cpu_seconds = BTreeMap::new();
        for (name, fleet) in fleets {
            println!("\n{} {name}", self.args.devices);
            let quorate = self.quorate()?;
            if fleet == Fleet::UserPerDevice {
                users::create(self.cluster.spec(), self.args.devices.get())?;
            }
            if let Some(seconds) = self.devices(&quorate, fleet)? {
                cpu_seconds.insert(fleet, seconds);
            }
            self.cluster.down()?;
            // RabbitMQ has no costly password hash to compare with.
            if fleet != Fleet::UserPerDevice
                && let Some((broker, _nodes)) = self.rabbitmq()?
                && let Err(error) = self.devices(&broker, fleet)
            {
                println!("  {}: {error:#}", broker.name);
            }
        }
        if let Some(one) = cpu_seconds.get(&Fleet::OneUser)
            && let Some(own) = cpu_seconds.get(&Fleet::UserPerDevice)
        {
            println!("\nCPU time to resume, own users : one user = {own:.2} s : {one:.2} s = {:.2}", own / one);
        }
        Ok(())
    }

    fn rates(&self, series: &mut [Series]) -> Result<()> {
        let (theirs, _nodes) = self.rabbitmq()?.unzip();
        let timeout_s = Some(self.args.seconds.saturating_add(OVERTIME_S));
        let (ours, theirs) = (self.quorate()?, theirs.map(|broker| Broker { timeout_s, ..broker }));
        for one in &mut *series {
            println!("\n{}", one.work.name);
            (0..self.args.rounds)
                .try_for_each(|_| take_turns(&self.cluster, self.args, &ours, theirs.as_ref(), one))?;
        }
        let names: Vec<String> = [ours].into_iter().chain(theirs).map(|broker| broker.name).collect();
        println!("\n{}", table::render(series, &names.join(" : ")));
        Ok(())
    }

    /// Connects all devices to the first node, and reads the memory. If they have sessions, it then kills that node,
    /// and returns the CPU seconds that the other nodes used until all devices had resumed.
    fn devices(&self, broker: &Broker, fleet: Fleet) -> Result<Option<f64>> {
        let BenchArgs { devices, device_timeout, seconds, .. } = *self.args;
        let has_sessions = fleet != Fleet::Idle;
        let mut device_timeout = device_timeout.get();
        let mut logins = "--concurrency 256";
        if fleet == Fleet::UserPerDevice {
            device_timeout = device_timeout.saturating_add(devices.get() / HASHES_PER_SECOND_MIN);
            // Many more would wait for their hashes until their handshakes time out.
            logins = "--concurrency 16 --user-per-device";
        }
        let (first, others) = broker.uris.split_once(',').context("the cluster has only one node")?;
        let (name, file) = (&broker.name, self.cluster.spec().folder.join("devices.json"));
        fs::remove_file(&file).ok();
        let (mode, margin_s) = if has_sessions { ("--keep", 10) } else { ("--clean", 2) };
        let hold = SETTLING.as_secs() + margin_s;
        let line = format!(
            "devices --count {devices} {logins} --timeout {device_timeout} \
             --failover-uri {others} --hold {hold} {mode}"
        );
        let mut command = Generator { broker, cluster: &self.cluster, seconds }.command(&line, first);
        let before = idle_memory_kib(broker, STARTUP)?;
        let mut perf = KillOnDrop(command.arg("--json").arg(&file).stdout(Stdio::piped()).spawn()?);
        let mut lines = BufReader::new(perf.0.stdout.take().context("the load generator has no output")?).lines();
        let mut await_step = || -> Result<Instant> {
            println!("  {name}: {}", lines.next().context("the load generator has failed")??);
            Ok(Instant::now())
        };
        await_step()?;
        let after = idle_memory_kib(broker, SETTLING)?;
        let mut outage = None;
        let mut cpu_seconds = None;
        if has_sessions {
            let cpu_before = survivors_cpu_seconds(broker)?;
            let killed = Instant::now();
            process::signal(broker.pids[0], "KILL")?;
            outage = Some(await_step()? - killed);
            let used = survivors_cpu_seconds(broker)? - cpu_before;
            println!("  {name}: CPU time of the other nodes since the kill: {used:.2} s");
            cpu_seconds = Some(used);
        }
        lines.map_while(Result::ok).for_each(|line| println!("  {name}: {line}"));
        let status = perf.0.wait()?;
        let Report { opened, reconnected, sessions_lost } = serde_json::from_slice(&fs::read(file)?)?;
        if let Some(outage) = outage {
            let resumed = reconnected.saturating_sub(sessions_lost);
            println!("  {name}: {resumed} of {opened} had resumed their session {outage:.2?} after the kill");
        }
        let [from, to] = [&before, &after].map(|nodes| nodes.iter().sum::<f64>() / 1024.0);
        println!("  {name}: resident memory of all nodes: {from:.0} MiB before, {to:.0} MiB with {opened} connections");
        let each: Vec<f64> = after.iter().zip(before).map(|(now, then)| (now - then) / f64::from(opened)).collect();
        let (own, all) = (each[0], each.iter().sum::<f64>());
        println!("  {name}: resident memory per connection: {own:.1} KiB on its node, {all:.1} KiB on all nodes");
        ensure!(status.success(), "failed: not all {devices} devices completed each step within {device_timeout} s");
        Ok(cpu_seconds)
    }

    fn quorate(&self) -> Result<Broker> {
        let addresses =
            (1..=NODES).filter_map(|number| self.cluster.spec().optional_listeners(number, false).remove("mqtt"));
        Ok(Broker { uris: uris(addresses), ..Broker::found(&self.cluster, self.binary, false)? })
    }

    fn rabbitmq(&self) -> Result<Option<(Broker, RabbitMq)>> {
        if self.args.against.is_none() {
            return Ok(None);
        }
        let nodes = RabbitMq::start_mqtt(self.cluster.spec().folder.with_file_name("bench-rabbitmq"), PREFETCH)?;
        let uris = uris((1..=NODES).map(RabbitMq::mqtt_address));
        Ok(Some((Broker { uris, ..Broker::rabbitmq(&nodes)? }, nodes)))
    }
}

fn uris(addresses: impl Iterator<Item = String>) -> String {
    addresses.map(|address| format!("mqtt://guest:guest@{address}")).collect::<Vec<String>>().join(",")
}

/// Returns the CPU time that all nodes but the first have used so far.
fn survivors_cpu_seconds(broker: &Broker) -> Result<f64> {
    let seconds = |pid: &u32| cpu_time::of_process(*pid).with_context(|| format!("process {pid} has ended"));
    broker.pids[1..].iter().map(seconds).sum()
}

/// Lets the nodes settle, and returns the resident memory of each.
fn idle_memory_kib(broker: &Broker, wait: Duration) -> Result<Vec<f64>> {
    thread::sleep(wait);
    let resident = |pid: &u32| memory::resident_kib(*pid).with_context(|| format!("process {pid} has ended"));
    broker.pids.iter().map(resident).collect()
}
