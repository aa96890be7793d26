//! The state that the parts of one run share: the trace, what was found, which nodes run, and the book of what clients
//! saw.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use broker_core::Broker;
use parking_lot::Mutex;
use replication::{Metadata as _, Replication};
use types::NodeId;

use crate::{
    agents::{backups::Jobs, follower::Standby},
    bank::Bank,
    damage::Damage,
    disaster,
    injected_bug::InjectedBug,
    invariants::{Raft, ordered_groups::OrderedGroups},
    links::Ledger,
    mqtt::listener::Ports,
    oracle::Oracle,
    plan::Plan,
    streams::Streams,
    swarm,
    trace::Trace,
};

/// The parts of a node's process that runs.
#[derive(Clone)]
pub(crate) struct Running {
    pub(crate) replication: Replication,
    pub(crate) broker: Arc<Broker>,
    pub(crate) store: Arc<storage::sim::SimStore>,
}

/// The state of one node.
#[derive(Default)]
struct Host {
    /// Whether there is a process.
    is_up: bool,
    /// Whether the machine is without power: then nobody is there who could refuse a connection.
    is_dark: bool,
    /// The parts of the process, once it has started its groups.
    running: Option<Running>,
    /// Why the process cannot go on, if it cannot.
    failed: Option<String>,
    /// When something of the node was last cut off, slow or down.
    troubled_at: Option<Duration>,
    clock_offset_ms: i64,
}

/// A node that an operator wants to leave.
struct Leaving {
    at: usize,
    /// The member that the cluster was told to let go.
    node: Option<NodeId>,
    is_accepted: bool,
}

/// The shared state of one run.
pub(crate) struct World {
    pub(crate) trace: Trace,
    pub(crate) oracle: Mutex<Oracle>,
    pub(crate) ordered_groups: Mutex<OrderedGroups>,
    pub(crate) streams: Streams,
    pub(crate) bank: Bank,
    pub(crate) swarm: Mutex<swarm::ledger::Ledger>,
    pub(crate) mqtt_ports: Ports,
    pub(crate) jobs: Mutex<Jobs>,
    pub(crate) standby: Standby,
    pub(crate) links: Mutex<Ledger>,
    pub(crate) disaster: Mutex<disaster::Ledger>,
    pub(crate) raft: Mutex<Raft>,
    pub(crate) damage: Mutex<Damage>,
    pub(crate) repairs: Mutex<Repairs>,
    pub(crate) bug: Option<InjectedBug>,
    hosts: Mutex<Vec<Host>>,
    violations: Mutex<Vec<String>>,
    phase: Mutex<Phase>,
    leaving: Mutex<Option<Leaving>>,
    left: Mutex<BTreeSet<usize>>,
    publishing: AtomicUsize,
}

/// A publisher that has not got all its answers. It counts as one for as long as this lives.
#[derive(Debug)]
pub(crate) struct Publishing(Arc<World>);

impl Drop for Publishing {
    fn drop(&mut self) {
        self.0.publishing.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The two phases of a run, by what clients do in them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    /// Clients publish and consume as they like.
    Work,
    /// Clients publish no more, and take what is there.
    Drain,
}

/// The way in which the damage that is left after the last fault ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Repairs {
    /// The nodes scrub by themselves. Consumers wait for that, since draining the queues would hide what is not repaired.
    Awaited,
    /// All was repaired, and consumers drain the queues.
    Done,
    /// Consumers drain the queues at once, and meet the damage.
    ByReaders,
    /// The queues are drained, and the operator starts a scrub for the copies that no reader has met.
    Ordered,
}

impl std::fmt::Debug for World {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("World")
    }
}

/// Returns a node's name. Names count from one.
pub(crate) fn name(at: usize) -> String {
    format!("node-{}", at + 1)
}

impl World {
    pub(crate) fn new(plan: &Plan, is_printed: bool, bug: Option<InjectedBug>) -> Arc<Self> {
        Arc::new(World {
            trace: Trace::new(is_printed),
            oracle: Mutex::default(),
            ordered_groups: Mutex::default(),
            streams: Streams::new(plan),
            bank: Bank::default(),
            swarm: Mutex::default(),
            mqtt_ports: Ports::default(),
            jobs: Mutex::default(),
            standby: Standby::default(),
            links: Mutex::default(),
            disaster: Mutex::default(),
            raft: Mutex::default(),
            damage: Mutex::default(),
            repairs: Mutex::new(if plan.repair.scrub_interval.is_zero() {
                Repairs::ByReaders
            } else {
                Repairs::Awaited
            }),
            bug,
            hosts: Mutex::new((0..plan.nodes).map(|_| Host::default()).collect()),
            violations: Mutex::default(),
            phase: Mutex::new(Phase::Work),
            leaving: Mutex::default(),
            left: Mutex::default(),
            publishing: AtomicUsize::new(0),
        })
    }

    /// Notes that something happened that must not.
    pub(crate) fn violation(&self, what: String) {
        self.trace.event("VIOLATION", format_args!("{what}"));
        self.violations.lock().push(what);
    }

