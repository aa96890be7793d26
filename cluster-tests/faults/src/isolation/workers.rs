//! Bystanders that are heavy themselves: slow workers with a large prefetch, large messages and transactions.

use std::{
    sync::mpsc::{self, RecvTimeoutError, Sender},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use amqp_codec::{
    Method,
    methods::{basic, tx},
};
use anyhow::{Context, Result, anyhow, bail};
use types::FieldTable;

use super::{
    KIB,
    crowd::TIMEOUT,
    rig::{BYSTANDER, HOME, Rig},
    verdict::Verdict,
};
use crate::amqp::{Client, Incoming};

const QUEUE: &str = "tasks";
const WORKERS: usize = 10;
const PREFETCH: u16 = 20;
const TASK_BYTES: usize = 512 * KIB;
/// The time of one task, in which its worker does not read.
const TASK_TIME: Duration = Duration::from_millis(700);

/// Threads that take tasks, and put each back in a transaction.
pub(super) struct Workers(Vec<(Sender<()>, JoinHandle<Result<usize>>)>);

impl Workers {
    pub(super) fn start(rig: &Rig) -> Result<Self> {
        let open = || Client::open_vhost(rig.world.amqp(HOME), "worker", BYSTANDER);
        let mut publisher = open()?;
        publisher.confirm_select()?;
        publisher.declare(QUEUE, FieldTable::default(), false)?;
        for _ in 0..WORKERS * usize::from(PREFETCH) {
            publisher.publish(QUEUE, true, None, &vec![0; TASK_BYTES])?;
            publisher.wait_for_confirm()?;
        }
        publisher.close()?;
        let start = |_| {
            let mut client = open()?;
            client.tx_select()?;
            client.consume(QUEUE, PREFETCH, FieldTable::default())?;
            let (running, stopped) = mpsc::channel();
            let works = move || stopped.recv_timeout(TASK_TIME) == Err(RecvTimeoutError::Timeout);
            Ok((running, thread::spawn(move || work(client, works))))
        };
        Ok(Workers((0..WORKERS).map(start).collect::<Result<_>>()?))
    }

    /// Stops the workers. One that was disconnected or blocked fails the cell.
    pub(super) fn finish(self, verdict: &mut Verdict) {
        let (running, threads): (Vec<_>, Vec<_>) = self.0.into_iter().unzip();
        drop(running);
        let results = threads.into_iter().map(|thread| thread.join().unwrap_or_else(|_| Err(anyhow!("it panicked"))));
        let tasks = results.sum::<Result<usize>>().context("a heavy bystander fails");
        let result = tasks.map(|tasks| verdict.note(format!("{tasks} heavy tasks")));
        verdict.record(result);
    }
}

/// Returns the number of tasks.
fn work(mut client: Client, works: impl Fn() -> bool) -> Result<usize> {
    let mut tasks = 0;
    loop {
        match client.next(Instant::now() + TIMEOUT)?.context("it gets no task")? {
            Incoming::Content { method: Method::BasicDeliver(deliver), .. } => {
                if !works() {
                    return client.close().map(|()| tasks);
                }
                client.push(&basic::Reject { delivery_tag: deliver.delivery_tag, requeue: true });
                client.push(&tx::Commit);
                client.flush()?;
                tasks += 1;
            }
            Incoming::Method(Method::TxCommitOk(_)) => {}
            Incoming::Method(method) | Incoming::Content { method, .. } => bail!("it gets {}", method.name()),
        }
    }
}
