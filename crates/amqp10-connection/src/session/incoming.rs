//! Links on which the client sends: joins transfers into messages, and sends their outcomes.

use amqp10_codec::{
    Attach, DeliveryState, DeliveryTag, Disposition, Error, Flow, Outcome, ReceiverSettleMode, Rejected, Role,
    SenderSettleMode, Transfer, condition,
};
use bytes::{Bytes, BytesMut};
use types::SeqRange;

use super::{
    Fault, Session,
    credit::Credit,
    link::{Link, LinkState, Side},
};
use crate::{
    Event, Message,
    numbers::wrapped,
    runs::{Run, Runs},
    shared::{Shared, byte_count},
};

#[derive(Debug)]
pub(super) struct Incoming {
    credit: Credit,
    pub(super) always_has_credit: bool,
    /// Set unless the source lists its outcomes, and `rejected` is not among them.
    allows_rejected: bool,
    /// A message whose last frame has not come.
    partial: Option<Box<(Delivery, BytesMut)>>,
    last_seq: u64,
    /// The delivery ids of the messages that wait for an outcome, with the mode in which they are settled.
    unconfirmed: Runs<ReceiverSettleMode>,
}

/// The fields of a delivery, gathered from its transfers.
#[derive(Debug)]
struct Delivery {
    id: u32,
    tag: DeliveryTag,
    format: u32,
    is_settled: bool,
    mode: ReceiverSettleMode,
    txn_id: Option<Bytes>,
}

impl Incoming {
    pub(super) fn new(attach: &Attach) -> Self {
        let outcomes = attach.source.as_ref().map_or(&[][..], |source| &source.outcomes);
        Incoming {
            allows_rejected: outcomes.is_empty() || outcomes.iter().any(|outcome| outcome == "amqp:rejected:list"),
            credit: Credit::new(attach.initial_delivery_count.unwrap_or_default()),
            always_has_credit: false,
            partial: None,
            last_seq: 0,
            unconfirmed: Runs::default(),
        }
    }

    pub(super) fn count_and_credit(&self) -> (u32, u32) {
        (self.credit.delivery_count, self.credit.left)
    }

    pub(super) fn drop_partial(&mut self, shared: &mut Shared) {
        if let Some(txn_id) = self.take_partial(shared).and_then(|partial| partial.0.txn_id) {
            shared.emit(Event::TransactionBroken(txn_id));
        }
    }

    fn take_partial(&mut self, shared: &mut Shared) -> Option<Box<(Delivery, BytesMut)>> {
        self.partial.take().inspect(|partial| shared.unfinished_bytes -= byte_count(partial.1.len()))
    }

    /// Takes a transfer, and returns its delivery if that is complete. `mode` is that of the link.
    #[inline]
    fn assemble(
        &mut self,
        shared: &mut Shared,
        mode: ReceiverSettleMode,
        transfer: &Transfer,
        payload: Bytes,
    ) -> Result<Option<(Delivery, Bytes)>, Error> {
        let (mut delivery, mut earlier) = match self.take_partial(shared) {
            Some(partial) => *partial,
            None if self.credit.take() => (Delivery::new(transfer, mode)?, BytesMut::new()),
            None => return Err(Error::new(condition::TRANSFER_LIMIT_EXCEEDED, "a message was sent without credit")),
        };
        delivery.update(transfer, mode)?;
        if transfer.aborted {
            return Ok(None);
        }
        let (size, size_max) = (byte_count(earlier.len() + payload.len()), shared.config.message_bytes_max);
        if size > size_max {
            let description = format!("the message is larger than the maximum of {size_max} bytes");
            return Err(Error::new(condition::MESSAGE_SIZE_EXCEEDED, description));
        }
        if !transfer.more {
            self.credit.note_size(size);
            if earlier.is_empty() {
                return Ok(Some((delivery, payload)));
            }
            earlier.extend_from_slice(&payload);
            return Ok(Some((delivery, earlier.freeze())));
        }
        let total_max = shared.config.unfinished_bytes_max.max(size_max);
        if shared.unfinished_bytes + size > total_max {
            let description =
                format!("the connection's incomplete messages exceed {total_max} bytes; send fewer at once");
            return Err(Error::new(condition::RESOURCE_LIMIT_EXCEEDED, description));
        }
        shared.unfinished_bytes += size;
        earlier.extend_from_slice(&payload);
        self.partial = Some(Box::new((delivery, earlier)));
        Ok(None)
    }
}

