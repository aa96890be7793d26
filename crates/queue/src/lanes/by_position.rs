//! Finds and removes ready messages by their positions, whatever their priority.

use super::{Lane, Lanes};
use crate::{
    frozen::{Budget, SPLIT_MAX},
    held::Taken,
};

impl Lanes {
    /// Returns the messages of several lanes from a position on, ascending.
    pub(crate) fn in_order<'a>(all: impl IntoIterator<Item = &'a Lanes>, from: u64) -> impl Iterator<Item = Taken> {
        let mut sources: Vec<Box<dyn Iterator<Item = Taken>>> = Vec::new();
        for lane in all.into_iter().flat_map(Lanes::descending) {
            let runs = lane.backlog.runs_from(from);
            sources.push(Box::new(runs.flat_map(|piece| (0..piece.count).map(move |at| Taken::of_piece(&piece, at)))));
            sources.push(Box::new(lane.loose.iter_from(from)));
        }
        let mut sources: Vec<_> = sources.into_iter().map(Iterator::peekable).collect();
        std::iter::from_fn(move || {
            let heads = sources.iter_mut().filter_map(|source| Some((source.peek()?.position, source)));
            heads.min_by_key(|(position, _)| *position)?.1.next()
        })
    }

    /// Returns the greatest position of a loose message.
    pub(crate) fn last_loose(&self) -> Option<u64> {
        self.iter().filter_map(|lane| lane.loose.last_position()).max()
    }

    pub(crate) fn has(&self, position: u64) -> bool {
        Lanes::in_order([self], position).next().is_some_and(|message| message.position == position)
    }

    /// Removes a message that is loose, or the first of its backlog.
    pub(crate) fn remove(&mut self, position: u64) -> Option<Taken> {
        let message = self.iter_mut().find_map(|lane| match lane.backlog.head() {
            Some((head, _)) if head == position => lane.backlog.take(1, |piece| Taken::of_piece(piece, 0)),
            Some(_) | None => lane.loose.take(position),
        })?;
        self.messages -= 1;
        self.bytes -= u64::from(message.size);
        self.tidy(message.priority);
        Some(message)
    }

    /// Makes the messages before one in its backlog loose, so that it can be removed. Returns false if some are left.
    pub(crate) fn split_backlog_at(&mut self, position: u64) -> bool {
        let has_it =
            |lane: &&mut Lane| lane.backlog.runs_from(position).next().is_some_and(|run| run.position == position);
        let Some(Lane { backlog, loose }) = self.iter_mut().find(has_it) else { return true };
        let mut budget = Budget::of(SPLIT_MAX.get());
        while let Some((head, _)) = backlog.head()
            && head < position
        {
            if !budget.has_some() {
                return false;
            }
            backlog.take(budget.left().min(position - head), |piece| {
                budget.spend(piece.count.into());
                (0..piece.count).for_each(|at| _ = loose.insert(&Taken::of_piece(piece, at)));
            });
        }
        true
    }

    /// Adds the messages of lanes without backlogs. The smaller side is copied.
    pub(crate) fn absorb(&mut self, mut other: Lanes) {
        if other.messages > self.messages {
            std::mem::swap(self, &mut other);
        }
        for lane in other.iter() {
            lane.backlog.runs().for_each(|piece| self.push(piece));
            lane.loose.iter().for_each(|message| _ = self.insert(message));
        }
    }

    fn iter_mut(&mut self) -> impl Iterator<Item = &mut Lane> {
        [&mut self.main].into_iter().chain(self.more.values_mut())
    }
}
