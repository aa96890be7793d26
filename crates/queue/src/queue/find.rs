//! Lets operators page through all waiting messages, and take any of them out of turn.

use types::{MessageRef, SessionId, Timestamp};

use super::{HeldDelay, Queue, Work};
use crate::{
    DeathReason, PEEKED_MAX, ParkCause, Peeked, Reply, held::Taken, lanes::Lanes, letters::ParkedLetter, number,
};

/// The size of the bodies at which a page ends. Unit: bytes.
const PAGE_BYTES: u64 = 1024 * 1024;

/// The place of a waiting message. Ready messages come first, then delayed ones, then parked ones.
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
    /// A parked message.
    Parked(ParkedPlace),
}

/// The place of a parked message, and why it is there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ParkedPlace {
    /// Its number among the parked messages.
    pub key: u64,
    /// Messages from this key on were parked after the listing had reached the parked ones, and are left out. Zero before that.
    pub end: u64,
    /// Why it died.
    pub reason: DeathReason,
    /// Why it was not forwarded.
    pub cause: ParkCause,
}

impl ParkedPlace {
    /// The place before all parked messages.
    pub const FIRST: Self = ParkedPlace { key: 0, end: 0, reason: DeathReason::Rejected, cause: ParkCause::NoExchange };

    /// Returns the numbers that stand for the place.
    pub fn to_numbers(self) -> [u64; 3] {
        let reason = number::count(crate::letters::reason_index(self.reason));
        [self.key, self.end, reason * 10 + u64::from(self.cause.number())]
    }

    /// Undoes [`ParkedPlace::to_numbers`].
    pub fn from_numbers([key, end, why]: [u64; 3]) -> Option<Self> {
        let reason = *DeathReason::ALL.get(usize::try_from(why / 10).ok()?)?;
        Some(ParkedPlace { key, end, reason, cause: ParkCause::from_number(why % 10)? })
    }
}

impl Queue {
    /// Returns the page of ready, delayed and parked messages that begins at a place.
    pub(crate) fn find(&self, from: Place) -> Peeked {
        let position = if let Place::Ready(position) = from { position } else { u64::MAX };
        let ready =
            Lanes::in_order(self.all_lanes(), position).map(|message| (Place::Ready(message.position), message));
        let delayed = self.delayed.iter().flat_map(|delayed| delayed.places_from(from));
        let mut page = Peeked { is_half_done: self.is_catching_up(), ..Peeked::default() };
        let mut bytes = 0;
        let queued = ready.chain(delayed).map(|(place, message)| (place, message.message(), message.size));
        for (place, record, size) in queued.chain(self.parked_from(from)) {
            if page.messages.len() == PEEKED_MAX || bytes >= PAGE_BYTES {
                page.next_place = Some(place);
                break;
            }
            bytes += u64::from(size);
            page.messages.push(record);
            page.places.push(place);
        }
        page
    }

    /// Returns the places, records and sizes of the parked messages from a place on.
    fn parked_from(&self, from: Place) -> impl Iterator<Item = (Place, MessageRef, u32)> + '_ {
        let from = if let Place::Parked(from) = from { from } else { ParkedPlace::FIRST };
        self.letters.iter().flat_map(move |letters| {
            let end = if from.end == 0 { letters.next_number } else { from.end };
            let listed = letters.parked.iter_from(from.key).take_while(move |parked| parked.key < end);
            listed.map(move |ParkedLetter { key, letter, cause }| {
                let place = Place::Parked(ParkedPlace { key, end, reason: letter.reason, cause });
                (place, MessageRef { index: letter.index, slot: letter.slot }, letter.size)
            })
        })
    }

    /// Gives a message to a session's `basic.get`, whatever the queue's order, groups and consumers.
    pub(crate) fn take(&mut self, session: SessionId, place: Place, work: &mut Work<'_>) -> Reply {
        let taken = match place {
            Place::Ready(position) if !self.lanes.split_backlog_at(position) => return Reply::Unfinished,
            Place::Ready(position) => self.take_ready(position),
            Place::Delayed { due, .. } => self.take_delayed(place, due, work),
            Place::Parked(ParkedPlace { key, .. }) => self.take_parked(key, work),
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
