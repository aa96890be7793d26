//! Reads everything that the node stores, at a bounded rate, so that damage is found while the other copies are good.
//!
//! A scrub runs after each start, after a snapshot, at the configured interval, on request, and after a finding. It only
//! finds: the replicas repair their message bodies, and any other damage stops the store.

use std::{
    collections::VecDeque,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use bytes::Bytes;
use parking_lot::Mutex;
use replication_core::{
    blocking,
    bodies::{BodyStore, Stored},
    host::Host,
    metrics,
    queues::trim::LiveSlots,
};
use tokio::{
    sync::Notify,
    time::{Instant, sleep, sleep_until},
};
use types::{GroupId, Timestamp};

/// About so much is read between two pauses. Unit: bytes.
const STEP_BYTES: usize = 256 * 1024;
/// A read counts for at least this many bytes, which bounds the reads per second.
const READ_BYTES_MIN: usize = 4096;
/// The live slots of so many entries are found by one walk over a machine.
const PAGE_ENTRIES: usize = 64 * 1024;
/// The rate is multiplied by this once damage is found: bad blocks seldom come alone.
const URGENT_FACTOR: u64 = 16;
/// A finding starts a scrub at most once in this time.
const URGENT_INTERVAL: Duration = Duration::from_secs(600);
/// The scrub waits while more findings than this wait for their first repair.
const BACKLOG_MAX: usize = 1024;
/// The longest that it waits for repairs, and the pause after a scrub that has failed.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(60);

/// The scrubs of one node since it started.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScrubStatus {
    /// The scrub that is running.
    pub running: Option<ScrubProgress>,
    /// The number of scrubs that have finished.
    pub passes: u64,
    /// When the last one finished.
    pub finished_at: Option<Timestamp>,
    /// How long it took.
    pub took: Option<Duration>,
}

/// How far a scrub is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScrubProgress {
    /// When it began.
    pub started_at: Timestamp,
    /// The size of what it has read. Unit: bytes.
    pub bytes: u64,
    /// The number of log entries whose message bodies it has checked.
    pub entries_checked: u64,
    /// The number of entries with message bodies when it began. Those that are consumed meanwhile are not checked.
    pub entries: u64,
}

/// A node's scrubber.
#[derive(Debug)]
pub(super) struct Scrubber {
    host: Arc<Host>,
    state: Mutex<State>,
    requested: Notify,
}

#[derive(Debug, Default)]
struct State {
    status: ScrubStatus,
    /// A scrub that is to replace the running one.
    request: Option<Order>,
}

#[derive(Clone, Copy, Debug)]
struct Order {
    bytes_per_second: u64,
    /// Whether caches are dropped first, so that the disk itself is read. That slows other readers for a while.
    evicts: bool,
    is_urgent: bool,
}

/// One scrub.
struct Pass<'a> {
    scrubber: &'a Scrubber,
    order: Order,
    /// The node's number of findings when it began.
    damaged_before: u64,
    next_step_at: Instant,
}

type Page = VecDeque<(u64, LiveSlots)>;

impl Scrubber {
    pub(super) fn new(host: Arc<Host>) -> Self {
        Scrubber { host, state: Mutex::default(), requested: Notify::new() }
    }

    pub(super) fn status(&self) -> ScrubStatus {
        self.state.lock().status.clone()
    }

    /// Starts a scrub in place of the running one; zero stands for the configured rate.
    pub(super) fn request(&self, bytes_per_second: u64) {
        let bytes_per_second =
            if bytes_per_second == 0 { self.host.config.scrub.bytes_per_second } else { bytes_per_second };
        let mut state = self.state.lock();
        state.request = Some(Order { bytes_per_second, evicts: true, is_urgent: false });
        state.status.running = Some(ScrubProgress { started_at: self.host.clock.now(), ..ScrubProgress::default() });
        self.requested.notify_one();
    }

