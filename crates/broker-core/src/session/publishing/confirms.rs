//! Publisher confirms: a message is confirmed when every Raft group that it was routed to has committed it. It is nacked
//! if a queue rejected it, or if its result is unknown.
//!
//! Most messages go to one group, and their sequence numbers are kept as ranges in the pending chunk. Messages for
//! several groups are tracked here, with one record for each run of messages in a batch that have the same route.

use std::{collections::BTreeMap, sync::Arc};

use queue::SlotRange;
use types::SeqRange;

use super::{
    super::{Protocol, endpoint::Endpoint, pending::PendingChunk, shared::Context},
    Publishing,
};
use crate::{
    message::{ranges, route::Route},
    statistics::Count,
};

/// A session's unconfirmed publishes that were routed to several groups.
#[derive(Debug, Default)]
pub(crate) struct SharedConfirms {
    next_id: u64,
    waiting: BTreeMap<u64, SharedConfirm>,
    /// The record of this batch's last message. The next message joins it if it has the same route.
    open: Option<(Arc<Route>, u64)>,
}

#[derive(Debug)]
struct SharedConfirm {
    numbers: Vec<SeqRange>,
    answers_due: usize,
    failed: bool,
    /// The numbers that a queue has rejected, unsorted.
    rejected: Vec<SeqRange>,
}

/// The outcome of a chunk's messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate<'a> {
    /// They are enqueued, except for these rejected slots (ascending, not overlapping).
    Applied(&'a [SlotRange]),
    /// They may or may not be enqueued.
    Unknown,
}

/// The acks and nacks to send to a publisher.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Verdicts {
    /// Confirmed.
    pub(crate) done: Vec<SeqRange>,
    /// Nacked: a queue has rejected them, or their outcome is unknown.
    pub(crate) failed: Vec<SeqRange>,
}

impl SharedConfirms {
    /// Tracks a message, and returns its record's id. The caller stores the id in the chunk for each group of the route.
    pub(crate) fn add(&mut self, number: u64, route: &Arc<Route>) -> u64 {
        if let Some((open, id)) = &self.open
            && Arc::ptr_eq(open, route)
            && let Some(shared) = self.waiting.get_mut(id)
        {
            ranges::add(&mut shared.numbers, SeqRange::one(number));
            return *id;
        }
        let id = self.next_id;
        self.next_id += 1;
        let shared = SharedConfirm {
            numbers: vec![SeqRange::one(number)],
            answers_due: route.parts.len(),
            failed: false,
            rejected: Vec::new(),
        };
        self.waiting.insert(id, shared);
        self.open = Some((Arc::clone(route), id));
        id
    }

    /// Closes the last record when its batch is submitted, so that no later message joins it.
    pub(crate) fn seal(&mut self) {
        self.open = None;
    }

    /// Records a chunk's outcome, and returns the acks and nacks that are now due.
    pub(crate) fn answered(&mut self, chunk: &PendingChunk, fate: Fate<'_>) -> Verdicts {
        let mut verdicts = Verdicts::default();
        let own = chunk.confirms.iter().map(|entry| entry.numbers);
        match fate {
            Fate::Unknown => verdicts.failed.extend(own),
            Fate::Applied([]) => verdicts.done.extend(own),
            Fate::Applied(slots) => {
                let rejected = chunk.confirms.iter().flat_map(|entry| entry.numbers_in(slots));
                verdicts.split(own.collect(), rejected.collect());
            }
        }
        for parts in chunk.shared.chunk_by(|one, next| one.id == next.id) {
            let id = parts[0].id;
            let Some(shared) = self.waiting.get_mut(&id) else { continue };
            shared.answers_due -= 1;
            match fate {
                Fate::Unknown => shared.failed = true,
                Fate::Applied(slots) => {
                    shared.rejected.extend(parts.iter().flat_map(|part| part.publishes.numbers_in(slots)));
                }
            }
            if shared.answers_due == 0
                && let Some(shared) = self.waiting.remove(&id)
            {
                if shared.failed {
                    verdicts.failed.extend(shared.numbers);
                } else {
                    verdicts.split(shared.numbers, shared.rejected);
                }
            }
        }
        verdicts
    }
}

