//! Local transactions (part 4). The caller declares and discharges them by sending
//! [`Control`](amqp10_codec::Control) messages to a coordinator.

use amqp10_codec::{
    Attach, Coordinator, DeliveryTag, Disposition, Encode, Map, Outcome, Role, TransactionalState, Transfer,
};
use bytes::{Bytes, BytesMut};

use super::{Session, wrapped};
use crate::{Error, LinkId, Settling, link::Link};

/// The body of a transfer frame.
struct TransferBody(BytesMut);

impl Session {
    /// Attaches a link to the server's coordinator. The answer is [`Event::Attached`](crate::Event::Attached).
    ///
    /// # Errors
    /// When the server allows no more links.
    pub fn attach_coordinator(&mut self) -> Result<LinkId, Error> {
        let (id, link) = (self.next_link_id()?, Link::new(Role::Sender, Settling::First));
        self.output.put(&Attach { target: Some(Coordinator::default().into()), ..link.attach(id, "", Map::default()) });
        self.links.push(link);
        Ok(id)
    }

    /// Does as [`Session::send`] within a transaction. The outcome is provisional until the commit.
    ///
    /// # Panics
    /// Unless [`Session::can_send`], and the message fits into one frame.
    pub fn send_in_transaction(&mut self, txn_id: Bytes, link: LinkId, payload: &[u8]) -> u64 {
        assert!(self.can_send(link), "a message needs credit and an open window");
        let id = wrapped(self.sent);
        let transfer = Transfer {
            handle: link.0.into(),
            delivery_id: Some(id),
            delivery_tag: DeliveryTag::new(&id.to_be_bytes()),
            message_format: Some(0),
            settled: (self.link_mut(link).settling == Settling::Presettled).into(),
            state: Some(TransactionalState { txn_id, outcome: None }.into()),
            ..Transfer::default()
        };
        let mut body = BytesMut::new();
        transfer.encode(&mut body);
        body.extend_from_slice(payload);
        assert!(body.len() <= self.payload_bytes_max, "a message of a transaction must fit into one frame");
        self.output.put(&TransferBody(body));
        self.link_mut(link).take_credit();
        self.server_window -= 1;
        self.next_outgoing_id = self.next_outgoing_id.wrapping_add(1);
        self.sent += 1;
        self.sent
    }

    /// Does as [`Session::settle`] within a transaction.
    pub fn settle_in_transaction(&mut self, txn_id: Bytes, link: LinkId, number: u64, outcome: Outcome) {
        let settled = self.link_mut(link).settling != Settling::Second;
        let first = self.first_delivery_id.wrapping_add(wrapped(number - 1));
        let state = Some(TransactionalState { txn_id, outcome: Some(outcome) }.into());
        self.output.put(&Disposition { role: Role::Receiver, first, settled, state, ..Disposition::default() });
    }
}

impl Encode for TransferBody {
    fn encode(&self, out: &mut BytesMut) {
        out.extend_from_slice(&self.0);
    }
}
