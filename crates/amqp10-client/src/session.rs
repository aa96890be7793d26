//! The session: its windows, its links, and the deliveries in both directions (part 2, sections 2.5 and 2.6).

mod transactions;

use std::{collections::BTreeMap, ops::RangeInclusive};

use amqp10_codec::{Attach, Begin, DeliveryState, Detach, Disposition, Flow, Map, Outcome, Role, TransactionalState};
use bytes::{Bytes, BytesMut};

use crate::{
    Delivery, Error, Event, LinkId, Settling,
    link::Link,
    output::{Output, Sending, TRANSFER_BYTES},
    scan::Part,
};

/// The outgoing window, which the client does not use to limit itself.
const UNLIMITED: u32 = u32::MAX / 2;

/// The only session of a connection.
#[derive(Debug, Default)]
pub struct Session {
    pub(crate) output: Output,
    /// Set after `close`, behind which no frame may follow.
    pub(crate) is_silent: bool,
    /// The most payload in one frame. Unit: bytes.
    payload_bytes_max: usize,
    /// The links by their ids, which are also the client's handles.
    links: Vec<Link>,
    by_server_handle: BTreeMap<u32, LinkId>,
    handle_max: u32,
    next_outgoing_id: u32,
    /// The number of transfer frames that the server still accepts.
    server_window: u32,
    /// The number of deliveries that were sent.
    sent: u64,
    /// The rest of a delivery for which the server's window has closed.
    unsent: Option<(Sending, Bytes)>,
    next_incoming_id: u32,
    incoming_window: u32,
    /// The number of transfer frames that have arrived since the last `flow`.
    incoming_used: u32,
    /// The number of deliveries that have begun to arrive.
    received: u64,
    /// The server's id of the first of them.
    first_delivery_id: u32,
}

impl Session {
    /// Attaches a link to the node with this address; `role` is the client's. The answer is [`Event::Attached`].
    ///
    /// # Errors
    /// When the server allows no more links.
    pub fn attach(&mut self, role: Role, address: &str, settling: Settling) -> Result<LinkId, Error> {
        self.attach_filtered(role, address, settling, Map::default())
    }

    /// Does as [`Session::attach`], with filters for the link's source.
    ///
    /// # Errors
    /// When the server allows no more links.
    pub fn attach_filtered(
        &mut self,
        role: Role,
        address: &str,
        settling: Settling,
        filter: Map,
    ) -> Result<LinkId, Error> {
        let (id, link) = (self.next_link_id()?, Link::new(role, settling));
        self.output.put(&link.attach(id, address, filter));
        self.links.push(link);
        Ok(id)
    }

    /// Closes a link. The answer is [`Event::Detached`].
    pub fn detach(&mut self, link: LinkId) {
        self.link_mut(link).is_detaching = true;
        self.output.put(&Detach { handle: link.0.into(), closed: true, error: None });
    }

    /// Returns the number of messages that the receiver of a link still accepts.
    #[inline]
    pub fn credit(&self, link: LinkId) -> u32 {
        self.links[usize::from(link.0)].credit
    }

    /// Returns how much has arrived of a link's delivery that is not complete. Unit: bytes.
    pub fn partial_bytes(&self, link: LinkId) -> usize {
        self.links[usize::from(link.0)].partial.as_ref().map_or(0, |(_, bytes)| bytes.len())
    }

    /// Sets the credit of a receiving link. With `drain`, the server uses it up even if it has too few messages.
    pub fn set_credit(&mut self, link: LinkId, credit: u32, drain: bool) {
        let state = self.link_mut(link);
        (state.credit, state.is_draining) = (credit, drain);
        self.put_flow(Some(link));
    }

    /// Returns whether a sending link has credit, and the server's window is open. Then no part of an earlier message
    /// waits for that window.
    #[inline]
    pub fn can_send(&self, link: LinkId) -> bool {
        self.server_window > 0 && self.credit(link) > 0
    }

    /// Sends the sections of a message, and returns the number by which [`Event::Outcome`] names it.
    ///
    /// # Panics
    /// Unless [`Session::can_send`].
    #[inline]
    pub fn send(&mut self, link: LinkId, payload: &[u8]) -> u64 {
        assert!(self.can_send(link), "a message needs credit and an open window");
        let (id, state) = (wrapped(self.sent), self.link_mut(link));
        state.take_credit();
        let sending = Sending { handle: link.0.into(), id, settled: state.settling == Settling::Presettled };
        self.unsent = self.put_transfers(sending, payload).map(|rest| (sending, Bytes::copy_from_slice(rest)));
        self.sent += 1;
        self.sent
    }

