//! `cargo xtask bench`: runs the standard loads on a three-node cluster that the task starts, and on another broker in
//! turn.
//!
//! Absolute figures vary by host and by hour; what counts is the ratio within one run. So with another broker each load
//! runs on one and then on the other, round after round, and each pair of runs gives a ratio.

mod activity;
mod asking;
mod floor;
mod latency_plot;
mod leaders;
mod load;
mod memory;
mod mqtt;
mod nats;
mod outcome;
mod page;
mod references;
mod relay;
mod replay;
mod scrub;
mod senders;
mod summary;
mod table;
mod training;
mod usage;
mod work;

use std::{
    collections::BTreeMap,
    env,
    fs::File,
    num::NonZeroU32,
    path::{Path, PathBuf},
};

use anyhow::{Result, ensure};

pub(crate) use self::training::train;
use self::{
    load::Generator,
    outcome::{Figure, Outcome, Spread},
    references::References,
    relay::Relay,
    work::{Load, PLAIN, WORKS, Work},
};
use crate::{
    cargo,
    cluster::{Cluster, ClusterSpec, NODES},
    image, paths,
    pgo::PgoArgs,
    rabbitmq::RabbitMq,
};

/// The value of `--against` that has the task start the other broker.
const RABBITMQ: &str = "rabbitmq";

/// What to measure, and against what.
#[derive(Clone, Debug, clap::Args)]
pub struct BenchArgs {
    /// Another broker to run the same works on, such as amqp://guest:guest@127.0.0.1:7672; several nodes with commas.
    /// Alone, or with `rabbitmq`: three nodes of RabbitMQ 4 from conda-forge, or from the installation in RABBITMQ_HOME,
    /// and for two works also NATS JetStream and the floor
    #[arg(long, value_name = "URI[,URI...]", num_args = 0..=1, default_missing_value = RABBITMQ)]
    against: Option<String>,
    /// Processes of the other broker, for its CPU time
    #[arg(long, value_delimiter = ',', value_name = "PID[,PID...]", requires = "against")]
    against_pids: Vec<u32>,
    /// Another build of Quorate to run the same works on, such as an earlier version
    #[arg(long, value_name = "FILE", conflicts_with_all = ["against", "tls", "asked", "senders", "replay"])]
    against_binary: Option<PathBuf>,
    /// Measure the build that users get, which takes long to compile, instead of that of the local cluster
    #[arg(long, alias = "pgo", overrides_with = "dist")]
    dist: bool,
    /// Measure that build without profile-guided optimisation; implies --dist
    #[arg(long, conflicts_with = "write")]
    no_pgo: bool,
    /// Measure this binary, and build nothing
    #[arg(long, value_name = "FILE", conflicts_with_all = ["dist", "no_pgo", "write"])]
    binary: Option<PathBuf>,
    /// Measure MQTT: the rate at `QoS` 1 in rounds, and once each `idle` connections and `devices` that lose their node,
    /// with one user and with their own `passwords`, which take minutes to hash
    #[arg(long, conflicts_with_all = ["against_binary", "against_pids", "tls", "asked", "senders", "replay", "write"])]
    mqtt: bool,
    /// The number of idle MQTT connections, and of devices
    #[arg(long, value_name = "N", default_value = "10000", requires = "mqtt")]
    devices: NonZeroU32,
    /// How long the devices may take to connect, to reconnect, and to get their messages
    #[arg(long, value_name = "SECONDS", default_value = "30", requires = "mqtt")]
    device_timeout: NonZeroU32,
    /// Measure clients with TLS beside clients without, on the same cluster, whose nodes have TLS between them
    #[arg(long, conflicts_with = "against")]
    tls: bool,
    /// Measure clients while the HTTP API and the metrics are asked, so often a second, beside clients while they are not
    #[arg(long, conflicts_with_all = ["against", "tls"], value_name = "N", num_args = 0..=1, default_missing_value = "1")]
    asked: Option<NonZeroU32>,
    /// Measure each view of senders beside a cluster that records none
    #[arg(long, conflicts_with_all = ["against", "tls", "asked"], requires = "only")]
    senders: bool,
    /// Measure clients while all nodes scrub a backlog at the default rate, beside clients while none does
    #[arg(long, conflicts_with_all = ["against", "against_binary", "tls", "asked", "senders", "replay", "mqtt"], requires = "only")]
    scrub: bool,
    /// Measure the replay of so many messages of 1 KiB, alone and beside a publisher, by `AMQP` and the `stream protocol`.
    /// Needs 3.2 KB of disk for each message, and 8 GB more
    #[arg(long, conflicts_with_all = ["against", "tls", "asked", "senders"], value_name = "MESSAGES", num_args = 0..=1, default_missing_value = "10000000")]
    replay: Option<NonZeroU32>,
    /// Give Quorate's nodes the workers and groups that they would have with this many cores: 7 and 24 with 8
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..), conflicts_with_all = ["senders", "scrub", "replay", "mqtt"])]
    cores: Option<u8>,
    /// How long each work runs, with two seconds of warm-up if it is longer than that
    #[arg(long, default_value_t = 10)]
    seconds: u32,
    /// How often each work runs on each broker
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    /// Only works whose name contains this; may be given several times
    #[arg(long, value_name = "TEXT")]
    only: Vec<String>,
    /// Leave out works whose name contains this; may be given several times
    #[arg(long, value_name = "TEXT")]
    skip: Vec<String>,
    /// Write the figures into docs/reference/performance.md, with plots; implies --dist
    #[arg(long, requires = "against", conflicts_with = "only")]
    write: bool,
}

