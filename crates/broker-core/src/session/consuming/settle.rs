//! Settles deliveries that the client is done with, gathered per consumer.

use capabilities::Capability;
use types::{ConsumerKey, GroupId, SeqRange};

use super::{
    super::{
        Protocol, Response,
        endpoint::Endpoint,
        request::{Disposition, RequestKind, Settled},
        shared::{Context, Shared},
    },
    Consuming,
};
use crate::statistics::Count;

/// Returns the deliveries of a client that is gone. As when its session ends, only the oldest counts as failed.
fn abandon(shared: &mut Shared, endpoint: &mut Endpoint, group: GroupId, settled: &Settled) {
    let Settled { queue, consumer, mut range } = *settled;
    endpoint.excuse(shared, group);
    let blames_oldest = shared.client.services.metadata().read().has(Capability::FairBlame);
    let chunk = endpoint.chunk(shared, group);
    if blames_oldest {
        chunk.settle(Disposition::Abandon, queue, consumer, SeqRange::one(range.first));
        chunk.excuse();
        range.first += 1;
    }
    if range.first <= range.last {
        chunk.settle(Disposition::Abandon, queue, consumer, range);
    }
}

impl Consuming {
    /// Gives settled deliveries to their queues: they are done with, or come back.
    pub(crate) fn settle(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        disposition: Disposition,
        deliveries: &[Settled],
    ) {
        for settled in deliveries {
            // Without a group the queue is gone, and what was held of it.
            if self.count_settled(cx.shared, endpoint, disposition, settled)
                && let Some(group) = self.group_of(cx.shared, settled.consumer, settled.queue)
            {
                if disposition == Disposition::Abandon {
                    abandon(cx.shared, endpoint, group, settled);
                } else {
                    endpoint.chunk(cx.shared, group).settle(
                        disposition,
                        settled.queue,
                        settled.consumer,
                        settled.range,
                    );
                }
            }
        }
        if self.waiting > 0 || !self.credit_due.is_empty() {
            endpoint.has_work(cx.shared);
        }
    }

    /// Does as [`Consuming::settle`] for deliveries that their queue has settled already.
    pub(crate) fn settled_by_commit(
        &mut self,
        shared: &mut Shared,
        endpoint: &mut Endpoint,
        disposition: Disposition,
        settled: &Settled,
    ) {
        self.count_settled(shared, endpoint, disposition, settled);
        endpoint.has_work(shared);
    }

    /// Returns the address of the deliveries' queue; `None` for a stream, and for a queue that is gone.
    pub(crate) fn holding_group(&self, shared: &Shared, settled: &Settled) -> Option<GroupId> {
        let is_reader = self.consumers.get(settled.consumer).is_some_and(|consumer| consumer.reader.is_some());
        if is_reader { None } else { self.group_of(shared, settled.consumer, settled.queue) }
    }

    /// Frees the deliveries' places in the prefetch. Returns whether their queue has to hear of them.
    #[inline]
    fn count_settled(
        &mut self,
        shared: &mut Shared,
        endpoint: &mut Endpoint,
        disposition: Disposition,
        settled: &Settled,
    ) -> bool {
        if self.consumers.has_timed_out(settled.consumer) {
            return false;
        }
        let count = settled.range.count();
        shared.client.tally.settled += count;
        if disposition == Disposition::Ack {
            shared.client.tally.with_queue(endpoint.number, settled.queue).add(Count::Ack, count);
            endpoint.interruptions = shared.client.interruptions();
        } else if disposition != Disposition::Discard {
            self.recall_surplus(shared, endpoint, settled.consumer);
        }
        if settled.consumer == ConsumerKey::GET {
            return true;
        }
        self.free_room(count);
        let Some(consumer) = self.consumers.get_mut(settled.consumer) else { return true };
        consumer.unacked.remove(count);
        let (is_reader, has_waiting) = (consumer.reader.is_some(), !consumer.waiting.is_empty());
        let is_granted = consumer.is_granted_by_settling(self.shared_prefetch);
        if has_waiting {
            self.consumers.update_ready(settled.consumer);
        }
        if is_reader {
            // A stream holds nothing for its readers.
            return false;
        }
        if is_granted && self.credit_due.last() != Some(&settled.consumer) {
            self.credit_due.push(settled.consumer);
        }
        true
    }

    /// Gives back all that the client holds. As in RabbitMQ the answer does not wait for the queues.
    pub(crate) fn recover(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        deliveries: &[Settled],
        has_reply: bool,
    ) {
        self.settle(cx, endpoint, Disposition::Requeue { failed: false }, deliveries);
        endpoint.answer(cx, !has_reply, Response::Done(RequestKind::Recover));
    }
}
