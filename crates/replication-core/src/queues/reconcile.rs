//! Compares the metadata with the machine of a group, on the group's leader. It finds queues that only one of the two
//! has, queues that the machine has ended, and settings that have changed, and says what has to be done.
//!
//! The metadata decides which queues there are, except for those that the machine has ended: ids are used only once.

use std::{collections::BTreeSet, time::Duration};

use queue::{Command, EndReason, QueueEnded};
use tokio::time::Instant;
use types::{GroupId, QueueId};

use crate::{
    meta::changes::GroupChanges,
    queues::settings::{configure_command, create_command},
};

/// How often a leader compares its queues with metadata.
const EVERY: Duration = Duration::from_secs(10);
/// How often the broker is reminded of queues that have ended and that the metadata still has.
const REMIND_EVERY: Duration = Duration::from_secs(1);
/// Number of queues whose settings are compared in one round, though nothing says that they have changed. In a group
/// with 10,000 queues, that takes 50 s for all of them.
const COMPARED_MAX: usize = 40;
/// Most queues of the metadata and the machine that are compared in one round, while both are locked. In a group with
/// 100,000 queues, that takes 2 s for all of them. While many queues are being declared, the two differ all the time.
const LOOKED_MAX: usize = 10_000;
/// Most items of any other kind that are handled in one round.
const WORK_MAX: usize = 1000;

/// What one round has found to do.
#[derive(Debug, Default)]
pub(crate) struct Round {
    /// Commands for the group's machine.
    pub commands: Vec<Command>,
    /// Queues that the metadata has to forget.
    pub ended: Vec<QueueEnded>,
    /// Queues that have to move to a group of another size.
    pub resize: Vec<(QueueId, metadata::Replicas)>,
    /// Whether another round is needed at once.
    pub again: bool,
}

/// The state of the comparison of one group, while this node leads it.
#[derive(Debug, Default)]
pub(crate) struct Reconcile {
    compared_at: Option<Instant>,
    /// Set while a comparison of the queues is under way: the last queue that was compared, if any.
    comparing: Option<Option<QueueId>>,
    /// Whether metadata and the group had different numbers of queues in the last round.
    differed: bool,
    reminded_at: Option<Instant>,
    /// The ended queues that the metadata still had when the broker was reminded last.
    reminded: BTreeSet<QueueId>,
    /// Queues whose settings have changed, and to whose machine that was not passed on yet.
    changed: BTreeSet<QueueId>,
    /// The last queue whose settings were compared in the current pass.
    settled_to: Option<QueueId>,
    /// Whether the settings of all queues were compared since this node leads.
    all_settled: bool,
}

impl Reconcile {
    /// Compares metadata and machine. Which queues a memory group has is not compared: its node creates and deletes
    /// them itself.
    pub(crate) fn round(
        &mut self,
        group: GroupId,
        changes: &GroupChanges,
        meta: &metadata::Machine,
        queues: &queue::Machine,
    ) -> Round {
        let mut round = Round::default();
        round
            .commands
            .extend(queues.command_to_follow(meta.data_format().at_least(capabilities::DataFormat::PREVIOUS)));
        if group.local_node().is_none() {
            // With older metadata, a queue that has arrived would be deleted, and one that has left created.
            if meta.moves().epoch(group) >= queues.epoch()
                && queues.transit().is_none_or(|(_, inactive)| inactive.is_none())
            {
                self.queues(group, meta, queues, &mut round);
            }
        }
        self.ended(meta, queues, &mut round);
        self.changed.append(&mut changes.take());
        self.settings(group, meta, queues, &mut round);
        round
    }

    fn queues(&mut self, group: GroupId, meta: &metadata::Machine, queues: &queue::Machine, round: &mut Round) {
        let differs = meta.queue_count_in_group(group) != queues.queue_count();
        // A declaration or deletion that is under way differs for a moment; one that its node did not finish, for longer.
        let unfinished = differs && self.differed;
        self.differed = differs;
        let is_due = self.compared_at.is_none_or(|at| at.elapsed() > EVERY);
        if is_due {
            let orphans: Vec<_> = queues.orphaned_marks().take(LOOKED_MAX).collect();
            round.commands.extend((!orphans.is_empty()).then_some(Command::Forget { queues: orphans }));
        }
        if unfinished || is_due {
            self.compared_at = Some(Instant::now());
            self.comparing.get_or_insert(None);
        }
        if let Some(from) = self.comparing {
            let up_to = disagreements(group, from, meta, queues, &mut round.commands);
            self.comparing = up_to.map(Some);
        }
    }

