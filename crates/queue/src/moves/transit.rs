//! One attempt in one group: its records and its inactive queue, and how a queue becomes inactive and active.

use std::{collections::BTreeSet, sync::Arc};

use bytes::Bytes;
use capabilities::Capability;
use types::{MessageRef, QueueId, SessionId};

use super::{Export, Tables};
use crate::{
    Machine, Outcome, Reference, Refusal,
    commands::Scope,
    frozen::{LATE_TICK_MS, MOVE_AHEAD_MS_MAX, MOVE_BEHIND_MS_MAX},
    live::{LiveCounts, Releaser},
    machine::NEVER,
};

/// The data of an attempt. The group counts all its references.
#[derive(Clone, Debug, Default)]
pub(crate) struct Transit {
    pub(crate) staged: Vec<Reference>,
    pub(crate) segments: Vec<Bytes>,
    /// A machine with only the frozen or prepared queue and its tables.
    pub(crate) inactive: Option<Arc<Machine>>,
}

impl Transit {
    pub(crate) fn for_each_reference(&self, on_reference: &mut dyn FnMut(Reference)) {
        self.staged.iter().copied().for_each(&mut *on_reference);
        if let Some(inactive) = &self.inactive {
            inactive.for_each_reference(on_reference);
        }
    }
}

impl Machine {
    /// Returns the data of an attempt that has no inactive queue yet. What is left of an earlier one is dropped: the metadata
    /// begins an attempt only after the copy that the last one kept is active.
    pub(super) fn enter(&mut self, attempt: u64, out: &mut Outcome) -> Result<&mut Transit, Refusal> {
        if attempt > self.moves.attempt {
            self.end_attempt(attempt, false, out);
            self.moves.transit = Some(Transit::default());
        }
        let is_current = attempt == self.moves.attempt;
        self.moves
            .transit
            .as_mut()
            .filter(|transit| is_current && transit.inactive.is_none())
            .ok_or(Refusal::Superseded)
    }

    pub(super) fn stage(
        &mut self,
        attempt: u64,
        scope: &Scope,
        bytes: u64,
        out: &mut Outcome,
    ) -> Result<MessageRef, Refusal> {
        let (index, count) = (scope.index, scope.slots);
        let end = u32::try_from(scope.slots_before + u64::from(count)).ok().filter(|_| count > 0);
        let first_slot = end.ok_or(Refusal::Malformed)? - count;
        self.enter(attempt, out)?;
        self.live.add(count).map_err(|_| Refusal::Malformed)?;
        self.enter(attempt, out)?.staged.push(Reference { index, first_slot, count, bytes });
        Ok(MessageRef { index, slot: first_slot })
    }

    pub(super) fn freeze(&mut self, attempt: u64, id: QueueId, out: &mut Outcome) -> Result<(), Refusal> {
        self.enter(attempt, out)?;
        // The queue is not here at the end of the entry.
        self.with_queue(id, out, |queue, work| queue.attend(work));
        let Export(inactive) = self.export(id).ok_or(Refusal::NoSuchQueue)?;
        inactive.sessions_in(id).for_each(|session| self.sessions.remove(session, id));
        if let Some(queue) = self.queues.remove(&id) {
            self.deadlines.change(id, queue.registered, NEVER);
        }
        self.streams.remove(id);
        self.parts.retain(|(queue, _), _| *queue != id);
        self.moves.forget(id);
        self.hold(inactive, out);
        Ok(())
    }

    pub(super) fn prepare(&mut self, attempt: u64, open_index: u64, out: &mut Outcome) -> Result<(), Refusal> {
        let transit = self.enter(attempt, out)?;
        let mut inactive = crate::snapshot::restore_one(transit.segments.clone()).map_err(|_| Refusal::Malformed)?;
        let staged: BTreeSet<u64> = transit.staged.iter().map(|run| run.index).collect();
        let counts: LiveCounts = std::mem::take(&mut inactive.live);
        let fits = |(index, count): (u64, u32)| {
            index < open_index && staged.contains(&index) && self.live.count(index).checked_add(count).is_some()
        };
        if !counts.iter().all(fits) || inactive.queues().any(|id| self.has_queue(id) || self.has_ended(id)) {
            return Err(Refusal::Malformed);
        }
        if inactive.time > self.time.plus_ms(MOVE_AHEAD_MS_MAX) || self.time > inactive.time.plus_ms(MOVE_BEHIND_MS_MAX)
        {
            return Err(Refusal::TimesDiffer);
        }
        counts.iter().for_each(|(index, count)| self.live.restore(index, count).expect("the sums were checked"));
        self.hold(inactive, out);
        Ok(())
    }

    pub(crate) fn end_attempt(&mut self, attempt: u64, keep: bool, out: &mut Outcome) {
        if attempt < self.moves.attempt {
            return;
        }
        let keep = std::mem::replace(&mut self.moves.attempt, attempt) == attempt && keep;
        let Some(mut transit) = self.moves.transit.take() else { return };
        if let Some(inactive) = transit.inactive.take_if(|_| keep) {
            self.activate(Arc::unwrap_or_clone(inactive), out);
        }
        self.release(&transit, out);
    }

    /// Makes a queue, whose references are counted, all that the attempt has.
    fn hold(&mut self, inactive: Machine, out: &mut Outcome) {
        self.moves.epoch = self.moves.attempt;
        if let Some(before) =
            self.moves.transit.replace(Transit { inactive: Some(Arc::new(inactive)), ..Transit::default() })
        {
            self.release(&before, out);
        }
    }

    fn activate(&mut self, inactive: Machine, out: &mut Outcome) {
        let Some(id) = inactive.queues().next() else { return };
        // Only a command that ignores the epoch can have created or deleted a queue with this id meanwhile.
        let delete = crate::Command::DeleteQueue { queue: id, if_unused: false, if_empty: false };
        crate::commands::apply(self, &Scope::default(), &delete, out);
        self.ended.remove(&id);

        inactive.sessions_in(id).for_each(|session| self.sessions.insert(session, id));
        let Machine { time, mut queues, streams, sources, receipts, parts, .. } = inactive;
        self.time = self.time.max(time);
        self.streams.merge(streams);
        self.parts.extend(parts);
        self.moves.tables.insert(id, Arc::new(Tables { sources, receipts }));
        if let Some(queue) = queues.remove(&id) {
            queue.reissue_letters(id, self.format, &mut out.dead_letters);
            out.unlabelled.extend(queue.needs_labels().then_some(id));
            let mut queue = Arc::unwrap_or_clone(queue);
            // No client could use it meanwhile, and only active queues are given the time of an outage.
            if self.has(Capability::PatientDelays) && time.plus_ms(LATE_TICK_MS) < self.time {
                queue.allow_for_pause(time, self.time);
            }
            self.restore_queue(id, queue);
        }
    }

    fn release(&mut self, transit: &Transit, out: &mut Outcome) {
        let mut releaser = Releaser::new(&mut self.live, &mut out.dead);
        transit.for_each_reference(&mut |run| releaser.release(run.index, run.count));
        releaser.finish();
    }

    fn sessions_in(&self, id: QueueId) -> impl Iterator<Item = SessionId> + '_ {
        self.consumers(id).map(|consumer| consumer.key.session)
    }
}
