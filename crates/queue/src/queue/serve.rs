//! How a queue gives messages to its consumers, and to `basic.get`.

use types::{ConsumerKey, SessionId};

use super::{Queue, Work};
use crate::{
    Delivered, Delivery, Got, Reference, Reply,
    backlog::Piece,
    consumers::{Consumer, Consumers},
    held::{HeldMessages, Taken},
    lanes::{Lanes, Portion, Side},
    live::Releaser,
    machine::NEVER,
    number,
};

impl Queue {
    /// Gives ready messages to the consumers that may have them: one to each in turn, or as many as it can take to a
    /// consumer that is alone. Each consumer gets at most one delivery.
    pub(crate) fn serve(&mut self, work: &mut Work<'_>) {
        if self.index.is_some() {
            return self.serve_from_index(work);
        }
        if self.is_halted() {
            return;
        }
        self.serve_declined(work);
        let mut served = Vec::new();
        while self.lanes.messages() > 0
            && let Some((slot, alone)) = self.consumers.next_in_ring()
        {
            let most = if alone { self.consumers.get(slot).capacity().min(self.lanes.messages()) } else { 1 };
            let at = self.open_delivery(slot, &mut served, work);
            self.give(slot, most, &mut work.deliveries[at].messages, &mut work.releaser);
            self.consumers.turn_ring(slot);
        }
        self.close_deliveries(served);
    }

    /// Returns where a consumer's delivery is in the outcome. A new one is noted in `served`.
    #[inline]
    pub(super) fn open_delivery(&mut self, slot: u32, served: &mut Vec<u32>, work: &mut Work<'_>) -> usize {
        if let Some(at) = self.consumers.get(slot).delivery {
            return at;
        }
        served.push(slot);
        self.due_at = self.due_at.min(self.consumers.mark_time(slot, work.wait_start()));
        let consumer = self.consumers.get_mut(slot);
        work.deliveries.push(Delivery {
            consumer: consumer.key,
            queue: work.id,
            first_seq: consumer.held.next_seq(),
            is_held: !consumer.options.no_ack,
            messages: Vec::new(),
        });
        *consumer.delivery.insert(work.deliveries.len() - 1)
    }

    pub(super) fn close_deliveries(&mut self, served: Vec<u32>) {
        for slot in served {
            self.consumers.get_mut(slot).delivery = None;
        }
    }

    /// Returns whether a consumer with capacity gets any new message at once.
    pub(super) fn delivers_at_once(&self) -> bool {
        self.index.is_none() && !self.is_halted()
    }

    /// How many new messages the consumer that is next in turn could be given.
    pub(super) fn next_capacity(&self) -> u64 {
        match self.consumers.next_in_ring() {
            Some((slot, _)) if self.delivers_at_once() => self.consumers.get(slot).capacity(),
            Some(_) | None => 0,
        }
    }

    /// Gives the first ready message to a session's `basic.get`.
    pub(crate) fn get(&mut self, session: SessionId, no_ack: bool, work: &mut Work<'_>) -> Reply {
        self.touch(work.latest);
        self.polled_at = work.now;
        if self.is_catching_up() {
            return Reply::CatchingUp;
        }
        if self.is_halted() {
            return Reply::Empty;
        }
        if self.is_relabelling() {
            return Reply::CatchingUp;
        }
        let message = match self.take_labelled(session) {
            None if self.config.grouping.is_none() => self.take_one(),
            None if self.lanes.messages() > 0 => return Reply::Unfinished,
            labelled => labelled,
        };
        message.map_or(Reply::Empty, |message| Reply::Got(self.hand_to_getter(session, message, no_ack, work)))
    }

    fn take_labelled(&mut self, session: SessionId) -> Option<Taken> {
        let index = self.index.as_mut()?;
        let slot = self.consumers.find(&ConsumerKey { session, number: ConsumerKey::GET });
        // A session's first message creates its record.
        let order = slot.map_or(self.consumers.next_order, |slot| self.consumers.get(slot).order);
        let position = index.next_for_getter(order)?;
        index.deliver(position, order)
    }