    /// Finds the queues that the machine has ended. First the metadata has to forget them, then the machine may.
    fn ended(&mut self, meta: &metadata::Machine, queues: &queue::Machine, round: &mut Round) {
        let mut known = BTreeSet::new();
        let mut forgotten = Vec::new();
        for queue in queues.ended() {
            if meta.queue_by_id(queue).is_some() {
                known.insert(queue);
            } else if queue < meta.next_queue_id() && forgotten.len() < WORK_MAX {
                forgotten.push(queue);
            }
        }
        if !forgotten.is_empty() {
            round.commands.push(Command::Forget { queues: forgotten });
        }
        if self.reminded_at.is_some_and(|at| at.elapsed() < REMIND_EVERY) {
            return;
        }
        // They were told when it happened, and need some time; a new leader does not know whether they were.
        let is_first = self.reminded_at.is_none();
        let late = known.iter().filter(|queue| is_first || self.reminded.contains(queue)).take(WORK_MAX);
        round.ended.extend(late.map(|queue| QueueEnded { queue: *queue, reason: reason(meta, *queue) }));
        self.reminded = known;
        self.reminded_at = Some(Instant::now());
    }

    fn settings(&mut self, group: GroupId, meta: &metadata::Machine, queues: &queue::Machine, round: &mut Round) {
        let changed_count = self.changed.len();
        let changed: Vec<QueueId> = self.changed.iter().copied().take(WORK_MAX).collect();
        let resize = |queue: &QueueId| Some((*queue, meta.resize_due(*queue)?));
        round.resize.extend(changed.iter().filter_map(resize));
        for queue in changed {
            let is_awaited =
                meta.queue_by_id(queue).is_some_and(|queue| queue.group == group) && queues.stats(queue).is_none();
            round.commands.extend(configure_command(meta, queues, queue));
            // Whoever creates it may have read the settings before they changed. Then it is told once it is there.
            if !is_awaited {
                self.changed.remove(&queue);
            }
        }
        // A new leader does not know what the last one came to.
        let count = if self.all_settled { COMPARED_MAX } else { WORK_MAX };
        let some: Vec<QueueId> = queues.queues_after(self.settled_to).take(count).collect();
        self.settled_to = some.last().copied().filter(|_| some.len() == count);
        self.all_settled |= self.settled_to.is_none();
        round.resize.extend(some.iter().filter_map(resize));
        round.commands.extend(some.into_iter().filter_map(|queue| configure_command(meta, queues, queue)));
        round.again = !self.all_settled || changed_count > WORK_MAX;
    }
}

/// Compares the queues above `from`, and adds the commands that create or delete those that only one side has. Returns
/// the last queue that was compared; `None` when all were.
fn disagreements(
    group: GroupId,
    from: Option<QueueId>,
    meta: &metadata::Machine,
    queues: &queue::Machine,
    commands: &mut Vec<Command>,
) -> Option<QueueId> {
    let next = meta.next_queue_id();
    let mut here = queues.queues_after(from).peekable();
    let mut wanted = meta.queues_in_group_after(group, from).peekable();
    let mut looked_at = from;
    for _ in 0..LOOKED_MAX {
        let queue = match (here.peek().copied(), wanted.peek().copied()) {
            (None, None) => return None,
            (Some(one), Some(other)) => one.min(other),
            (Some(one), None) | (None, Some(one)) => one,
        };
        let is_here = here.next_if_eq(&queue).is_some();
        let is_wanted = wanted.next_if_eq(&queue).is_some();
        if meta.moves().pausing(queue).is_some() {
            // Its move decides where it is.
        } else if is_here && !is_wanted && queue < next {
            // One with a higher id than metadata has given out here is one that this node has not heard of yet.
            commands.push(Command::DeleteQueue { queue, if_unused: false, if_empty: false });
        } else if is_wanted && !is_here && !queues.has_ended(queue) {
            commands.push(create_command(meta, queue));
        }
        looked_at = Some(queue);
        if commands.len() >= WORK_MAX {
            break;
        }
    }
    looked_at
}

/// Infers from a queue's settings why it has ended: the machine does not keep the reason.
fn reason(meta: &metadata::Machine, queue: QueueId) -> EndReason {
    match meta.queue_by_id(queue).is_some_and(|queue| queue.auto_delete) {
        true => EndReason::LastConsumer,
        false => EndReason::Expired,
    }
}

#[cfg(test)]
mod tests;
