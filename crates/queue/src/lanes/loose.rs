//! The loose messages of a lane, found by position and by time of expiry.

use types::Timestamp;

use crate::{held::Taken, rows::Rows};

type Messages = Rows<{ Taken::COLUMNS }, true>;

/// Messages apart from the backlog. Takes no memory while there are none.
#[derive(Clone, Debug, Default)]
pub(crate) struct Loose(Option<Box<Messages>>);

impl Loose {
    /// Allocated memory, beside that of the value itself. Unit: bytes.
    pub(crate) fn allocated(&self) -> usize {
        self.0.as_ref().map_or(0, |rows| rows.allocated())
    }

    /// Whether there are no messages.
    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// The position of the first message.
    #[inline]
    pub(super) fn first_position(&self) -> Option<u64> {
        self.0.as_ref()?.first_key().map(|(position, _)| position)
    }

    /// The position of the last message.
    pub(super) fn last_position(&self) -> Option<u64> {
        self.0.as_ref()?.last_key().map(|(position, _)| position)
    }

    /// Time of expiry and position of the message that expires first; `None` when none expires.
    pub(super) fn first_to_expire(&self) -> Option<(Timestamp, u64)> {
        let (expiry, (position, _)) = self.0.as_ref()?.earliest()?;
        Some((Timestamp(expiry - 1), position))
    }

    /// The messages from a position on, ascending.
    pub(crate) fn iter_from(&self, position: u64) -> impl Iterator<Item = Taken> + '_ {
        self.0.iter().flat_map(move |rows| rows.iter_from(position)).map(Taken::from_row)
    }

    /// All messages by ascending position.
    pub(crate) fn iter(&self) -> impl Iterator<Item = Taken> + '_ {
        self.0.iter().flat_map(|rows| rows.iter()).map(Taken::from_row)
    }

    /// Adds a message. Returns false when it is there already.
    pub(super) fn insert(&mut self, message: &Taken) -> bool {
        self.0.get_or_insert_default().insert(message.to_row())
    }

    /// Removes the message with the least position.
    pub(super) fn pop_first(&mut self) -> Option<Taken> {
        self.remove(Rows::pop_first)
    }

    /// Removes the message at a position.
    pub(super) fn take(&mut self, position: u64) -> Option<Taken> {
        self.remove(|rows| rows.remove_with_first(position))
    }

    /// Removes the message that [`Loose::first_to_expire`] names.
    pub(super) fn pop_first_to_expire(&mut self) -> Option<Taken> {
        self.remove(|rows| rows.remove(rows.earliest()?.1))
    }

    /// Checks the order of the messages and the index of their times of expiry.
    pub(super) fn check(&self) -> Result<(), String> {
        self.0.as_ref().map_or(Ok(()), |rows| rows.check())
    }

    fn remove(&mut self, remove_row: impl FnOnce(&mut Messages) -> Option<[u64; Taken::COLUMNS]>) -> Option<Taken> {
        let row = remove_row(self.0.as_mut()?)?;
        self.0.take_if(|rows| rows.len() == 0);
        Some(Taken::from_row(row))
    }
}