impl BenchArgs {
    fn wants(&self, work: &str) -> bool {
        let is_named = |texts: &[String]| texts.iter().any(|text| work.contains(text));
        (self.only.is_empty() || is_named(&self.only)) && !is_named(&self.skip)
    }
}

/// A broker on which loads run.
#[derive(Clone)]
struct Broker {
    name: String,
    uris: String,
    pids: Vec<u32>,
    /// `host:port` of each node's metrics; empty for a broker whose metrics have other names.
    http: Vec<String>,
    /// The requests a second to the HTTP API meanwhile.
    asked: Option<NonZeroU32>,
    /// The time after which the load generator is ended, and its run counts as failed. Unit: seconds.
    timeout_s: Option<u32>,
    /// What its nodes reach each other through.
    relay: Option<Relay>,
}

/// All outcomes of one load, on the own cluster and on the other broker.
struct Series {
    work: &'static Work,
    ours: Vec<Outcome>,
    theirs: Vec<Outcome>,
    /// Our outcomes of [`PLAIN`] in the same rounds, if the load is compared with that.
    plain: Vec<Outcome>,
    /// The outcomes of the load's references, by name.
    references: BTreeMap<String, Vec<Outcome>>,
}

impl Series {
    fn new(work: &'static Work) -> Self {
        Series { work, ours: Vec::new(), theirs: Vec::new(), plain: Vec::new(), references: BTreeMap::new() }
    }

    /// Returns our figure divided by the other broker's of the same round.
    fn ratios(&self, figure: Figure) -> Option<Spread> {
        ratios(&self.ours, &self.theirs, figure)
    }
}

/// Divides the figures of two series, round by round.
fn ratios(dividends: &[Outcome], divisors: &[Outcome], figure: Figure) -> Option<Spread> {
    let ratios = dividends.iter().zip(divisors).filter_map(|(one, other)| Some(figure(one)? / figure(other)?));
    Spread::of(ratios.filter(|ratio| ratio.is_finite()))
}

/// Builds the broker, starts a cluster, runs the loads and prints the comparison.
///
/// # Errors
/// When a run fails or loses a message, or the machine does not show how much CPU time processes use.
pub fn run(args: &BenchArgs) -> Result<()> {
    let root = paths::root()?;
    let binary = match &args.binary {
        Some(binary) => std::path::absolute(binary)?,
        None if args.dist || args.no_pgo || args.write => {
            image::static_binary(&root, env::consts::ARCH, PgoArgs { no_pgo: args.no_pgo }.optimisation())?
        }
        None => cargo::build_broker(&root)?,
    };
    if args.mqtt {
        return mqtt::run(&root, &binary, args);
    }
    if let Some(messages) = args.replay {
        return replay::run(&root, &binary, args, messages.get());
    }
    let works = WORKS.chunk_by(|_, next| next.is_amqp10()).flat_map(|works| {
        // A load over AMQP 1.0 brings along the load that it is compared with.
        let last_wanted = works.iter().rposition(|work| args.wants(work.name));
        last_wanted.map_or(&[][..], |last| &works[..=last])
    });
    let mut series = works.map(Series::new).collect::<Vec<_>>();
    ensure!(!series.is_empty(), "no work has such a name");
    if args.scrub {
        return scrub::run(&root, &binary, args, &mut series);
    }
    if args.senders {
        return senders::run(&root, &binary, args, &series.iter().map(|one| one.work).collect::<Vec<_>>());
    }
    let [cluster, other] = ["bench", "bench-other"]
        .map(|name| Cluster::new(ClusterSpec { cores: args.cores, ..cluster_spec(&root, name) }));
    let mut comparison = String::new();
    let result = compare(&cluster, &other, &binary, args, &mut series, &mut comparison)
        .and_then(|()| other.clean())
        .and_then(|()| measure_alone(&cluster, &binary, args, &mut series));
    other.clean()?;
    end(&cluster, &result)?;
    // What was measured before a failure is still worth seeing.
    if let Some(summary) = summary::render(&series, &comparison) {
        print!("\n{summary}");
    }
    println!("\n{}", table::render(&series, &comparison));
    result?;
    if args.write { page::write(&root, &series, &comparison) } else { Ok(()) }
}