impl Publishing {
    /// Releases a chunk's in-flight bytes, and sends the publisher the acks and nacks that are due.
    pub(crate) fn settle_chunk(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &Endpoint,
        chunk: &PendingChunk,
        fate: Fate<'_>,
    ) {
        cx.shared.client.in_flight_bytes -= chunk.bytes;
        let verdicts = self.confirms.answered(chunk, fate);
        let count = |ranges: &[SeqRange]| ranges.iter().map(|range| range.count()).sum::<u64>();
        cx.shared.client.tally.confirmed += count(&verdicts.done);
        cx.shared.client.tally.refused += count(&verdicts.failed);
        for (exchange, count) in verdicts.done.iter().flat_map(|numbers| chunk.exchanges_of(*numbers)) {
            cx.shared.client.tally.with_exchange(endpoint.number, exchange).add(Count::Confirm, count);
        }
        if !endpoint.is_open {
            return;
        }
        for range in verdicts.done {
            cx.protocol.confirm(endpoint.number, range, true);
        }
        for range in verdicts.failed {
            cx.shared.client.note_interruption();
            cx.protocol.confirm(endpoint.number, range, false);
        }
    }
}

impl Verdicts {
    /// Adds `rejected` to the nacks, and the rest of `numbers` to the acks.
    fn split(&mut self, numbers: Vec<SeqRange>, mut rejected: Vec<SeqRange>) {
        if rejected.is_empty() {
            self.done.extend(numbers);
            return;
        }
        ranges::normalize(&mut rejected);
        self.done.extend(ranges::without(&numbers, &rejected));
        self.failed.extend(rejected);
    }
}

#[cfg(test)]
mod tests {
    use types::{GroupId, QueueId};

    use super::*;

    const TAKEN: Fate<'static> = Fate::Applied(&[]);

    fn two_groups() -> Arc<Route> {
        let queue = |id, group| routing::QueueRef { queue: QueueId(id), group: GroupId(group) };
        Arc::new(Route::to([queue(1, 1), queue(2, 2)]))
    }

    fn chunk(group: u32, shared: u64, numbers: impl Iterator<Item = u64>) -> PendingChunk {
        let mut chunk = PendingChunk::new(GroupId(group));
        for (slot, number) in (0..).zip(numbers) {
            chunk.number_shared(shared, slot, number);
        }
        chunk
    }

    #[test]
    fn a_message_of_two_groups_is_confirmed_by_the_second_answer() {
        let mut confirms = SharedConfirms::default();
        let route = two_groups();
        let id = confirms.add(5, &route);
        assert_eq!(confirms.add(6, &route), id);
        confirms.seal();
        assert_eq!(confirms.answered(&chunk(1, id, 5..=6), TAKEN), Verdicts::default());
        let both = vec![SeqRange { first: 5, last: 6 }];
        assert_eq!(confirms.answered(&chunk(2, id, 5..=6), TAKEN), Verdicts { done: both, failed: vec![] });
    }

    #[test]
    fn a_message_that_one_of_its_groups_failed_is_refused() {
        let mut confirms = SharedConfirms::default();
        let id = confirms.add(1, &two_groups());
        confirms.answered(&chunk(1, id, 1..=1), Fate::Unknown);
        let verdicts = confirms.answered(&chunk(2, id, 1..=1), TAKEN);
        assert_eq!(verdicts, Verdicts { done: vec![], failed: vec![SeqRange::one(1)] });
    }

    #[test]
    fn messages_of_different_batches_do_not_share_a_record() {
        let mut confirms = SharedConfirms::default();
        let route = two_groups();
        let first = confirms.add(1, &route);
        confirms.seal();
        assert_ne!(confirms.add(2, &route), first);
    }

    #[test]
    fn exactly_the_messages_that_a_queue_rejected_are_refused() {
        let mut confirms = SharedConfirms::default();
        let mut pending = PendingChunk::new(GroupId(1));
        for (slot, number) in (4..).zip(1..=5) {
            pending.number(slot, number);
        }
        let rejected = [SlotRange { first: 5, count: 2 }, SlotRange { first: 8, count: 1 }];
        let verdicts = confirms.answered(&pending, Fate::Applied(&rejected));
        assert_eq!(verdicts.done, [SeqRange::one(1), SeqRange::one(4)]);
        assert_eq!(verdicts.failed, [SeqRange { first: 2, last: 3 }, SeqRange::one(5)]);
    }

    #[test]
    fn what_any_of_several_groups_rejected_is_refused() {
        let mut confirms = SharedConfirms::default();
        let route = two_groups();
        let id = confirms.add(1, &route);
        for number in 2..=4 {
            confirms.add(number, &route);
        }
        let (of_one, of_two) = ([SlotRange { first: 3, count: 1 }], [SlotRange { first: 1, count: 1 }]);
        assert_eq!(confirms.answered(&chunk(1, id, 1..=4), Fate::Applied(&of_one)), Verdicts::default());
        let verdicts = confirms.answered(&chunk(2, id, 1..=4), Fate::Applied(&of_two));
        assert_eq!(verdicts.done, [SeqRange::one(1), SeqRange::one(3)]);
        assert_eq!(verdicts.failed, [SeqRange::one(2), SeqRange::one(4)]);
    }
}
