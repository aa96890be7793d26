//! The target queues of a dead letter in one group, and which of them have taken it.

use std::sync::Arc;

use queue::SlotRange;
use types::QueueId;

use crate::message::route::{Asks, Route};

/// Queues of a letter's route that are in one group. Letters with the same route share its memory.
#[derive(Debug)]
pub(crate) struct Targets {
    route: Arc<Route>,
    /// The position of the group's part in the route.
    part: usize,
    /// The queues of that part that are left out, ascending.
    except: Option<Arc<[QueueId]>>,
}

impl Targets {
    /// Returns all queues of one part of a route.
    pub(super) fn new(route: Arc<Route>, part: usize) -> Self {
        Targets { route, part, except: None }
    }

    pub(super) fn queues(&self) -> impl Iterator<Item = QueueId> {
        let except = self.except.as_deref().unwrap_or_default();
        let all = self.route.parts[self.part].runs(Asks::default()).map(|(queue, _)| queue);
        all.filter(|queue| except.binary_search(queue).is_err())
    }

    /// Returns the queues that have taken the letter, given those that have not; `None` when none has.
    pub(super) fn without(self, failed: Option<Arc<[QueueId]>>) -> Option<Self> {
        Some(Targets { except: failed, ..self }).filter(|rest| rest.queues().next().is_some())
    }
}

/// Returns for each slot the queues that have not taken it, ascending. Consecutive slots share equal lists.
pub(super) fn failed_by_slot(undelivered: &[(QueueId, SlotRange)], slots: usize) -> Vec<Option<Arc<[QueueId]>>> {
    let index = |slot| usize::try_from(slot).unwrap_or(usize::MAX);
    let mut lists = vec![Vec::new(); slots];
    for (queue, range) in undelivered {
        lists.iter_mut().skip(index(range.first)).take(index(range.count)).for_each(|list| list.push(*queue));
    }
    let mut last: Option<Arc<[QueueId]>> = None;
    let share = |mut list: Vec<QueueId>| {
        list.sort_unstable();
        if last.as_deref().unwrap_or_default() != list {
            last = (!list.is_empty()).then(|| list.into());
        }
        last.clone()
    };
    lists.into_iter().map(share).collect()
}
