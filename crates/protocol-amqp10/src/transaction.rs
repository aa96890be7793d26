//! Local transactions (part 4). A coordinator's link has one at a time.
//!
//! A transaction's messages wait in the coordinator's session of the core, and its outcomes wait here. A commit stores
//! the messages first and settles afterwards, so that a failure in between repeats work and loses none.

use std::collections::{BTreeMap, VecDeque};

use amqp10_codec::{Attach, Control, Declared, Error, Outcome, Symbol, TransactionalState, condition};
use amqp10_connection::{LinkId, LinkOptions, Message, Receipt, Settlement};
use broker_core::request::{Call, Disposition, Publish, RequestKind};
use bytes::Bytes;
use types::SeqRange;

use crate::{
    Amqp10Connection, errors,
    link::{Role, Step},
    publish::IfMissing,
};

/// The most declares and discharges that may wait behind a commit.
const CONTROLS_MAX: usize = 64;
/// The largest such message. Unit: bytes.
const CONTROL_BYTES_MAX: usize = 4096;
/// The most outcomes with an error or annotations in one transaction. Each may have the size of a frame.
const DETAILED_OUTCOMES_MAX: usize = 1024;

/// The open transactions of a connection.
#[derive(Debug, Default)]
pub(crate) struct Transactions {
    last_id: u64,
    /// The coordinator of each.
    coordinators: BTreeMap<Bytes, LinkId>,
}

/// The state of a coordinator's link.
#[derive(Debug, Default)]
pub(crate) struct Coordinator {
    /// The requests that wait for the commit in flight, each with the number of its message.
    controls: VecDeque<(u64, Control)>,
    open: Option<Transaction>,
    commit: Option<Commit>,
}

#[derive(Debug, Default)]
struct Transaction {
    id: Bytes,
    settlements: Vec<Settlement>,
    detailed_outcomes: usize,
    /// The reason why it can only be rolled back.
    error: Option<Error>,
}

/// A commit in flight.
#[derive(Debug)]
struct Commit {
    /// The number of the discharge.
    seq: u64,
    /// The number of steps that are not done.
    due: usize,
    error: Option<Error>,
}

impl Coordinator {
    pub(crate) fn fail_open_transaction(&mut self, error: Error) {
        if let Some(transaction) = &mut self.open {
            transaction.error.get_or_insert(error);
        }
    }
}

impl Amqp10Connection {
    pub(crate) fn attach_coordinator(&mut self, id: LinkId, attach: &Attach) -> Step {
        let number = self.session(id)?;
        self.wire.channel_mut(number).into_iter().for_each(|channel| channel.is_transactional = true);
        self.change(id, |link| link.role = Role::Coordinator(Coordinator::default()));
        let capabilities = ["amqp:local-transactions", "amqp:multi-ssns-per-txn"].map(Symbol::from_static).into();
        let options = LinkOptions {
            source: Some(attach.source.clone().unwrap_or_default()),
            target: Some(amqp10_codec::Coordinator { capabilities }.into()),
            always_has_credit: true,
            ..LinkOptions::default()
        };
        self.wire.conn.accept_link(id, options);
        Ok(())
    }

    pub(crate) fn on_control(&mut self, message: &Message) -> Step {
        let id = message.link;
        let Some(seq) = message.seq else {
            return Err(Error::new(condition::ILLEGAL_STATE, "a declare or a discharge must not be sent settled"));
        };
        let Some(coordinator) = self.coordinator(id) else { return Ok(()) };
        if coordinator.controls.len() >= CONTROLS_MAX || message.payload.len() > CONTROL_BYTES_MAX {
            let limits = format!("{CONTROLS_MAX} requests at once, of {CONTROL_BYTES_MAX} bytes each");
            return Err(errors::over_limit(format!("a coordinator takes at most {limits}")));
        }
        match Control::from_message(&message.payload) {
            Ok(control) => coordinator.controls.push_back((seq, control)),
            Err(error) => return self.reject(id, Some(seq), Error::new(error.condition(), error.to_string())),
        }
        self.run_controls(id)
    }

    pub(crate) fn publish_in_transaction(
        &mut self,
        link: LinkId,
        seq: Option<u64>,
        txn_id: &Bytes,
        publish: Result<(Publish, IfMissing), Error>,
    ) -> Step {
        let Some(&id) = self.transactions.coordinators.get(txn_id) else { return Err(unknown()) };
        let earlier = self.open_transaction(id).and_then(|transaction| transaction.error.clone());
        let kept = earlier.map_or(publish, Err).and_then(|publish| {
            let channel = self.session(id)?;
            self.publish(id, channel, publish)
        });
        if let (Err(error), Some(coordinator)) = (&kept, self.coordinator(id)) {
            coordinator.fail_open_transaction(error.clone());
        }
        if let Some(seq) = seq {
            // If the core refuses the message, the commit says so.
            let outcome = Some(kept.map_or_else(Outcome::rejected, |()| Outcome::ACCEPTED));
            self.wire.conn.confirm(
                link,
                SeqRange::one(seq),
                TransactionalState { txn_id: txn_id.clone(), outcome }.into(),
            );
        }
        Ok(())
    }

