//! Local transactions (part 4). The messages of each wait in a session of the core, and its outcomes wait here.
//!
//! A coordinator's link may have many open, and acts on its declares and discharges in order.

mod discharge;

use std::collections::{BTreeMap, VecDeque};

use amqp10_codec::{Attach, Control, Declared, DeliveryTag, Error, Outcome, Symbol, TransactionalState, condition};
use amqp10_connection::{LinkId, LinkOptions, Message, Settlement};
use broker_core::{
    Response,
    request::{Call, Disposition, Publish, Request, RequestKind},
};
use bytes::Bytes;
use types::SeqRange;

use self::discharge::Discharge;
use crate::{
    Amqp10Connection,
    anonymous::with_tag,
    errors,
    link::{Role, Step},
    publish::IfMissing,
    wire::Failed,
};

/// The most open transactions of a connection. It may have as many coordinators.
const OPEN_MAX: usize = 8192;
/// The most declares and discharges that may wait behind a commit.
const CONTROLS_MAX: usize = 256;
/// The largest such message. Unit: bytes.
const CONTROL_BYTES_MAX: usize = 4096;
/// The most outcomes with an error or annotations in one transaction. Each may have the size of a frame.
const DETAILED_OUTCOMES_MAX: usize = 1024;

/// The transactions of a connection that are open or being discharged.
#[derive(Debug, Default)]
pub(crate) struct Transactions {
    last_id: u64,
    all: BTreeMap<u64, Transaction>,
}

/// The state of a coordinator's link.
#[derive(Debug, Default)]
pub(crate) struct Coordinator {
    /// The requests that wait for a discharge, each with the number of its message.
    controls: VecDeque<(u64, Control)>,
    is_discharging: bool,
    /// The session for the next transaction.
    spare: Option<u16>,
}

#[derive(Debug)]
struct Transaction {
    coordinator: LinkId,
    /// `None` once its session has failed.
    channel: Option<u16>,
    /// The messages that get their outcomes when the core has routed them.
    transfers: VecDeque<Transfer>,
    settlements: Vec<Settlement>,
    detailed_outcomes: usize,
    /// The reason why it can only be rolled back.
    error: Option<Error>,
    discharge: Option<Discharge>,
}

#[derive(Debug)]
struct Transfer {
    link: LinkId,
    seq: u64,
    tag: DeliveryTag,
}

impl Amqp10Connection {
    pub(crate) fn attach_coordinator(&mut self, id: LinkId, attach: &Attach) -> Step {
        let spare = Some(self.open_channel(id)?);
        self.change(id, |link| link.role = Role::Coordinator(Coordinator { spare, ..Coordinator::default() }));
        let capabilities = ["amqp:local-transactions", "amqp:multi-txns-per-ssn", "amqp:multi-ssns-per-txn"]
            .map(Symbol::from_static)
            .into();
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
        message: &Message,
        txn_id: &[u8],
        publish: Result<(Publish, IfMissing), Error>,
    ) -> Step {
        let id = number_of(txn_id).ok_or_else(unknown)?;
        let transaction = self.open_transaction(id).ok_or_else(unknown)?;
        let channel = match &transaction.error {
            Some(error) => Err(error.clone()),
            None => transaction.channel.ok_or_else(errors::unexpected_response),
        };
        let kept = channel.and_then(|channel| self.publish(channel, publish?).map(|()| channel));
        let transaction = self.open_transaction(id).ok_or_else(unknown)?;
        if let Err(error) = &kept {
            transaction.error.get_or_insert_with(|| error.clone());
        }
        let Some(seq) = message.seq else { return Ok(()) };
        let transfer = Transfer { link: message.link, seq, tag: message.tag };
        match kept {
            Ok(channel) => {
                transaction.transfers.push_back(transfer);
                self.core.request(&mut self.wire, channel, Request::Call(Call::Barrier));
            }
            Err(error) => self.answer_transfer(id, &transfer, Outcome::rejected(error)),
        }
        Ok(())
    }

