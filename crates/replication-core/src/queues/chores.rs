//! The periodic duties of a shard group's leader: it ends the sessions of nodes that are gone, and keeps the group's
//! queues in line with the metadata.

use std::{collections::BTreeSet, time::Duration};

use futures_util::future::join_all;
use metadata::{ClusterCommand, MoveCommand};
use queue::Command;
use types::{NodeId, SessionId};

use crate::{
    meta::supervisor::{Chores, Supervisor},
    peers::liveness::Verdict,
    queues::{
        disconnected::{NodeStatus, Proposals, Timeouts},
        reconcile::Reconcile,
        shard::ShardMachine,
    },
    raft::batcher::Submission,
};

/// Most commands of one chunk that a leader proposes.
pub const COMMANDS_MAX: usize = 1000;
/// Session serials begin at the incarnation's number, which is a time in milliseconds, shifted by this many bits. That
/// leaves room for a million sessions per millisecond of a node's uptime.
const SERIALS_PER_MS_BITS: u32 = 20;

/// Returns the smallest session serial of a node's incarnation.
pub fn first_session_serial(boot: u64) -> u64 {
    boot << SERIALS_PER_MS_BITS
}

fn creates(command: &Command) -> bool {
    matches!(command, Command::CreateQueue { .. } | Command::Stream(stream::Command::Create { .. }))
}

impl Chores<ShardMachine> for Reconcile {
    async fn lead(supervisor: &mut Supervisor<ShardMachine, Self>) {
        supervisor.lead().await;
    }
}

impl Supervisor<ShardMachine, Reconcile> {
    async fn lead(&mut self) {
        // First what others wait for: a change of the voters may take seconds.
        let Proposals { of_group, of_sessions } = self.nodes_over();
        let lost = || std::iter::once(Command::NodeLoss);
        for commands in of_group.chunks(COMMANDS_MAX) {
            self.group.batcher.push(system_chunk(lost().chain(commands.iter().cloned()).collect()));
        }
        for (session, command) in of_sessions {
            self.group.batcher.push(Submission::of_leader(session, lost().chain([command]).collect()));
        }
        // Before metadata says otherwise, the group has no learners.
        self.reconfigure(BTreeSet::clone).await;
        let mut resize = std::collections::BTreeMap::new();
        loop {
            let mut round = {
                // In this order: who reads both takes metadata first.
                let meta = self.meta.read();
                let machine = self.group.machine.lock();
                self.kept.round(self.group.id, &self.changes, &meta, machine.queues())
            };
            // By stale metadata, a queue would come back that was deleted and forgotten. The next round finds the others again.
            round.commands.retain(|command| !creates(command) || self.sessions.has_metadata_lease());
            self.push(&round.commands);
            resize.extend(round.resize);
            if !round.ended.is_empty() {
                self.sessions.queues_ended(self.group.id, round.ended);
            }
            if !round.again {
                break;
            }
            tokio::task::yield_now().await;
        }
        self.resize(resize.into_iter().take(COMMANDS_MAX).collect());
    }

    /// Asks the metadata to move queues. What fails is found again by a later comparison.
    fn resize(&self, queues: Vec<(types::QueueId, metadata::Replicas)>) {
        if queues.is_empty() {
            return;
        }
        let moves =
            queues.into_iter().map(|(queue, replicas)| MoveCommand::Resize { queue, replicas, node: self.node });
        let commands = self.meta.members().record_command().into_iter().chain(moves.map(ClusterCommand::Move));
        let changes = join_all(commands.map(|command| self.meta.change(&metadata::Command::Cluster(command))));
        telemetry::spawn(telemetry::TaskKind::Background, "resize-queues", async { drop(changes.await) });
    }

    fn push(&self, commands: &[Command]) {
        for commands in commands.chunks(COMMANDS_MAX) {
            self.group.batcher.push(system_chunk(commands.to_vec()));
        }
    }

    /// Returns the commands that end the sessions of nodes that are gone or have started anew, and the consumers of
    /// nodes that have been unreachable for too long.
    fn nodes_over(&self) -> Proposals {
        let meta = self.meta.read();
        let timeout = |queue| {
            let settings = meta.effective_queue(meta.queue_by_id(queue)?);
            settings.consumer_disconnected_timeout_ms.map(Duration::from_millis)
        };
        let timeouts = Timeouts { of_queue: &timeout, grace: self.timers.peer_grace };
        let mut machine = self.group.machine.lock();
        let (disconnected, queues) = machine.disconnected();
        let mut proposals = Proposals::default();
        for known in queues.nodes() {
            disconnected.check(known, self.node_status(known.node), &timeouts, queues, &mut proposals);
        }
        proposals
    }

    fn node_status(&self, node: NodeId) -> NodeStatus {
        let verdict = match node == self.node {
            true => Verdict::Here { boot: self.boot },
            false if self.meta.members().is_refused(node) => Verdict::Gone,
            // The grace period is applied for each queue.
            false => self.liveness.verdict(node, Duration::MAX),
        };
        match self.liveness.unreachable_for(node) {
            Some(elapsed) if verdict == Verdict::Unknown => NodeStatus::Unreachable(elapsed),
            Some(_) | None => NodeStatus::Judged(verdict),
        }
    }
}

/// Returns the command that ends those sessions of a node that are over, when there are any.
pub(crate) fn node_over(known: queue::NodePresence, verdict: Verdict) -> Option<Command> {
    match verdict {
        Verdict::Here { boot } => {
            let first_serial = first_session_serial(boot);
            let old_boot = known.boot.is_some_and(|known| known < boot);
            // New sessions may be there beside old ones: clients come back as soon as their node does.
            let old_sessions = known.session_serial_min.is_some_and(|serial| serial < first_serial);
            (old_boot || old_sessions).then(|| Command::NodeDown {
                node: known.node,
                boot: boot.saturating_sub(1),
                sessions_up_to: first_serial.saturating_sub(1),
            })
        }
        Verdict::Gone => Some(Command::NodeDown {
            node: known.node,
            boot: known.boot.unwrap_or(0),
            sessions_up_to: known.session_serial_max.unwrap_or(0),
        }),
        Verdict::Unknown => None,
    }
}

/// Encodes a chunk of the group's own commands. It belongs to no node, so it has no number.
pub fn system_chunk(commands: Vec<Command>) -> Submission {
    Submission::of_leader(SessionId::default(), commands)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sessions_of_an_earlier_incarnation_are_over_though_new_ones_are_there() {
        let (boot, first) = (7, first_session_serial(7));
        let known = |least, greatest| queue::NodePresence {
            node: NodeId(1),
            boot: Some(boot),
            session_serial_min: Some(least),
            session_serial_max: Some(greatest),
        };
        let over = |known| node_over(known, Verdict::Here { boot });
        let down = Command::NodeDown { node: NodeId(1), boot: boot - 1, sessions_up_to: first - 1 };
        assert_eq!(over(known(first - 1, first + 1)), Some(down.clone()));
        assert_eq!(over(known(first - 1, first - 1)), Some(down));
        assert_eq!(over(known(first, first + 1)), None);
    }
}
