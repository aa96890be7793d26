//! Messages that may not be delivered yet: published with a delay, returned and to be tried again later, or
//! [withheld](super::lost), which is a return without a due time.

use capabilities::Capability;
use types::Timestamp;

use super::{Queue, Work, death::bury};
use crate::{
    DeathReason, DelayedRetry, PEEKED_MAX, Place, RetryKind,
    backlog::{Piece, Sizes},
    frozen::Budget,
    held::Taken,
    lanes::Portion,
    machine::NEVER,
    number,
    rows::{Key, Rows},
};

const COLUMNS: usize = 2 + Taken::COLUMNS;

/// Delayed messages by the time at which they are due; those of one time in the order in which they came.
#[derive(Clone, Debug, Default)]
pub(crate) struct Delayed {
    /// The time at which a message is due, the number of its arrival, then the message's own row.
    parked: Rows<COLUMNS>,
    next_arrival: u64,
    bytes: u64,
}

/// Why a held message has to wait if it comes back.
#[derive(Clone, Copy, Debug)]
pub(crate) enum HeldDelay {
    /// An operator has taken it during its delay. `is_new` is set if it was never ready.
    Unfinished { due: Timestamp, is_new: bool },
    /// Its consumer has asked for this time.
    Retry(Timestamp),
    /// An operator has taken it from the parked messages.
    Parked(super::ParkedAs),
}

/// The position of a delayed message that was never ready: it will go to the tail. Its `expires_at` has its time to
/// live in milliseconds, which starts only then.
pub(crate) const TAIL: u64 = u64::MAX;

impl Delayed {
    /// Allocated memory, with that of the value itself. Unit: bytes.
    pub(crate) fn allocated(&self) -> usize {
        size_of::<Self>() + self.parked.allocated()
    }

    /// Number of delayed messages.
    pub(crate) fn count(&self) -> u64 {
        self.parked.len()
    }

    /// Sum of the body sizes of the delayed messages. Unit: bytes.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// When the first delayed message is due.
    pub(crate) fn next_due(&self) -> Timestamp {
        self.parked.first_key().map_or(NEVER, |(due, _)| Timestamp(due))
    }

    /// All delayed messages by the time at which they are due, ascending: that time, the message, and whether it was
    /// never ready before.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (Timestamp, Taken, bool)> + '_ {
        self.parked.iter().map(from_row).map(|(due, message)| (due, message, message.position == TAIL))
    }

    /// Returns the messages that were returned without a due time.
    pub(crate) fn withheld(&self) -> impl Iterator<Item = Taken> + '_ {
        let undue = self.parked.iter_from(NEVER.0).map(|row| from_row(row).1);
        undue.filter(|message| message.position != TAIL)
    }

    /// Adds a message that is due at that time, after others that are due then too.
    pub(crate) fn park(&mut self, due: Timestamp, message: Taken, is_new: bool) {
        let position = if is_new { TAIL } else { message.position };
        self.bytes += u64::from(message.size);
        let mut row = [0; COLUMNS];
        (row[0], row[1]) = (due.0, self.next_arrival);
        row[2..].copy_from_slice(&Taken { position, ..message }.to_row());
        self.parked.insert(row);
        self.next_arrival += 1;
    }

    /// Returns the messages from a place on, without the withheld ones. If that one has left, a few earlier ones may come again.
    pub(super) fn places_from(&self, from: Place) -> impl Iterator<Item = (Place, Taken)> + '_ {
        let (mut last_due, mut nth) = match from {
            Place::Ready(_) => (Timestamp(0), 0),
            Place::Parked(_) => (NEVER, 0),
            Place::Delayed { due, nth, .. } => {
                (due, self.locate(from).map_or_else(|| nth.saturating_sub(shift_max()), |(at, _)| at))
            }
        };
        let same = self.parked.iter_from_nth(last_due.0, nth).take_while(move |row| row[0] == last_due.0);
        let later = self.parked.iter_from(last_due.0.saturating_add(1));
        same.chain(later).map(from_row).take_while(|(due, _)| *due != NEVER).map(move |(due, message)| {
            if std::mem::replace(&mut last_due, due) != due {
                nth = 0;
            }
            nth += 1;
            (Place::Delayed { due, nth: nth - 1, record: message.message() }, message)
        })
    }

    /// Removes a message. Returns it, and whether it was never ready.
    pub(super) fn remove(&mut self, place: Place) -> Option<(Taken, bool)> {
        let (_, key) = self.locate(place)?;
        let (_, message) = from_row(self.parked.remove(key)?);
        self.bytes -= u64::from(message.size);
        Some((message, message.position == TAIL))
    }

    /// Returns the present `nth` of a place, and its row's key. Places cannot name that key, since a restore renumbers the rows.
    fn locate(&self, place: Place) -> Option<(u64, Key)> {
        let Place::Delayed { due, nth, record } = place else { return None };
        let first = nth.saturating_sub(shift_max());
        let mut rows = (first..=nth).zip(self.parked.iter_from_nth(due.0, first));
        let (at, row) = rows.find(|(_, row)| row[0] == due.0 && from_row(*row).1.message() == record)?;
        Some((at, (row[0], row[1])))
    }

    /// Removes the first message, whenever it is due.
    pub(crate) fn pop_any(&mut self) -> Option<Taken> {
        self.pop_due(NEVER).map(|(_, message)| message)
    }

    fn pop_due(&mut self, now: Timestamp) -> Option<(Timestamp, Taken)> {
        if self.next_due() > now {
            return None;
        }
        let (due, message) = from_row(self.parked.pop_first()?);
        self.bytes -= u64::from(message.size);
        Some((due, message))
    }
}

