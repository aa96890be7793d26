//! The progress of a search, as a text that clients pass from one request to the next.

use std::fmt;

use queue::{ParkedPlace, Place};
use types::{MessageRef, QueueId, Timestamp};

/// The place of a message in a search. It is valid on every node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SearchCursor {
    pub(super) queue: QueueId,
    /// Messages from this position on have arrived after the search began.
    pub(super) end: u64,
    pub(super) place: Place,
}

impl SearchCursor {
    /// Reads the text of a cursor; `None` if it is malformed, or belongs to another queue.
    pub fn parse(text: &str, queue: QueueId) -> Option<Self> {
        let numbers: Vec<u64> = text.splitn(6, '-').map(|number| number.parse().ok()).collect::<Option<_>>()?;
        let place = match *numbers.get(2..)? {
            [position] => Place::Ready(position),
            [key, end, why] => Place::Parked(ParkedPlace::from_numbers([key, end, why])?),
            [due, nth, index, slot] => {
                let record = MessageRef { index, slot: slot.try_into().ok()? };
                Place::Delayed { due: Timestamp(due), nth: u32::try_from(nth).ok()?.into(), record }
            }
            _ => return None,
        };
        (numbers[0] == queue.0).then_some(SearchCursor { queue, end: numbers[1], place })
    }

    /// Returns the cursor from which a search finds only parked messages.
    pub fn first_parked(queue: QueueId) -> Self {
        SearchCursor { queue, end: 0, place: Place::Parked(ParkedPlace::FIRST) }
    }

    /// Returns why the message is parked, if it is.
    pub fn parked(&self) -> Option<ParkedPlace> {
        if let Place::Parked(parked) = self.place { Some(parked) } else { None }
    }

    /// Returns when the message is due, if it is delayed.
    pub fn due(&self) -> Option<Timestamp> {
        if let Place::Delayed { due, .. } = self.place { Some(due) } else { None }
    }

    /// Returns whether two cursors of one queue point at the same message.
    pub fn is_same_message(&self, other: &Self) -> bool {
        let identity = |place| match place {
            Place::Ready(position) => (position, None),
            Place::Delayed { due, record, .. } => (due.0, Some(record)),
            Place::Parked(parked) => (parked.key, None),
        };
        self.parked().is_some() == other.parked().is_some() && identity(self.place) == identity(other.place)
    }
}

impl fmt::Display for SearchCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-", self.queue.0, self.end)?;
        match self.place {
            Place::Ready(position) => write!(f, "{position}"),
            Place::Delayed { due, nth, record } => write!(f, "{}-{nth}-{}-{}", due.0, record.index, record.slot),
            Place::Parked(parked) => {
                let [key, end, why] = parked.to_numbers();
                write!(f, "{key}-{end}-{why}")
            }
        }
    }
}
