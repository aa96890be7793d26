//! The ready messages of a queue: a lane for each priority, with its messages in the order of position.
//!
//! A lane is a backlog and, apart from it, loose messages: those that were delivered and came back, and those that
//! expire before messages ahead of them. The lane that most queues have as their only one lies in the queue itself.

mod by_position;
mod loose;
mod peek;

pub use peek::PEEKED_MAX;

use std::{collections::BTreeMap, ops::Bound};

use types::Timestamp;

use crate::{
    Reference,
    backlog::{Backlog, Piece},
    held::Taken,
    machine::NEVER,
};
use loose::Loose;

/// All ready messages of a queue.
#[derive(Clone, Debug, Default)]
pub(crate) struct Lanes {
    /// The lane of the first message that came while there were no others; may be empty.
    main: Lane,
    /// The lanes beside the main one, by priority; none of them is empty.
    more: BTreeMap<u8, Lane>,
    messages: u64,
    bytes: u64,
}

/// The ready messages of one priority.
#[derive(Clone, Debug, Default)]
pub(crate) struct Lane {
    /// Messages that were never delivered.
    pub(crate) backlog: Backlog,
    /// Messages apart from the backlog, by position.
    pub(crate) loose: Loose,
}

/// Messages that leave their lane together.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Portion<'a> {
    /// Messages from the backlog.
    Piece(&'a Piece<'a>),
    /// A loose message.
    One(&'a Taken),
}

/// Which lane to take messages from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    /// The lane with the highest priority.
    Highest,
    /// The lane with the lowest priority.
    Lowest,
}

impl Portion<'_> {
    /// Number of messages.
    pub(crate) fn count(&self) -> u64 {
        match self {
            Portion::Piece(piece) => u64::from(piece.count),
            Portion::One(_) => 1,
        }
    }

    /// The records of the messages.
    pub(crate) fn reference(&self) -> Reference {
        match self {
            Portion::Piece(piece) => Reference::of_piece(piece),
            Portion::One(message) => Reference::of_message(message),
        }
    }
}

impl Lane {
    fn is_empty(&self) -> bool {
        self.backlog.messages() == 0 && self.loose.is_empty()
    }

    /// Takes up to `most` messages from the head, as far as they lie together; `None` when the lane is empty.
    #[inline]
    fn take<R>(&mut self, most: u64, on_portion: impl FnOnce(Portion<'_>) -> R) -> Option<R> {
        let mut most = most;
        if let Some(loose_at) = self.loose.first_position() {
            match self.backlog.head() {
                Some((head, _)) if head < loose_at => most = most.min(loose_at - head),
                Some(_) | None => {
                    let message = self.loose.pop_first()?;
                    return Some(on_portion(Portion::One(&message)));
                }
            }
        }
        self.backlog.take(most, |piece| on_portion(Portion::Piece(piece)))
    }
}

impl Lanes {
    /// Number of messages in all lanes.
    pub(crate) fn messages(&self) -> u64 {
        self.messages
    }

    /// Sum of the messages' body sizes. Unit: bytes.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Appends messages, whose positions must be greater than all others.
    pub(crate) fn push(&mut self, piece: Piece<'_>) {
        let lane = lane_mut(&mut self.main, &mut self.more, self.messages == 0, piece.priority);
        self.messages += u64::from(piece.count);
        if lane.backlog.accepts(piece.expires_at) {
            let before = lane.backlog.bytes();
            lane.backlog.push(piece);
            self.bytes += lane.backlog.bytes() - before;
            return;
        }
        self.bytes += piece.bytes();
        for at in 0..piece.count {
            lane.loose.insert(&Taken::of_piece(&piece, at));
        }
    }

    /// Whether [`Lanes::push`] would put messages into a backlog.
    pub(crate) fn accepts(&self, expires_at: Timestamp, priority: u8) -> bool {
        let lane = if self.main.backlog.priority() == priority { Some(&self.main) } else { self.more.get(&priority) };
        lane.is_none_or(|lane| lane.backlog.accepts(expires_at))
    }

    /// Puts a message at its position. Returns false when it is there already.
    pub(crate) fn insert(&mut self, message: Taken) -> bool {
        let lane = lane_mut(&mut self.main, &mut self.more, self.messages == 0, message.priority);
        self.messages += 1;
        self.bytes += u64::from(message.size);
        lane.loose.insert(&message)
    }

