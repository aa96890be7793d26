//! Ends consumers, with or without a request of their client.

use queue::{CancelReason, Command};

use super::{
    super::{
        Protocol, Response,
        declaring::{Detaching, Place, Step},
        endpoint::Endpoint,
        request::Cancel,
        shared::{Context, Shared},
    },
    Consuming,
    consumer::Consumer,
};
use crate::{metrics, reply_to};

impl Consuming {
    /// Returns the step that ends a consumer. One that is not known is answered as if it had been: then there is
    /// nothing to wait for.
    pub(crate) fn cancel(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        cancel: Cancel,
    ) -> Option<Step> {
        let Cancel { consumer_tag, no_wait } = cancel;
        let number = self.consumers.number_of(&consumer_tag);
        let answer = Response::Cancelled(consumer_tag);
        let Some((number, consumer)) = number.and_then(|number| Some((number, self.consumers.get_mut(number)?))) else {
            endpoint.answer(cx, no_wait, answer);
            return None;
        };
        let place = Place { queue: consumer.queue, group: consumer.group };
        consumer.is_cancelled = true;
        // The reserve goes back before the next single active consumer takes over.
        if consumer.explicit.is_some() {
            consumer.last_stop(cx.shared, endpoint, number);
        } else if consumer.reserve.granted > 0 {
            self.grant_to(cx.shared, endpoint, number);
        }
        Some(Step::Detach(Detaching { number, place, answer: (!no_wait).then_some(answer) }))
    }

    /// Ends a consumer whose client did not ask for that. While the client waits for a queue to be deleted
    /// (`is_deleting`), what it is told of consumers follows the answer, as in RabbitMQ.
    pub(crate) fn cancelled(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        number: u32,
        reason: CancelReason,
        is_deleting: bool,
    ) {
        let Some(consumer) = self.consumers.get(number) else { return };
        let (tag, was_active, held) = (consumer.tag.clone(), consumer.is_active, consumer.unacked.get());
        let (queue, group) = (consumer.queue, consumer.group);
        match reason {
            CancelReason::SessionLost { .. }
            | CancelReason::TakenOver
            | CancelReason::Contested
            | CancelReason::Disconnected
            | CancelReason::QueueGone => {
                self.end_consumer(cx, endpoint, number);
                if was_active && endpoint.takes_deliveries() {
                    if group.local_node().is_some_and(|node| !cx.shared.client.services.groups().is_node_up(node)) {
                        cx.protocol.queue_lost(endpoint.number);
                    }
                    if is_deleting {
                        self.cancels_due.push(tag);
                    } else {
                        cx.protocol.consumer_ended(endpoint.number, &tag);
                    }
                }
            }
            CancelReason::Timeout { after_ms } => {
                self.end_consumer(cx, endpoint, number);
                // What the client held is back in the queue. What it still says of it comes too late.
                self.free_room(held);
                self.consumers.note_timed_out(number);
                // The queue repeats the notice after each failover until then.
                endpoint.chunk(cx.shared, group).push(Command::Detach { queue, number });
                if endpoint.takes_deliveries() {
                    cx.protocol.consumer_timed_out(endpoint.number, &tag, after_ms);
                }
            }
        }
        if self.waiting > 0 || self.has_shared_room {
            endpoint.has_work(cx.shared);
        }
    }

    /// Ends a consumer whose user may not read its queue.
    pub(crate) fn revoke(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        number: u32,
        is_deleting: bool,
    ) {
        let Some(consumer) = self.consumers.get(number) else { return };
        let (queue, group) = (consumer.queue, consumer.group);
        cx.shared.client.note_interruption();
        self.cancelled(cx, endpoint, number, CancelReason::QueueGone, is_deleting);
        endpoint.chunk(cx.shared, group).push(Command::Detach { queue, number });
    }

    /// Tells of the consumers that ended with the queue whose deletion was just answered.
    pub(crate) fn tell_cancelled(&mut self, cx: &mut Context<'_, impl Protocol>, endpoint: &Endpoint) {
        for tag in std::mem::take(&mut self.cancels_due) {
            if endpoint.takes_deliveries() {
                cx.protocol.consumer_ended(endpoint.number, &tag);
            }
        }
    }

    /// Ends a consumer: what it was not sent goes back to its queue.
    pub(crate) fn end_consumer(&mut self, cx: &mut Context<'_, impl Protocol>, endpoint: &mut Endpoint, number: u32) {
        let Some(mut consumer) = self.forget_consumer(cx.shared, endpoint, number) else { return };
        self.send_settled(cx, endpoint, number, &mut consumer);
        self.give_back_waiting(cx.shared, endpoint, number, &consumer);
    }

    /// Ends consumers of a channel that closes, and returns their number.
    pub(crate) fn end_where(
        &mut self,
        shared: &mut Shared,
        endpoint: &mut Endpoint,
        is_meant: impl Fn(&Consumer) -> bool,
    ) -> usize {
        let meant = self.consumers.iter().filter(|(_, consumer)| is_meant(consumer));
        let numbers: Vec<u32> = meant.map(|(number, _)| number).collect();
        for &number in &numbers {
            if let Some(consumer) = self.forget_consumer(shared, endpoint, number) {
                self.give_back_waiting(shared, endpoint, number, &consumer);
            }
        }
        numbers.len()
    }

    /// Removes a consumer, and returns it: what it was not sent is still to be given back.
    pub(crate) fn forget_consumer(
        &mut self,
        shared: &Shared,
        endpoint: &mut Endpoint,
        number: u32,
    ) -> Option<Consumer> {
        let consumer = self.consumers.remove(number)?;
        shared.client.services.registry().unwatch(consumer.queue, endpoint.key(number));
        if reply_to::is_reply_queue(consumer.queue) {
            endpoint.reply_name = None;
        }
        metrics::consumer_removed();
        shared.client.services.activities().consumer_removed(shared.client.protocol.counted_as);
        if consumer.is_active {
            shared.client.tell_consumer_deleted(endpoint.number, &consumer.details());
        }
        Some(consumer)
    }
}
