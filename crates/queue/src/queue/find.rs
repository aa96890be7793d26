//! Lets operators page through all waiting messages, and take any of them out of turn.

use types::{MessageRef, SessionId, Timestamp};

use super::{HeldDelay, Queue, Work};
use crate::{PEEKED_MAX, Peeked, Reply, held::Taken, lanes::Lanes};

/// The size of the bodies at which a page ends. Unit: bytes.
const PAGE_BYTES: u64 = 1024 * 1024;

/// The place of a waiting message. Ready messages come before delayed ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// The position of a ready message. Zero is the start of the queue.
    Ready(u64),
    /// A delayed message. This stays valid while up to two pages before it are taken, but not when the queue moves.
    Delayed {
        /// When it is due.
        due: Timestamp,
        /// The number of messages before it that are due then too.
        nth: u64,
        /// Its record.
        record: MessageRef,
    },
}

impl Queue {
    /// Returns the page of ready and delayed messages that begins at a place.
    pub(crate) fn find(&self, from: Place) -> Peeked {
        let position = if let Place::Ready(position) = from { position } else { u64::MAX };
        let ready =
            Lanes::in_order(self.all_lanes(), position).map(|message| (Place::Ready(message.position), message));
        let delayed = self.delayed.iter().flat_map(|delayed| delayed.places_from(from));
        let mut page = Peeked { is_half_done: self.is_catching_up(), ..Peeked::default() };
        let mut bytes = 0;
        for (place, message) in ready.chain(delayed) {
            if page.messages.len() == PEEKED_MAX || bytes >= PAGE_BYTES {
                page.next_place = Some(place);
                break;
            }
            bytes += u64::from(message.size);
            page.messages.push(message.message());
            page.places.push(place);
        }
        page
    }

    /// Gives a message to a session's `basic.get`, whatever the queue's order, groups and consumers.
    pub(crate) fn take(&mut self, session: SessionId, place: Place, work: &mut Work<'_>) -> Reply {
        let taken = match place {
            Place::Ready(position) if !self.lanes.split_backlog_at(position) => return Reply::Unfinished,
            Place::Ready(position) => self.take_ready(position),
            Place::Delayed { due, .. } => self.take_delayed(place, due, work),
        };
        taken.map_or(Reply::Empty, |message| Reply::Got(self.hand_to_getter(session, message, false, work)))
    }

    fn take_ready(&mut self, position: u64) -> Option<Taken> {
        if let Some(message) = self.index.as_mut().and_then(|index| index.take_out_of_order(position)) {
            return Some(message);
        }
        let declined = self.declined.iter_mut().flat_map(|declined| declined.waiting.values_mut());
        declined.chain([&mut self.lanes]).find_map(|lanes| lanes.remove(position))
    }

    fn take_delayed(&mut self, place: Place, due: Timestamp, work: &Work<'_>) -> Option<Taken> {
        self.note_arrival(work);
        let (mut message, is_new) = self.delayed.as_mut()?.remove(place)?;
        self.delayed.take_if(|delayed| delayed.count() == 0);
        if is_new {
            message.position = self.next_position;
            self.next_position += 1;
        }
        self.held_delays.get_or_insert_default().insert(message.position, HeldDelay::Unfinished { due, is_new });
        Some(message)
    }
}
