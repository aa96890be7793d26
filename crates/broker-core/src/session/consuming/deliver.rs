//! Deliveries: repeats are dropped, the rest goes to the client as fast as it may and does read.

use replication::{Pace, SessionDelivery};
use tokio::time::Instant;
use tracing::debug;
use types::SeqRange;

use super::{
    super::{
        Protocol,
        declaring::Place,
        endpoint::Endpoint,
        request::Disposition,
        shared::{Context, OUTPUT_HIGH, Shared},
    },
    Consuming,
    consumer::{Consumer, Waiting},
    credit::CreditWindow,
    send::Sending,
    supply::{give_back_unsent, late},
};
use crate::failure::Failure;

impl Consuming {
    /// Takes messages for a consumer.
    ///
    /// # Errors
    /// When a stored message cannot be read: the channel ends.
    pub(crate) fn deliver(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        delivery: SessionDelivery,
    ) -> Result<(), Failure> {
        let number = delivery.consumer.number;
        let Some(consumer) = self.consumers.get_mut(number) else {
            self.give_back_late(cx, endpoint, &delivery);
            return Ok(());
        };
        if delivery.messages.is_empty() && !consumer.is_held() {
            // What was settled as it was sent, and lost on the way, is not sent again; credit for it is.
            consumer.last_seq = consumer.last_seq.max(delivery.first_seq.saturating_sub(1));
            let seq = consumer.last_seq;
            if consumer.waiting.is_empty()
                && let Some(credit) = &mut consumer.credit
                && credit.passed(seq)
                && self.credit_due.last() != Some(&number)
            {
                self.credit_due.push(number);
            }
        }
        let is_behind_gap = delivery.first_seq > consumer.last_seq + 1;
        let has_more = delivery.has_more;
        for (seq, message) in (delivery.first_seq..).zip(delivery.messages) {
            if seq <= consumer.last_seq {
                cx.shared.client.tally.repeated += 1;
            } else {
                // What is settled as it is sent is not sent again by a new leader: a gap is what was lost on the way.
                if seq != consumer.last_seq + 1 && consumer.is_held() {
                    // They are asked for, with these behind them.
                    let (session, last) = (endpoint.session, consumer.last_seq);
                    debug!(%session, number, seq, last, "deliveries are missing");
                    break;
                }
                consumer.last_seq = seq;
                if message.is_lost {
                    consumer.withhold(cx.shared, endpoint, number, seq);
                    // It has used up credit, and no ack will come for it.
                    if self.credit_due.last() != Some(&number) {
                        self.credit_due.push(number);
                    }
                    continue;
                }
                if consumer.selector.as_ref().is_some_and(|selector| !cx.shared.selects(selector, &message.record)) {
                    let chunk = endpoint.chunk(cx.shared, consumer.group);
                    chunk.settle(Disposition::Ack, consumer.queue, number, SeqRange::one(seq));
                    if consumer.credit.is_some() && self.credit_due.last() != Some(&number) {
                        self.credit_due.push(number);
                    }
                    continue;
                }
                consumer.supply.add(message.record.len());
                consumer.waiting.push_back(Waiting { seq, message });
                self.waiting += 1;
            }
        }
        if consumer.stop.is_some() {
            self.credit_due.push(number);
        }
        if consumer.is_held() && is_behind_gap {
            consumer.supply.came_behind_gap(Instant::now());
        } else if consumer.is_held() && consumer.supply.came(has_more) {
            let (group, queue) = (consumer.group, consumer.queue);
            cx.shared.client.services.groups().pace(group, endpoint.key(number), queue, Pace::Pause);
        }
        let sent = self.send_waiting(cx, endpoint, number);
        if self.waiting > 0 || !self.credit_due.is_empty() || endpoint.serves_link {
            endpoint.has_work(cx.shared);
        }
        sent
    }

    /// Sends what waits, to all consumers in turn, until the client may not or does not take more.
    ///
    /// # Errors
    /// When a stored message cannot be read: the channel ends.
    pub(crate) fn send_all_waiting(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &Endpoint,
    ) -> Result<(), Failure> {
        if self.waiting == 0 || endpoint.pauses_deliveries {
            return Ok(());
        }
        for _ in 0..self.consumers.ready_count() {
            // Only replies are sent beyond the shared prefetch.
            let has_replies = endpoint.reply_name.is_some() || cx.shared.prefetch_changes_consumers;
            let is_full = self.shared_prefetch > 0 && self.unacked >= self.shared_prefetch.into();
            if cx.protocol.unsent_bytes() >= OUTPUT_HIGH || (is_full && !has_replies) {
                break;
            }
            let Some(number) = self.consumers.next_ready() else { break };
            self.send_waiting(cx, endpoint, number)?;
        }
        Ok(())
    }

    /// Sends what waits for one consumer.
    fn send_waiting(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &Endpoint,
        number: u32,
    ) -> Result<(), Failure> {
        let sent = self.send_some(cx, endpoint, number);
        self.consumers.update_ready(number);
        self.settles_soon(cx.shared, endpoint, number);
        self.ask_for_more(cx.shared, endpoint, number);
        sent
    }

