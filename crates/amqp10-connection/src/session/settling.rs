//! The client's outcomes for the messages that it has received (part 2, section 2.6.12).

use amqp10_codec::{DeliveryState, Disposition, Error, Modified, Outcome, ReceiverSettleMode, Role, condition};
use bytes::Bytes;
use types::SeqRange;

use super::{
    Fault, Session,
    link::{Link, LinkState, Side},
};
use crate::{Event, Receipt, Settlement, numbers::wrapped, runs::Run, shared::Shared};

impl Session {
    pub(super) fn on_disposition(&mut self, shared: &mut Shared, disposition: Disposition) -> Result<(), Fault> {
        let Disposition { role, first, last, settled, state, .. } = disposition;
        let more = last.unwrap_or(first).wrapping_sub(first);
        let (outcome, txn_id) = match state {
            Some(DeliveryState::Outcome(outcome)) => (Some(outcome), None),
            Some(DeliveryState::Transactional(state)) => (state.outcome, Some(state.txn_id)),
            Some(DeliveryState::Received(_)) | None => (None, None),
        };
        // A client that settles its own messages asks for nothing.
        if role == Role::Sender || (outcome.is_none() && !settled) {
            return Ok(());
        }
        let invalid = |description| Err(Fault::Session(Error::new(condition::INVALID_FIELD, description)));
        if more.cast_signed() < 0 {
            return invalid("the last delivery of a disposition is before its first");
        }
        if matches!(outcome, Some(Outcome::Declared(_))) {
            return invalid("only a coordinator can give the outcome declared");
        }
        // The ids count back from the next delivery; some of them may lie before the session's first.
        let back = u64::from(wrapped(self.next_delivery).wrapping_sub(first));
        let Some(last) = (self.next_delivery + u64::from(more)).checked_sub(back) else { return Ok(()) };
        let first = self.next_delivery.saturating_sub(back);
        let mut unknown = u64::from(more) + 1;
        while let Some(run) = self.unsettled.take_within(first, last) {
            unknown -= run.count;
            self.on_outcome(shared, run, settled, outcome.as_ref(), txn_id.as_ref());
        }
        // A client may also repeat an outcome, which does no harm.
        let is_late = || unknown > 0 && self.taken_back.iter().any(|ids| ids.first <= last && first <= ids.last);
        if let Some(txn_id) = txn_id.filter(|_| is_late()) {
            shared.emit(Event::TransactionBroken(txn_id));
        }
        Ok(())
    }

    /// Notes unsettled deliveries that have ended with their link.
    pub(super) fn note_taken_back(&mut self, run: &Run<u64>) {
        /// Beyond this number the oldest ranges are joined, with the ids between them.
        const RANGES_MAX: usize = 64;
        self.taken_back.push(SeqRange { first: run.key, last: run.key + run.count - 1 });
        if self.taken_back.len() > RANGES_MAX {
            let oldest = self.taken_back.remove(0);
            let next = &mut self.taken_back[0];
            *next = SeqRange { first: next.first.min(oldest.first), last: next.last.max(oldest.last) };
        }
    }

    fn on_outcome(
        &mut self,
        shared: &mut Shared,
        run: Run<u64>,
        is_settled: bool,
        outcome: Option<&Outcome>,
        txn_id: Option<&Bytes>,
    ) {
        let link = self.link_id(run.owner);
        let Some(Link { side: Side::Outgoing(outgoing), rcv_settle_mode, .. }) = self.links.get_mut(&run.owner) else {
            return;
        };
        outgoing.unsettled -= run.count;
        // Without a default the message comes again, and counts towards its delivery limit.
        let failed = || Modified { delivery_failed: true, ..Modified::default() }.into();
        let outcome = outcome.or(outgoing.default_outcome.as_ref()).cloned().unwrap_or_else(failed);
        let seqs = SeqRange { first: run.value, last: run.last_value() };
        let mut receipt = (!is_settled).then(|| Receipt { link, seqs, delivery: run.key, outcome: outcome.clone() });
        let waits = *rcv_settle_mode == ReceiverSettleMode::Second || txn_id.is_some();
        if let Some(receipt) = receipt.take_if(|_| !waits) {
            self.settle(shared, receipt);
        }
        shared.emit(Event::Settled(Settlement { link, seqs, outcome, txn_id: txn_id.cloned(), receipt }));
    }

    pub(crate) fn settle(&mut self, shared: &mut Shared, Receipt { link, seqs, delivery, outcome }: Receipt) {
        if self.links.get(&link.serial).is_none_or(|link| link.state == LinkState::Failed) {
            return;
        }
        // The client knows its own details, which need not fit the server's frames.
        let outcome = match outcome {
            Outcome::Rejected(_) => Outcome::Rejected(Default::default()),
            Outcome::Modified(modified) => Modified { message_annotations: Default::default(), ..modified }.into(),
            other => other,
        };
        let disposition = Disposition {
            role: Role::Sender,
            first: wrapped(delivery),
            last: (seqs.count() > 1).then(|| wrapped(delivery + seqs.count() - 1)),
            settled: true,
            state: Some(outcome.into()),
            batchable: false,
        };
        shared.send(self.channel, &disposition);
    }

    /// Returns whether the link is still attached, and so holds the deliveries again.
    pub(crate) fn reopen(&mut self, Receipt { link, seqs, delivery, .. }: Receipt) -> bool {
        let Some(outgoing) = self.outgoing(link.serial) else { return false };
        outgoing.unsettled += seqs.count();
        self.unsettled.insert(Run { key: delivery, value: seqs.first, count: seqs.count(), owner: link.serial });
        true
    }
}