    /// Runs scrubs until the future is dropped.
    pub(super) async fn run(self: Arc<Self>) {
        let usual =
            Order { bytes_per_second: self.host.config.scrub.bytes_per_second, evicts: false, is_urgent: false };
        let (mut order, mut urgent_at) = (usual, Instant::now());
        loop {
            order = self.state.lock().request.take().unwrap_or(order);
            if order.is_urgent {
                urgent_at = Instant::now() + URGENT_INTERVAL;
            }
            let pass_and_pause = async {
                let begin = Instant::now();
                if let Err(error) = Pass::new(&self, order).run().await {
                    tracing::warn!(error, "the scrub failed, it starts again in a minute");
                    sleep(REPAIR_TIMEOUT).await;
                    return order;
                }
                self.finish_scrub(begin.elapsed());
                self.next_order(usual, begin, urgent_at).await
            };
            let requested = async {
                while self.state.lock().request.is_none() {
                    self.requested.notified().await;
                }
            };
            order = tokio::select! { biased; () = requested => usual, next = pass_and_pause => next };
        }
    }

    fn finish_scrub(&self, took: Duration) {
        let (now, mut state) = (self.host.clock.now(), self.state.lock());
        if state.request.is_some() {
            return;
        }
        let bytes = state.status.running.as_ref().map_or(0, |progress| progress.bytes);
        state.status =
            ScrubStatus { running: None, passes: state.status.passes + 1, finished_at: Some(now), took: Some(took) };
        drop(state);
        metrics::scrub_finished(now);
        tracing::info!(bytes, seconds = took.as_secs(), "finished a scrub");
    }

    /// Waits until the next scrub is due. The last one began at `begin`, and a finding may start one from `urgent_at` on.
    async fn next_order(&self, usual: Order, begin: Instant, urgent_at: Instant) -> Order {
        let (findings, interval) = (&self.host.health.findings, self.host.config.scrub.interval);
        let known = findings.damaged.load(Ordering::Relaxed);
        let regular_at = begin.checked_add(interval).filter(|_| !interval.is_zero());
        loop {
            let has_finding = findings.damaged.load(Ordering::Relaxed) > known;
            let now = Instant::now();
            if has_finding && urgent_at <= now {
                return Order { is_urgent: true, ..usual };
            }
            if regular_at.is_some_and(|at| at <= now) {
                return Order { evicts: true, ..usual };
            }
            if findings.has_new_snapshot.load(Ordering::Relaxed) {
                return usual;
            }
            match regular_at.into_iter().chain(has_finding.then_some(urgent_at)).min() {
                Some(at) => drop(tokio::time::timeout_at(at, findings.changed.notified()).await),
                None => findings.changed.notified().await,
            }
        }
    }
}

impl<'a> Pass<'a> {
    fn new(scrubber: &'a Scrubber, order: Order) -> Self {
        let damaged_before = scrubber.host.health.findings.damaged.load(Ordering::Relaxed);
        Pass { scrubber, order, damaged_before, next_step_at: Instant::now() }
    }

    async fn run(mut self) -> Result<(), String> {
        let scrubber = self.scrubber;
        scrubber.host.health.findings.has_new_snapshot.store(false, Ordering::Relaxed);
        let (mut groups, mut entries) = (Vec::new(), 0);
        for shard in scrubber.host.shards.read().values() {
            let machine = shard.machine.lock();
            entries += machine.queues().live_entries();
            groups.push((Arc::clone(&shard.bodies), machine.queues().next_index()));
        }
        let progress = ScrubProgress { started_at: scrubber.host.clock.now(), entries, ..ScrubProgress::default() };
        scrubber.state.lock().status.running = Some(progress);
        let (store, evicts) = (Arc::clone(&scrubber.host.store), self.order.evicts);
        let prepare = move || {
            if evicts {
                store.evict_caches();
            }
            store.lacks_blob_files()
        };
        self.order.is_urgent |= self.blocking(prepare).await?;
        self.records().await?;
        for (bodies, end) in &groups {
            self.bodies(bodies, *end).await?;
        }
        let deadline = Instant::now() + REPAIR_TIMEOUT;
        for (bodies, _) in &groups {
            let left = deadline.saturating_duration_since(Instant::now());
            bodies.wait_for(left, |faults| faults.is_settled(Instant::now())).await;
        }
        Ok(())
    }

    /// Reads logs, votes, checkpoints and node values.
    async fn records(&mut self) -> Result<(), String> {
        let mut position = Some(Bytes::new());
        while let Some(from) = position {
            let store = Arc::clone(&self.scrubber.host.store);
            let step =
                self.blocking(move || store.verify(&from, STEP_BYTES)).await?.map_err(|error| error.with_cause())?;
            self.pause(step.bytes, step.bytes, 0).await;
            position = step.next;
        }
        Ok(())
    }

