//! Passes a consumer's credit and outcomes to the core.

use amqp10_codec::{Error, Map, Modified, Outcome, condition};
use amqp10_connection::{LinkId, Receipt, Settlement};
use broker_core::request::{Annotate, Call, Credit, Disposition, Request, Settled, SettledList};
use message::Annotations;
use types::{SeqRange, ShortStr};

use crate::{
    Amqp10Connection, errors,
    link::{Role, Step},
};

/// The state of a link that consumes from a queue or a stream.
#[derive(Debug, Default)]
pub(crate) struct Consumer {
    /// Its name in the session and in listings, which is that of the link.
    pub(crate) tag: ShortStr,
    /// Counts the client's flows, so that the answer to an earlier drain is not taken for that to the last.
    flows: u32,
    /// The outcomes that the next commit takes, and for which the client waits.
    receipts: Vec<Receipt>,
    is_committing: bool,
    /// The number of its settlements in open transactions. Its session has to last until they are discharged.
    pub(crate) in_transactions: usize,
    /// Set if the queue has taken back the messages that the client holds.
    pub(crate) has_lost_deliveries: bool,
}

impl Consumer {
    pub(crate) fn new(tag: ShortStr) -> Self {
        Consumer { tag, ..Consumer::default() }
    }
}

impl Amqp10Connection {
    pub(crate) fn consumer(&mut self, id: LinkId) -> Option<&mut Consumer> {
        if let Role::Consumer(consumer) = &mut self.links.get_mut(&id)?.role { Some(consumer) } else { None }
    }

    pub(crate) fn on_credit(&mut self, id: LinkId, credit: u32, drain: bool, echo: bool) {
        let Some(link) = self.links.get_mut(&id) else { return };
        match (&mut link.role, link.channel) {
            (Role::Consumer(consumer), Some(channel)) => {
                consumer.flows = consumer.flows.wrapping_add(1);
                // Deliveries may have used some of the credit since the client's flow was read.
                let credit = credit.min(self.wire.conn.credit(id));
                let limit = self.wire.channel(channel).map_or(0, |channel| channel.delivered) + u64::from(credit);
                let credit = Credit { limit, drain: drain.then_some(consumer.flows), echo };
                self.core.request(&mut self.wire, channel, Request::Credit(credit));
            }
            (Role::Direct(_), _) => {
                let step = self.send_direct(id);
                if echo {
                    self.on_available(id, None);
                }
                self.proceed(id, step);
            }
            _ => {}
        }
    }

    pub(crate) fn on_drained(&mut self, id: LinkId, flow: u32) {
        if self.consumer(id).is_some_and(|consumer| consumer.flows == flow) {
            self.wire.conn.drained(id);
        }
    }

    pub(crate) fn on_available(&mut self, id: LinkId, count: Option<u64>) {
        self.wire.conn.report_flow(id, count.map(|count| u32::try_from(count).unwrap_or(u32::MAX)), Map::default());
    }

    pub(crate) fn on_not_sent(&mut self, id: LinkId, seq: u64) {
        if self.consumer(id).is_some() {
            self.settle(id, [SeqRange::one(seq)], Disposition::Requeue { failed: false }, false);
        }
    }

    pub(crate) fn on_consumer_ended(&mut self, id: LinkId) {
        if self.links.get(&id).is_some_and(|link| link.is_volatile && link.ending.is_none()) {
            return self.force_reconnect("a shared subscription has lost its queue or its rights: subscribe again");
        }
        let description = "the queue has been deleted, or the user may not read it any more";
        self.proceed(id, Err(Error::new(condition::RESOURCE_DELETED, description)));
    }

    pub(crate) fn on_timed_out(&mut self, id: LinkId, timeout_ms: u64) {
        self.consumer(id).into_iter().for_each(|consumer| consumer.has_lost_deliveries = true);
        let description = format!("a delivery was not settled within the consumer timeout of {timeout_ms} ms");
        self.proceed(id, Err(Error::new(condition::DETACH_FORCED, description)));
    }

    #[inline]
    pub(crate) fn on_settled(&mut self, settlement: Settlement) {
        let id = settlement.link;
        let step = match (self.consumer(id), &settlement.txn_id) {
            // Browsers and replies hold nothing.
            (None, _) => return settlement.receipt.into_iter().for_each(|receipt| self.wire.conn.settle(receipt)),
            (Some(_), Some(_)) => self.settle_in_transaction(settlement),
            (Some(consumer), None) => {
                let is_awaited = settlement.receipt.is_some();
                consumer.receipts.extend(settlement.receipt);
                self.commits_due.extend(is_awaited.then_some(id));
                self.apply_outcome(id, settlement.seqs, &settlement.outcome, is_awaited)
            }
        };
        if step.is_err() {
            self.proceed(id, step);
        }
    }

