//! The state of one link.
//!
//! ```text
//!           accept          the client detaches, or ends the session          release
//! Pending ─────────► Attached ───────────────────────────────────► Detaching ─────────► removed
//!    │                   │                                             ▲                   ▲
//!    ├───────────────────┼─────────────────────────────────────────────┘                   │
//!    └───────────────────┴────► Failed ────────────────────────────────────────────────────┘
//!        the server detaches               the client detaches, or ends the session
//! ```

use amqp10_codec::{Attach, ReceiverSettleMode, Role, SenderSettleMode};

use super::{incoming::Incoming, outgoing::Outgoing};

#[derive(Debug)]
pub(super) struct Link {
    /// The handle with which the server sends.
    pub(super) handle: u32,
    pub(super) state: LinkState,
    /// The link's name, until the server's `attach` is sent.
    pub(super) unanswered_name: Option<String>,
    pub(super) snd_settle_mode: SenderSettleMode,
    pub(super) rcv_settle_mode: ReceiverSettleMode,
    pub(super) side: Side,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LinkState {
    /// The broker has not answered.
    Pending,
    Attached,
    /// The client has ended it, and the broker has not released it. Outcomes are still sent.
    Detaching {
        /// The field `closed` of the client's `detach`; `None` if it has ended the session instead.
        closed: Option<bool>,
    },
    /// The server has sent `detach`, and ignores the link's frames until the client's.
    Failed,
}

/// The direction of a link's messages, with the state that only that direction has.
#[derive(Debug)]
pub(super) enum Side {
    Incoming(Incoming),
    Outgoing(Outgoing),
}

impl Link {
    pub(super) fn new(handle: u32, attach: &Attach) -> Self {
        let (side, snd_settle_mode) = match (attach.role, attach.snd_settle_mode) {
            (Role::Sender, mode) => (Side::Incoming(Incoming::new(attach)), mode),
            (Role::Receiver, SenderSettleMode::Settled) => {
                (Side::Outgoing(Outgoing::new(attach)), SenderSettleMode::Settled)
            }
            // The choice is the server's, and an unsettled message cannot be lost.
            (Role::Receiver, _) => (Side::Outgoing(Outgoing::new(attach)), SenderSettleMode::Unsettled),
        };
        Link {
            handle,
            state: LinkState::Pending,
            unanswered_name: Some(attach.name.clone()),
            snd_settle_mode,
            rcv_settle_mode: attach.rcv_settle_mode,
            side,
        }
    }

    /// Returns whether neither end has ended it.
    pub(super) fn takes_frames(&self) -> bool {
        matches!(self.state, LinkState::Pending | LinkState::Attached)
    }

    /// Returns the server's `attach` without termini, once.
    pub(super) fn answer(&mut self, message_bytes_max: u64) -> Option<Attach> {
        let (role, initial_delivery_count, max_message_size) = match self.side {
            Side::Incoming(_) => (Role::Receiver, None, message_bytes_max),
            Side::Outgoing(_) => (Role::Sender, Some(0), 0),
        };
        Some(Attach {
            name: self.unanswered_name.take()?,
            handle: self.handle,
            role,
            snd_settle_mode: self.snd_settle_mode,
            rcv_settle_mode: self.rcv_settle_mode,
            initial_delivery_count,
            max_message_size,
            ..Attach::default()
        })
    }
}
