//! Commits and rolls back. The core commits the messages together with the outcomes in replicated queues. Outcomes in other
//! queues follow through the sessions of their links.

use std::collections::{BTreeMap, BTreeSet};

use amqp10_codec::{Error, Outcome, condition};
use amqp10_connection::{LinkId, Settlement};
use broker_core::{
    FailureKind,
    request::{Call, Disposition, Request, RequestKind, Settled},
};
use types::SeqRange;

use crate::{Amqp10Connection, link::Step, wire::Failed};

/// A discharge in progress.
#[derive(Debug, Default)]
pub(super) struct Discharge {
    /// The number of its message.
    seq: u64,
    is_rollback: bool,
    /// The number of steps of other links that it waits for.
    due: usize,
    /// The outcomes that the core commits.
    enlisted: Vec<Settlement>,
    /// Set while the core has the call.
    is_submitted: bool,
    error: Option<Error>,
}

/// The step that follows when those of all links are done.
type Next = fn(&mut Amqp10Connection, u64);

impl Amqp10Connection {
    pub(super) fn discharge(&mut self, id: u64, seq: u64, is_rollback: bool) {
        let Some(transaction) = self.transactions.all.get_mut(&id) else { return };
        transaction.discharge = Some(Discharge { seq, is_rollback, due: 1, ..Discharge::default() });
        let commits = !is_rollback && transaction.error.is_none();
        let detailed = transaction.settlements.iter().filter(|one| commits && super::has_details(&one.outcome));
        let detailed: Vec<_> = detailed.map(|one| (one.link, one.seqs, one.outcome.clone())).collect();
        let mut links = BTreeSet::new();
        let mut result = Ok(());
        for (link, seqs, outcome) in detailed {
            result = result.and_then(|()| self.annotate(link, seqs, &outcome));
            links.insert(link);
        }
        for link in links {
            self.await_link(id, link, Call::Barrier, Self::submit);
        }
        self.link_step_done(id, result, Self::submit);
    }

    /// Acts on the core's answer to a commit or a rollback, or on the end of its session.
    pub(super) fn on_discharged(&mut self, id: u64, result: Result<(), Failed>) {
        let Some(discharge) = self.discharge_of(id).filter(|discharge| discharge.is_submitted) else { return };
        discharge.is_submitted = false;
        if discharge.is_rollback || discharge.error.is_some() {
            return self.end_discharge(id);
        }
        let Err(failed) = result else { return self.settle_committed(id) };
        let is_before_commit = matches!(failed.request, Some(RequestKind::Publish | RequestKind::DeclareQueue));
        if failed.failure.is_rollback() {
            discharge.error = Some(Error::new(condition::TRANSACTION_ROLLBACK, failed.failure.text));
        } else if is_before_commit {
            discharge.error = Some(rolled_back(&failed.into()));
        } else {
            discharge.error = Some(in_doubt(&failed.clone().into()));
            if failed.failure.kind == FailureKind::Internal {
                self.force_reconnect(&failed.failure.text);
            }
        }
        self.end_discharge(id);
    }

    /// Drops the outcomes of a transaction. The client holds the deliveries again, unless it has settled them: those go
    /// back to their queue.
    pub(super) fn undo(&mut self, settlements: Vec<Settlement>, disposition: Disposition) {
        for Settlement { link, seqs, receipt, .. } in settlements {
            let has_lost = self.has_lost_deliveries(link);
            if !receipt.is_some_and(|receipt| self.wire.conn.reopen(receipt)) && !has_lost {
                self.settle(link, [seqs], disposition, false);
            }
            self.leave_transaction(link);
        }
    }

    fn discharge_of(&mut self, id: u64) -> Option<&mut Discharge> {
        self.transactions.all.get_mut(&id)?.discharge.as_mut()
    }

    /// Passes the commit or the rollback to the core.
    fn submit(&mut self, id: u64) {
        let Some(mut transaction) = self.transactions.all.remove(&id) else { return };
        let discharge = transaction.discharge.get_or_insert_default();
        let has_lost = transaction.settlements.iter().any(|one| self.has_lost_deliveries(one.link));
        let cause =
            transaction.error.take().or_else(|| discharge.error.take()).or_else(|| has_lost.then(lost_deliveries));
        discharge.error = cause.filter(|_| !discharge.is_rollback).as_ref().map(rolled_back);
        discharge.is_submitted = true;
        let commits = !discharge.is_rollback && discharge.error.is_none();
        let channel = transaction.channel;
        if let Some(channel) = channel.filter(|_| commits) {
            discharge.enlisted = transaction.settlements.extract_if(.., |one| self.enlist(channel, one)).collect();
        }
        self.transactions.all.insert(id, transaction);
        let Some(channel) = channel else { return self.end_discharge(id) };
        let call = if commits { Call::Commit } else { Call::Rollback };
        self.core.request(&mut self.wire, channel, Request::Call(call));
    }

    fn enlist(&mut self, channel: u16, settlement: &Settlement) -> bool {
        let Some((holder, settled)) = self.deliveries_of(settlement) else { return false };
        let disposition = self.disposition_of(settlement.link, &settlement.outcome);
        self.core.enlist(channel, holder, disposition, settled)
    }

