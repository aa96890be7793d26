//! Checks that are specific to one fault plan. Unlike the invariants, they need not hold under arbitrary faults.

use std::{collections::BTreeMap, time::Duration};

use replication::Metadata as _;
use types::GroupId;

use crate::{
    plan::Plan,
    world::{World, name},
};

/// A condition that a plan requires.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Expectation {
    /// Until the faults end, no group with a queue goes longer than this without applying an entry, and no replica is reported as
    /// stuck.
    Progress { within: Duration },
    /// The node has detected that its disk was reverted, and has been given an empty disk.
    Replaced { node: usize },
    /// All nodes report replicas of this node as stuck, and no others; the node is not ready.
    Stuck { node: usize },
}

/// Checks a run's expectations.
#[derive(Debug, Default)]
pub(crate) struct Expectations {
    within: Option<Duration>,
    /// The last applied index of each group, and the time at which it was first seen.
    applied: BTreeMap<GroupId, (u64, Duration)>,
    /// The nodes that have detected a reverted disk.
    pub(crate) replaced: Vec<usize>,
}

impl Expectations {
    /// Checks an expectation now. `Progress` instead enables the check in `look`.
    pub(crate) fn expect(&mut self, expectation: Expectation, world: &World, plan: &Plan) {
        match expectation {
            Expectation::Progress { within } => self.within = Some(within),
            Expectation::Replaced { node } if self.replaced.contains(&node) => {}
            Expectation::Replaced { node } => world.violation(format!("{} goes on with an old copy", name(node))),
            Expectation::Stuck { node } => {
                for (at, running) in (0..plan.nodes).filter_map(|at| Some((at, world.running(at)?))) {
                    let stuck: Vec<_> =
                        running.replication.stuck_replicas().into_iter().map(|stuck| stuck.node).collect();
                    // In a five-node cluster, the node may have no replica of any active group.
                    let lags =
                        |view: &replication::ReplicaView| view.applied != world.raft.lock().last_applied(view.group);
                    let lags = world.running(node).is_some_and(|hung| hung.replication.inspect().iter().any(lags));
                    let is_ready = running.replication.left_behind_in().is_empty();
                    if stuck != Vec::from_iter(lags.then(|| name(node))) || is_ready == (lags && at == node) {
                        world.violation(format!("{} reports {stuck:?} as stuck, and is ready: {is_ready}", name(at)));
                    }
                }
            }
        }
    }

    /// Checks that the groups make progress, if the plan expects it.
    pub(crate) fn look(&mut self, world: &World, plan: &Plan) {
        let Some(within) = self.within else { return };
        let now = world.trace.elapsed();
        for running in (0..plan.nodes).filter_map(|at| world.running(at)) {
            for stuck in running.replication.stuck_replicas() {
                world.violation(format!("a false alarm: {stuck}"));
            }
            let metadata = running.replication.read();
            let queues = plan.queues.iter().filter_map(|queue| metadata.queue(b"/", queue.name.as_bytes()));
            for group in queues.map(|queue| queue.group) {
                let index = world.raft.lock().last_applied(group).map_or(0, |entry| entry.index);
                let last = self.applied.entry(group).or_insert((index, now));
                if last.0 != index {
                    *last = (index, now);
                } else if now - last.1 > within {
                    world.violation(format!("group {group} has applied nothing for {within:?}"));
                }
            }
        }
    }

    /// Disables the progress check when the clients stop publishing.
    pub(crate) fn end(&mut self) {
        self.within = None;
    }
}
