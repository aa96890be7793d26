//! Links on which the client receives: their credit, and the transfers of their messages within the session's window.

use amqp10_codec::{Attach, DeliveryTag, Error, Flow, Map, Outcome, SenderSettleMode, Transfer, Value, condition};
use bytes::{Buf, Bytes, buf::Chain};

use super::{
    Session,
    link::{Link, LinkState, Side},
};
use crate::{
    Event, NotSent,
    numbers::{window_left, wrapped},
    runs::Run,
    shared::{Shared, byte_count},
};

#[derive(Debug)]
pub(super) struct Outgoing {
    delivery_count: u32,
    credit: u32,
    drain: bool,
    /// Set until the client has been told that its drain is done.
    awaits_drain: bool,
    /// Set if the client has asked for the link's state, and the broker has not been told.
    echo: bool,
    sends_settled: bool,
    /// The client's limit; zero means none. Unit: bytes.
    pub(super) message_bytes_max: u64,
    pub(super) default_outcome: Option<Outcome>,
    /// The number of its deliveries in the session's `unsettled`.
    pub(super) unsettled: u64,
    /// The number of its deliveries in the session's backlog.
    queued: usize,
    /// A flow that waits for those. It counts them, so it must not overtake them.
    deferred_flow: Option<Box<Flow>>,
}

/// A delivery of which some frames are still to be sent.
#[derive(Debug)]
pub(super) struct Queued {
    link: u64,
    seq: u64,
    payload: Chain<Bytes, Bytes>,
    is_settled: bool,
    /// Set once its first frame is sent.
    has_begun: bool,
}

impl Outgoing {
    pub(super) fn new(attach: &Attach) -> Self {
        Outgoing {
            delivery_count: 0,
            credit: 0,
            drain: false,
            awaits_drain: false,
            echo: false,
            sends_settled: attach.snd_settle_mode == SenderSettleMode::Settled,
            message_bytes_max: attach.max_message_size,
            default_outcome: None,
            unsettled: 0,
            queued: 0,
            deferred_flow: None,
        }
    }

    pub(super) fn count_and_credit(&self) -> (u32, u32) {
        (self.delivery_count, self.credit)
    }

    /// Returns whether the client has sent a flow that asks for anything.
    pub(super) fn has_flow(&self) -> bool {
        self.credit > 0 || self.drain || self.echo
    }
}

impl Session {
    pub(super) fn on_receiver_flow(&mut self, shared: &mut Shared, serial: u64, flow: &Flow) {
        if flow.properties.get("txn-id").is_some_and(|id| id != Value::Null) {
            let description = "messages cannot be acquired in a transaction; settle them in one instead";
            return self.fail_link(shared, serial, Error::new(condition::NOT_IMPLEMENTED, description));
        }
        let Some(Link { side: Side::Outgoing(outgoing), .. }) = self.links.get_mut(&serial) else { return };
        if let Some(granted) = flow.link_credit {
            outgoing.credit = window_left(outgoing.delivery_count, flow.delivery_count.unwrap_or_default(), granted);
        }
        (outgoing.drain, outgoing.awaits_drain) = (flow.drain, flow.drain);
        outgoing.echo |= flow.echo;
        self.announce_credit(shared, serial);
    }

    /// Tells the broker the credit of an attached link.
    pub(super) fn announce_credit(&mut self, shared: &mut Shared, serial: u64) {
        let link = self.link_id(serial);
        let Some(outgoing) = self.outgoing(serial) else { return };
        let (credit, drain, echo) = (outgoing.credit, outgoing.drain, std::mem::take(&mut outgoing.echo));
        shared.emit(Event::Credit { link, credit, drain: drain && credit > 0, echo });
        if drain && credit == 0 {
            self.drained(shared, serial);
        }
    }

    pub(crate) fn sendable(&self, serial: u64) -> u32 {
        match self.links.get(&serial) {
            Some(Link { side: Side::Outgoing(outgoing), state: LinkState::Attached, .. }) => {
                outgoing.credit.min(self.remote_window)
            }
            _ => 0,
        }
    }

    pub(crate) fn credit(&mut self, serial: u64) -> u32 {
        self.outgoing(serial).map_or(0, |outgoing| outgoing.credit)
    }

    pub(crate) fn backlog_bytes(&self) -> usize {
        self.backlog.iter().map(|queued| queued.payload.remaining()).sum()
    }

    #[inline]
    pub(crate) fn deliver(
        &mut self,
        shared: &mut Shared,
        serial: u64,
        seq: u64,
        payload: Chain<Bytes, Bytes>,
    ) -> Result<(), NotSent> {
        let outgoing = self.outgoing(serial).ok_or(NotSent::Detached)?;
        let credit = outgoing.credit.checked_sub(1).ok_or(NotSent::NoCredit)?;
        let (size, size_max) = (byte_count(payload.remaining()), outgoing.message_bytes_max);
        if size_max != 0 && size > size_max {
            let description = format!("a message of {size} bytes exceeds the link's max-message-size of {size_max}");
            self.fail_link(shared, serial, Error::new(condition::MESSAGE_SIZE_EXCEEDED, description));
            return Err(NotSent::TooLarge);
        }
        (outgoing.credit, outgoing.delivery_count) = (credit, outgoing.delivery_count.wrapping_add(1));
        outgoing.queued += 1;
        let is_drained = outgoing.drain && credit == 0;
        let queued = Queued { link: serial, seq, payload, is_settled: outgoing.sends_settled, has_begun: false };
        // A backlog exists only while the window is closed, so this overtakes nothing.
        if let Some(rest) = self.send_frames(shared, queued) {
            self.backlog.push_back(rest);
        }
        if is_drained {
            self.drained(shared, serial);
        }
        Ok(())
    }