    fn deliveries_of(&self, settlement: &Settlement) -> Option<(u16, Settled)> {
        let holder = self.links.get(&settlement.link)?.channel?;
        let (consumer, queue) = self.wire.channel(holder)?.origin;
        Some((holder, Settled { consumer, queue, range: settlement.seqs }))
    }

    fn settle_committed(&mut self, id: u64) {
        let Some(transaction) = self.transactions.all.get_mut(&id) else { return };
        let discharge = transaction.discharge.get_or_insert_default();
        discharge.due = 1;
        let mut others = BTreeMap::<LinkId, Vec<Settlement>>::new();
        for settlement in std::mem::take(&mut transaction.settlements) {
            others.entry(settlement.link).or_default().push(settlement);
        }
        for settlement in std::mem::take(&mut discharge.enlisted) {
            if let Some((holder, settled)) = self.deliveries_of(&settlement) {
                let disposition = self.disposition_of(settlement.link, &settlement.outcome);
                self.core.settled_by_commit(holder, disposition, settled);
                self.wire.note_settled(holder, settled.range.count());
            }
            self.conclude(settlement);
        }
        for (link, settlements) in others {
            for one in &settlements {
                self.settle(link, [one.seqs], self.disposition_of(link, &one.outcome), true);
            }
            self.await_link(id, link, Call::Commit, Self::end_after_links);
            settlements.into_iter().for_each(|one| self.conclude(one));
        }
        self.link_step_done(id, Ok(()), Self::end_after_links);
    }

    fn conclude(&mut self, settlement: Settlement) {
        if let Some(receipt) = settlement.receipt {
            self.wire.conn.settle(receipt);
        }
        self.leave_transaction(settlement.link);
    }

    /// Lets a link end that has only stayed for a settlement.
    fn leave_transaction(&mut self, link: LinkId) {
        if let Some(consumer) = self.consumer(link) {
            consumer.in_transactions -= 1;
        }
        self.proceed(link, Ok(()));
    }

    fn has_lost_deliveries(&mut self, link: LinkId) -> bool {
        self.consumer(link).is_none_or(|consumer| consumer.has_lost_deliveries)
    }

    /// Makes a call in the session of a consumer's link, and has the discharge wait for it.
    fn await_link(&mut self, id: u64, link: LinkId, call: Call, next: Next) {
        if let Some(discharge) = self.discharge_of(id) {
            discharge.due += 1;
        }
        if self.has_lost_deliveries(link) {
            return self.link_step_done(id, Err(lost_deliveries()), next);
        }
        let called = self.try_call(link, call, move |this, result| {
            this.link_step_done(id, result.map(drop).map_err(Error::from), next);
            Ok(())
        });
        if called.is_err() {
            self.link_step_done(id, called, next);
        }
    }

    fn link_step_done(&mut self, id: u64, step: Step, next: Next) {
        let Some(discharge) = self.discharge_of(id) else { return };
        discharge.due -= 1;
        discharge.error = discharge.error.take().or_else(|| step.err());
        if discharge.due == 0 {
            next(self, id);
        }
    }

    fn end_after_links(&mut self, id: u64) {
        if let Some(discharge) = self.discharge_of(id) {
            discharge.error = discharge.error.as_ref().map(in_doubt);
        }
        self.end_discharge(id);
    }

    /// Answers the discharge, and undoes the outcomes that were not committed.
    fn end_discharge(&mut self, id: u64) {
        let Some(transaction) = self.transactions.all.remove(&id) else { return };
        let Discharge { seq, enlisted, error, .. } = transaction.discharge.unwrap_or_default();
        let link = transaction.coordinator;
        let mut disposition = Disposition::Requeue { failed: true };
        if error.is_some() {
            self.core.client_mut().note_interruption();
            disposition = Disposition::Abandon;
        }
        self.undo(enlisted, disposition);
        self.undo(transaction.settlements, disposition);
        self.keep_or_close(link, transaction.channel);
        match error {
            // Qpid JMS reports any rejected commit as rolled back, and an application would repeat it.
            Some(error) if error.condition != condition::TRANSACTION_ROLLBACK => self.proceed(link, Err(error)),
            error => {
                let outcome = error.map_or(Outcome::ACCEPTED, Outcome::rejected);
                self.wire.conn.confirm(link, SeqRange::one(seq), outcome.into());
                self.wire.notices.push_back(crate::wire::Notice::Discharged(link));
            }
        }
    }
}

fn lost_deliveries() -> Error {
    Error::new(condition::DETACH_FORCED, "a link has lost deliveries that the transaction settles")
}

fn rolled_back(cause: &Error) -> Error {
    Error::new(condition::TRANSACTION_ROLLBACK, format!("the transaction was rolled back: {cause}"))
}

fn in_doubt(cause: &Error) -> Error {
    Error::new(condition::INTERNAL_ERROR, format!("the transaction may have been committed in part: {cause}"))
}
