//! Takes the results of the core. Deliveries and confirms go straight to the client. All else is noted, since acting on
//! it needs the core again.

use std::collections::VecDeque;

use amqp10_codec::{Error, Outcome, condition};
use amqp10_connection::{Connection, LinkId};
use broker_core::{
    ClientEvent, Delivery, Failure, Protocol, Response, SessionStats,
    request::{Publish, RequestKind},
};
use bytes::{Bytes, BytesMut};
use message::{Acquisition, Format};
use types::{QueueId, SeqRange, ShortStr};

use crate::{
    anonymous::{UnknownTargets, with_tag},
    errors,
};

/// The room for the headers and annotations of a batch of deliveries. Unit: bytes.
const ROOM_BYTES: usize = 4096;

/// The protocol's state, and the links that have a session of the core.
#[derive(Debug)]
pub(crate) struct Wire {
    pub(crate) conn: Connection,
    pub(crate) notices: VecDeque<Notice>,
    pub(crate) room: BytesMut,
    /// By channel number, from 1.
    channels: Vec<Option<Channel>>,
    free: Vec<u16>,
}

/// The part of a link's state that changes with each message.
#[derive(Debug)]
pub(crate) struct Channel {
    link: LinkId,
    /// The consumer's number and queue, from its first delivery on.
    pub(crate) origin: (u32, QueueId),
    pub(crate) delivered: u64,
    pub(crate) unsettled: u64,
    pub(crate) unconfirmed: u64,
    /// Set if the link publishes to one queue, and ends with it.
    pub(crate) has_queue_target: bool,
    /// Set to get [`Notice::Confirmed`].
    pub(crate) awaits_confirms: bool,
    pub(crate) confirms: bool,
    /// In a coordinator's session, the transaction that uses it or has used it last.
    pub(crate) transaction: Option<u64>,
    pub(crate) unknown_targets: UnknownTargets,
}

/// A result of the core that the connection has to act on.
#[derive(Debug)]
pub(crate) enum Notice {
    Client(ClientEvent),
    Response(LinkId, Response),
    /// The link's session has ended.
    Failed(LinkId, Failed),
    /// The link has to end.
    Ended(LinkId, Error),
    /// Another connection wants the link's subscription.
    Contested(LinkId),
    /// The queue has taken back all that the link's client holds.
    TimedOut(LinkId, u64),
    /// The link could not take the delivery with this number.
    NotSent(LinkId, u64),
    /// All of the link's messages have an outcome.
    Confirmed(LinkId),
    /// The link's queue is gone, or its user may not read it any more.
    ConsumerEnded(LinkId),
    TransactionResponse(u64, Response),
    /// The transaction's session has ended.
    TransactionFailed(u64, Failed),
    /// The coordinator has answered a discharge.
    Discharged(LinkId),
}

/// A failure, with the request that has caused it.
#[derive(Clone, Debug)]
pub(crate) struct Failed {
    pub(crate) failure: Failure,
    pub(crate) request: Option<RequestKind>,
}

impl From<Failed> for Error {
    fn from(failed: Failed) -> Self {
        errors::of_failure(&failed.failure)
    }
}

impl Wire {
    pub(crate) fn new(conn: Connection) -> Self {
        Wire { conn, notices: VecDeque::new(), room: BytesMut::new(), channels: Vec::new(), free: Vec::new() }
    }

    /// Gives a link a channel number; `None` if all are in use.
    pub(crate) fn add_channel(&mut self, link: LinkId) -> Option<u16> {
        let number = self.free.pop().or_else(|| u16::try_from(self.channels.len() + 1).ok())?;
        self.channels.resize_with(self.channels.len().max(number.into()), || None);
        self.channels[usize::from(number) - 1] = Some(Channel {
            link,
            origin: (0, QueueId::default()),
            delivered: 0,
            unsettled: 0,
            unconfirmed: 0,
            has_queue_target: false,
            awaits_confirms: false,
            confirms: false,
            transaction: None,
            unknown_targets: UnknownTargets::default(),
        });
        Some(number)
    }

    pub(crate) fn remove_channel(&mut self, number: u16) {
        self.channels[usize::from(number) - 1] = None;
        self.free.push(number);
    }

    #[inline]
    pub(crate) fn channel(&self, number: u16) -> Option<&Channel> {
        self.channels.get(usize::from(number).checked_sub(1)?)?.as_ref()
    }

    #[inline]
    pub(crate) fn channel_mut(&mut self, number: u16) -> Option<&mut Channel> {
        self.channels.get_mut(usize::from(number).checked_sub(1)?)?.as_mut()
    }

    /// Sends the outcome of messages that were passed to the core.
    pub(crate) fn conclude(&mut self, number: u16, seqs: SeqRange, outcome: Outcome) {
        let Some(channel) = self.channel_mut(number) else { return };
        channel.unconfirmed = channel.unconfirmed.saturating_sub(seqs.count());
        channel.unknown_targets.remove(seqs);
        let (link, is_awaited) = (channel.link, channel.awaits_confirms && channel.unconfirmed == 0);
        self.conn.confirm(link, seqs, outcome.into());
        self.notices.extend(is_awaited.then_some(Notice::Confirmed(link)));
    }

    /// Counts deliveries that the client does not hold any more.
    pub(crate) fn note_settled(&mut self, number: u16, count: u64) {
        if let Some(channel) = self.channel_mut(number) {
            channel.unsettled = channel.unsettled.saturating_sub(count);
        }
    }