    /// Uses up the credit of a link that is being drained.
    pub(crate) fn drained(&mut self, shared: &mut Shared, serial: u64) {
        let Some(outgoing) = self.outgoing(serial).filter(|outgoing| outgoing.awaits_drain) else { return };
        outgoing.awaits_drain = false;
        // More would look like a step back in serial number arithmetic.
        let unused = std::mem::take(&mut outgoing.credit).min(i32::MAX.cast_unsigned());
        outgoing.delivery_count = outgoing.delivery_count.wrapping_add(unused);
        let available = (unused > 0).then_some(0);
        self.report_flow(shared, serial, available, Map::default());
    }

    pub(crate) fn report_flow(&mut self, shared: &mut Shared, serial: u64, available: Option<u32>, properties: Map) {
        let Some(outgoing) = self.outgoing(serial) else { return };
        let earlier = outgoing.deferred_flow.take().filter(|_| properties.is_empty());
        let properties = earlier.map_or(properties, |earlier| earlier.properties);
        outgoing.deferred_flow = Some(Box::new(Flow { available, properties, ..Flow::default() }));
        self.send_deferred_flow(shared, serial);
    }

    fn send_deferred_flow(&mut self, shared: &mut Shared, serial: u64) {
        let Some(Link { side: Side::Outgoing(outgoing), handle, .. }) = self.links.get_mut(&serial) else { return };
        let Some(flow) = outgoing.deferred_flow.take_if(|_| outgoing.queued == 0) else { return };
        let (delivery_count, link_credit) = (Some(outgoing.delivery_count), Some(outgoing.credit));
        let flow = Flow { handle: Some(*handle), delivery_count, link_credit, drain: outgoing.drain, ..*flow };
        self.send_flow(shared, flow);
    }

    pub(super) fn send_backlog(&mut self, shared: &mut Shared) {
        while let Some(queued) = self.backlog.pop_front() {
            if let Some(rest) = self.send_frames(shared, queued) {
                return self.backlog.push_front(rest);
            }
        }
    }

    /// Removes the deliveries of a link from the backlog, and returns the broker's numbers for those that are not among
    /// the unsettled ones.
    pub(super) fn take_backlog_of(&mut self, serial: u64) -> Vec<u64> {
        let is_unsent = |queued: &&Queued| queued.link == serial && (queued.is_settled || !queued.has_begun);
        let seqs = self.backlog.iter().filter(is_unsent).map(|queued| queued.seq).collect();
        self.backlog.retain(|queued| queued.link != serial);
        seqs
    }

    /// Sends frames of a delivery while the window is open. Returns the delivery if some are left.
    #[inline]
    fn send_frames(&mut self, shared: &mut Shared, mut queued: Queued) -> Option<Queued> {
        let Link { side: Side::Outgoing(outgoing), handle, .. } = self.links.get_mut(&queued.link)? else {
            return None;
        };
        loop {
            if self.remote_window == 0 || shared.failure.is_some() {
                return Some(queued);
            }
            let mut transfer = Transfer { handle: *handle, ..Transfer::default() };
            if !std::mem::replace(&mut queued.has_begun, true) {
                let id = wrapped(self.next_delivery);
                (transfer.delivery_id, transfer.delivery_tag) = (Some(id), DeliveryTag::new(&id.to_be_bytes()));
                (transfer.message_format, transfer.settled) = (Some(0), Some(queued.is_settled));
                // The client may settle a delivery before it has all of it.
                if !queued.is_settled {
                    outgoing.unsettled += 1;
                    self.unsettled.insert(Run {
                        key: self.next_delivery,
                        value: queued.seq,
                        count: 1,
                        owner: queued.link,
                    });
                }
                self.next_delivery += 1;
            }
            let sent =
                shared.output.put_transfer(self.channel, &mut transfer, &mut queued.payload, shared.frame_bytes_max);
            shared.note(sent);
            self.remote_window -= 1;
            self.next_outgoing_id = self.next_outgoing_id.wrapping_add(1);
            if !transfer.more {
                break;
            }
        }
        outgoing.queued -= 1;
        if outgoing.deferred_flow.is_some() {
            self.send_deferred_flow(shared, queued.link);
        }
        None
    }

    /// Returns the state of a link that is attached, and on which the client receives.
    #[inline]
    pub(super) fn outgoing(&mut self, serial: u64) -> Option<&mut Outgoing> {
        match self.links.get_mut(&serial)? {
            Link { side: Side::Outgoing(outgoing), state: LinkState::Attached, .. } => Some(outgoing),
            _ => None,
        }
    }
}
