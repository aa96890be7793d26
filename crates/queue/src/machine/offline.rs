//! The one way in which restores, salvages and other offline tools use a machine.
//!
//! A running group finishes a large command in later ticks (ADR 0081), and an offline machine has no leader that would propose
//! them. So [`OfflineMachine`] finishes what the machine has begun, and each change of its own, before anybody can read it.

use std::{ops::Deref, sync::Arc};

use types::{MessageRef, QueueId, Timestamp};

use crate::{
    At, Chunk, Command, Finish, Machine, Move, Outcome, TransactionId, TransactionStep, commands::restart,
    live::Releaser, producers::Producers, transactions::Decisions,
};

/// A machine from a backup or a stopped node. No command of it is half done, and no queue is moving.
#[derive(Clone, Debug)]
pub struct OfflineMachine(Machine);

impl Deref for OfflineMachine {
    type Target = Machine;

    fn deref(&self) -> &Machine {
        &self.0
    }
}

impl OfflineMachine {
    /// Takes a machine to which no further entry of its log is applied. `is_here` says whether the metadata has a queue in this
    /// group, which decides an interrupted move.
    pub fn new(mut machine: Machine, is_here: impl Fn(QueueId) -> bool) -> Self {
        if let Some((attempt, queue)) = machine.transit() {
            let (end, now) = (Move::End { attempt, keep: queue.is_some_and(is_here) }, machine.time);
            apply_own(&mut machine, vec![Command::Move(end)], now);
        }
        let mut offline = OfflineMachine(machine);
        offline.revoke_credit();
        offline.finish_steps();
        offline
    }

    /// Applies commands in an entry of their own.
    pub fn apply(&mut self, commands: Vec<Command>, now: Timestamp) {
        apply_own(&mut self.0, commands, now);
        self.finish_steps();
    }

    /// Ends the prepared transactions. `is_committed` says whether any group of the same backup [knows](Machine::known_commits)
    /// of a commit.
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
            self.apply(commands, self.time);
        }
    }

    /// Ends all sessions and forgets all nodes. Unlike the loss of a node, that counts as no failed delivery, and ends no
    /// auto-delete queue that has messages. Each queue's time to expire starts at `now`.
    pub fn leave_cluster(&mut self, now: Timestamp) {
        // The messages return at the machine's own time, however many steps that takes, so none expires here.
        self.change(|machine, out| machine.resume_without_sessions(machine.time, out));
        self.finish_steps();
        self.0.resume_at(now);
        self.0.producers = Producers::default();
        self.0.decisions = Decisions::default();
    }

    /// Lets all streams continue at the first offset of a generation. Queues stay as they are.
    pub fn skip_offsets(&mut self, generation: u64) {
        self.change(|machine, out| restart::skip_offsets(machine, generation, out));
    }

    /// Returns the number of messages that the next ticks remove, because their time to live or their stream's maximum
    /// age is over.
    pub fn overdue_messages(&self) -> u64 {
        let expired = |machine: &Machine| -> u64 {
            machine.queues().filter_map(|id| machine.stats(id)).map(|stats| stats.expired).sum()
        };
        let mut later = self.0.clone();
        while later.next_deadline().is_some_and(|deadline| deadline <= self.time) {
            apply_own(&mut later, vec![Command::Tick], self.time);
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

    /// Stops deliveries. They would reach nobody, and settle the messages of a consumer that does not acknowledge.
    fn revoke_credit(&mut self) {
        for (_, queue) in self.0.queues.iter_mut().filter(|(_, queue)| queue.consumers.attached() > 0) {
            let consumers = &mut Arc::make_mut(queue).consumers;
            for slot in consumers.slots() {
                let consumer = consumers.get_mut(slot);
                (consumer.credit, consumer.options.prefetch) = (0, 0);
                consumers.settle_ring(slot);
            }
        }
    }

    /// Does the work that commands have left to ticks. It runs no timer of a queue that has no such work.
    fn finish_steps(&mut self) {
        let is_behind = |machine: &Machine, id| machine.queues.get(&id).is_some_and(|queue| queue.behind.is_some());
        while !self.remains.is_empty() || !self.closing.is_empty() || self.queues().any(|id| is_behind(self, id)) {
            self.change(|machine, out| {
                machine.continue_closing(u64::MAX, out);
                for id in Vec::from_iter(machine.queues()) {
                    while is_behind(machine, id) {
                        machine.entry_work = 0;
                        machine.with_queue(id, out, |_, _| ());
                    }
                }
                machine.serve_waiting(out);
                let mut releaser = Releaser::new(&mut machine.live, &mut out.dead);
                while !machine.remains.is_empty() {
                    machine.remains.release(&mut releaser);
                }
                releaser.finish();
            });
        }
    }

    /// Makes a change for which there is no command, in an entry of its own.
    fn change(&mut self, change: impl FnOnce(&mut Machine, &mut Outcome)) {
        let (machine, out) = (&mut self.0, &mut Outcome::default());
        machine.live.open(machine.next_index);
        machine.next_index += 1;
        change(machine, out);
        machine.live.close(false, &mut out.dead);
        machine.entry_work = 0;
    }
}

fn apply_own(machine: &mut Machine, commands: Vec<Command>, proposed_at: Timestamp) {
    let at = At { index: machine.next_index, proposed_at };
    machine.apply_entry(at, &[Chunk { commands, ..Chunk::default() }], &mut Outcome::default());
}