    /// Passes an outcome to the core. With `transactional`, it takes effect with the session's next commit.
    pub(crate) fn apply_outcome(&mut self, id: LinkId, seqs: SeqRange, outcome: &Outcome, transactional: bool) -> Step {
        if let Err(error) = self.annotate(id, seqs, outcome) {
            self.settle(id, [seqs], Disposition::Requeue { failed: false }, false);
            return Err(error);
        }
        self.settle(id, [seqs], self.disposition_of(id, outcome), transactional);
        Ok(())
    }

    #[inline]
    pub(crate) fn disposition_of(&self, id: LinkId, outcome: &Outcome) -> Disposition {
        let modified = match outcome {
            Outcome::Accepted(_) => return Disposition::Ack,
            Outcome::Rejected(_) => return Disposition::Discard,
            Outcome::Released(_) | Outcome::Declared(_) => return Disposition::Requeue { failed: false },
            Outcome::Modified(modified) => modified,
        };
        let failed = modified.delivery_failed;
        if !modified.undeliverable_here {
            Disposition::Requeue { failed }
        } else if modified.message_annotations.is_empty() && !self.links.get(&id).is_some_and(|link| link.is_only_taker)
        {
            Disposition::Decline { failed }
        } else {
            // RabbitMQ's clients send this to discard a message with annotations. One that no other link can get would stay for ever.
            Disposition::Discard
        }
    }

    /// Settles deliveries of a link. Without a session there is nothing to do: its end has returned them.
    pub(crate) fn settle(
        &mut self,
        id: LinkId,
        ranges: impl IntoIterator<Item = SeqRange>,
        disposition: Disposition,
        transactional: bool,
    ) {
        let Some(number) = self.links.get(&id).and_then(|link| link.channel) else { return };
        let Some(channel) = self.wire.channel_mut(number) else { return };
        let (consumer, queue) = channel.origin;
        let deliveries: SettledList = ranges.into_iter().map(|range| Settled { consumer, queue, range }).collect();
        channel.unsettled = channel.unsettled.saturating_sub(deliveries.iter().map(|one| one.range.count()).sum());
        if !deliveries.is_empty() {
            self.core.request(&mut self.wire, number, Request::Settle { disposition, deliveries, transactional });
        }
    }

    /// Commits the outcomes for which clients wait. Each link has one commit in flight, and the next takes all that
    /// came meanwhile.
    pub(crate) fn commit_outcomes(&mut self) {
        while let Some(id) = self.commits_due.pop_first() {
            let step = self.commit_outcomes_of(id);
            self.proceed(id, step);
        }
    }

    pub(crate) fn commit_outcomes_of(&mut self, id: LinkId) -> Step {
        let is_due = |it: &&mut Consumer| !it.is_committing && !it.receipts.is_empty() && !it.has_lost_deliveries;
        let Some(consumer) = self.consumer(id).filter(is_due) else { return Ok(()) };
        let receipts = std::mem::take(&mut consumer.receipts);
        consumer.is_committing = true;
        self.call(id, Call::Commit, move |this, _| {
            receipts.into_iter().for_each(|receipt| this.wire.conn.settle(receipt));
            this.consumer(id).into_iter().for_each(|consumer| consumer.is_committing = false);
            this.commit_outcomes_of(id)
        })
    }

    /// Merges the annotations of an outcome into its messages, if it has any.
    #[inline]
    pub(crate) fn annotate(&mut self, id: LinkId, seqs: SeqRange, outcome: &Outcome) -> Step {
        let Outcome::Modified(Modified { message_annotations: map, .. }) = outcome else { return Ok(()) };
        if map.is_empty() {
            return Ok(());
        }
        let annotations = Annotations::new(map.entries()).map_err(errors::invalid)?;
        let channel = self.links.get(&id).and_then(|link| self.wire.channel(link.channel?));
        let Some((consumer, _)) = channel.map(|channel| channel.origin) else { return Ok(()) };
        (seqs.first..=seqs.last).try_for_each(|seq| {
            self.call(id, Call::Annotate(Annotate { consumer, seq, annotations: annotations.clone() }), |_, _| Ok(()))
        })
    }
}
