//! Keeps clients from raising the memory alarm: near the limit, the node first drops the messages that it has read
//! ahead, then holds back the virtual hosts with the most `state`, and disconnects the clients that hold the most (ADR 0066).
//!
//! The counters say whom to stop, and the process's real memory says when. They alone would overstate it, since the
//! subscribers of one message share its bytes.

mod state;

use std::{
    collections::{BTreeMap, BinaryHeap},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use metadata::{Command, ConnectionId, Destination, Machine};
use parking_lot::Mutex;
use tokio::{sync::Semaphore, time::Instant};
use types::ShortStr;

use super::{Services, mailbox::Mail};
use crate::{Holding, holdings::table_bytes, listing, metrics};

const MIB: usize = 1024 * 1024;

/// No node runs within a lower limit. Operators set one to block publishers, and their consumers have to stay.
const LIMIT_MIN: usize = 64 * MIB;

/// Clients are stopped above the first percentage of the limit, until the node is back at the second.
const STOP_ABOVE_PERCENT: usize = 80;
const TARGET_PERCENT: usize = 70;

/// Virtual hosts are held back above this percentage of the limit.
const HOLD_ABOVE_PERCENT: usize = 85;

/// While large holders have less than this percentage of the limit together, they are not the cause.
const HOLDERS_PERCENT: usize = 20;

/// A client that holds less is not stopped, unless it has the second amount in transactions, and in unfinished and
/// waiting messages. Unit: bytes.
const HOLDER_BYTES_MIN: usize = 256 * 1024;
const UNFINISHED_BYTES_MIN: usize = 16 * 1024;

/// The read-ahead of a blocked client that does not count towards its eviction. Unit: bytes.
const HELD_BACK_BYTES: usize = 4 * MIB;

/// The time in which the task of a stopped client gets its turn, and frees its memory.
const RECOVERY: Duration = Duration::from_millis(50);

/// The time in which all sessions drop what they have read ahead.
const DROP_TIME: Duration = Duration::from_millis(250);

/// About the memory of an empty queue, and of a binding. Unit: bytes.
const QUEUE_BYTES: usize = 3 * 1024;
const BINDING_BYTES: usize = 768;

/// A binding's arguments are also part of its key.
const ARGUMENT_COPIES: usize = 2;

/// The memory that all clients together may use for large requests before their login. Unit: bytes.
const LOGIN_BYTES_MAX: usize = 4 * MIB;

/// The memory of a node's process. Unit: bytes.
#[derive(Clone, Copy, Debug)]
pub struct MemoryUse {
    /// The resident memory.
    pub used: usize,
    /// The limit at which the alarm is raised.
    pub limit: usize,
}

impl MemoryUse {
    fn is_short(self) -> bool {
        self.limit >= LIMIT_MIN && self.used >= self.limit / 100 * TARGET_PERCENT
    }
}

pub(crate) type Probe = Box<dyn Fn() -> Option<MemoryUse> + Send + Sync>;

/// The combined memory use of a node's clients. Unit: bytes.
pub(crate) struct Pressure {
    pub(crate) probe: OnceLock<Probe>,
    pub(crate) logins: Arc<Semaphore>,
    limit: AtomicUsize,
    /// By how much holdings have grown since the last check.
    grown: AtomicUsize,
    in_flight: AtomicUsize,
    checking: Mutex<()>,
    /// When a client was stopped last. The flag spares other clients the lock.
    stopped_at: Mutex<Instant>,
    has_stopped: AtomicBool,
    /// Set from the first check that finds memory short until it is back at the target.
    is_short: AtomicBool,
    short_since: Mutex<Instant>,
    state: Mutex<state::State>,
}

impl Default for Pressure {
    fn default() -> Self {
        Pressure {
            probe: OnceLock::new(),
            logins: Arc::new(Semaphore::new(LOGIN_BYTES_MAX)),
            limit: AtomicUsize::new(usize::MAX),
            grown: AtomicUsize::new(0),
            in_flight: AtomicUsize::new(0),
            checking: Mutex::default(),
            stopped_at: Mutex::new(Instant::now()),
            has_stopped: AtomicBool::new(false),
            is_short: AtomicBool::new(false),
            short_since: Mutex::new(Instant::now()),
            state: Mutex::default(),
        }
    }
}

impl Pressure {
    /// Replaces one client's part of the bytes in flight.
    pub(crate) fn note_in_flight(&self, before: usize, now: usize) {
        self.in_flight.fetch_add(now.wrapping_sub(before), Relaxed);
    }

    /// Returns whether one request may allocate this much: at most half of what is left below the limit.
    pub(crate) fn has_room_for(&self, bytes: usize) -> bool {
        bytes <= MIB || self.measure().is_none_or(|memory| bytes <= memory.limit.saturating_sub(memory.used) / 2)
    }

    /// Returns whether a client was stopped a moment ago.
    pub(crate) fn is_recovering(&self) -> bool {
        if self.has_stopped.load(Relaxed) && self.stopped_at.lock().elapsed() > RECOVERY {
            self.has_stopped.store(false, Relaxed);
        }
        self.has_stopped.load(Relaxed)
    }

    /// Returns whether sessions should keep few messages ahead of their clients.
    #[inline]
    pub(crate) fn is_short(&self) -> bool {
        self.is_short.load(Relaxed)
    }

    /// Returns why the publishers of a virtual host are blocked, if it is for its memory.
    pub(crate) fn block_reason(&self, vhost: &ShortStr) -> Option<ShortStr> {
        let is_held = self.is_short() && self.state.lock().held.contains(vhost);
        is_held.then(|| ShortStr::from_static("low on memory, much of which the queues of this virtual host take"))
    }

    pub(crate) fn held_vhosts(&self) -> Vec<ShortStr> {
        self.state.lock().held.clone()
    }

    fn end_shortage(&self) {
        self.is_short.store(false, Relaxed);
    }

    fn measure(&self) -> Option<MemoryUse> {
        self.probe.get().and_then(|probe| probe())
    }

    /// Returns whether so much is in flight that those who have the most of it have to wait.
    pub(crate) fn is_congested(&self) -> bool {
        self.in_flight.load(Relaxed) > self.limit.load(Relaxed) / 16
    }
}

/// A client that may be stopped.
struct Holder {
    bytes: usize,
    /// The name of its largest category.
    purpose: &'static str,
    client: Arc<listing::Client>,
}

impl Services {
    /// Notes that a client holds more, and checks the memory now and then. The metadata must not be locked.
    pub(crate) fn holdings_grew(self: &Arc<Self>, bytes: usize) {
        let Pressure { grown, limit, .. } = &self.pressure;
        if grown.fetch_add(bytes, Relaxed) + bytes >= limit.load(Relaxed) / 64 {
            self.check_memory();
        }
    }

    /// Frees memory if the node is near its limit.
    pub(crate) fn check_memory(self: &Arc<Self>) {
        let Some(_checking) = self.pressure.checking.try_lock() else { return };
        self.pressure.grown.store(0, Relaxed);
        let Some(MemoryUse { used, limit }) = self.pressure.measure() else { return };
        self.pressure.limit.store(limit.max(LIMIT_MIN), Relaxed);
        let percent = limit / 100;
        if limit < LIMIT_MIN || used < STOP_ABOVE_PERCENT * percent {
            return;
        }
        if !self.pressure.is_short.swap(true, Relaxed) {
            *self.pressure.short_since.lock() = Instant::now();
            telemetry::spawn(telemetry::TaskKind::Background, "memory-of-vhosts", Arc::clone(self).watch_state());
        }
        let has_dropped = self.pressure.short_since.lock().elapsed() >= DROP_TIME || used >= limit;
        let largest_state = self.pressure.state.lock().largest.unwrap_or(0);
        // Deliveries may be counted many times over, so they are blamed only if nothing else explains the shortage.
        for with_deliveries in [false, true] {
            let (tenants, leaving) = self.holders(with_deliveries);
            let held: usize = tenants.values().flatten().map(|holder| holder.bytes).sum();
            let is_cause = !with_deliveries || (has_dropped && held > largest_state);
            if held > HOLDERS_PERCENT * percent && is_cause {
                let excess = used.saturating_sub(TARGET_PERCENT * percent + leaving);
                return self.stop_largest(tenants, excess.min(held - HOLDERS_PERCENT * percent));
            }
        }
    }

    /// Returns the large holders by virtual host and user, and the bytes of those that are stopped already.
    fn holders(&self, with_deliveries: bool) -> (Holders, usize) {
        let (mut tenants, mut leaving) = (Holders::new(), 0);
        let is_alarmed = self.alarm().is_some();
        for (tenant, client) in self.registry().logged_in() {
            let holdings = &client.holdings;
            let exclusive = exclusive_bytes(&self.metadata().read(), client.id());
            let mut bytes = holdings.total() + exclusive;
            if is_alarmed {
                let read_ahead = holdings.get(Holding::HeldBack) + holdings.get(Holding::Input).min(HOLDER_BYTES_MIN);
                bytes = bytes.saturating_sub(read_ahead.min(HELD_BACK_BYTES));
            }
            if holdings.is_stopped() {
                leaving += bytes;
                continue;
            }
            if !with_deliveries {
                bytes = bytes.saturating_sub(holdings.get(Holding::Deliveries) + holdings.get(Holding::Output));
            }
            let unfinished: usize =
                [Holding::Transactions, Holding::Input, Holding::HeldBack].map(|kind| holdings.get(kind)).iter().sum();
            if bytes >= HOLDER_BYTES_MIN || bytes.min(unfinished) >= UNFINISHED_BYTES_MIN {
                let (_, purpose) = holdings.largest().max((exclusive, "exclusive queues and their bindings"));
                tenants.entry(tenant).or_default().push(Holder { bytes, purpose, client });
            }
        }
        (tenants, leaving)
    }

    /// Stops the largest client of the largest tenant until enough is freed, so that many connections hide nothing.
    fn stop_largest(&self, mut tenants: Holders, mut wanted: usize) {
        let mut by_size = BinaryHeap::new();
        for (tenant, holders) in &mut tenants {
            holders.sort_by_key(|holder| holder.bytes);
            by_size.push((holders.iter().map(|holder| holder.bytes).sum::<usize>(), tenant.clone()));
        }
        while wanted > 0
            && let Some((total, tenant)) = by_size.pop()
            && let Some(Holder { bytes, purpose, client }) = tenants.get_mut(&tenant).and_then(Vec::pop)
        {
            let (vhost, user) = (tenant.0.to_string_lossy(), tenant.1.to_string_lossy());
            tracing::warn!(user, vhost, remote = %client.peer(), connection = client.serial(), held_bytes = bytes, purpose, "memory is short, disconnecting the client that holds the most");
            metrics::client_stopped();
            client.holdings.stop();
            *self.pressure.stopped_at.lock() = Instant::now();
            self.pressure.has_stopped.store(true, Relaxed);
            let reason =
                format!("the node is low on memory, and this connection holds {bytes} bytes, mostly for {purpose}");
            self.registry().post_to_connection(client.serial(), Mail::ForceClose(reason));
            wanted = wanted.saturating_sub(bytes);
            by_size.push((total - bytes, tenant));
        }
    }
}

type Holders = BTreeMap<(ShortStr, ShortStr), Vec<Holder>>;

/// Returns about the memory of the queues and bindings that end with a connection. Unit: bytes.
fn exclusive_bytes(machine: &Machine, connection: ConnectionId) -> usize {
    let bytes_of = |queue: &metadata::Queue| {
        let destination = Destination::Queue(queue.id);
        let bindings = machine.bindings_to(queue.vhost.as_bytes(), &destination);
        let of_bindings: usize =
            bindings.map(|binding| BINDING_BYTES + ARGUMENT_COPIES * table_bytes(binding.arguments)).sum();
        QUEUE_BYTES + table_bytes(&queue.arguments) + of_bindings
    };
    machine.queues_of_connection(connection).map(bytes_of).sum()
}

/// Returns about the memory that a change of the metadata adds. Unit: bytes.
pub(crate) fn declared_bytes(command: &Command) -> usize {
    match command {
        Command::DeclareQueue(declare) => QUEUE_BYTES + table_bytes(&declare.arguments),
        Command::Bind(bind) => BINDING_BYTES + ARGUMENT_COPIES * table_bytes(&bind.arguments),
        Command::Rebind(changes) => changes.iter().map(declared_bytes).sum(),
        _ => 0,
    }
}