    fn note(&mut self, number: u16, notice: impl FnOnce(LinkId) -> Notice) {
        let notice = self.channel(number).map(|channel| notice(channel.link));
        self.notices.extend(notice);
    }
}

impl Protocol for Wire {
    const FORMAT: Format = Format::Amqp10;

    fn client_event(&mut self, event: ClientEvent) {
        self.notices.push_back(Notice::Client(event));
    }

    fn respond(&mut self, channel: u16, response: Response) {
        match self.channel(channel).and_then(|channel| channel.transaction) {
            Some(id) => self.notices.push_back(Notice::TransactionResponse(id, response)),
            None => self.note(channel, |link| Notice::Response(link, response)),
        }
    }

    #[inline]
    fn deliver(&mut self, channel: u16, _: &ShortStr, delivery: Delivery) {
        let Delivery { consumer, queue, seq, no_ack, redelivered, delivery_count, message, .. } = delivery;
        let Some(channel) = self.channel_mut(channel) else { return };
        channel.origin = (consumer, queue);
        channel.delivered += 1;
        channel.unsettled += u64::from(!no_ack);
        let link = channel.link;
        if self.room.capacity() < ROOM_BYTES / 8 {
            self.room.reserve(ROOM_BYTES);
        }
        let pieces = Acquisition { redelivered, delivery_count }.deliver(message, &mut self.room);
        if self.conn.deliver(link, seq, pieces).is_err() {
            self.notices.push_back(Notice::NotSent(link, seq));
        }
    }

    fn fetched(&mut self, channel: u16, _: Delivery, _: Bytes, _: u64) {
        self.note(channel, |link| Notice::Ended(link, errors::unexpected_response()));
    }

    fn confirm(&mut self, channel: u16, numbers: SeqRange, is_accepted: bool) {
        let refusal = "a queue has refused the message, or it is unknown whether all its queues have it";
        let outcome = if is_accepted { Outcome::ACCEPTED } else { Outcome::rejected(errors::over_limit(refusal)) };
        self.conclude(channel, numbers, outcome);
    }

    fn return_message(&mut self, channel: u16, publish: &Publish) {
        let Some(&Channel { link, has_queue_target, ref unknown_targets, .. }) = self.channel(channel) else { return };
        let queue = &publish.routing_key;
        let unknown = unknown_targets.get(publish.confirm_seq);
        let not_found = unknown.filter(|(name, _)| publish.exchange.is_empty() && name == queue).map(|(_, tag)| {
            with_tag(Error::new(condition::NOT_FOUND, format!("no queue '{queue}' for the field 'to'")), tag)
        });
        // The confirm that follows changes nothing: the link has ended, or the message keeps its first outcome.
        let error = match (publish.confirm_seq, not_found) {
            _ if has_queue_target => {
                Error::new(condition::RESOURCE_DELETED, format!("queue '{queue}' has been deleted"))
            }
            (Some(seq), not_found) => {
                let outcome = not_found.map_or(Outcome::RELEASED, Outcome::rejected);
                return self.conn.confirm(link, SeqRange::one(seq), outcome.into());
            }
            (None, Some(not_found)) => not_found,
            (None, None) => return,
        };
        self.conn.detach(link, error.clone());
        self.notices.push_back(Notice::Ended(link, error));
    }

    fn consumer_ended(&mut self, channel: u16, _: &ShortStr) {
        self.note(channel, Notice::ConsumerEnded);
    }

    fn queue_lost(&mut self, _: u16) {
        let description = "a queue that this connection consumes from was lost with its node: declare it again";
        self.conn.close(Error::new(condition::CONNECTION_FORCED, description));
    }

    fn taken_over(&mut self, channel: u16) {
        self.note(channel, |link| Notice::Ended(link, crate::takeover::stolen()));
    }

    fn contested(&mut self, channel: u16) {
        self.note(channel, Notice::Contested);
    }

    fn consumer_timed_out(&mut self, channel: u16, _: &ShortStr, timeout_ms: u64) {
        self.note(channel, |link| Notice::TimedOut(link, timeout_ms));
    }

    fn fail(&mut self, channel: u16, failure: &Failure, request: Option<RequestKind>) {
        let failed = Failed { failure: failure.clone(), request };
        match self.channel(channel).and_then(|channel| channel.transaction) {
            Some(id) => self.notices.push_back(Notice::TransactionFailed(id, failed)),
            None => self.note(channel, |link| Notice::Failed(link, failed)),
        }
    }

    fn drained(&mut self, channel: u16) {
        self.note(channel, |link| Notice::Ended(link, errors::unexpected_response()));
    }

    fn released(&mut self) {
        self.conn.release();
    }

    #[inline]
    fn unsent_bytes(&self) -> usize {
        self.conn.pending_output_bytes()
    }

    fn delivery_room(&self, channel: u16) -> u32 {
        self.channel(channel).map_or(0, |channel| self.conn.sendable(channel.link))
    }

    fn stats(&self, channel: u16) -> Option<SessionStats> {
        self.channel(channel).map(|channel| SessionStats {
            unacknowledged: channel.unsettled,
            unconfirmed: channel.unconfirmed,
            confirm: channel.confirms,
            transactional: channel.transaction.is_some(),
            uncommitted_acks: 0,
        })
    }
}
