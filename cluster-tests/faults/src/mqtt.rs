//! MQTT clients with persistent sessions, which run beside a scenario's other clients. Each node has a publisher and a
//! subscriber at QoS 1 and at QoS 2. They move to the next node when theirs fails, and never subscribe again.

mod client;
mod ledger;
mod pair;
mod probe;

use std::{
    iter,
    net::SocketAddr,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, anyhow, ensure};
use mqtt_codec::{Connect, Packet, Qos, Version};

pub(crate) use self::probe::Probe;
use self::{
    client::{Client, SILENCE_MAX},
    pair::{Pair, Publisher, Session, Subscriber},
};
use crate::{check::Findings, stage::Stage, world::World};

/// A client publishes and answers once in this time, so that every fault finds unfinished exchanges.
const TICK: Duration = Duration::from_millis(40);
/// How long clients may take to make progress after a fault.
const TIMEOUT: Duration = Duration::from_secs(45);

/// The running clients. They stop when this is dropped.
#[derive(Debug)]
pub(crate) struct Mqtt {
    shared: Arc<Shared>,
    pairs: Vec<Arc<Pair>>,
    clients: Vec<JoinHandle<()>>,
    began: Instant,
}

#[derive(Debug, Default)]
struct Shared {
    nodes: Vec<SocketAddr>,
    /// When this changes, each client reconnects to its own node.
    round: AtomicU64,
    is_draining: AtomicBool,
    is_over: AtomicBool,
    findings: Mutex<Findings>,
}

impl Mqtt {
    /// Creates the sessions and starts the clients.
    pub(crate) fn start(world: &World) -> Result<Self> {
        let nodes: Option<Vec<SocketAddr>> = world.all().into_iter().map(|node| world.mqtt(node)).collect();
        let shared = Arc::new(Shared { nodes: nodes.context("a node has no MQTT listener")?, ..Shared::default() });
        let mut mqtt =
            Mqtt { shared: Arc::clone(&shared), pairs: Vec::new(), clients: Vec::new(), began: Instant::now() };
        for (home, &address) in shared.nodes.iter().enumerate() {
            for qos in [Qos::AtLeastOnce, Qos::ExactlyOnce] {
                let version = [Version::V311, Version::V5][(home + usize::from(qos.number())) % 2];
                let name = format!("node{}-qos{}", home + 1, qos.number());
                let [publisher, subscriber] =
                    ["pub", "sub"].map(|role| client::persistent(&format!("{name}-{role}"), version));
                let pair = Arc::new(Pair { name, qos, ledger: Mutex::default() });
                retry(|| Client::open(address, subscriber.clone())?.subscribe(&pair.filter(), qos))?;
                retry(|| Client::open(address, publisher.clone()))?;
                mqtt.spawn(&pair, home + 1, subscriber, Subscriber::default());
                mqtt.spawn(&pair, home, publisher, Publisher::default());
                mqtt.pairs.push(pair);
            }
        }
        Ok(mqtt)
    }

    /// Runs one connection after the other, beginning each round at the node with the index `home`.
    fn spawn(&mut self, pair: &Arc<Pair>, home: usize, connect: Connect, mut session: impl Session) {
        let (shared, pair) = (Arc::clone(&self.shared), Arc::clone(pair));
        self.clients.push(thread::spawn(move || {
            while !shared.is_over.load(Ordering::Relaxed) {
                let round = shared.round.load(Ordering::Relaxed);
                for &address in shared.nodes.iter().cycle().skip(home).take_while(|_| shared.is_in(round)) {
                    let place = format!("{:?} at {address}", connect.client_id);
                    let served = Client::open(address, connect.clone()).and_then(|client| {
                        if !client.is_session_present {
                            shared.add_finding("a session is not present", place.clone());
                        }
                        shared.serve(round, &pair, client, &mut session)
                    });
                    if let Some(error) = served.err().filter(anyhow::Error::is::<mqtt_codec::Error>) {
                        shared.add_finding("the protocol is broken", format!("{place}: {error}"));
                    }
                    thread::sleep(TICK);
                }
            }
        }));
    }