    pub(crate) fn settle_in_transaction(&mut self, settlement: Settlement) -> Step {
        let (link, seqs) = (settlement.link, settlement.seqs);
        let id = settlement.txn_id.as_ref().and_then(|txn_id| number_of(txn_id));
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

    /// Lets a transaction only roll back, since a part of it has not arrived.
    pub(crate) fn on_transaction_broken(&mut self, txn_id: &[u8]) {
        if let Some(transaction) = number_of(txn_id).and_then(|id| self.open_transaction(id)) {
            let description = "a link has ended with one of its messages or deliveries";
            transaction.error.get_or_insert_with(|| Error::new(condition::DETACH_FORCED, description));
        }
    }

    /// Acts on a response of a transaction's session.
    pub(crate) fn on_transaction_response(&mut self, id: u64, response: &Response) {
        if !matches!(response, Response::Done(RequestKind::Barrier)) {
            return self.on_discharged(id, Ok(()));
        }
        if let Some(transfer) = self.transactions.all.get_mut(&id).and_then(|one| one.transfers.pop_front()) {
            self.answer_transfer(id, &transfer, Outcome::ACCEPTED);
        }
    }

    /// Acts on the end of a transaction's session, with which its messages end.
    pub(crate) fn on_transaction_failed(&mut self, id: u64, failed: Failed) {
        let Some(transaction) = self.transactions.all.get_mut(&id) else { return };
        let error = Error::from(failed.clone());
        transaction.error.get_or_insert_with(|| error.clone());
        let transfers = std::mem::take(&mut transaction.transfers);
        let channel = transaction.channel.take();
        self.close_channel(channel);
        self.reject_transfers(id, transfers, &error);
        self.on_discharged(id, Err(failed));
    }

    /// Goes on with the requests behind a discharge.
    pub(crate) fn resume_controls(&mut self, link: LinkId) {
        let Some(coordinator) = self.coordinator(link) else { return };
        coordinator.is_discharging = false;
        let step = self.run_controls(link);
        self.proceed(link, step);
    }

    /// Rolls back the open transactions of a coordinator whose link has ended.
    pub(crate) fn end_coordinator(&mut self, link: LinkId) {
        let Some(coordinator) = self.coordinator(link) else { return };
        let spare = std::mem::take(coordinator).spare;
        self.close_channel(spare);
        let open = self.transactions.all.iter().filter(|(_, one)| one.coordinator == link && one.discharge.is_none());
        let open: Vec<u64> = open.map(|(id, _)| *id).collect();
        for id in open {
            let Some(transaction) = self.transactions.all.remove(&id) else { continue };
            self.close_channel(transaction.channel);
            self.reject_transfers(id, transaction.transfers, &unknown());
            self.undo(transaction.settlements, Disposition::Abandon);
        }
    }

    /// Closes the sessions of the commits in progress, which the core takes to their ends.
    pub(crate) fn end_transactions(&mut self) {
        for transaction in std::mem::take(&mut self.transactions.all).into_values() {
            self.close_channel(transaction.channel);
        }
    }

    fn coordinator(&mut self, id: LinkId) -> Option<&mut Coordinator> {
        if let Role::Coordinator(coordinator) = &mut self.links.get_mut(&id)?.role { Some(coordinator) } else { None }
    }

    fn open_transaction(&mut self, id: u64) -> Option<&mut Transaction> {
        self.transactions.all.get_mut(&id).filter(|transaction| transaction.discharge.is_none())
    }

    fn answer_transfer(&mut self, id: u64, transfer: &Transfer, outcome: Outcome) {
        let state = TransactionalState { txn_id: txn_id_of(id), outcome: Some(outcome) };
        self.wire.conn.confirm(transfer.link, SeqRange::one(transfer.seq), state.into());
    }

    fn reject_transfers(&mut self, id: u64, transfers: VecDeque<Transfer>, error: &Error) {
        for transfer in transfers {
            self.answer_transfer(id, &transfer, Outcome::rejected(with_tag(error.clone(), &transfer.tag)));
        }
    }

    fn run_controls(&mut self, link: LinkId) -> Step {
        while let Some(coordinator) = self.coordinator(link).filter(|coordinator| !coordinator.is_discharging)
            && let Some((seq, control)) = coordinator.controls.pop_front()
        {
            let step = match control {
                Control::Declare(declare) if declare.global_id.is_some() => {
                    Err(errors::not_implemented("distributed (XA) transactions are not supported"))
                }
                Control::Declare(_) => self.declare(link, seq),
                Control::Discharge(discharge) => self.begin_discharge(link, seq, &discharge.txn_id, discharge.fail),
            };
            step.or_else(|error| self.reject(link, Some(seq), error))?;
        }
        Ok(())
    }

    fn declare(&mut self, link: LinkId, seq: u64) -> Step {
        if self.transactions.all.len() >= OPEN_MAX {
            return Err(errors::over_limit(format!("a connection has at most {OPEN_MAX} open transactions")));
        }
        self.core.client_mut().note_transaction();
        let number = match self.coordinator(link).and_then(|coordinator| coordinator.spare.take()) {
            Some(spare) => spare,
            None => self.open_channel(link)?,
        };
        self.transactions.last_id += 1;
        let id = self.transactions.last_id;
        if let Some(channel) = self.wire.channel_mut(number) {
            channel.transaction = Some(id);
        }
        let transaction = Transaction {
            coordinator: link,
            channel: Some(number),
            transfers: VecDeque::new(),
            settlements: Vec::new(),
            detailed_outcomes: 0,
            error: None,
            discharge: None,
        };
        self.transactions.all.insert(id, transaction);
        self.wire.conn.confirm(link, SeqRange::one(seq), Outcome::from(Declared { txn_id: txn_id_of(id) }).into());
        Ok(())
    }

    fn begin_discharge(&mut self, link: LinkId, seq: u64, txn_id: &[u8], is_rollback: bool) -> Step {
        let id = number_of(txn_id).ok_or_else(unknown)?;
        self.open_transaction(id).filter(|transaction| transaction.coordinator == link).ok_or_else(unknown)?;
        if let Some(coordinator) = self.coordinator(link) {
            coordinator.is_discharging = true;
        }
        self.discharge(id, seq, is_rollback);
        Ok(())
    }

    /// Keeps the session of a transaction that has ended for its coordinator's next, or closes it.
    fn keep_or_close(&mut self, link: LinkId, channel: Option<u16>) {
        match self.coordinator(link).filter(|coordinator| coordinator.is_discharging && coordinator.spare.is_none()) {
            Some(coordinator) => coordinator.spare = channel,
            None => self.close_channel(channel),
        }
    }
}

fn txn_id_of(id: u64) -> Bytes {
    Bytes::copy_from_slice(&id.to_be_bytes())
}

fn number_of(txn_id: &[u8]) -> Option<u64> {
    txn_id.try_into().ok().map(u64::from_be_bytes)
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