impl Delivery {
    #[inline]
    fn new(transfer: &Transfer, mode: ReceiverSettleMode) -> Result<Self, Error> {
        let (Some(id), Some(tag)) = (transfer.delivery_id, transfer.delivery_tag) else {
            return Err(invalid("the first transfer of a message needs a delivery-id and a delivery-tag"));
        };
        let format = transfer.message_format.unwrap_or_default();
        Ok(Delivery { id, tag, format, is_settled: false, mode, txn_id: None })
    }

    #[inline]
    fn update(&mut self, transfer: &Transfer, link_mode: ReceiverSettleMode) -> Result<(), Error> {
        if transfer.delivery_id.is_some_and(|id| id != self.id)
            || transfer.delivery_tag.is_some_and(|tag| tag != self.tag)
            || transfer.message_format.is_some_and(|format| format != self.format)
        {
            return Err(invalid("the transfers of one message differ in delivery-id, delivery-tag or message-format"));
        }
        if transfer.resume {
            return Err(Error::new(condition::NOT_IMPLEMENTED, "deliveries cannot be resumed; send the message anew"));
        }
        self.is_settled |= transfer.settled == Some(true);
        self.mode = transfer.rcv_settle_mode.unwrap_or(self.mode);
        if self.mode == ReceiverSettleMode::Second && link_mode == ReceiverSettleMode::First && !self.is_settled {
            return Err(invalid("a transfer cannot have the rcv-settle-mode second on a link with the mode first"));
        }
        if let Some(DeliveryState::Transactional(state)) = &transfer.state {
            if self.txn_id.as_ref().is_some_and(|txn_id| *txn_id != state.txn_id) {
                return Err(invalid("the transfers of one message name different transactions"));
            }
            self.txn_id = Some(state.txn_id.clone());
        }
        Ok(())
    }
}

impl Session {
    #[inline]
    pub(super) fn on_transfer(
        &mut self,
        shared: &mut Shared,
        transfer: &Transfer,
        payload: Bytes,
    ) -> Result<(), Fault> {
        self.count_received_frame(shared);
        let serial = self.serial_of(transfer.handle)?;
        let txn_id = self.transaction_of(serial, transfer);
        match self.receive(shared, serial, transfer, payload) {
            Ok(()) => self.grant_credit(shared, serial),
            Err(error) => self.fail_link(shared, serial, error),
        }
        if let Some(txn_id) = txn_id
            && !self.links.get(&serial).is_some_and(Link::takes_frames)
        {
            shared.emit(Event::TransactionBroken(txn_id));
        }
        Ok(())
    }

    /// Returns the transaction that a transfer names, or an earlier one of its message.
    #[inline]
    fn transaction_of(&self, serial: u64, transfer: &Transfer) -> Option<Bytes> {
        if let Some(DeliveryState::Transactional(state)) = &transfer.state {
            return Some(state.txn_id.clone());
        }
        let Side::Incoming(incoming) = &self.links.get(&serial)?.side else { return None };
        incoming.partial.as_ref()?.0.txn_id.clone()
    }

    /// # Errors
    /// When the link has to be detached.
    #[inline]
    fn receive(&mut self, shared: &mut Shared, serial: u64, transfer: &Transfer, payload: Bytes) -> Result<(), Error> {
        let id = self.link_id(serial);
        let Some(link) = self.links.get_mut(&serial).filter(|link| link.takes_frames()) else { return Ok(()) };
        let Side::Incoming(incoming) = &mut link.side else {
            return Err(Error::new(
                condition::NOT_ALLOWED,
                "a transfer was sent on a link on which the client receives",
            ));
        };
        let Some((delivery, payload)) = incoming.assemble(shared, link.rcv_settle_mode, transfer, payload)? else {
            return Ok(());
        };
        if let (SenderSettleMode::Settled, false) | (SenderSettleMode::Unsettled, true) =
            (link.snd_settle_mode, delivery.is_settled)
        {
            return Err(invalid("the field settled of a transfer contradicts the snd-settle-mode of its link"));
        }
        let seq = (!delivery.is_settled).then(|| {
            incoming.last_seq += 1;
            let run = Run { key: incoming.last_seq, value: delivery.id.into(), count: 1, owner: delivery.mode };
            incoming.unconfirmed.insert(run);
            run.key
        });
        if delivery.format == 0 {
            let Delivery { tag, txn_id, .. } = delivery;
            shared.emit(Event::Message(Message { link: id, seq, tag, txn_id, payload }));
            return Ok(());
        }
        let description = format!("message-format {:#x} is not supported; use 0", delivery.format);
        let error = Error::new(condition::NOT_IMPLEMENTED, description);
        let (Some(seq), None) = (seq, delivery.txn_id) else { return Err(error) };
        self.confirm(shared, serial, SeqRange::one(seq), Outcome::rejected(error).into());
        Ok(())
    }