    /// Makes each client drop its connection and return to its own node.
    pub(crate) fn go_home(&self) {
        self.shared.round.fetch_add(1, Ordering::Relaxed);
    }

    /// Waits until a new message of each publisher is acknowledged and delivered.
    pub(crate) fn wait_for_progress(&self, stage: &mut Stage) -> Result<()> {
        let sent: Vec<usize> = self.pairs.iter().map(|pair| pair.ledger().sent).collect();
        for (pair, next) in self.pairs.iter().zip(sent) {
            let has_progressed = stage.wait(TIMEOUT, |_| pair.ledger().has_reached(next));
            ensure!(has_progressed, "the MQTT clients {} make no progress", pair.name);
        }
        Ok(())
    }

    /// Lets the clients finish their exchanges, stops them, and checks their histories.
    pub(crate) fn finish(mut self, stage: &mut Stage) -> Result<()> {
        self.shared.is_draining.store(true, Ordering::Relaxed);
        let is_drained = stage.wait(TIMEOUT, |_| self.pairs.iter().all(|pair| pair.ledger().is_drained()));
        self.shared.is_over.store(true, Ordering::Relaxed);
        for client in std::mem::take(&mut self.clients) {
            client.join().map_err(|_| anyhow!("an MQTT client panicked"))?;
        }
        for pair in &self.pairs {
            let (name, ledger) = (&pair.name, pair.ledger());
            let (acknowledged, delivered) = (ledger.acknowledged.len(), ledger.delivered.values().sum::<usize>());
            let (sent, resent) = (ledger.sent, ledger.resent);
            println!(
                "   MQTT {name}: {sent} sent, {resent} resent, {acknowledged} acknowledged, {delivered} delivered"
            );
            for (kind, number) in ledger.violations(pair.qos) {
                self.shared.add_finding(kind, format!("message {number} of {name}"));
            }
        }
        let mut findings = self.shared.findings.lock().unwrap_or_else(PoisonError::into_inner);
        stage.findings.extend(std::mem::take(&mut *findings).list());
        ensure!(is_drained, "the MQTT clients do not finish their exchanges");
        Ok(())
    }
}

impl Drop for Mqtt {
    fn drop(&mut self) {
        self.shared.is_over.store(true, Ordering::Relaxed);
    }
}

impl Shared {
    /// Works on one connection until it fails or the round ends.
    fn serve(&self, round: u64, pair: &Pair, mut client: Client, session: &mut impl Session) -> Result<()> {
        session.resume(pair, &mut client);
        let mut heard = Instant::now();
        while self.is_in(round) && heard.elapsed() < SILENCE_MAX {
            if !self.is_draining.load(Ordering::Relaxed) {
                session.publish(pair, &mut client);
            }
            let until = Instant::now() + TICK;
            for packet in iter::from_fn(|| client.next(until).transpose()).collect::<Result<Vec<Packet>>>()? {
                session.take(pair, &mut client, &packet)?;
                heard = Instant::now();
            }
        }
        Ok(())
    }

    fn is_in(&self, round: u64) -> bool {
        !self.is_over.load(Ordering::Relaxed) && self.round.load(Ordering::Relaxed) == round
    }

    fn add_finding(&self, kind: &'static str, example: String) {
        self.findings.lock().unwrap_or_else(PoisonError::into_inner).add("MQTT", kind, || example);
    }
}

/// Repeats the work until it succeeds or the broker violates the protocol, since leaderships may still be moving.
fn retry<T>(work: impl Fn() -> Result<T>) -> Result<T> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        match work() {
            Err(error) if !error.is::<mqtt_codec::Error>() && Instant::now() < deadline => thread::sleep(TICK),
            done => return done,
        }
    }
}
