//! One link: its settle modes, and its credit (part 2, section 2.6.7).

use amqp10_codec::{Attach, Flow, Map, ReceiverSettleMode, Role, SenderSettleMode, Source, Target};
use bytes::BytesMut;

use crate::Delivery;

/// A link of one session. Ids are not reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LinkId(pub(crate) u16);

/// The way in which the deliveries of a link are settled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Settling {
    /// They are sent settled, and get no outcome.
    Presettled,
    /// The receiver settles them with their outcome.
    First,
    /// The receiver gives the outcome, and the sender settles when it has taken effect. Only for receiving links.
    Second,
}

#[derive(Debug)]
pub(crate) struct Link {
    pub(crate) role: Role,
    pub(crate) settling: Settling,
    /// `None` until a receiver has seen the server's `attach`.
    pub(crate) delivery_count: Option<u32>,
    pub(crate) credit: u32,
    pub(crate) is_draining: bool,
    /// Set once the server's `attach` has arrived.
    pub(crate) is_answered: bool,
    pub(crate) is_detaching: bool,
    /// A delivery whose last frame has not arrived, with its bytes so far.
    pub(crate) partial: Option<(Delivery, BytesMut)>,
}

impl LinkId {
    /// Returns the link's name, which the server's `attach` repeats.
    pub(crate) fn name(self) -> String {
        self.0.to_string()
    }
}

impl Link {
    pub(crate) fn new(role: Role, settling: Settling) -> Self {
        let delivery_count = (role == Role::Sender).then_some(0);
        Link {
            role,
            settling,
            delivery_count,
            credit: 0,
            is_draining: false,
            is_answered: false,
            is_detaching: false,
            partial: None,
        }
    }

    /// Returns the frame that attaches it to the node with this address.
    pub(crate) fn attach(&self, id: LinkId, address: &str, filter: Map) -> Attach {
        let address = |role| (self.role == role).then(|| address.to_owned());
        let (snd_settle_mode, rcv_settle_mode) = match self.settling {
            Settling::Presettled => (SenderSettleMode::Settled, ReceiverSettleMode::First),
            Settling::First => (SenderSettleMode::Unsettled, ReceiverSettleMode::First),
            Settling::Second => (SenderSettleMode::Unsettled, ReceiverSettleMode::Second),
        };
        Attach {
            name: id.name(),
            handle: id.0.into(),
            role: self.role,
            snd_settle_mode,
            rcv_settle_mode,
            source: Some(Source { address: address(Role::Receiver), filter, ..Source::default() }),
            target: Some(Target { address: address(Role::Sender), ..Target::default() }.into()),
            initial_delivery_count: self.delivery_count,
            ..Attach::default()
        }
    }

    /// Counts a delivery that begins. Returns whether there was credit for it.
    #[inline]
    pub(crate) fn take_credit(&mut self) -> bool {
        let had_credit = self.credit > 0;
        self.credit -= u32::from(had_credit);
        self.delivery_count = self.delivery_count.map(|count| count.wrapping_add(1));
        had_credit
    }

    pub(crate) fn on_flow(&mut self, flow: &Flow) {
        let (own, theirs) = (self.delivery_count.unwrap_or(0), flow.delivery_count.unwrap_or(0));
        match (self.role, flow.link_credit) {
            (Role::Sender, Some(credit)) => self.credit = credit.saturating_sub(own.wrapping_sub(theirs)),
            // A sender that drains advances its count without sending.
            (Role::Receiver, _) if flow.delivery_count.is_some() => {
                self.credit = self.credit.saturating_sub(theirs.wrapping_sub(own));
                self.delivery_count = flow.delivery_count;
            }
            _ => {}
        }
    }
}
