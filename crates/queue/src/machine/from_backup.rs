//! Prepares a machine from a backup for another cluster, and lists the messages of one of its queues.

use std::sync::Arc;

use types::{MessageRef, QueueId, SeqRange, Timestamp};

use crate::{
    At, Chunk, Command, Finish, Machine, Outcome, TransactionId, TransactionStep,
    commands::{self, Scope},
    producers::Producers,
    transactions::Decisions,
};

impl Machine {
    /// Ends all sessions and forgets all nodes, in an entry of its own. Unlike the loss of a node, that counts as no
    /// failed delivery, and ends no auto-delete queue that has messages. Each queue's time to expire starts at `now`.
    pub fn leave_cluster(&mut self, now: Timestamp) {
        let out = &mut Outcome::default();
        self.live.open(self.next_index);
        self.next_index += 1;
        self.resume_without_sessions(now, out);
        self.live.close(false, &mut out.dead);
        self.producers = Producers::default();
        self.decisions = Decisions::default();
    }

    /// Does as [`Machine::leave_cluster`] within an entry, and keeps the nodes.
    pub(crate) fn resume_without_sessions(&mut self, now: Timestamp, out: &mut Outcome) {
        let mut kept = Vec::new();
        for (id, queue) in self.queues.iter_mut() {
            let (queue, mut has_messages) = (Arc::make_mut(queue), false);
            if queue.config.auto_delete {
                queue.for_each_reference(|_| has_messages = true);
            }
            if has_messages {
                Arc::make_mut(&mut queue.config).auto_delete = false;
                kept.push(*id);
            }
        }
        let consumers = self.queues.iter().flat_map(|(id, _)| self.consumers(*id).map(|consumer| (*id, consumer.key)));
        let returns = consumers.map(|(queue, key)| {
            let ranges = vec![SeqRange { first: 0, last: u64::MAX }];
            (key.session, Command::Return { queue, number: key.number, ranges, failed: false })
        });
        let sessions = self.nodes().into_iter().flat_map(|known| self.sessions_of(known.node));
        let commands: Vec<_> = returns.chain(sessions.map(|(session, _)| (session, Command::CloseSession))).collect();
        for (session, command) in commands {
            commands::apply(self, &Scope { session, ..Scope::default() }, &command, out);
        }
        self.continue_closing(u64::MAX, out);
        self.serve_waiting(out);
        let age_ms = now.0.saturating_sub(self.time.0);
        self.time = self.time.max(now);
        for (id, queue) in self.queues.iter_mut() {
            let queue = Arc::make_mut(queue);
            // Deadlines may only move later here, since they are not registered again.
            queue.used_at = queue.used_at.max(self.time);
            queue.leases.iter_mut().for_each(|leases| leases.postpone(age_ms));
            queue.keyed.iter_mut().for_each(|keyed| keyed.clients.resume_after(age_ms));
            if kept.binary_search(id).is_ok() {
                Arc::make_mut(&mut queue.config).auto_delete = true;
            }
        }
    }

    /// Ends a move that the backup has interrupted, in an entry of its own. `is_here` says whether the metadata of the same
    /// backup has a queue in this group.
    pub fn end_move(&mut self, is_here: impl Fn(QueueId) -> bool) {
        if let Some((attempt, queue)) = self.transit() {
            let end = Command::Move(crate::Move::End { attempt, keep: queue.is_some_and(is_here) });
            self.apply_own(self.time, &[Chunk { commands: vec![end], ..Chunk::default() }]);
        }
    }

    /// Ends the prepared transactions, in an entry of its own. `is_committed` says whether any group of the same backup
    /// [knows](Machine::known_commits) of a commit.
    pub fn end_transactions(&mut self, is_committed: impl Fn(TransactionId) -> bool) {
        let mut commands = Vec::new();
        for prepared in self.prepared() {
            let id = prepared.header.id;
            let finish = Finish {
                id,
                is_commit: is_committed(id),
                queues: prepared.queues,
                budget: usize::MAX,
                keeps_locks: false,
            };
            commands.push(TransactionStep::Finish(finish).into());
        }
        if !commands.is_empty() {
            self.apply_own(self.time, &[Chunk { commands, ..Chunk::default() }]);
        }
    }

    /// Returns the number of messages that the next ticks remove, because their time to live or their stream's maximum
    /// age is over.
    pub fn overdue_messages(&self) -> u64 {
        let expired = |machine: &Machine| -> u64 {
            machine.queues().filter_map(|id| machine.stats(id)).map(|stats| stats.expired).sum()
        };
        let (mut later, tick) = (self.clone(), [Chunk { commands: vec![Command::Tick], ..Chunk::default() }]);
        while later.next_deadline().is_some_and(|deadline| deadline <= self.time) {
            later.apply_own(self.time, &tick);
        }
        expired(&later).saturating_sub(expired(self))
    }

    /// Returns all messages of a queue in the order in which they were stored: ready, held and delayed ones, and dead
    /// letters that have not left.
    pub fn messages_of(&self, queue: QueueId) -> impl Iterator<Item = MessageRef> + Clone + use<> {
        let mut runs = Vec::new();
        self.queues.get(&queue).into_iter().for_each(|queue| queue.for_each_reference(|run| runs.push(run)));
        runs.sort_unstable_by_key(|run| (run.index, run.first_slot));
        runs.into_iter()
            .flat_map(|run| (0..run.count).map(move |at| MessageRef { index: run.index, slot: run.first_slot + at }))
    }

    fn apply_own(&mut self, proposed_at: Timestamp, chunks: &[Chunk]) {
        self.apply_entry(At { index: self.next_index, proposed_at }, chunks, &mut Outcome::default());
    }
}