    /// Sends the state of the messages with these numbers that have none yet. A rejection that the source does not
    /// allow ends the link instead (part 4, section 4.3).
    pub(crate) fn confirm(&mut self, shared: &mut Shared, serial: u64, seqs: SeqRange, mut state: DeliveryState) {
        let Some(Link {
            side: Side::Incoming(incoming), state: LinkState::Attached | LinkState::Detaching { .. }, ..
        }) = self.links.get_mut(&serial)
        else {
            return;
        };
        let outcome = match &mut state {
            DeliveryState::Outcome(outcome) => Some(outcome),
            DeliveryState::Transactional(state) => state.outcome.as_mut(),
            DeliveryState::Received(_) => None,
        };
        if let Some(Outcome::Rejected(Rejected { error })) = outcome {
            if !incoming.allows_rejected
                && let Some(error) = error.take()
            {
                return self.fail_link(shared, serial, error);
            }
            *error = error.take().map(|error| shared.fitted(error));
        }
        let mut disposition = Disposition { role: Role::Receiver, state: Some(state), ..Disposition::default() };
        while let Some(run) = incoming.unconfirmed.take_within(seqs.first, seqs.last) {
            disposition.first = wrapped(run.value);
            disposition.last = (run.count > 1).then(|| wrapped(run.last_value()));
            // In the mode `second` the client settles. Links are not resumed, so nothing has to be kept until then.
            disposition.settled = run.owner == ReceiverSettleMode::First;
            shared.send(self.channel, &disposition);
        }
    }

    pub(super) fn on_sender_flow(&mut self, shared: &mut Shared, serial: u64, flow: &Flow) {
        let Some(Link { side: Side::Incoming(incoming), .. }) = self.links.get_mut(&serial) else { return };
        // A sender may count a delivery with its first frame or with its last.
        if let Some(delivery_count) = flow.delivery_count.filter(|_| incoming.partial.is_none()) {
            incoming.credit.advance_to(delivery_count);
        }
        self.send_credit(shared, serial, flow.echo);
    }

    /// Renews the credit of a link, if that is due and allowed.
    #[inline]
    pub(super) fn grant_credit(&mut self, shared: &mut Shared, serial: u64) {
        self.send_credit(shared, serial, false);
    }

    pub(crate) fn grant_all_credit(&mut self, shared: &mut Shared) {
        for serial in self.links.keys().copied().collect::<Vec<_>>() {
            self.grant_credit(shared, serial);
        }
    }

    #[inline]
    fn send_credit(&mut self, shared: &mut Shared, serial: u64, is_asked: bool) {
        let Some(Link { side: Side::Incoming(incoming), state: LinkState::Attached, handle, .. }) =
            self.links.get_mut(&serial)
        else {
            return;
        };
        // Between the frames of a message the two ends may differ on whether it is counted.
        let may_renew = (incoming.always_has_credit || !shared.withholds_credit) && incoming.partial.is_none();
        if (may_renew && incoming.credit.renew()) || is_asked {
            let (delivery_count, link_credit) = (Some(incoming.credit.delivery_count), Some(incoming.credit.left));
            let flow = Flow { handle: Some(*handle), delivery_count, link_credit, ..Flow::default() };
            self.send_flow(shared, flow);
        }
    }
}

fn invalid(description: &str) -> Error {
    Error::new(condition::INVALID_FIELD, description)
}
