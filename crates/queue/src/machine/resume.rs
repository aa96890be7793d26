//! Lets a machine continue without its sessions, after a forced recovery or in another cluster.

use std::sync::Arc;

use types::{SeqRange, Timestamp};

use crate::{
    Command, Machine, Outcome,
    commands::{self, Scope},
};

impl Machine {
    /// Ends all sessions, and [resumes](Machine::resume_at) at `now`. That counts as no failed delivery, and ends no auto-delete
    /// queue that has messages.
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
        for (_, queue) in self.queues.iter_mut().filter(|(id, _)| kept.binary_search(id).is_ok()) {
            Arc::make_mut(&mut Arc::make_mut(queue).config).auto_delete = true;
        }
        self.resume_at(now);
    }

    /// Advances the time, and gives queues, leases and client ids the lifetimes that they had left.
    pub(super) fn resume_at(&mut self, now: Timestamp) {
        let age_ms = now.0.saturating_sub(self.time.0);
        self.time = self.time.max(now);
        for (_, queue) in self.queues.iter_mut() {
            let queue = Arc::make_mut(queue);
            // Deadlines may only move later here, since they are not registered again.
            queue.used_at = queue.used_at.max(self.time);
            queue.leases.iter_mut().for_each(|leases| leases.postpone(age_ms));
            queue.keyed.iter_mut().for_each(|keyed| keyed.clients.resume_after(age_ms));
        }
    }
}