    pub(crate) fn violations(&self) -> Vec<String> {
        self.violations.lock().clone()
    }

    /// Counts a publisher until the returned value is dropped.
    pub(crate) fn publishes(self: &Arc<Self>) -> Publishing {
        self.publishing.fetch_add(1, Ordering::Relaxed);
        Publishing(Arc::clone(self))
    }

    /// Returns how many publishers have not got all their answers.
    pub(crate) fn publishing(&self) -> usize {
        self.publishing.load(Ordering::Relaxed)
    }

    /// Notes that an operator wants a node to leave.
    pub(crate) fn order_leave(&self, at: usize) {
        *self.leaving.lock() = Some(Leaving { at, node: None, is_accepted: false });
    }

    /// Returns the node that is to leave, until the cluster has accepted that.
    pub(crate) fn leave_order(&self) -> Option<usize> {
        self.leaving.lock().as_ref().filter(|leaving| !leaving.is_accepted).map(|leaving| leaving.at)
    }

    /// Notes that the cluster is told that this member is to leave.
    pub(crate) fn leave_ordered(&self, node: NodeId) {
        self.leaving.lock().iter_mut().for_each(|leaving| leaving.node = Some(node));
    }

    /// Notes that the cluster has accepted that the node leaves.
    pub(crate) fn leave_accepted(&self) {
        self.leaving.lock().iter_mut().for_each(|leaving| leaving.is_accepted = true);
    }

    /// Returns the node that the cluster was told to let go, with its id.
    pub(crate) fn leaving(&self) -> Option<(usize, NodeId)> {
        self.leaving.lock().as_ref().and_then(|leaving| Some((leaving.at, leaving.node?)))
    }

    /// Notes that the operator has ended a node that has left.
    pub(crate) fn ended_for_good(&self, at: usize) {
        self.left.lock().insert(at);
    }

    /// Returns the nodes that have left and do not come back.
    pub(crate) fn left(&self) -> BTreeSet<usize> {
        self.left.lock().clone()
    }

    /// Returns the node that has left, if any other node knows that.
    pub(crate) fn who_left(&self) -> Option<usize> {
        let (at, node) = self.leaving()?;
        let others = self.hosts.lock().len();
        let mut others = (0..others).filter(|other| *other != at).filter_map(|other| self.running(other));
        others.any(|other| other.replication.read().cluster().is_gone(node)).then_some(at)
    }

    pub(crate) fn phase(&self) -> Phase {
        *self.phase.lock()
    }

    pub(crate) fn drain(&self) {
        *self.phase.lock() = Phase::Drain;
    }

    /// Whether a connection to that host is refused: its machine is there, and no process listens.
    pub(crate) fn refuses(&self, host: &str) -> bool {
        let hosts = self.hosts.lock();
        let at = (0..hosts.len()).find(|at| name(*at) == host);
        at.is_none_or(|at| !hosts[at].is_up && !hosts[at].is_dark)
    }

    /// Notes that a process starts.
    pub(crate) fn started(&self, at: usize) {
        let mut hosts = self.hosts.lock();
        hosts[at].is_up = true;
        hosts[at].is_dark = false;
        hosts[at].failed = None;
    }

    /// Notes that a process has ended, with its machine's power or without.
    pub(crate) fn ended(&self, at: usize, is_dark: bool) {
        let mut hosts = self.hosts.lock();
        hosts[at].is_up = false;
        hosts[at].is_dark = is_dark;
        hosts[at].failed = None;
        // What runs is dropped outside the lock.
        let running = hosts[at].running.take();
        drop(hosts);
        drop(running);
    }

    pub(crate) fn is_up(&self, at: usize) -> bool {
        self.hosts.lock()[at].is_up
    }

    pub(crate) fn set_running(&self, at: usize, running: Running) {
        self.hosts.lock()[at].running = Some(running);
    }

    pub(crate) fn running(&self, at: usize) -> Option<Running> {
        self.hosts.lock()[at].running.clone()
    }

    /// Notes that a process cannot go on.
    pub(crate) fn fail(&self, at: usize, why: String) {
        self.hosts.lock()[at].failed.get_or_insert(why);
    }

    pub(crate) fn failure(&self, at: usize) -> Option<String> {
        self.hosts.lock()[at].failed.clone()
    }

    /// Notes that something of the node is cut off, slow or down now.
    pub(crate) fn trouble(&self, at: usize) {
        self.hosts.lock()[at].troubled_at = Some(self.trace.elapsed());
        self.streams.all.iter().for_each(|stream| stream.oracle.disturb(at));
    }

    /// Whether the node was undisturbed since a point in time.
    pub(crate) fn is_calm_since(&self, at: usize, since: Duration) -> bool {
        self.hosts.lock()[at].troubled_at.is_none_or(|troubled| troubled < since)
    }

    pub(crate) fn clock_offset_ms(&self, at: usize) -> i64 {
        self.hosts.lock()[at].clock_offset_ms
    }

    pub(crate) fn set_clock_offset_ms(&self, at: usize, offset: i64) {
        self.hosts.lock()[at].clock_offset_ms = offset;
    }
}
