//! The disconnected-consumer timeout: when a shard's leader ends the consumers of a node that it cannot reach.
//!
//! Each queue waits for its own timeout, or for the grace period if it has none. The leader decides, and proposes only
//! commands that every version applies alike:
//!
//! 1. When the first timeout is over, `NodeDown` without sessions fences the node. If the node returns, its next chunk
//!    is refused, and it closes its channels. No client keeps a consumer that the queue has dropped.
//! 2. `Detach` and `Return` end the consumers of each queue whose timeout is over.
//! 3. When no queue waits any more, `NodeDown` closes all sessions of the node. If its queues have one timeout,
//!    this is the only step.
//!
//! A node that returns between steps 1 and 3 drops its unanswered chunks, which may have closed sessions. The leader
//! therefore closes the sessions that the node had when it was fenced.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    time::Duration,
};

use queue::{Chunk, Command, NodePresence};
use types::{ConsumerKey, NodeId, QueueId, SeqRange, SessionId};

use crate::{peers::liveness::Verdict, queues::chores::node_over};

/// The number of a node's consumers or sessions from which on a round leaves further ones to the next round.
const ENDED_MAX: usize = 1000;
/// How often the consumers of an unreachable node are scanned while no timeout is due: a policy may have changed.
const RESCAN_AFTER: Duration = Duration::from_secs(2);

/// The leader's knowledge of a node.
#[derive(Clone, Copy, Debug)]
pub(crate) enum NodeStatus {
    /// No timeout applies: the node is connected, its process has ended, or nothing is known of it.
    Judged(Verdict),
    /// The node may still run, and has been unreachable for this long.
    Unreachable(Duration),
}

/// The times for which queues wait for an unreachable node.
pub(crate) struct Timeouts<'a> {
    /// Returns a queue's own timeout.
    pub of_queue: &'a dyn Fn(QueueId) -> Option<Duration>,
    /// The timeout of queues without one.
    pub grace: Duration,
}

/// The commands for a leader to propose, in the order of the fields.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Proposals {
    /// The group's own commands.
    pub of_group: Vec<Command>,
    /// Commands on behalf of sessions.
    pub of_sessions: Vec<(SessionId, Command)>,
}

/// A replica's notes on disconnected nodes. They are not part of the replicated state.
#[derive(Debug, Default)]
pub(crate) struct Disconnected {
    /// The open sessions of fenced incarnations. Followers track them too: once the node has a new incarnation, the
    /// queue machine cannot tell them from new sessions.
    fenced: BTreeSet<SessionId>,
    /// For each unreachable node, the part of its outage in which no scan is needed.
    idle: BTreeMap<NodeId, Range<Duration>>,
}

impl Disconnected {
    /// Follows an entry that the queue machine has applied.
    pub(crate) fn applied(&mut self, chunks: &[Chunk], queues: &queue::Machine) {
        for chunk in chunks {
            if self.fenced.contains(&chunk.session) && !queues.has_session(chunk.session) {
                self.fenced.remove(&chunk.session);
            }
        }
        if chunks.iter().flat_map(|chunk| &chunk.commands).any(|command| matches!(command, Command::NodeDown { .. })) {
            self.note_fenced(queues);
        }
    }

    /// Notes the open sessions of all nodes that have no accepted incarnation.
    pub(crate) fn note_fenced(&mut self, queues: &queue::Machine) {
        self.fenced.retain(|session| queues.has_session(*session));
        for known in queues.nodes().into_iter().filter(|known| known.boot.is_none()) {
            // Those of a queue that has just arrived are alive. In such queues the node's router repeats the ends of sessions.
            let own = queues.sessions_of(known.node).filter(|(_, queue)| !queues.has_moved(*queue));
            self.fenced.extend(own.map(|(session, _)| session));
        }
    }

    /// Adds the commands that are due for a node.
    pub(crate) fn check(
        &mut self,
        known: NodePresence,
        status: NodeStatus,
        timeouts: &Timeouts<'_>,
        queues: &queue::Machine,
        proposals: &mut Proposals,
    ) {
        let node = known.node;
        let is_back = known.boot.is_some() || matches!(status, NodeStatus::Judged(Verdict::Here { .. }));
        if is_back {
            let fenced = self.fenced.range(SessionId { node, serial: 0 }..=SessionId { node, serial: u64::MAX });
            proposals.of_sessions.extend(fenced.take(ENDED_MAX).map(|session| (*session, Command::CloseSession)));
        }
        match status {
            NodeStatus::Judged(verdict) => {
                self.idle.remove(&node);
                proposals.of_group.extend(node_over(known, verdict));
            }
            NodeStatus::Unreachable(elapsed) if self.idle.get(&node).is_some_and(|idle| idle.contains(&elapsed)) => {}
            NodeStatus::Unreachable(elapsed) => {
                let next_scan = expire(known, elapsed, timeouts, queues, proposals);
                self.idle.insert(node, elapsed..next_scan.min(elapsed + RESCAN_AFTER));
            }
        }
    }
}

/// Adds the commands that end the consumers whose timeout is over. Returns the length of the outage at which more can
/// be due.
fn expire(
    known: NodePresence,
    elapsed: Duration,
    timeouts: &Timeouts<'_>,
    queues: &queue::Machine,
    proposals: &mut Proposals,
) -> Duration {
    let used: BTreeSet<QueueId> = queues.sessions_of(known.node).map(|(_, queue)| queue).collect();
    let (mut due, mut waiting) = (Vec::<(QueueId, ConsumerKey)>::new(), BTreeSet::<Duration>::new());
    for queue in used {
        let timeout = (timeouts.of_queue)(queue).unwrap_or(timeouts.grace);
        let mut consumers = queues
            .consumers(queue)
            .filter(|consumer| consumer.key.session.node == known.node && (consumer.attached || consumer.held > 0));
        if elapsed <= timeout {
            waiting.extend(consumers.next().map(|_| timeout));
        } else if due.len() < ENDED_MAX {
            due.extend(consumers.map(|consumer| (queue, consumer.key)));
        }
    }
    match (waiting.first(), due.is_empty()) {
        (Some(timeout), true) => return *timeout,
        (None, true) if elapsed <= timeouts.grace => return timeouts.grace,
        (None, _) => proposals.of_group.extend(node_over(known, Verdict::Gone)),
        (Some(_), false) => end_consumers(known, &due, proposals),
    }
    elapsed
}

/// Fences a node and ends some of its consumers. All are detached first, so that none of them gets a returned message.
fn end_consumers(known: NodePresence, due: &[(QueueId, ConsumerKey)], proposals: &mut Proposals) {
    let fence = known.boot.map(|boot| Command::NodeDown { node: known.node, boot, sessions_up_to: 0 });
    proposals.of_group.extend(fence);
    for &(queue, ConsumerKey { session, number }) in due {
        if number != ConsumerKey::GET {
            proposals.of_sessions.push((session, Command::Detach { queue, number }));
        }
    }
    for &(queue, ConsumerKey { session, number }) in due {
        let ranges = vec![SeqRange { first: 0, last: u64::MAX }];
        proposals.of_sessions.push((session, Command::Return { queue, number, ranges, failed: true }));
    }
}

#[cfg(test)]
mod tests;