/// Returns the cluster for loads of AMQP and of the stream protocol.
fn cluster_spec(root: &Path, name: &str) -> ClusterSpec {
    ClusterSpec { has_stream_ports: true, ..ClusterSpec::beside(root, name) }
}

/// Stops a cluster, and deletes it unless its logs have a failure to explain.
fn end(cluster: &Cluster, result: &Result<()>) -> Result<()> {
    if result.is_ok() {
        return cluster.clean();
    }
    println!("the nodes' logs and data stay in {} until the next run", cluster.spec().folder.display());
    cluster.down()
}

/// Runs the loads that any broker can take, and names the brokers in `comparison`.
fn compare(
    cluster: &Cluster,
    other: &Cluster,
    binary: &Path,
    args: &BenchArgs,
    series: &mut [Series],
    comparison: &mut String,
) -> Result<()> {
    let rabbitmq = start_rabbitmq(cluster, args)?;
    let folder = cluster.spec().folder.with_file_name("bench-references");
    let references = rabbitmq.is_some().then(|| References::prepare(folder, series));
    let own = Broker::found(cluster, binary, args.tls)?;
    let named = |name: &str| Broker { name: name.to_owned(), ..own.clone() };
    let (ours, theirs) = if args.tls {
        (Broker { uris: cluster.spec().secure_uris().join(","), ..named("TLS") }, Some(named("plain")))
    } else if args.asked.is_some() {
        (Broker { asked: args.asked, ..named("asked") }, Some(named("left alone")))
    } else if let Some(binary) = &args.against_binary {
        (own, Some(Broker::found_other(other, binary)?))
    } else {
        let given = args.against.clone().map(|uris| Broker::other("other", uris, args.against_pids.clone()));
        (own, rabbitmq.as_ref().map(Broker::rabbitmq).transpose()?.or(given))
    };
    *comparison =
        theirs.as_ref().map_or_else(|| ours.name.clone(), |theirs| format!("{} : {}", ours.name, theirs.name));
    // A load over AMQP 1.0 takes turns with the same load over AMQP 0-9-1.
    for loads in series.chunk_by_mut(|_, next| next.work.is_amqp10()).filter(|loads| !loads[0].work.needs_cluster()) {
        for round in 0..args.rounds {
            let mut turns: Vec<_> = loads.iter_mut().collect();
            if round % 2 == 1 {
                turns.reverse();
            }
            let is_named = round == 0 || turns.len() > 1;
            for one in turns {
                if is_named {
                    println!("\n{}", one.work.name);
                }
                take_turns(cluster, args, &ours, theirs.as_ref(), one)?;
                references.iter().try_for_each(|references| references.measure(one, args.seconds))?;
            }
        }
    }
    Ok(())
}

/// Runs the next round of one load. A broker of `--against` that fails at it sits out the rest, and its earlier rounds
/// count. So does a binary of `--against-binary` at AMQP 1.0, which it may not have.
fn take_turns(
    cluster: &Cluster,
    args: &BenchArgs,
    ours: &Broker,
    theirs: Option<&Broker>,
    one: &mut Series,
) -> Result<()> {
    let round = one.ours.len();
    let theirs = theirs.filter(|_| one.theirs.len() == round);
    let may_fail = args.against.is_some() || (args.against_binary.is_some() && one.work.is_amqp10());
    // The second may find a disk that is still busy with the work of the first.
    for is_ours in [round.is_multiple_of(2), !round.is_multiple_of(2)] {
        if is_ours {
            one.ours.push(ours.measure(cluster, one.work, args.seconds)?);
        } else if let Some(broker) = theirs {
            match broker.measure(cluster, one.work, args.seconds) {
                Ok(outcome) => one.theirs.push(outcome),
                Err(error) if may_fail => println!("  {}: {error:#}", broker.name),
                Err(error) => return Err(error),
            }
        }
    }
    Ok(())
}

