//! The clients of one stream, in both protocols, which run beside a scenario's other clients. They report to the oracle
//! that the simulation uses too.

mod amqp;
mod socket;

use std::{
    cell::Cell,
    collections::BTreeMap,
    net::SocketAddr,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, anyhow, ensure};
use test_streams::{Client, Error, Oracle, Workload};

use self::socket::Socket;
use crate::{
    check::{Findings, signatures::Verifier},
    stage::Stage,
    world::World,
};

/// The stream's name.
pub(crate) const STREAM: &str = "stream";
/// The pause of a client between two batches, and between two connections.
const PAUSE: Duration = Duration::from_millis(50);
/// How long clients may take to make progress after a fault, or to read the whole stream.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The batches of one connection. Publishers and readers keep it for about two seconds, an active member for one.
const PUBLISHER_BATCHES: u64 = 40;
const READER_BATCHES: u64 = 240;
const MEMBER_BATCHES: u64 = 120;

/// The running clients. They are told to finish when this is dropped.
#[derive(Debug)]
pub(crate) struct Streams {
    shared: Arc<Shared>,
    clients: Vec<JoinHandle<()>>,
}

#[derive(Debug)]
struct Shared {
    oracle: Oracle,
    /// The nodes by their numbers.
    nodes: BTreeMap<usize, Node>,
    /// Checks deliveries over AMQP, if the stream's policy has them signed.
    signed: Option<Verifier>,
    is_over: AtomicBool,
    findings: Mutex<Findings>,
}

#[derive(Debug)]
struct Node {
    amqp: SocketAddr,
    stream: Option<SocketAddr>,
    amqp_confirms: AtomicU64,
}

impl Streams {
    /// Declares the stream, and starts a publisher and a reader of AMQP on each node. A node with a listener for the
    /// stream protocol also gets a named publisher, a reader and a member of a consumer group.
    pub(crate) fn start(world: &World, signed: Option<Verifier>) -> Result<Self> {
        amqp::declare(world.amqp(1))?;
        let node = |number| {
            (number, Node { amqp: world.amqp(number), stream: world.stream(number), amqp_confirms: AtomicU64::new(0) })
        };
        let shared = Shared {
            oracle: Oracle::default(),
            nodes: world.all().into_iter().map(node).collect(),
            signed,
            is_over: AtomicBool::new(false),
            findings: Mutex::default(),
        };
        let mut streams = Streams { shared: Arc::new(shared), clients: Vec::new() };
        for node in world.all() {
            streams.spawn(move |shared, connection| amqp::publish(shared, node, connection));
            streams.spawn(move |shared, _| amqp::read(shared, node, &amqp_reader(node), &|| shared.goes_on()));
            if world.stream(node).is_some() {
                streams.spawn_stream_clients(node);
            }
        }
        Ok(streams)
    }

    fn spawn_stream_clients(&mut self, node: usize) {
        self.spawn(move |shared, connection| {
            // Each connection goes to the next node, so that versions deduplicate each other's messages.
            let through = (node + connection) % shared.nodes.len() + 1;
            shared.connect(through, PUBLISHER_BATCHES, &|| shared.goes_on(), async |workload, client| {
                workload.publish(client, &named_publisher(node)).await
            })
        });
        self.spawn(move |shared, _| {
            shared.connect(node, READER_BATCHES, &|| shared.goes_on(), async |workload, client| {
                workload.read(client, &stream_reader(node)).await
            })
        });
        self.spawn(move |shared, _| {
            shared.connect(node, MEMBER_BATCHES, &|| shared.goes_on(), async |workload, client| {
                workload.consume_in_group(client, node).await
            })
        });
    }

    /// Runs one connection after the other, each with its number. Faults explain their errors.
    fn spawn(&mut self, connect: impl Fn(&Shared, usize) -> Result<()> + Send + 'static) {
        let shared = Arc::clone(&self.shared);
        self.clients.push(thread::spawn(move || {
            for connection in (0..usize::MAX).take_while(|_| shared.goes_on()) {
                connect(&shared, connection).ok();
                thread::sleep(PAUSE);
            }
        }));
    }

    /// Records that a node is about to be stopped or killed.
    pub(crate) fn disturb(&self, node: usize) {
        self.shared.oracle.disturb(node);
    }

    /// Waits until every publisher has had a confirm, every reader a message, and the group has read back an offset.
    pub(crate) fn wait_for_progress(&self, stage: &mut Stage) -> Result<()> {
        let before = self.shared.counters();
        let idle = || {
            let counters = self.shared.counters().into_iter();
            counters.filter(|(client, count)| *count <= before[client]).map(|(client, _)| client).collect::<Vec<_>>()
        };
        let has_progressed = stage.wait(TIMEOUT, |_| idle().is_empty());
        self.report(stage);
        ensure!(has_progressed, "these clients of the stream make no progress: {}", idle().join(", "));
        Ok(())
    }

    /// Stores a publishing id and an offset through each node, under names that are not used again until
    /// [`Streams::finish`] looks for them.
    pub(crate) fn store_names(&self, step: u64) -> Result<()> {
        for node in self.shared.stream_nodes() {
            let (name, offset) = (format!("step{step}-node{node}"), 1000 + step);
            let is_first = Cell::new(true);
            self.shared.retry(node, &|| is_first.replace(false), async |workload, client| {
                workload.publish(client, &name).await?;
                let stored = workload.store_offset(client, &name, offset).await?;
                if stored == Some(offset) { Ok(()) } else { Err(Error::Timeout) }
            })?;
        }
        Ok(())
    }

