//! Asks the leader of a group how many messages and consumers queues have, without an entry in the group's log: who declares a queue
//! that is there wants to know nothing else, and thousands do so at once after a node is lost.
//!
//! The leader answers from its machine's memory while it is sure to lead. When it cannot, when it does not answer, or when this node
//! has sent the group something that is not applied yet and that the answer has to count, the commands go the usual way. Acks only
//! count in a queue with ready messages.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use parking_lot::Mutex;
use proto::generated::peer as p;
use queue::{Command, Reply};
use tokio::time::Instant;
use types::{Blob, GroupId, NodeId, QueueId, SessionId};

use super::Host;
use crate::{
    api::{Answer, ChunkReplies},
    peers::wire,
};

/// Most queues that are asked for at once.
const QUEUES_MAX: usize = 64;
/// How long a leader may take to answer. It has nothing to wait for.
const LIMIT: Duration = Duration::from_millis(500);

/// The open questions of this node's sessions to leaders.
#[derive(Debug, Default)]
pub(super) struct Looks {
    next: AtomicU64,
    asked: Mutex<BTreeMap<u64, Look>>,
}

#[derive(Debug)]
struct Look {
    leader: NodeId,
    since: Instant,
    /// Set if acks of this node were not applied yet.
    follows_acks: bool,
    request: Request,
}

/// Commands of a session that only look.
#[derive(Debug)]
pub(super) struct Request {
    pub(super) group: GroupId,
    pub(super) session: SessionId,
    pub(super) token: u64,
    pub(super) commands: Vec<Command>,
}

impl Host {
    /// Has a leader answer commands that only look. Returns them when they have to go the usual way.
    pub(super) fn look(&self, request: Request) -> Result<(), Request> {
        let Some(queues) = looked_at(&request.commands) else { return Err(request) };
        let group = self.router.group_of(request.group, queues[0]);
        let client = self.client(group);
        let Some(leader) = client.known_leader() else { return Err(request) };
        if group.local_node().is_some() || !self.router.is_idle() || client.has_more_than_acks() {
            return Err(request);
        }
        let follows_acks = client.is_waiting();
        if leader == self.node {
            let depths = self.depths(group, &queues).filter(|depths| are_final(depths, follows_acks));
            let Some(depths) = depths else { return Err(request) };
            self.tell(request, &depths);
            return Ok(());
        }
        if !self.liveness.is_up(leader) {
            return Err(request);
        }
        let number = self.looks.next.fetch_add(1, Ordering::Relaxed);
        self.looks.asked.lock().insert(number, Look { leader, since: Instant::now(), follows_acks, request });
        let queues = queues.into_iter().map(|queue| queue.0).collect();
        self.peers.forward(leader, wire::message(p::message::Kind::Look(p::Look { group: group.0, number, queues })));
        Ok(())
    }

    /// Answers another node.
    pub(super) fn answer_look(&self, from: NodeId, look: &p::Look) {
        let queues: Vec<QueueId> = look.queues.iter().copied().map(QueueId).collect();
        let depths = self.depths(GroupId(look.group), &queues).unwrap_or_default();
        let depths = depths.into_iter().map(|(messages, consumers)| p::LookedDepth { messages, consumers }).collect();
        self.peers.forward(from, wire::message(p::message::Kind::Looked(p::Looked { number: look.number, depths })));
    }

    /// Passes a leader's answer on.
    pub(super) fn looked(&self, looked: &p::Looked) {
        let Some(Look { request, follows_acks, .. }) = self.looks.asked.lock().remove(&looked.number) else { return };
        let depths: Vec<_> = looked.depths.iter().map(|depth| (depth.messages, depth.consumers)).collect();
        if depths.is_empty() || !are_final(&depths, follows_acks) {
            self.submit_as_usual(request);
        } else {
            self.tell(request, &depths);
        }
    }

