//! How a queue gives messages to its consumers, and to `basic.get`.

use types::{ConsumerKey, SessionId};

use super::{Queue, Work};
use crate::{
    Delivered, Delivery, Got, Reference,
    backlog::Piece,
    consumers::{Consumer, Consumers},
    held::{HeldMessages, Taken},
    lanes::{Lanes, Portion, Side},
    live::Releaser,
    number,
};

impl Queue {
    /// Gives ready messages to the consumers that may have them: one to each in turn, or as many as it can take to a
    /// consumer that is alone. Each consumer gets at most one delivery.
    pub(crate) fn serve(&mut self, work: &mut Work<'_>) {
        self.serve_declined(work);
        let Work { id, now, deliveries, releaser, .. } = work;
        let mut served = Vec::new();
        while self.ready() > 0
            && let Some((slot, alone)) = self.consumers.next_in_ring()
        {
            let ready = self.ready();
            let consumer = self.consumers.get(slot);
            let most = if alone { consumer.capacity().min(ready) } else { 1 };
            if consumer.delivery.is_none() {
                self.due_at = self.due_at.min(self.consumers.mark_time(slot, *now));
            }
            let consumer = self.consumers.get_mut(slot);
            let at = *consumer.delivery.get_or_insert_with(|| {
                served.push(slot);
                let (first_seq, is_held) = (consumer.held.next_seq(), !consumer.options.no_ack);
                deliveries.push(Delivery {
                    consumer: consumer.key,
                    queue: *id,
                    first_seq,
                    is_held,
                    messages: Vec::new(),
                });
                deliveries.len() - 1
            });
            self.give(slot, most, &mut deliveries[at].messages, releaser);
            self.consumers.turn_ring(slot);
        }
        for slot in served {
            self.consumers.get_mut(slot).delivery = None;
        }
    }

    /// How many messages the consumer that is next in turn could be given.
    pub(super) fn next_capacity(&self) -> u64 {
        self.consumers.next_in_ring().map_or(0, |(slot, _)| self.consumers.get(slot).capacity())
    }

    /// Gives the first ready message to a session's `basic.get`; `None` when there is none.
    pub(crate) fn get(&mut self, session: SessionId, no_ack: bool, work: &mut Work<'_>) -> Option<Got> {
        self.touch(work.now);
        self.polled_at = work.now;
        let message = self.take_one()?;
        let remaining = self.all_lanes().map(Lanes::messages).sum();
        let key = ConsumerKey { session, number: ConsumerKey::GET };
        let slot = self.consumers.find(&key).unwrap_or_else(|| self.consumers.insert_next(Consumer::getter(session)));
        let held = &mut self.consumers.get_mut(slot).held;
        let seq = held.next_seq();
        work.sessions.insert(session, work.id);
        self.counters.delivered += 1;
        if no_ack {
            held.skip(1);
            work.releaser.remove(Reference::of_message(&message));
            self.counters.settled += 1;
        } else {
            held.push(message);
            self.unacked += 1;
            self.unacked_bytes += u64::from(message.size);
        }
        let Taken { redelivered, delivery_count, .. } = message;
        Some(Got { seq, message: message.message(), redelivered, delivery_count, remaining })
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