    /// Gives a delivery of this link its outcome. Consecutive deliveries with equal outcomes share one frame.
    #[inline]
    pub fn settle(&mut self, link: LinkId, number: u64, outcome: Outcome) {
        let settled = self.link_mut(link).settling != Settling::Second;
        self.output.put_outcome(self.first_delivery_id.wrapping_add(wrapped(number - 1)), settled, outcome);
    }

    pub(crate) fn new(incoming_window: u32) -> Self {
        Session { incoming_window, ..Session::default() }
    }

    pub(crate) fn begin(&mut self, frame_bytes_max: u32) {
        self.payload_bytes_max = usize::try_from(frame_bytes_max - TRANSFER_BYTES).unwrap_or(usize::MAX);
        let incoming_window = self.incoming_window;
        self.output.put(&Begin { incoming_window, outgoing_window: UNLIMITED, ..Begin::default() });
    }

    pub(crate) fn on_begin(&mut self, begin: &Begin) {
        self.next_incoming_id = begin.next_outgoing_id;
        (self.server_window, self.handle_max) = (begin.incoming_window, begin.handle_max);
    }

    pub(crate) fn on_attach(&mut self, attach: &Attach) -> Result<Option<Event>, Error> {
        let id = attach.name.parse().ok().filter(|id| usize::from(*id) < self.links.len()).map(LinkId);
        let id = id.ok_or_else(|| Error::violation("an attach names an unknown link"))?;
        if std::mem::replace(&mut self.link_mut(id).is_answered, true) {
            return Err(Error::violation("a link is attached twice"));
        }
        self.by_server_handle.insert(attach.handle, id);
        let link = self.link_mut(id);
        // A server that refuses the link leaves out its terminus, and gives the reason in a `detach`.
        let is_accepted = match link.role {
            Role::Sender => attach.target.is_some(),
            Role::Receiver => {
                link.delivery_count = attach.initial_delivery_count;
                attach.source.is_some()
            }
        };
        Ok(is_accepted.then_some(Event::Attached(id)))
    }

    pub(crate) fn on_detach(&mut self, detach: Detach) -> Result<Option<Event>, Error> {
        let id = self.link_of(detach.handle)?;
        self.by_server_handle.remove(&detach.handle);
        if self.link_mut(id).is_detaching && detach.error.is_none() {
            return Ok(Some(Event::Detached(id)));
        }
        Err(Error::Closed { scope: "link", cause: detach.error })
    }

    pub(crate) fn on_flow(&mut self, flow: &Flow) -> Result<Option<Event>, Error> {
        let in_flight = self.next_outgoing_id.wrapping_sub(flow.next_incoming_id.unwrap_or(0));
        self.server_window = flow.incoming_window.saturating_sub(in_flight);
        if let Some((sending, payload)) = self.unsent.take().filter(|_| !self.is_silent) {
            self.unsent = self.put_transfers(sending, &payload).map(|rest| (sending, payload.slice_ref(rest)));
        }
        let link = flow.handle.map(|handle| self.link_of(handle)).transpose()?;
        if let Some(link) = link {
            self.link_mut(link).on_flow(flow);
        }
        if flow.echo {
            self.put_flow(link);
        }
        Ok(link.map(Event::Flow))
    }

    #[inline]
    pub(crate) fn on_transfer(&mut self, transfer: Part, payload: Bytes) -> Result<Option<Event>, Error> {
        let id = self.link_of(transfer.handle)?;
        self.next_incoming_id = self.next_incoming_id.wrapping_add(1);
        self.incoming_used += 1;
        if self.incoming_used > self.incoming_window / 2 {
            self.put_flow(None);
        }
        let (delivery, mut bytes) = match self.link_mut(id).partial.take() {
            Some(partial) => partial,
            None => (self.begin_delivery(id, transfer)?, BytesMut::new()),
        };
        if transfer.aborted {
            return Ok(None);
        }
        if bytes.is_empty() && !transfer.more {
            return Ok(Some(Event::Delivery(Delivery { payload, ..delivery })));
        }
        bytes.extend_from_slice(&payload);
        if transfer.more {
            self.link_mut(id).partial = Some((delivery, bytes));
            return Ok(None);
        }
        Ok(Some(Event::Delivery(Delivery { payload: bytes.freeze(), ..delivery })))
    }

