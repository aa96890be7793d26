//! Turns messages and their routes into the runs of an `Enqueue`, and counts what these cost.

use queue::{EnqueueOptions, EnqueueRun};
use types::QueueId;

/// The runs that the next message can extend: those of the message before it.
///
/// A queue's run goes on as long as consecutive messages go to it with the same options, whatever their routing keys and
/// their other queues are.
#[derive(Debug, Default)]
pub(crate) struct OpenRuns {
    /// Positions of the runs, in the order in which the route names their queues.
    open: Vec<usize>,
    /// Kept for its memory.
    spare: Vec<usize>,
}

impl OpenRuns {
    /// Adds the message in `slot`, which follows the message that was added last. Returns by how much that raises the
    /// [cost](queue::Command::cost) of the command. Unit: bytes.
    pub(crate) fn add(
        &mut self,
        runs: &mut Vec<EnqueueRun>,
        slot: u32,
        targets: impl Iterator<Item = (QueueId, EnqueueOptions)>,
    ) -> usize {
        let mut cost = 0;
        let mut before = self.open.iter().copied().peekable();
        self.spare.clear();
        for (queue, options) in targets {
            // Routes name their queues by ascending id. Where one does not, a run ends earlier than it had to.
            while before.next_if(|at| runs[*at].queue < queue).is_some() {}
            match before.next_if(|at| runs[*at].queue == queue).filter(|at| runs[*at].options == options) {
                Some(at) => {
                    runs[at].count += 1;
                    self.spare.push(at);
                }
                None => {
                    self.spare.push(runs.len());
                    runs.push(EnqueueRun { queue, first_slot: slot, count: 1, options });
                    cost += EnqueueRun::COST;
                }
            }
            cost += options.message_cost();
        }
        std::mem::swap(&mut self.open, &mut self.spare);
        cost
    }

    /// Ends all runs.
    pub(crate) fn close(&mut self) {
        self.open.clear();
    }
}

#[cfg(test)]
mod tests {
    use queue::{Command, Enqueue};
    use types::GroupId;

    use super::*;
    use crate::message::route::{Asks, RoutePart};

    /// The runs of these messages, each given by its queues and its priority: queue, first slot, count.
    fn runs(messages: &[(&[u64], u8)]) -> Vec<(u64, u32, u32)> {
        let (mut open, mut enqueue) = (OpenRuns::default(), Enqueue::default());
        let mut cost = Command::Enqueue(Enqueue::default()).cost();
        for (slot, (queues, priority)) in (0..).zip(messages) {
            let queues = queues.iter().copied().map(QueueId).collect();
            let part = RoutePart { group: GroupId(1), queues, special: Vec::new() };
            let options = EnqueueOptions { priority: Some(*priority), ..EnqueueOptions::default() };
            cost += open.add(&mut enqueue.runs, slot, part.runs(Asks { options, ..Asks::default() }));
        }
        assert_eq!(cost, Command::Enqueue(enqueue.clone()).cost());
        enqueue.runs.iter().map(|run| (run.queue.0, run.first_slot, run.count)).collect()
    }

    #[test]
    fn a_run_goes_on_whatever_the_other_queues_of_its_messages_are() {
        let found = runs(&[(&[1, 3, 5], 0), (&[2, 3, 5], 0), (&[1, 3], 0)]);
        assert_eq!(found, [(1, 0, 1), (3, 0, 3), (5, 0, 2), (2, 1, 1), (1, 2, 1)]);
    }

    #[test]
    fn other_options_begin_another_run() {
        assert_eq!(runs(&[(&[1], 0), (&[1], 7), (&[1], 7), (&[1], 0)]), [(1, 0, 1), (1, 1, 2), (1, 3, 1)]);
    }

    #[test]
    fn queues_in_any_order_get_each_message_once_and_in_order() {
        assert_eq!(runs(&[(&[2, 1], 0), (&[2, 1], 0), (&[1, 2], 0)]), [(2, 0, 3), (1, 0, 2), (1, 2, 1)]);
    }
}
