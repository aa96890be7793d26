//! Ends sessions in their queues. A node or a session may have consumers in very many, so ticks end some (ADR 0081).
//!
//! No command sees that: it first ends the sessions that are left in its own queue.

use types::{QueueId, SessionId};

use crate::{
    Machine, Outcome,
    format::Rule,
    frozen::{CLOSING_WORK, COMMAND_WORK_MIN, ENTRY_WORK_MAX},
    number,
};

impl Machine {
    /// Ends sessions in queues and streams. The caller has removed these pairs from the index.
    pub(crate) fn close_sessions(
        &mut self,
        pairs: impl ExactSizeIterator<Item = (SessionId, QueueId)>,
        out: &mut Outcome,
    ) {
        let are_few = number::count(pairs.len()) <= COMMAND_WORK_MIN.get();
        for (session, id) in pairs {
            let has_budget = are_few || self.entry_work < ENTRY_WORK_MAX.get();
            if has_budget || !self.has(Rule::BoundedCommands) || self.is_stream(id) {
                self.entry_work += CLOSING_WORK.get();
                self.close_session_in(id, session, out);
            } else {
                self.closing.insert((id, session), self.is_node_loss);
            }
        }
    }

    /// Ends the sessions that are left in one queue.
    #[inline]
    pub(super) fn finish_closing(&mut self, id: QueueId, out: &mut Outcome) {
        if self.closing.is_empty() {
            return;
        }
        let was_node_loss = self.is_node_loss;
        for ((_, session), is_node_loss) in self.take_closing(id) {
            self.is_node_loss = is_node_loss;
            self.entry_work += CLOSING_WORK.get();
            self.close_session_in(id, session, out);
        }
        self.is_node_loss = was_node_loss;
    }

    /// Ends the sessions that are left, until the entry has done that much work.
    pub(super) fn continue_closing(&mut self, work_max: u64, out: &mut Outcome) {
        while self.entry_work < work_max
            && let Some((&(id, _), _)) = self.closing.first_key_value()
        {
            self.finish_closing(id, out);
        }
    }

    pub(super) fn take_closing(&mut self, id: QueueId) -> Vec<((QueueId, SessionId), bool)> {
        let left = self.closing.range((id, SessionId::default())..).take_while(|((queue, _), _)| *queue == id);
        let left: Vec<_> = left.map(|(pair, is_node_loss)| (*pair, *is_node_loss)).collect();
        left.iter().for_each(|(pair, _)| _ = self.closing.remove(pair));
        left
    }
}