    /// Takes up to `most` messages from the head of one lane, as far as they lie together; `None` when there are none.
    #[inline]
    pub(crate) fn take<R>(&mut self, side: Side, most: u64, on_portion: impl FnOnce(Portion<'_>) -> R) -> Option<R> {
        if self.messages == 0 {
            return None;
        }
        let (messages, bytes) = (&mut self.messages, &mut self.bytes);
        let lane = if self.more.is_empty() { &mut self.main } else { outermost(&mut self.main, &mut self.more, side) };
        let lane_priority = lane.backlog.priority();
        // The backlog sums up what it gives; once is enough.
        let before = (lane.backlog.messages(), lane.backlog.bytes());
        let result = lane.take(most, |portion| {
            if let Portion::One(message) = portion {
                *messages -= 1;
                *bytes -= u64::from(message.size);
            }
            on_portion(portion)
        });
        *messages -= before.0 - lane.backlog.messages();
        *bytes -= before.1 - lane.backlog.bytes();
        if !self.more.is_empty() {
            self.tidy(lane_priority);
        }
        result
    }

    /// Returns whether a full queue drops one of these messages before one of those, which came later.
    pub(crate) fn is_dropped_before(&self, later: &Lanes) -> bool {
        let lowest = |lanes: &Lanes| lanes.descending().last().map(|lane| lane.backlog.priority());
        lowest(self).is_some_and(|own| lowest(later).is_none_or(|other| own <= other))
    }

    /// When the first message expires.
    pub(crate) fn next_expiry(&self) -> Timestamp {
        self.first_to_expire().map_or(NEVER, |(expires_at, ..)| expires_at)
    }

    /// Takes messages whose time to live is over, by time of expiry and position; `None` when there are none.
    pub(crate) fn take_expired<R>(
        &mut self,
        now: Timestamp,
        most: u64,
        on_portion: impl FnOnce(Portion<'_>) -> R,
    ) -> Option<R> {
        let (expires_at, _, priority, is_loose) = self.first_to_expire()?;
        if expires_at > now || expires_at == NEVER {
            return None;
        }
        let lane = lane_mut(&mut self.main, &mut self.more, false, priority);
        let result = if is_loose {
            let message = lane.loose.pop_first_to_expire().expect("it was just found");
            self.messages -= 1;
            self.bytes -= u64::from(message.size);
            Some(on_portion(Portion::One(&message)))
        } else {
            let (messages, bytes) = (&mut self.messages, &mut self.bytes);
            lane.backlog.take(most, |piece| {
                *messages -= u64::from(piece.count);
                *bytes -= piece.bytes();
                on_portion(Portion::Piece(piece))
            })
        };
        self.tidy(priority);
        result
    }

    /// Drops all messages, after calling `on_reference` with the slots that they refer to.
    pub(crate) fn clear(&mut self, on_reference: impl FnMut(Reference)) {
        self.for_each_reference(on_reference);
        *self = Lanes::default();
    }

    /// Takes the messages of the log entries for which `is_taken` holds. Returns their number.
    pub(crate) fn take_entries(
        &mut self,
        is_taken: impl Fn(u64) -> bool,
        mut on_portion: impl FnMut(Portion<'_>),
    ) -> u64 {
        let before = std::mem::take(self);
        for lane in before.iter() {
            for piece in lane.backlog.runs() {
                if is_taken(piece.index) { on_portion(Portion::Piece(&piece)) } else { self.push(piece) }
            }
            for message in lane.loose.iter() {
                if is_taken(message.index) {
                    on_portion(Portion::One(&message));
                } else {
                    self.insert(message);
                }
            }
        }
        before.messages - self.messages
    }

    /// Calls `on_reference` with the slots that messages refer to.
    pub(crate) fn for_each_reference(&self, mut on_reference: impl FnMut(Reference)) {
        for lane in self.iter() {
            lane.backlog.for_each_run(|piece| on_reference(Reference::of_piece(&piece)));
            lane.loose.iter().for_each(|message| on_reference(Reference::of_message(&message)));
        }
    }

    /// All lanes with messages, by descending priority.
    pub(crate) fn descending(&self) -> impl Iterator<Item = &Lane> {
        self.iter().filter(|lane| !lane.is_empty())
    }

    /// Number of messages in the backlogs of all lanes.
    pub(crate) fn backlog_messages(&self) -> u64 {
        self.iter().map(|lane| lane.backlog.messages()).sum()
    }

    /// Adds to the positions of all messages in backlogs, when a queue is restored from a snapshot without positions.
    pub(crate) fn shift_backlogs(&mut self, by: u64) {
        assert!(self.more.is_empty(), "such a snapshot does not tell priorities either");
        self.main.backlog.shift(by);
    }

    /// Checks the order of messages, the sums and the list of loose messages that expire.
    pub(crate) fn check(&self) -> Result<(), String> {
        let (mut messages, mut bytes) = (0, 0_u64);
        for lane in self.iter() {
            lane.backlog.check()?;
            lane.loose.check()?;
            messages += lane.backlog.messages();
            bytes = bytes.saturating_add(lane.backlog.bytes());
            for message in lane.loose.iter() {
                if message.priority != lane.backlog.priority() {
                    return Err("a loose message is in the lane of another priority".to_owned());
                }
                messages += 1;
                bytes = bytes.saturating_add(u64::from(message.size));
            }
        }
        if (messages, bytes) != (self.messages, self.bytes) {
            return Err(format!("{} messages are counted as ready, {messages} are", self.messages));
        }
        let more = self.more.iter();
        if more.clone().any(|(priority, lane)| lane.is_empty() || lane.backlog.priority() != *priority)
            || more.clone().any(|(priority, _)| *priority == self.main.backlog.priority())
        {
            return Err("a lane is empty, or of another priority".to_owned());
        }
        Ok(())
    }

    /// All lanes, by descending priority: never in an order that tells which one is the main lane.
    fn iter(&self) -> impl Iterator<Item = &Lane> {
        let main = self.main.backlog.priority();
        let above = self.more.range((Bound::Excluded(main), Bound::Unbounded)).rev();
        let below = self.more.range(..main).rev();
        let lane = |(_, lane): (_, _)| lane;
        above.map(lane).chain(std::iter::once(&self.main)).chain(below.map(lane))
    }

    /// The message that expires first, and among those the one with the least position: its time of expiry, position
    /// and priority, and whether it is loose.
    fn first_to_expire(&self) -> Option<(Timestamp, u64, u8, bool)> {
        let of_lane = |lane: &Lane| {
            let priority = lane.backlog.priority();
            let head = lane.backlog.head().map(|(position, expires_at)| (expires_at, position, priority, false));
            let loose =
                lane.loose.first_to_expire().map(|(expires_at, position)| (expires_at, position, priority, true));
            head.into_iter().chain(loose).min()
        };
        self.more.values().chain([&self.main]).filter_map(of_lane).min()
    }

    /// Drops the lane if it has become empty and is not the main one.
    #[inline]
    fn tidy(&mut self, priority: u8) {
        if self.more.get(&priority).is_some_and(Lane::is_empty) {
            self.more.remove(&priority);
            if self.more.is_empty() {
                // An emptied map keeps its last node.
                self.more = BTreeMap::new();
            }
        }
    }
}

/// The lane of a priority, made if there is none. If there are no messages at all, the main lane becomes that lane.
fn lane_mut<'a>(main: &'a mut Lane, more: &'a mut BTreeMap<u8, Lane>, is_first: bool, priority: u8) -> &'a mut Lane {
    if is_first && main.backlog.priority() != priority {
        main.backlog.set_priority(priority);
    }
    if main.backlog.priority() == priority {
        return main;
    }
    more.entry(priority).or_insert_with(|| {
        let mut lane = Lane::default();
        lane.backlog.set_priority(priority);
        lane
    })
}

fn outermost<'a>(main: &'a mut Lane, more: &'a mut BTreeMap<u8, Lane>, side: Side) -> &'a mut Lane {
    let other = match side {
        Side::Highest => more.last_entry(),
        Side::Lowest => more.first_entry(),
    };
    let Some(other) = other else { return main };
    let is_other_further = match side {
        Side::Highest => *other.key() > main.backlog.priority(),
        Side::Lowest => *other.key() < main.backlog.priority(),
    };
    if is_other_further || main.is_empty() { other.into_mut() } else { main }
}