    pub(crate) fn on_disposition(&mut self, disposition: Disposition) -> Result<Option<Event>, Error> {
        let Disposition { role, first, last, settled, state, .. } = disposition;
        let ids = [first, last.unwrap_or(first)];
        match (role, state) {
            _ if !settled => Ok(None),
            (Role::Receiver, Some(DeliveryState::Outcome(outcome)))
            | (Role::Receiver, Some(DeliveryState::Transactional(TransactionalState { outcome: Some(outcome), .. }))) => {
                Ok(Some(Event::Outcome(numbers(ids, self.sent)?, outcome)))
            }
            (Role::Receiver, _) => Err(Error::violation("a message is settled without an outcome")),
            (Role::Sender, _) => {
                let ids = ids.map(|id| id.wrapping_sub(self.first_delivery_id));
                Ok(Some(Event::Settled(numbers(ids, self.received)?)))
            }
        }
    }

    #[inline]
    fn begin_delivery(&mut self, link: LinkId, transfer: Part) -> Result<Delivery, Error> {
        if self.link_mut(link).role == Role::Sender {
            return Err(Error::violation("a transfer arrives on a sending link"));
        }
        if self.received == 0 {
            self.first_delivery_id = transfer.delivery_id.unwrap_or(0);
        }
        if transfer.delivery_id != Some(self.first_delivery_id.wrapping_add(wrapped(self.received))) {
            return Err(Error::violation("delivery ids are not consecutive"));
        }
        self.received += 1;
        let had_credit = self.link_mut(link).take_credit();
        Ok(Delivery { link, number: self.received, had_credit, payload: Bytes::new() })
    }

    /// Writes the frames of a delivery as far as the server's window allows, and returns the rest.
    #[inline]
    fn put_transfers<'a>(&mut self, sending: Sending, mut payload: &'a [u8]) -> Option<&'a [u8]> {
        while self.server_window > 0 {
            let (part, rest) = payload.split_at(payload.len().min(self.payload_bytes_max));
            self.output.put_transfer(sending, !rest.is_empty(), part);
            self.server_window -= 1;
            self.next_outgoing_id = self.next_outgoing_id.wrapping_add(1);
            if rest.is_empty() {
                return None;
            }
            payload = rest;
        }
        Some(payload)
    }

    /// Opens the session's window in full, and reports the state of a link.
    fn put_flow(&mut self, id: Option<LinkId>) {
        if self.is_silent {
            return;
        }
        let link = id.map(|id| &self.links[usize::from(id.0)]);
        self.incoming_used = 0;
        self.output.put(&Flow {
            next_incoming_id: Some(self.next_incoming_id),
            incoming_window: self.incoming_window,
            next_outgoing_id: self.next_outgoing_id,
            outgoing_window: UNLIMITED,
            handle: id.map(|id| id.0.into()),
            delivery_count: link.and_then(|link| link.delivery_count),
            link_credit: link.map(|link| link.credit),
            drain: link.is_some_and(|link| link.is_draining),
            ..Flow::default()
        });
    }

    fn next_link_id(&self) -> Result<LinkId, Error> {
        let handle = u16::try_from(self.links.len()).ok().filter(|handle| u32::from(*handle) <= self.handle_max);
        handle.map(LinkId).ok_or(Error::TooManyLinks(self.links.len()))
    }

    #[inline]
    fn link_of(&self, server_handle: u32) -> Result<LinkId, Error> {
        let link = self.by_server_handle.get(&server_handle).copied();
        link.ok_or_else(|| Error::violation("a frame has an unattached handle"))
    }

    #[inline]
    fn link_mut(&mut self, link: LinkId) -> &mut Link {
        &mut self.links[usize::from(link.0)]
    }
}

/// Returns a count as the serial number that the wire has.
#[inline]
fn wrapped(count: u64) -> u32 {
    u32::try_from(count & u64::from(u32::MAX)).expect("masked to 32 bits")
}

/// Returns the numbers for a first and a last id, among `count` deliveries whose ids began at zero.
fn numbers(ids: [u32; 2], count: u64) -> Result<RangeInclusive<u64>, Error> {
    let later = |id: u32| u64::from(wrapped(count).wrapping_sub(1).wrapping_sub(id));
    match ids.map(|id| count.saturating_sub(later(id))) {
        [first, last] if 0 < first && first <= last => Ok(first..=last),
        _ => Err(Error::violation("a disposition names deliveries that do not exist")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_go_on_where_ids_wrap() {
        assert_eq!(numbers([0, 2], 3), Ok(1..=3));
        assert_eq!(numbers([u32::MAX, 1], (1 << 32) + 5), Ok(1 << 32..=(1 << 32) + 2));
        assert!(numbers([0, 3], 3).is_err() && numbers([2, 1], 3).is_err() && numbers([0, 0], 0).is_err());
    }
}