    pub(crate) fn settle_in_transaction(&mut self, settlement: Settlement) -> Step {
        let (link, seqs) = (settlement.link, settlement.seqs);
        let id = settlement.txn_id.as_ref().and_then(|txn_id| self.transactions.coordinators.get(txn_id)).copied();
        let error = match id.and_then(|id| self.open_transaction(id)) {
            None => unknown(),
            Some(transaction) => {
                transaction.detailed_outcomes += usize::from(has_details(&settlement.outcome));
                if transaction.detailed_outcomes <= DETAILED_OUTCOMES_MAX {
                    transaction.settlements.push(settlement);
                    self.consumer(link).into_iter().for_each(|consumer| consumer.in_transactions += 1);
                    return Ok(());
                }
                let limit = format!("{DETAILED_OUTCOMES_MAX} outcomes with an error or annotations");
                transaction.error.insert(errors::over_limit(format!("a transaction takes at most {limit}"))).clone()
            }
        };
        self.settle(link, [seqs], Disposition::Requeue { failed: false }, false);
        Err(error)
    }

    /// Rolls back the open transaction of a coordinator whose link has ended. Its messages end with its session.
    pub(crate) fn end_coordinator(&mut self, id: LinkId) {
        let Some(coordinator) = self.coordinator(id) else { return };
        coordinator.controls.clear();
        if let Some(transaction) = coordinator.open.take() {
            self.transactions.coordinators.remove(&transaction.id);
            self.undo(transaction.settlements);
        }
    }

    fn coordinator(&mut self, id: LinkId) -> Option<&mut Coordinator> {
        if let Role::Coordinator(coordinator) = &mut self.links.get_mut(&id)?.role { Some(coordinator) } else { None }
    }

    fn open_transaction(&mut self, id: LinkId) -> Option<&mut Transaction> {
        self.coordinator(id)?.open.as_mut()
    }

    fn run_controls(&mut self, id: LinkId) -> Step {
        while let Some(coordinator) = self.coordinator(id).filter(|coordinator| coordinator.commit.is_none())
            && let Some((seq, control)) = coordinator.controls.pop_front()
        {
            match control {
                Control::Declare(declare) if declare.global_id.is_some() => {
                    self.reject(
                        id,
                        Some(seq),
                        errors::not_implemented("distributed (XA) transactions are not supported"),
                    )?;
                }
                Control::Declare(_) if coordinator.open.is_some() => {
                    let description = "a coordinator has one transaction at a time; attach another for the next";
                    self.reject(id, Some(seq), errors::not_implemented(description))?;
                }
                Control::Declare(_) => self.declare(id, seq),
                Control::Discharge(discharge) => match coordinator.open.take_if(|open| open.id == discharge.txn_id) {
                    Some(transaction) => self.discharge(id, seq, transaction, discharge.fail)?,
                    None => self.reject(id, Some(seq), unknown())?,
                },
            }
        }
        Ok(())
    }

    fn declare(&mut self, id: LinkId, seq: u64) {
        self.transactions.last_id += 1;
        let txn_id = Bytes::copy_from_slice(&self.transactions.last_id.to_be_bytes());
        self.transactions.coordinators.insert(txn_id.clone(), id);
        if let Some(coordinator) = self.coordinator(id) {
            coordinator.open = Some(Transaction { id: txn_id.clone(), ..Transaction::default() });
        }
        self.wire.conn.confirm(id, SeqRange::one(seq), Outcome::from(Declared { txn_id }).into());
    }

    fn discharge(&mut self, id: LinkId, seq: u64, transaction: Transaction, is_rollback: bool) -> Step {
        let Transaction { id: txn_id, settlements, error, .. } = transaction;
        self.transactions.coordinators.remove(&txn_id);
        let has_lost = settlements.iter().any(|one| self.consumer(one.link).is_none_or(|it| it.has_lost_deliveries));
        let lost = || Error::new(condition::DETACH_FORCED, "a link has lost deliveries that the transaction settles");
        let error = error.or_else(|| has_lost.then(lost)).filter(|_| !is_rollback).map(rolled_back);
        let commits = !is_rollback && error.is_none();
        if let Err(error) = self.session(id) {
            self.undo(settlements);
            return Err(error);
        }
        self.coordinator(id).into_iter().for_each(|it| it.commit = Some(Commit { seq, due: 1, error: error.clone() }));
        self.try_call(id, if commits { Call::Commit } else { Call::Rollback }, move |this, result| {
            let error = result.err().filter(|_| commits).map(|failed| match failed.request {
                // The session has failed before it came to the commit.
                Some(RequestKind::Publish | RequestKind::DeclareQueue) => rolled_back(failed.into()),
                _ => in_doubt(&failed.into()),
            });
            if commits && error.is_none() {
                this.commit_settlements(id, settlements);
            } else {
                this.undo(settlements);
            }
            this.commit_step_done(id, error)
        })
    }

