//! The clients of the bank, which run beside a scenario's other clients. They report to the ledger that the simulation
//! uses too.

mod publisher;
mod queues;
mod worker;

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::Duration,
};

use anyhow::{Result, anyhow, ensure};
use rand::{SeedableRng, rngs::StdRng};
use test_streams::bank::{Ledger, Moment, QUEUES};

use crate::{api::Api, check::Finding, stage::Stage, steady};

/// The pause of a client between two connections.
const RECONNECT_PAUSE: Duration = Duration::from_millis(20);
/// How long clients may take to make progress after a fault, and the cluster to finish their transactions.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The gauge of prepared and decided transactions.
const UNFINISHED: &str = "quorate_replication_unfinished_transactions";
/// How long the gauge must stay at zero. Leaders refresh it once a second, so when a group's leader changes, the old one
/// may stop counting a transaction before the new one begins.
const REST_MIN: Duration = Duration::from_secs(3);
/// The number of commits that count as progress.
const PROGRESS_COMMITS: u64 = 10;

/// The running clients. They are told to finish when this is dropped.
#[derive(Debug)]
pub(crate) struct Bank {
    shared: Arc<Shared>,
    clients: Vec<JoinHandle<()>>,
    /// Each archive, with the moment at which it was requested.
    backups: Vec<(Moment, Vec<u8>)>,
}

#[derive(Debug, Default)]
struct Shared {
    ledger: Ledger,
    is_over: AtomicBool,
}

/// The work of a client on one connection. Faults explain its errors.
type Connection = fn(&Shared, SocketAddr, &mut StdRng) -> Result<()>;

impl Bank {
    /// Declares the queues, and starts a publisher and two workers on each node.
    pub(crate) fn start(stage: &mut Stage) -> Result<Self> {
        queues::declare_all(stage.world.amqp(1))?;
        let mut bank = Bank { shared: Arc::default(), clients: Vec::new(), backups: Vec::new() };
        for node in stage.world.all() {
            for connection in [publisher::run, worker::run, worker::run] {
                bank.spawn(connection, stage.world.amqp(node), StdRng::from_rng(&mut stage.rng));
            }
        }
        Ok(bank)
    }

    /// Waits for further commits and a new deposit.
    pub(crate) fn wait_for_progress(&self, stage: &mut Stage) -> Result<()> {
        let before = self.shared.ledger.counts();
        let has_progressed = stage.wait(TIMEOUT, |_| {
            let now = self.shared.ledger.counts();
            now.committed >= before.committed + PROGRESS_COMMITS && now.deposits > before.deposits
        });
        ensure!(has_progressed, "the bank makes no progress");
        Ok(())
    }

    /// Takes a backup, which [`Bank::finish`] audits.
    pub(crate) fn back_up(&mut self, api: &Api) -> Result<()> {
        let since = self.shared.ledger.now();
        self.backups.push((since, api.backup()?));
        Ok(())
    }

    /// Stops the clients, waits until no transaction is left, and audits the queues and each backup.
    pub(crate) fn finish(mut self, stage: &mut Stage) -> Result<()> {
        self.shared.is_over.store(true, Ordering::Relaxed);
        for client in std::mem::take(&mut self.clients) {
            client.join().map_err(|_| anyhow!("a client of the bank panicked"))?;
        }
        let ledger = &self.shared.ledger;
        println!("   bank: {}, {} backups", ledger.counts(), self.backups.len());
        stage.findings.extend(ledger.take_violations().into_iter().map(finding));
        publisher::repeat_unconfirmed(ledger, stage.world.amqp(1))?;
        steady::wait(TIMEOUT, REST_MIN, || expect_rest(stage))?;
        if let Err(what) = ledger.audit(ledger.now(), &queues::read_all(stage.world.amqp(1))?) {
            stage.findings.push(finding(format!("at the end: {what}")));
        }
        for (since, archive) in &self.backups {
            if let Err(what) = ledger.audit(*since, &stage.world.with_restored(archive, queues::read_all)?) {
                stage.findings.push(finding(format!("in a backup: {what}")));
            }
        }
        Ok(())
    }

    fn spawn(&mut self, connection: Connection, node: SocketAddr, mut rng: StdRng) {
        let shared = Arc::clone(&self.shared);
        self.clients.push(thread::spawn(move || {
            while shared.goes_on() {
                connection(&shared, node, &mut rng).ok();
                thread::sleep(RECONNECT_PAUSE);
            }
        }));
    }
}

impl Drop for Bank {
    fn drop(&mut self) {
        self.shared.is_over.store(true, Ordering::Relaxed);
    }
}

impl Shared {
    fn goes_on(&self) -> bool {
        !self.is_over.load(Ordering::Relaxed)
    }
}

/// Fails while a node reports an unfinished transaction, or an unacknowledged message of the bank.
fn expect_rest(stage: &Stage) -> Result<()> {
    for node in stage.world.all() {
        let api = stage.world.api(node);
        for queue in QUEUES {
            ensure!(api.depth(queue.name)?.unacked == 0, "node{node} has unacknowledged messages in {}", queue.name);
        }
        ensure!(api.gauge(UNFINISHED)? == 0, "node{node} has unfinished transactions");
    }
    Ok(())
}

fn finding(text: String) -> Finding {
    Finding { invariant: "bank", count: 1, text }
}