    /// Reads the message bodies of a replica's entries before `end`. Later ones were written a moment ago.
    async fn bodies(&mut self, bodies: &Arc<BodyStore>, end: u64) -> Result<(), String> {
        let mut from = 0;
        loop {
            let mut page = self.page(bodies.group, from, end).await?;
            let Some((last, _)) = page.back() else { return Ok(()) };
            from = last + 1;
            while !page.is_empty() {
                let (reader, before) = (Arc::clone(bodies), page.len());
                let step;
                (step, page) = self.blocking(move || (check(&reader, &mut page), page)).await?;
                self.pause(step.cost, step.bytes, before - page.len()).await;
                if step.has_finding {
                    bodies.wait_for(REPAIR_TIMEOUT, |faults| faults.untried(Instant::now()) <= BACKLOG_MAX).await;
                }
            }
        }
    }

    /// Returns the next live entries of a replica with their live slots; none if the replica was removed.
    async fn page(&self, group: GroupId, from: u64, end: u64) -> Result<Page, String> {
        let Some(shard) = self.scrubber.host.shards.read().get(&group).cloned() else { return Ok(Page::new()) };
        let queues = shard.machine.lock().queues().clone();
        let find = move || {
            let counts = queues.reference_counts();
            let live = counts.iter().map(|(index, _)| index).filter(|index| (from..end).contains(index));
            let indexes: Vec<u64> = live.take(PAGE_ENTRIES).collect();
            if indexes.is_empty() {
                return Page::new();
            }
            let (slots, _) = LiveSlots::find(&queues, indexes.iter().copied());
            indexes.into_iter().zip(slots).collect()
        };
        self.blocking(find).await
    }

    /// Notes a step, and waits until the rate allows the next.
    async fn pause(&mut self, cost: usize, bytes: usize, entries: usize) {
        let [cost, bytes, entries] = [cost, bytes, entries].map(|count| u64::try_from(count).unwrap_or(u64::MAX));
        if let Some(progress) = &mut self.scrubber.state.lock().status.running {
            progress.bytes += bytes;
            progress.entries_checked += entries;
            metrics::scrubbed(bytes, progress.entries_checked, progress.entries);
        }
        let has_finding = self.scrubber.host.health.findings.damaged.load(Ordering::Relaxed) > self.damaged_before;
        let mut rate = self.order.bytes_per_second.max(1);
        if self.order.is_urgent || has_finding {
            rate = rate.max(self.scrubber.host.config.scrub.bytes_per_second.saturating_mul(URGENT_FACTOR));
        }
        // A step that was slow earns no right to hurry afterwards.
        let time = Duration::from_micros(cost.saturating_mul(1_000_000) / rate);
        self.next_step_at = (self.next_step_at + time).max(Instant::now());
        sleep_until(self.next_step_at).await;
    }

    async fn blocking<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Result<T, String> {
        blocking::read(self.scrubber.host.store.is_in_memory(), work).await.map_err(|error| error.to_string())
    }
}

/// The result of reading some entries.
#[derive(Default)]
struct Step {
    /// What the reads count for against the rate. Unit: bytes.
    cost: usize,
    bytes: usize,
    has_finding: bool,
}

/// Reads the first entries of a page. May wait for the disk.
fn check(bodies: &BodyStore, page: &mut Page) -> Step {
    let mut step = Step::default();
    while step.cost < STEP_BYTES
        && let Some((index, needed)) = page.pop_front()
    {
        let stored = bodies.read_stored(index);
        let bytes = if let Stored::Blob(blob) = &stored { blob.as_bytes().len() } else { 0 };
        step.bytes += bytes;
        step.cost += bytes.max(READ_BYTES_MIN);
        let is_whole = matches!(&stored, Stored::Blob(blob) if needed.are_in(blob));
        if is_whole || bodies.is_referenced(index) != Some(true) {
            continue;
        }
        step.has_finding = true;
        // Anything but damage may be a race with the trimmer or the writer, which the repair task rules out.
        bodies.suspect([index], Duration::ZERO);
        if let Stored::Damaged(cause) = stored {
            bodies.confirm_damage(index, &cause);
        }
    }
    step
}
