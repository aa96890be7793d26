//! Runs the conformance tests, on a cluster of their own or against nodes that run already.
#![expect(clippy::print_stderr, reason = "a command line tool")]

use std::{
    path::{Path, PathBuf},
    process::ExitCode,
    time::Instant,
};

use anyhow::{Result, ensure};
use clap::{Parser, ValueEnum};
use conformance::{
    adversarial, amqp10, bad_input, behaviours, conversions, edges, life, links, minority, ordinary, power_loss,
    protocols, report::Report, rust_client, sasl, secure, senders, stock, suites, tools,
};
use xtask::{
    cluster::{Cluster, ClusterSpec, NODES},
    paths,
    rabbitmq::RabbitMq,
};

/// Stock clients, bad input and power loss against three nodes
#[derive(Debug, Parser)]
struct Args {
    /// Binary of the broker: a cluster of three nodes is started for the tests and removed afterwards
    #[arg(long, required_unless_present_any = ["uri", "rabbitmq"])]
    broker: Option<PathBuf>,
    /// Binary of an older broker: the last node runs it, as in the middle of an upgrade
    #[arg(long, requires = "broker")]
    old_binary: Option<PathBuf>,
    /// Nodes that run already, such as amqp://guest:guest@127.0.0.1:5672/%2F; one node is enough
    #[arg(long, conflicts_with = "broker", value_delimiter = ',')]
    uri: Vec<String>,
    /// Test three nodes of RabbitMQ 4 instead, from conda-forge or from the installation in RABBITMQ_HOME
    #[arg(long, conflicts_with_all = ["broker", "uri"])]
    rabbitmq: bool,
    /// Addresses (host:port) of those nodes' HTTP API; without them, what needs it is skipped
    #[arg(long, requires = "uri", value_delimiter = ',')]
    http: Vec<String>,
    /// Address (host:port) of the first of those nodes for stream clients; without it, the conversions are skipped
    #[arg(long, requires = "uri")]
    stream: Option<String>,
    /// Only behaviours whose name or module holds this text
    #[arg(long)]
    named: Option<String>,
    /// Only these parts
    #[arg(long, value_delimiter = ',')]
    only: Vec<Part>,
    /// All but these parts
    #[arg(long, value_delimiter = ',')]
    except: Vec<Part>,
    /// Leave out what takes minutes to compile (lapin's own suite, rabbitmqadmin 2) and the tests marked as slow, and run
    /// the serial tests of oslo.messaging with one of their three settings
    #[arg(long)]
    quick: bool,
    /// Of `links`, run only the slow tests, each with its first parameters, and without RabbitMQ as the other end
    #[arg(long, conflicts_with = "quick")]
    sample: bool,
    /// Fail if a test is skipped for lack of a tool
    #[arg(long)]
    strict: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Part {
    /// pika, amqplib, amqp091-go, the Java client, lapin
    Stock,
    /// Bytes that no client library sends
    BadInput,
    /// Clients that ask for more than their share
    Adversarial,
    /// Orders of frames and odd requests that no client library shows
    Edges,
    /// Bodies of all sizes, all prefetches, large backlogs on every node, very many idle clients
    Ordinary,
    /// One test per behaviour of queues and exchanges, on replicated queues and on those in memory
    Behaviours,
    /// Messages that cross between AMQP 0-9-1 and the stream protocol
    Conversions,
    /// AMQP 1.0: two suites for Go, Qpid JMS, ProtonJ2, Proton, rhea, and RabbitMQ's clients
    Amqp10,
    /// Tests that kombu, py-amqp, lapin and Watermill ship, and Celery at work
    Suites,
    /// rabbitmqadmin, perf-test, and suites and collectors that use the HTTP API (needs --broker)
    Tools,
    /// The stock clients over TLS, with good certificates and bad ones (needs --broker)
    Secure,
    /// The Python package, require-origin, logins by OAuth 2.0, Keystone, LDAP and HTTP, oslo.messaging (needs --broker)
    Senders,
    /// Shovels, federation and migration between two clusters, with faults; without --quick also with RabbitMQ (needs --broker)
    Links,
    /// MQTT with paho, MQTT.js, Mosquitto's clients and raw packets (needs --broker)
    Mqtt,
    /// STOMP with client libraries and raw frames (needs --broker)
    Stomp,
    /// ZeroMQ with pyzmq and raw frames (needs --broker)
    Zeromq,
    /// The data directories and backups of all releases; without --quick, each directory in each way (needs --broker)
    Golden,
    /// Two of three nodes are gone (needs --broker)
    Minority,
    /// kill -9 of all nodes at once (needs --broker)
    PowerLoss,
    /// Nodes join, leave, lose their disks and are forgotten, under load (needs --broker)
    Life,
}

fn main() -> ExitCode {
    match run(&Args::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(args: &Args) -> Result<()> {
    let root = paths::root()?;
    let is_wanted = |part: &Part| (args.only.is_empty() || args.only.contains(part)) && !args.except.contains(part);
    let parts: Vec<Part> = Part::value_variants().iter().copied().filter(is_wanted).collect();
    let settings = auth_settings(&parts);
    let mut spec = ClusterSpec { settings, ..ClusterSpec::beside(&root, "conformance") };
    spec.has_stream_ports = parts.contains(&Part::Conversions) && args.old_binary.is_none();
    // Runs of different parts may be parallel, and a failed part's logs outlast the next run of another part.
    if let [only] = parts[..] {
        spec.folder.as_mut_os_string().push(format!("-{}-cluster", only.name()));
    }
    let cluster = Cluster::new(spec);
    let rabbitmq =
        args.rabbitmq.then(|| RabbitMq::start(root.join("target/conformance-rabbitmq"), true)).transpose()?;
    let (uris, https, stream) = if let Some(broker) = &args.broker {
        cluster.clean()?;
        if let Some(old) = &args.old_binary {
            cluster.give_binary(NODES, old)?;
        }
        if parts.iter().any(|part| !part.starts_own_nodes()) {
            cluster.up(broker)?;
        }
        let stream = cluster.spec().stream_port(1).map(|port| format!("127.0.0.1:{port}"));
        (cluster.spec().uris(), cluster.spec().nodes().into_iter().map(|node| node.http).collect(), stream)
    } else if let Some(rabbitmq) = &rabbitmq {
        (rabbitmq.uris(), rabbitmq.http_addresses(), rabbitmq.stream_address())
    } else {
        (args.uri.clone(), args.http.clone(), args.stream.clone())
    };
    ensure!(!uris.is_empty(), "no nodes");
    let target = Target { args, root: &root, cluster: &cluster, uris, https, stream };
    let mut report = if args.quick { Report::quick() } else { Report::default() };
    let result = parts.into_iter().try_for_each(|part| {
        let begin = Instant::now();
        target.run(part, &mut report)?;
        report.heading(&format!("{} took {:.1} s", part.name(), begin.elapsed().as_secs_f64()));
        Ok(())
    });
    // A cluster with a failed test is stopped too, but its logs and data stay.
    if args.broker.is_some() {
        cluster.down()?;
    }
    let lacking = report.lacking();
    result.and_then(|()| report.finish())?;
    ensure!(lacking == 0 || !args.strict, "{lacking} tests were skipped for lack of a tool; see above");
    if args.broker.is_some() { cluster.clean() } else { Ok(()) }
}

/// Enables the login mechanisms that are off by default and that these parts use.
fn auth_settings(parts: &[Part]) -> String {
    let mut mechanisms = vec!["PLAIN", "AMQPLAIN", "RABBIT-CR-DEMO"];
    let mut anonymous_user = "";
    // The suite of RabbitMQ's Go client logs in without a user.
    if parts.contains(&Part::Amqp10) {
        mechanisms.push("ANONYMOUS");
        anonymous_user = "anonymous_user = \"guest\"\n";
    }
    format!("\n[auth]\nmechanisms = {mechanisms:?}\n{anonymous_user}")
}

impl Part {
    fn name(self) -> String {
        self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }

    fn starts_own_nodes(self) -> bool {
        matches!(
            self,
            Part::Secure
                | Part::Senders
                | Part::Links
                | Part::Mqtt
                | Part::Stomp
                | Part::Zeromq
                | Part::Golden
                | Part::Life
        )
    }
}

/// The nodes that are tested.
struct Target<'a> {
    args: &'a Args,
    root: &'a Path,
    /// Runs only with `--broker`.
    cluster: &'a Cluster,
    uris: Vec<String>,
    https: Vec<String>,
    /// The first node's address for stream clients.
    stream: Option<String>,
}

impl Target<'_> {
    fn run(&self, part: Part, report: &mut Report) -> Result<()> {
        let Target { args, root, cluster, uris, https, stream } = self;
        let own = args.broker.as_ref().map(|_| *cluster);
        match (part, &args.broker) {
            (Part::Stock, _) => {
                stock::run(root, uris, report)?;
                rust_client::run(uris, report);
            }
            (Part::BadInput, _) => bad_input::run(uris, report)?,
            (Part::Adversarial, _) => adversarial::run(uris, own, report)?,
            (Part::Edges, _) => {
                edges::run(uris, report);
                sasl::run(uris, report);
            }
            (Part::Ordinary, _) => ordinary::run(uris, own, report),
            (Part::Behaviours, _) => behaviours::run(root, uris, https, args.named.as_deref(), report)?,
            (Part::Conversions, _) => conversions::run(root, &uris[0], stream.as_deref(), report),
            (Part::Amqp10, _) if args.old_binary.is_some() => {
                report.line("skipped - amqp10: an older node does not serve AMQP 1.0");
            }
            (Part::Amqp10, _) => amqp10::run(root, uris, https.first().map(String::as_str), report)?,
            (Part::Suites, _) => suites::run(root, uris, report)?,
            (_, None) => report.skipped(&format!("{} needs --broker", part.name())),
            (Part::Tools, Some(broker)) => tools::run(root, broker, uris, &https[0], report)?,
            (Part::Secure, Some(broker)) => secure::run(root, broker, report)?,
            (Part::Senders, Some(broker)) => senders::run(root, broker, report)?,
            (Part::Links, Some(broker)) => links::run(root, broker, args.sample, report)?,
            (Part::Mqtt, Some(broker)) => protocols::MQTT.run(root, broker, report)?,
            (Part::Stomp, Some(broker)) => protocols::STOMP.run(root, broker, report)?,
            (Part::Zeromq, Some(broker)) => protocols::ZEROMQ.run(root, broker, report)?,
            (Part::Golden, Some(broker)) => protocols::GOLDEN.run(root, broker, report)?,
            (Part::Minority, Some(_)) => minority::run(cluster, report),
            (Part::PowerLoss, Some(_)) => power_loss::run(cluster, report),
            (Part::Life, Some(broker)) => {
                // The other nodes are not needed any more, and this needs the machine's cores.
                cluster.down()?;
                life::run(root, broker, report)?;
            }
        }
        Ok(())
    }
}
