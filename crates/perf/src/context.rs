//! What all workers of a run share, and the phases through which they go together.

use std::{
    sync::{
        OnceLock,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use anyhow::Result;
use tokio::sync::{Notify, Semaphore, watch};

use crate::{
    args::{Protocol, RunArgs},
    client::{CONNECT_TIME_MAX, Client, ConnectOptions},
    clock::Clock,
    gap::GapWatch,
    ledger::Book,
    mqtt::Session,
    uri::UriList,
};

/// How many connections are opened at the same time: more would overflow a broker's backlog and be retried by TCP a second
/// later.
const CONNECTS_MAX: usize = 32;

/// How long an attempt to connect again may take: a paused broker accepts and is silent.
const RECONNECT_TIME_MAX: Duration = Duration::from_secs(1);

/// The phases of a run's stage, in order; all workers go through them together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Phase {
    /// Connections are opened.
    Connect,
    /// Consumers subscribe.
    Consume,
    /// Publishers publish.
    Publish,
    /// Publishers wait for their last confirms, consumers go on.
    Settle,
    /// All workers finish and close their connections.
    End,
}

/// A worker's view of the phase.
#[derive(Clone, Debug)]
pub(crate) struct PhaseWatch(watch::Receiver<Phase>);

impl PhaseWatch {
    pub(crate) fn new(receiver: watch::Receiver<Phase>) -> Self {
        PhaseWatch(receiver)
    }

    /// Waits for a phase or a later one; returns the phase that the run is in then. If the coordinator is gone, that is
    /// `Phase::End`.
    pub(crate) async fn reached(&mut self, phase: Phase) -> Phase {
        self.0.wait_for(|now| *now >= phase).await.map_or(Phase::End, |now| *now)
    }

    /// Waits for the next phase and returns it. If the coordinator is gone, that is `Phase::End`.
    pub(crate) async fn changed(&mut self) -> Phase {
        match self.0.changed().await {
            Ok(()) => *self.0.borrow_and_update(),
            Err(_) => Phase::End,
        }
    }

    /// The phase that the run is in.
    pub(crate) fn now(&self) -> Phase {
        *self.0.borrow()
    }
}

/// The settings, the clock and the books that all workers of a run share.
#[derive(Debug)]
pub(crate) struct Context {
    pub(crate) args: RunArgs,
    pub(crate) clock: Clock,
    /// The number of this run, which tells its messages from those of other runs.
    pub(crate) run: u16,
    pub(crate) book: Book,
    pub(crate) gap: GapWatch,
    /// A permit from each worker when it is connected, and from each consumer when it is subscribed.
    pub(crate) ready: Semaphore,
    /// Publishers that have not finished.
    pub(crate) publishing: Countdown,
    /// Why the broker blocked publishers, when it did.
    pub(crate) blocked: OnceLock<String>,
    began_ns: AtomicU64,
    connects: Semaphore,
}

/// Counts down to zero, and notifies the waiting task when it gets there.
#[derive(Debug)]
pub(crate) struct Countdown {
    left: AtomicU64,
    pub(crate) done: Notify,
}

impl Countdown {
    /// Makes a countdown that starts from a number.
    pub(crate) fn new(from: u64) -> Self {
        Countdown { left: AtomicU64::new(from), done: Notify::new() }
    }

    /// Counts one down.
    pub(crate) fn step(&self) {
        if self.left.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.done.notify_one();
        }
    }

    /// Whether the countdown has reached zero.
    pub(crate) fn is_done(&self) -> bool {
        self.left.load(Ordering::Acquire) == 0
    }
}

impl Context {
    pub(crate) fn new(args: RunArgs, run: u16) -> Self {
        let publishes = args.publishes();
        let book = Book::new(publishes.then_some(run), args.publishers, args.confirm_window > 0);
        Context {
            clock: Clock::new(),
            run,
            book,
            gap: GapWatch::default(),
            ready: Semaphore::new(0),
            publishing: Countdown::new(if publishes { u64::from(args.publishers) } else { 0 }),
            blocked: OnceLock::new(),
            began_ns: AtomicU64::new(0),
            connects: Semaphore::new(CONNECTS_MAX),
            args,
        }
    }

    /// When publishing began, on the generator's clock.
    pub(crate) fn began_ns(&self) -> u64 {
        self.began_ns.load(Ordering::Acquire)
    }

    /// Sets when publishing begins.
    pub(crate) fn begin(&self, at_ns: u64) {
        self.began_ns.store(at_ns, Ordering::Release);
    }

    /// Opens a connection and its channel or session for the worker with this number. Each attempt takes the next broker of the
    /// list.
    ///
    /// # Errors
    /// When this broker cannot be reached or refuses.
    pub(crate) async fn connect(
        &self,
        uris: &UriList,
        name: &str,
        number: usize,
        attempt: usize,
        session: &Session,
    ) -> Result<Client> {
        let time_max = if attempt == 0 { CONNECT_TIME_MAX } else { RECONNECT_TIME_MAX };
        let options = ConnectOptions { protocol: self.args.protocol, heartbeat_s: self.args.heartbeat, time_max };
        let _permit = self.connects.acquire().await.expect("nobody closes the semaphore");
        let mut client = Client::connect_with(uris.broker(number + attempt), name, options, session).await?;
        if self.args.protocol == Protocol::Amqp091 {
            client.open_channel().await?;
        }
        Ok(client)
    }
}