    fn send_some(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &Endpoint,
        number: u32,
    ) -> Result<(), Failure> {
        let Some(consumer) = self.consumers.get_mut(number) else { return Ok(()) };
        if !consumer.is_active || !endpoint.takes_deliveries() || endpoint.pauses_deliveries {
            return Ok(());
        }
        let mut sending = Sending::new(cx, endpoint.number, number, consumer);
        let mut room = if consumer.explicit.is_some() { cx.protocol.delivery_room(endpoint.number) } else { 0 };
        let keep_up_to = consumer.stop.map_or(u64::MAX, |stop| stop.keep_up_to);
        // Such a client has not asked for a shared prefetch, and may need a reply to finish what it holds.
        let is_exempt = consumer.no_ack && cx.shared.prefetch_changes_consumers;
        let shared_prefetch = if is_exempt { 0 } else { self.shared_prefetch };
        while cx.protocol.unsent_bytes() + sending.bytes < OUTPUT_HIGH {
            if consumer.waiting.front().is_none_or(|next| next.seq > keep_up_to) {
                break;
            }
            if let Some(credit) = &mut consumer.explicit {
                if room == 0 || !credit.take() {
                    break;
                }
                room -= 1;
            } else if consumer.must_wait(self.unacked, shared_prefetch) {
                break;
            }
            let Some(waiting) = consumer.waiting.pop_front() else { break };
            self.waiting -= 1;
            consumer.reserve.sent += 1;
            self.unacked += u64::from(!consumer.no_ack);
            consumer.unacked.add(u64::from(!consumer.no_ack));
            let bytes = waiting.message.record.len();
            consumer.supply.remove(bytes);
            let seq = waiting.seq;
            if consumer.is_settled_here {
                consumer.sent.add(seq);
            }
            sending.push(cx, consumer, waiting)?;
            if let Some(credit) = &mut consumer.credit
                && credit.sent(seq, bytes)
                && self.credit_due.last() != Some(&number)
            {
                self.credit_due.push(number);
            }
        }
        consumer.measure_rate(cx.shared, endpoint, number, self.shared_prefetch);
        sending.finish(cx, consumer)
    }

    /// Grants credit to the consumers that have used half of theirs.
    pub(crate) fn grant_credit(&mut self, shared: &mut Shared, endpoint: &mut Endpoint) {
        self.has_shared_room = false;
        for number in std::mem::take(&mut self.credit_due) {
            self.grant_to(shared, endpoint, number);
        }
    }

    /// Brings the credit and the reserve of one consumer up to date.
    pub(super) fn grant_to(&mut self, shared: &mut Shared, endpoint: &mut Endpoint, number: u32) {
        let Some(consumer) = self.consumers.get_mut(number).filter(|consumer| consumer.credit.is_some()) else {
            return;
        };
        let was_stopped = consumer.stop.is_some();
        self.waiting -= consumer.catch_up();
        if consumer.stop.is_none() {
            let raised = consumer.grant(self.unacked, self.shared_prefetch);
            if let Some(up_to) = raised {
                endpoint.chunk(shared, consumer.group).credit(consumer.queue, number, up_to);
            }
            let granted = consumer.credit.as_ref().map_or(0, CreditWindow::granted);
            consumer.follow_reserve(shared, endpoint, number, granted, consumer.reserve_size(self.shared_prefetch));
            if raised.is_some() {
                self.settle_sent(shared, endpoint, number);
            }
        }
        if was_stopped {
            self.consumers.update_ready(number);
            self.ask_for_more(shared, endpoint, number);
        }
    }

    /// Sends a consumer that ends what it was not sent, where that is settled already.
    pub(super) fn send_settled(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &Endpoint,
        number: u32,
        consumer: &mut Consumer,
    ) {
        if !consumer.no_ack || consumer.explicit.is_some() || !endpoint.takes_deliveries() {
            return;
        }
        self.waiting -= consumer.waiting.len();
        // The consumer ends anyway: a message that cannot be read is left out.
        let mut sending = Sending::new(cx, endpoint.number, number, consumer);
        for waiting in std::mem::take(&mut consumer.waiting) {
            consumer.sent.add(waiting.seq);
            sending.push(cx, consumer, waiting).ok();
        }
        sending.finish(cx, consumer).ok();
    }

    /// Gives back to its queue what a consumer that ends was not sent.
    pub(super) fn give_back_waiting(
        &mut self,
        shared: &mut Shared,
        endpoint: &mut Endpoint,
        number: u32,
        consumer: &Consumer,
    ) {
        self.waiting -= consumer.waiting.len();
        if !consumer.is_held() {
            return;
        }
        if let Some(sent) = consumer.sent.range() {
            endpoint.chunk(shared, consumer.group).settle(Disposition::Ack, consumer.queue, number, sent);
        }
        give_back_unsent(shared, endpoint, consumer.place(), number, consumer.last_wanted(0));
    }

    /// Gives back messages that come for a consumer that has ended, unless the client has seen them.
    fn give_back_late(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        delivery: &SessionDelivery,
    ) {
        let number = delivery.consumer.number;
        let count = u64::try_from(delivery.messages.len()).unwrap_or(u64::MAX);
        let Some(last_seen) = self.consumers.ended_mut(number) else { return };
        let SeqRange { first, last } = late(delivery.first_seq, count, delivery.has_more);
        let first = first.max(*last_seen + 1);
        if last < first {
            return;
        }
        *last_seen = (*last_seen).max((delivery.first_seq + count).saturating_sub(1));
        if let Some(group) = self.group_of(cx.shared, number, delivery.queue) {
            give_back_unsent(cx.shared, endpoint, Place { queue: delivery.queue, group }, number, first - 1);
        }
    }
}