    /// Sends what was not answered the usual way: what a peer was asked that is gone, or everything that is overdue.
    pub(super) fn look_no_more(&self, gone: Option<NodeId>) {
        let is_over = |look: &Look| gone.map_or_else(|| look.since.elapsed() >= LIMIT, |node| look.leader == node);
        let mut asked = self.looks.asked.lock();
        let over;
        (over, *asked) =
            std::mem::take(&mut *asked).into_iter().partition::<BTreeMap<_, _>, _>(|(_, look)| is_over(look));
        drop(asked);
        over.into_values().for_each(|look| self.submit_as_usual(look.request));
    }

    fn submit_as_usual(&self, Request { group, session, token, commands }: Request) {
        self.router.submit(group, session, token, commands, Blob::default());
    }

    fn tell(&self, Request { group, session, token, commands }: Request, depths: &[(u64, u32)]) {
        let mut depths = depths.iter();
        let replies = commands.iter().map(|command| {
            let depth = if matches!(command, Command::Inspect { .. }) { depths.next() } else { None };
            Answer::Reply(depth.map_or(Reply::Done, |(messages, consumers)| Reply::Depth {
                messages: *messages,
                consumers: *consumers,
            }))
        });
        self.sessions.replied(session, group, token, ChunkReplies::Applied(replies.collect()));
    }

    /// Returns ready messages and consumers of queues, if this node leads the group for sure and has all of them. The time of a queue
    /// that expires begins anew when it is declared, which is a change.
    fn depths(&self, group: GroupId, queues: &[QueueId]) -> Option<Vec<(u64, u32)>> {
        let shard = self.shards.read().get(&group).cloned()?;
        let now = shard.batcher.time(self.health.time());
        let depths = {
            let machine = shard.machine.lock();
            if machine.queues().next_deadline().is_some_and(|due| due <= now) {
                // An entry would let messages expire first.
                return None;
            }
            let depth = |queue: &QueueId| {
                let queues = machine.queues();
                let expires = queues.config(*queue).is_some_and(|config| config.expires_ms.is_some());
                let stats = queues.stats(*queue).filter(|_| !expires || queues.stream_retention(*queue).is_some())?;
                Some((stats.ready, stats.consumers))
            };
            queues.iter().map(depth).collect::<Option<Vec<_>>>()?
        };
        // Asked afterwards: what was read before was true then.
        shard.leads_alone(self.node, |node| self.liveness.is_up(node)).then_some(depths)
    }
}

/// Returns whether depths stay as they are when the asker's acks are applied. Those make room for ready messages.
fn are_final(depths: &[(u64, u32)], follows_acks: bool) -> bool {
    !follows_acks || depths.iter().all(|(ready, _)| *ready == 0)
}

/// Returns the queues that commands ask for, in order; `None` when they do anything else.
fn looked_at(commands: &[Command]) -> Option<Vec<QueueId>> {
    let mut queues = Vec::new();
    for (at, command) in commands.iter().enumerate() {
        match command {
            Command::Inspect { queue } => queues.push(*queue),
            // It goes with a question for the same queue.
            Command::Touch { queue } => {
                commands[at..]
                    .iter()
                    .find(|other| matches!(other, Command::Inspect { queue: asked } if asked == queue))?;
            }
            _ => return None,
        }
    }
    (1..=QUEUES_MAX).contains(&queues.len()).then_some(queues)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn acks_in_flight_only_matter_to_ready_messages() {
        assert!(are_final(&[(0, 1)], true) && are_final(&[(5, 1)], false));
        assert!(!are_final(&[(0, 1), (5, 1)], true));
    }

    #[test]
    fn only_what_changes_nothing_is_a_look() {
        let (inspect, touch) =
            (|id| Command::Inspect { queue: QueueId(id) }, |id| Command::Touch { queue: QueueId(id) });
        let all = [touch(1), inspect(1), inspect(2)];
        assert_eq!(looked_at(&all), Some(vec![QueueId(1), QueueId(2)]));
        assert_eq!(looked_at(&[touch(1), inspect(2)]), None);
        assert_eq!(looked_at(&[inspect(1), Command::Purge { queue: QueueId(1) }]), None);
        assert_eq!(looked_at(&[]), None);
        assert_eq!(looked_at(&vec![inspect(1); QUEUES_MAX + 1]), None);
    }
}