    pub(super) fn hand_to_getter(
        &mut self,
        session: SessionId,
        message: Taken,
        no_ack: bool,
        work: &mut Work<'_>,
    ) -> Got {
        let remaining = self.all_lanes().map(Lanes::messages).sum();
        let key = ConsumerKey { session, number: ConsumerKey::GET };
        let slot = self.consumers.find(&key).unwrap_or_else(|| self.add_getter(session));
        let held = &mut self.consumers.get_mut(slot).held;
        let seq = held.next_seq();
        work.sessions.insert(session, work.id);
        self.counters.delivered += 1;
        if no_ack {
            held.skip(1);
            work.releaser.remove(Reference::of_message(&message));
            self.counters.settled += 1;
            self.forget_labels(message.position);
        } else {
            held.push(message);
            self.unacked += 1;
            self.unacked_bytes += u64::from(message.size);
        }
        let Taken { redelivered, delivery_count, .. } = message;
        let expires = message.expires_at != NEVER && message.expires_at > work.now;
        let ttl_ms = expires.then(|| message.expires_at.0 - work.now.0);
        Got { seq, message: message.message(), redelivered, delivery_count, remaining, ttl_ms }
    }

    fn add_getter(&mut self, session: SessionId) -> u32 {
        let mut getter = Consumer::getter(session);
        getter.halted = self.config.single_active_consumer;
        let slot = self.consumers.insert_next(getter);
        self.elect();
        slot
    }

    fn take_one(&mut self) -> Option<Taken> {
        let lanes = self.declined.as_mut().and_then(|declined| declined.first_lanes()).unwrap_or(&mut self.lanes);
        lanes.take(Side::Highest, 1, |portion| match portion {
            Portion::Piece(piece) => Taken::of_piece(piece, 0),
            Portion::One(message) => *message,
        })
    }

    /// Gives up to `most` messages to one consumer.
    pub(super) fn give(&mut self, slot: u32, most: u64, messages: &mut Vec<Delivered>, releaser: &mut Releaser<'_>) {
        let mut gift = Gift::new(&mut self.consumers, slot, messages, releaser);
        let mut left = most;
        while left > 0 {
            let taken = self.lanes.take(Side::Highest, left, |portion| match portion {
                Portion::Piece(piece) => gift.piece(piece),
                Portion::One(message) => gift.one(message),
            });
            let Some(taken) = taken else { break };
            left -= taken;
        }
        let Gift { given, bytes, no_ack, .. } = gift;
        self.count_given(given, bytes, no_ack);
    }

    /// Gives a consumer a message that has left its lane.
    pub(super) fn give_one(
        &mut self,
        slot: u32,
        message: &Taken,
        messages: &mut Vec<Delivered>,
        releaser: &mut Releaser<'_>,
    ) {
        let mut gift = Gift::new(&mut self.consumers, slot, messages, releaser);
        gift.one(message);
        let Gift { given, bytes, no_ack, .. } = gift;
        self.count_given(given, bytes, no_ack);
    }

    fn count_given(&mut self, given: u64, bytes: u64, no_ack: bool) {
        self.counters.delivered += given;
        if no_ack {
            self.counters.settled += given;
        } else {
            self.unacked += given;
            self.unacked_bytes += bytes;
        }
    }
}

/// A delivery to one consumer while it is being put together.
struct Gift<'a, 'b> {
    held: &'a mut HeldMessages,
    no_ack: bool,
    messages: &'a mut Vec<Delivered>,
    releaser: &'a mut Releaser<'b>,
    given: u64,
    bytes: u64,
}

impl<'a, 'b> Gift<'a, 'b> {
    fn new(
        consumers: &'a mut Consumers,
        slot: u32,
        messages: &'a mut Vec<Delivered>,
        releaser: &'a mut Releaser<'b>,
    ) -> Self {
        let consumer = consumers.get_mut(slot);
        let no_ack = consumer.options.no_ack;
        Gift { held: &mut consumer.held, no_ack, messages, releaser, given: 0, bytes: 0 }
    }

    /// Adds a loose message. Returns 1, the number of messages.
    fn one(&mut self, message: &Taken) -> u64 {
        self.messages.push(message.delivered());
        if self.no_ack {
            self.held.skip(1);
            self.releaser.remove(Reference::of_message(message));
        } else {
            self.held.push(*message);
        }
        self.given += 1;
        self.bytes += u64::from(message.size);
        1
    }

    /// Adds messages from the backlog. Returns how many.
    fn piece(&mut self, piece: &Piece<'_>) -> u64 {
        self.messages.reserve(number::index(piece.count));
        let fresh = (0..piece.count).map(|at| Taken::of_piece(piece, at));
        if self.no_ack {
            self.messages.extend(fresh.map(|message| message.delivered()));
            self.held.skip(u64::from(piece.count));
            self.releaser.remove(Reference::of_piece(piece));
        } else {
            self.held.reserve(number::index(piece.count));
            for message in fresh {
                self.messages.push(message.delivered());
                self.held.push(message);
            }
        }
        self.given += u64::from(piece.count);
        self.bytes += piece.bytes();
        u64::from(piece.count)
    }
}