    /// Passes the outcomes of a transaction to the sessions of their links, and commits each of those.
    fn commit_settlements(&mut self, id: LinkId, settlements: Vec<Settlement>) {
        let mut by_link: BTreeMap<LinkId, Vec<Settlement>> = BTreeMap::new();
        settlements.into_iter().for_each(|one| by_link.entry(one.link).or_default().push(one));
        for (link, settlements) in by_link {
            let mut step = match self.consumer(link) {
                Some(consumer) if !consumer.has_lost_deliveries => Ok(()),
                _ => {
                    Err(Error::new(condition::DETACH_FORCED, "a link has lost deliveries that the transaction settles"))
                }
            };
            self.consumer(link).into_iter().for_each(|consumer| consumer.in_transactions -= settlements.len());
            step = step.and_then(|()| {
                settlements.iter().try_for_each(|one| self.apply_outcome(link, one.seqs, &one.outcome, true))
            });
            let receipts: Vec<Receipt> = settlements.into_iter().filter_map(|one| one.receipt).collect();
            step = step.and_then(|()| {
                self.try_call(link, Call::Commit, move |this, result| {
                    let error = result.err().map(|failed| in_doubt(&failed.into()));
                    receipts.into_iter().filter(|_| error.is_none()).for_each(|receipt| this.wire.conn.settle(receipt));
                    let step = this.commit_step_done(id, error);
                    this.proceed(id, step);
                    Ok(())
                })
            });
            if let Some(commit) = self.coordinator(id).and_then(|coordinator| coordinator.commit.as_mut()) {
                match &step {
                    Ok(()) => commit.due += 1,
                    Err(error) => commit.error = Some(in_doubt(error)),
                }
            }
            self.proceed(link, step);
        }
    }

    /// Answers the discharge when its last step is done, and goes on with the requests behind it.
    fn commit_step_done(&mut self, id: LinkId, error: Option<Error>) -> Step {
        let Some(coordinator) = self.coordinator(id) else { return Ok(()) };
        let done = coordinator.commit.take_if(|commit| {
            (commit.due, commit.error) = (commit.due - 1, commit.error.take().or(error));
            commit.due == 0
        });
        let Some(Commit { seq, error, .. }) = done else { return Ok(()) };
        // Qpid JMS reports any rejected commit as rolled back, and an application would repeat it.
        if let Some(error) = error.as_ref().filter(|error| error.condition != condition::TRANSACTION_ROLLBACK) {
            return Err(error.clone());
        }
        self.wire.conn.confirm(id, SeqRange::one(seq), error.map_or(Outcome::ACCEPTED, Outcome::rejected).into());
        self.run_controls(id)
    }

    /// Drops the outcomes of a transaction. The client holds the deliveries again, unless it has settled them: those go
    /// back to their queue as failed.
    fn undo(&mut self, settlements: Vec<Settlement>) {
        for Settlement { link, seqs, receipt, .. } in settlements {
            let has_lost = self.consumer(link).is_none_or(|consumer| {
                consumer.in_transactions -= 1;
                consumer.has_lost_deliveries
            });
            if !receipt.is_some_and(|receipt| self.wire.conn.reopen(receipt)) && !has_lost {
                self.settle(link, [seqs], Disposition::Requeue { failed: true }, false);
            }
            self.proceed(link, Ok(()));
        }
    }
}

fn has_details(outcome: &Outcome) -> bool {
    match outcome {
        Outcome::Rejected(rejected) => rejected.error.is_some(),
        Outcome::Modified(modified) => !modified.message_annotations.is_empty(),
        Outcome::Accepted(_) | Outcome::Released(_) | Outcome::Declared(_) => false,
    }
}

fn unknown() -> Error {
    Error::new(condition::UNKNOWN_TRANSACTION, "no transaction with this id is open")
}

fn rolled_back(cause: Error) -> Error {
    Error::new(condition::TRANSACTION_ROLLBACK, format!("the transaction was rolled back: {cause}"))
}

fn in_doubt(cause: &Error) -> Error {
    Error::new(condition::INTERNAL_ERROR, format!("the transaction may have been committed in part: {cause}"))
}
