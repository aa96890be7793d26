//! Decides whether all is well again after the last fault.

use replication::{Metadata, ReplicaView};

use super::Run;
use crate::{
    damage::has_body,
    moves, witness,
    world::{Repairs, name},
};

impl Run {
    /// Returns what is not well yet.
    pub(super) fn unfinished(&self) -> Vec<String> {
        let mut what = Vec::new();
        for at in (0..self.plan.nodes).filter(|at| !self.left[*at]) {
            let Some(running) = self.world.running(at) else {
                what.push(format!("{} has not started", name(at)));
                continue;
            };
            let replication = &running.replication;
            if let Some(waiting) = replication.cluster_status().waiting {
                what.push(format!("{} waits: {waiting}", name(at)));
            }
            what.extend(moves::unfinished(replication).map(|moves| format!("{} {moves}", name(at))));
            if self.plan.has_bank {
                what.extend(self.world.bank.leftovers(replication).iter().map(|left| format!("{} {left}", name(at))));
            }
            let leaderless = replication.leaderless();
            if !leaderless.is_empty() {
                what.push(format!("{} knows no leader of {leaderless:?}", name(at)));
            }
            for view in replication.inspect() {
                let last = self.world.raft.lock().last_applied(view.group);
                // A disaster makes the run forget entries that survivors have only in their checkpoints.
                let is_forgotten =
                    self.plan.disaster.is_some() && view.applied.map(|id| id.index) > last.map(|id| id.index);
                if view.applied != last && !is_forgotten {
                    what.push(format!(
                        "{} has applied group {} up to {:?} of {last:?}",
                        name(at),
                        view.group,
                        view.applied
                    ));
                }
            }
            let has_to_audit = self.plan.streams.is_some() && replication.own_state().serves_clients();
            if has_to_audit && !self.world.streams.audited.lock().contains(&at) {
                what.push(format!("{} has not read its streams, stored an offset and joined their groups", name(at)));
            }
            for queue in replication.read().queues().filter(|queue| !queue.is_stream() && !queue.is_state()) {
                let stats = replication.queue_stats(queue.group, queue.id);
                // The bank's ready messages stay for its audit.
                let ready = stats.as_ref().filter(|_| !self.plan.has_bank).map_or(0, |stats| stats.ready);
                let swarm = self.plan.swarm.as_ref().zip(stats);
                let letters = swarm.map_or(0, |(swarm, stats)| swarm.letters_to_forward(&queue.name, &stats));
                let left = ready + letters + stats.map_or(0, |stats| stats.unacked + stats.delayed);
                if left > 0 {
                    what.push(format!("{} has {left} messages in {}", name(at), queue.name));
                }
            }
        }
        what.extend(self.world.links.lock().missing());
        what.extend(self.world.disaster.lock().missing());
        let publishing = self.world.publishing();
        if publishing > 0 {
            what.push(format!("{publishing} publishers wait for answers"));
        }
        let unrepaired = self.unrepaired();
        let mut repairs = self.world.repairs.lock();
        match *repairs {
            Repairs::Awaited if unrepaired.is_empty() => *repairs = Repairs::Done,
            Repairs::ByReaders if what.is_empty() => *repairs = Repairs::Ordered,
            _ => {}
        }
        let mut what = [unrepaired, what].concat();
        if self.plan.has_bank {
            what.extend(self.world.bank.advance(self.serving_node().filter(|_| what.is_empty())));
        }
        what
    }

    fn serving_node(&self) -> Option<usize> {
        let serves =
            |at: &usize| self.world.running(*at).is_some_and(|node| node.replication.own_state().serves_clients());
        (0..self.plan.nodes).find(serves)
    }

    /// Returns the replicas that lack bodies or report lost messages, and the nodes of which that is not known yet.
    fn unrepaired(&self) -> Vec<String> {
        let mut what = Vec::new();
        for at in (0..self.plan.nodes).filter(|at| !self.left[*at]) {
            let Some(running) = self.world.running(at) else {
                what.push(format!("{} has not opened its replicas", name(at)));
                continue;
            };
            what.extend(running.replication.incomplete_replicas().iter().map(ToString::to_string));
            for ReplicaView { group, live, .. } in running.replication.inspect() {
                if let Some(index) = live.iter().find(|index| !has_body(&self.stores[at], group, **index)) {
                    what.push(format!("{} has not repaired the bodies of {group}/{index}", name(at)));
                }
            }
        }
        what
    }

    /// Checks what must hold when all is quiet.
    pub(super) fn last_look(&self) {
        witness::look(&self.world, &self.stores);
        let mut found = self.world.oracle.lock().drained();
        for at in 0..self.plan.nodes {
            let Some(running) = self.world.running(at) else { continue };
            let metadata = running.replication.read();
            let has = |name: &str| metadata.queue(b"/", name.as_bytes()).is_some();
            found.extend(
                self.world.oracle.lock().known_queues(has).into_iter().map(|what| format!("{}: {what}", name(at))),
            );
        }
        found.into_iter().for_each(|what| self.world.violation(what));
    }
}
