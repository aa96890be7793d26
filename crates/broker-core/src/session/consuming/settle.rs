//! Settles deliveries that the client is done with, gathered per consumer.

use types::ConsumerKey;

use super::{
    super::{
        Protocol, Response,
        endpoint::Endpoint,
        request::{Disposition, RequestKind, Settled},
        shared::Context,
    },
    Consuming,
};
use crate::statistics::Count;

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
            if self.consumers.has_timed_out(settled.consumer) {
                continue;
            }
            let count = settled.range.count();
            cx.shared.client.tally.settled += count;
            if disposition == Disposition::Ack {
                cx.shared.client.tally.with_queue(endpoint.number, settled.queue).add(Count::Ack, count);
            }
            if settled.consumer != ConsumerKey::GET {
                self.unacked = self.unacked.saturating_sub(count);
                if let Some(consumer) = self.consumers.get_mut(settled.consumer) {
                    consumer.unacked.remove(count);
                    let (is_reader, has_waiting) = (consumer.reader.is_some(), !consumer.waiting.is_empty());
                    let is_granted = consumer.is_granted_by_settling(self.shared_prefetch);
                    if has_waiting {
                        self.consumers.update_ready(settled.consumer);
                    }
                    if is_reader {
                        // A stream holds nothing for its readers.
                        continue;
                    }
                    if is_granted && self.credit_due.last() != Some(&settled.consumer) {
                        self.credit_due.push(settled.consumer);
                    }
                }
            }
            // Without a group the queue is gone, and what was held of it.
            if let Some(group) = self.group_of(cx.shared, settled.consumer, settled.queue) {
                endpoint.chunk(cx.shared, group).settle(disposition, settled.queue, settled.consumer, settled.range);
            }
        }
        if self.waiting > 0 || !self.credit_due.is_empty() {
            endpoint.has_work(cx.shared);
        }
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