/// Returns how far a place is looked for.
fn shift_max() -> u64 {
    number::count(2 * PEEKED_MAX)
}

fn from_row([due, _arrival, message @ ..]: [u64; COLUMNS]) -> (Timestamp, Taken) {
    (Timestamp(due), Taken::from_row(message))
}

impl DelayedRetry {
    /// How long a returned message waits. Unit: milliseconds.
    fn delay_ms(self, failed: bool, delivery_count: u32) -> u64 {
        let applies = match self.kind {
            RetryKind::All => true,
            RetryKind::Failed => failed,
            RetryKind::Returned => !failed,
        };
        if !applies {
            return 0;
        }
        let delay_ms = self.min_ms.saturating_mul(u64::from(delivery_count.max(1)));
        self.max_ms.map_or(delay_ms, |max_ms| delay_ms.min(max_ms))
    }
}

/// When a returned message may be delivered again; `None` if it need not wait. It waits no longer than it lives.
pub(super) fn retry_at(
    retry: Option<DelayedRetry>,
    asked: Option<Timestamp>,
    message: &Taken,
    failed: bool,
    work: &Work<'_>,
) -> Option<Timestamp> {
    if let Some(due) = asked {
        // A message that is never due counts as withheld.
        return (due > work.now).then(|| due.min(message.expires_at).min(Timestamp(NEVER.0 - 1)));
    }
    let delay_ms = retry?.delay_ms(failed, message.delivery_count);
    // By the earlier of two clocks: an early retry does no harm, and a late one holds up its ordered group.
    (delay_ms > 0).then(|| work.now.plus_ms(delay_ms).min(message.expires_at))
}

impl Queue {
    /// Removes the delay of a message that is not held any more.
    pub(super) fn take_held_delay(&mut self, position: u64) -> Option<HeldDelay> {
        let delay = self.held_delays.as_mut()?.remove(&position);
        self.held_delays.take_if(|delays| delays.is_empty());
        delay
    }

    /// Adds published messages that may not be delivered before `due`.
    pub(super) fn park(&mut self, piece: &Piece<'_>, due: Timestamp, ttl_ms: Option<u64>) {
        self.counters.enqueued += u64::from(piece.count);
        let delayed = self.delayed.get_or_insert_default();
        for at in 0..piece.count {
            let expires_at = ttl_ms.map_or(NEVER, Timestamp);
            delayed.park(due, Taken { expires_at, ..Taken::of_piece(piece, at) }, true);
        }
        self.lower_due(due);
    }

    /// Makes delayed messages ready that are due, at most `budget` of them: at the tail, or at the position that they
    /// had.
    pub(super) fn unpark(&mut self, budget: &mut Budget, work: &mut Work<'_>) {
        while budget.has_some()
            && let Some((due, message)) = self.delayed.as_mut().and_then(|delayed| delayed.pop_due(work.now))
        {
            budget.spend(1);
            if message.position == TAIL {
                self.arrive(&message, due, work);
            } else if message.expires_at <= work.now {
                self.counters.expired += 1;
                bury(&mut self.letters, &self.config, &Portion::One(&message), DeathReason::Expired, work);
            } else {
                self.make_ready(message);
            }
        }
        if self.delayed.as_ref().is_some_and(|delayed| delayed.count() == 0) {
            self.delayed = None;
        }
    }

    /// Adds a message to the tail whose delay is over. Its time to live starts now, or at `due` before data format 6.
    fn arrive(&mut self, message: &Taken, due: Timestamp, work: &mut Work<'_>) {
        let own_ttl_ms = Some(message.expires_at).filter(|ttl| *ttl != NEVER).map(|ttl| ttl.0);
        let ttl_ms = self.ttl_ms(own_ttl_ms);
        self.note_arrival(work);
        let start = if work.format.has(Capability::PatientDelays) { self.start_life(ttl_ms, work) } else { due };
        let piece = Piece {
            index: message.index,
            first_slot: message.slot,
            count: 1,
            sizes: Sizes::Uniform(message.size),
            position: 0,
            expires_at: ttl_ms.map_or(NEVER, |ttl_ms| start.plus_ms(ttl_ms)),
            priority: message.priority,
        };
        if ttl_ms == Some(0) {
            self.pass_through(piece, work);
        } else {
            self.append(piece);
        }
    }
}