/// Runs the loads that need a new cluster each time.
fn measure_alone(cluster: &Cluster, binary: &Path, args: &BenchArgs, series: &mut [Series]) -> Result<()> {
    let relay = Relay::start(cluster.spec())?;
    for one in series.iter_mut().filter(|one| one.work.needs_cluster()) {
        println!("\n{}", one.work.name);
        let (cores, is_relayed) = (one.work.cores.or(args.cores), one.work.is_relayed());
        let cluster = &Cluster::new(ClusterSpec { cores, is_relayed, ..cluster.spec().clone() });
        let work = one.work;
        let measure = |broker: Broker| {
            Broker { relay: is_relayed.then(|| relay.clone()), ..broker }.measure(cluster, work, args.seconds)
        };
        for round in 0..args.rounds {
            for is_ours in [round.is_multiple_of(2), !round.is_multiple_of(2)] {
                if is_ours {
                    one.ours.push(measure(Broker::found(cluster, binary, args.tls)?)?);
                } else if matches!(one.work.load, Load::Groups) {
                    let broker = Broker { name: PLAIN.name.to_owned(), ..Broker::found(cluster, binary, args.tls)? };
                    one.plain.push(broker.measure(cluster, PLAIN, args.seconds)?);
                } else if let Some(other) = &args.against_binary {
                    one.theirs.push(measure(Broker::found_other(cluster, other)?)?);
                }
            }
            // RabbitMQ takes minutes for one round of these, and longer for the 10,000 queues of the other loads.
            if round == 0 && matches!(one.work.load, Load::Agents(_)) {
                cluster.down()?;
                let measure =
                    |rabbitmq: RabbitMq| Broker::rabbitmq(&rabbitmq)?.measure(cluster, one.work, args.seconds);
                match start_rabbitmq(cluster, args)?.map(measure).transpose() {
                    Ok(outcome) => one.theirs.extend(outcome),
                    Err(error) => println!("  RabbitMQ: {error:#}"),
                }
            }
        }
    }
    Ok(())
}

fn start_rabbitmq(cluster: &Cluster, args: &BenchArgs) -> Result<Option<RabbitMq>> {
    let start = || RabbitMq::start(cluster.spec().folder.with_file_name("bench-rabbitmq"), false);
    (args.against.as_deref() == Some(RABBITMQ)).then(start).transpose()
}

impl Broker {
    /// Founds the own cluster anew, and waits until it is at rest.
    fn found(cluster: &Cluster, binary: &Path, has_tls: bool) -> Result<Self> {
        cluster.clean()?;
        if has_tls { cluster.up_secure(binary) } else { cluster.up(binary) }?;
        // Otherwise the kernel writes the copy of the binary half a minute later, during the first loads.
        File::open(cluster.spec().binary())?.sync_all()?;
        leaders::wait_until_spread(&cluster.spec().node(1).http)?;
        let mut pids = Vec::new();
        for number in 1..=NODES {
            pids.extend(cluster.pid(number)?);
        }
        ensure!(pids.len() == NODES, "a node has ended");
        let http = cluster.spec().nodes().into_iter().map(|node| node.http).collect();
        Ok(Broker { http, ..Broker::other("Quorate", cluster.spec().uris().join(","), pids) })
    }

    /// Founds a cluster anew with the binary of `--against-binary`.
    fn found_other(cluster: &Cluster, binary: &Path) -> Result<Self> {
        Ok(Broker { name: "other".to_owned(), ..Broker::found(cluster, binary, false)? })
    }

    fn rabbitmq(cluster: &RabbitMq) -> Result<Self> {
        Ok(Broker::other(&cluster.name()?, cluster.uris().join(","), cluster.pids()))
    }

    /// A broker that is known by AMQP and its processes alone.
    fn other(name: &str, uris: String, pids: Vec<u32>) -> Self {
        Broker { name: name.to_owned(), uris, pids, http: Vec::new(), asked: None, timeout_s: None, relay: None }
    }

    fn measure(&self, cluster: &Cluster, work: &Work, seconds: u32) -> Result<Outcome> {
        let outcome = Generator { broker: self, cluster, seconds }.measure(work.load)?;
        println!("  {}: {outcome}", self.name);
        Ok(outcome)
    }
}