    /// Stops the clients, and checks the whole stream through each node and in each protocol.
    pub(crate) fn finish(mut self, stage: &mut Stage) -> Result<()> {
        self.shared.is_over.store(true, Ordering::Relaxed);
        for client in std::mem::take(&mut self.clients) {
            client.join().map_err(|_| anyhow!("a client of the stream panicked"))?;
        }
        let progress = self.shared.oracle.progress();
        let audited = self.shared.audit_stream_protocol().and_then(|()| amqp::audit(&self.shared));
        self.report(stage);
        println!("   stream: {progress:?}");
        ensure!(progress.confirmed > 0 && progress.read > 0, "the stream was not used");
        audited
    }

    fn report(&self, stage: &mut Stage) {
        let mut findings = std::mem::take(&mut *self.shared.findings.lock().unwrap_or_else(PoisonError::into_inner));
        for violation in self.shared.oracle.take_violations() {
            findings.add("stream", "an invariant is broken", || violation.to_string());
        }
        stage.findings.extend(findings.list());
    }
}

impl Drop for Streams {
    fn drop(&mut self) {
        self.shared.is_over.store(true, Ordering::Relaxed);
    }
}

impl Shared {
    fn goes_on(&self) -> bool {
        !self.is_over.load(Ordering::Relaxed)
    }

    fn add_finding(&self, kind: &'static str, example: String) {
        self.findings.lock().unwrap_or_else(PoisonError::into_inner).add("stream", kind, || example);
    }

    fn stream_nodes(&self) -> Vec<usize> {
        self.nodes.iter().filter(|(_, node)| node.stream.is_some()).map(|(number, _)| *number).collect()
    }

    /// Returns a number for each client that grows while the client works.
    fn counters(&self) -> BTreeMap<String, u64> {
        let mut counters = BTreeMap::new();
        for (number, node) in &self.nodes {
            counters.insert(format!("AMQP publisher {number}"), node.amqp_confirms.load(Ordering::Relaxed));
            counters.insert(amqp_reader(*number), self.oracle.position(&amqp_reader(*number)));
        }
        for node in self.stream_nodes() {
            counters.insert(named_publisher(node), self.oracle.last_confirmed(&named_publisher(node)));
            counters.insert(stream_reader(node), self.oracle.position(&stream_reader(node)));
            counters.insert(Workload::GROUP.to_owned(), self.oracle.progress().offsets_read);
        }
        counters
    }

    /// Looks for all names before a write can restore them, has all named publishers resend, and reads the stream.
    fn audit_stream_protocol(&self) -> Result<()> {
        let nodes = self.stream_nodes();
        let audit = |node: usize| {
            let deadline = Instant::now() + TIMEOUT;
            self.retry(node, &|| Instant::now() < deadline, async |workload, client| {
                workload.audit(client, &format!("auditor {node}")).await
            })
        };
        nodes.iter().take(1).try_for_each(|node| audit(*node))?;
        for (name, node) in self.oracle.named_publishers().iter().zip(nodes.iter().cycle()) {
            self.retry(*node, &|| false, async |workload, client| workload.publish(client, name).await)?;
        }
        nodes.iter().try_for_each(|node| audit(*node))
    }

    /// Repeats the work on new connections until it succeeds, since leaderships may still be moving.
    fn retry(
        &self,
        node: usize,
        goes_on: &dyn Fn() -> bool,
        work: impl AsyncFn(Workload<'_>, &mut Client<Socket>) -> Result<(), Error>,
    ) -> Result<()> {
        until_done(|| self.connect(node, u64::MAX, goes_on, &work))
            .with_context(|| format!("a stream client of node{node} does not finish"))
    }

    /// Does the work on one connection of the stream protocol.
    fn connect(
        &self,
        node: usize,
        batches: u64,
        goes_on: &dyn Fn() -> bool,
        work: impl AsyncFn(Workload<'_>, &mut Client<Socket>) -> Result<(), Error>,
    ) -> Result<()> {
        let socket = Socket::connect(self.nodes[&node].stream.context("the node has no stream listener")?)?;
        let workload = Workload { stream: STREAM, oracle: &self.oracle, pause: PAUSE, batches, goes_on };
        let done = tokio::runtime::Builder::new_current_thread().build()?.block_on(async {
            let mut client = Client::connect(socket).await?;
            work(workload, &mut client).await
        });
        if let Some(error) = done.as_ref().err().filter(|error| error.is_protocol_error()) {
            self.add_finding("the protocol is broken", format!("node{node}: {error}"));
        }
        Ok(done?)
    }
}

fn named_publisher(node: usize) -> String {
    format!("publisher {node}")
}

fn stream_reader(node: usize) -> String {
    format!("stream reader {node}")
}

/// Repeats an attempt until it succeeds, or returns its error after [`TIMEOUT`].
fn until_done<T>(attempt: impl Fn() -> Result<T>) -> Result<T> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let done = attempt();
        if done.is_ok() || Instant::now() > deadline {
            return done;
        }
        thread::sleep(PAUSE);
    }
}

fn amqp_reader(node: usize) -> String {
    format!("AMQP reader {node}")
}
