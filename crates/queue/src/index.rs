//! The index of a queue with message groups or selectors (ADR 0078).
//!
//! The machine has no message bodies, so the leader reads them and proposes their *labels*: a group, and a *term* for each
//! [column](columns) in which the message has a value. Until then a message waits in the queue's own lanes. A consumer wants some
//! terms, and gets the first message that is [offered](offers) under one of them. A message of a group waits in a [line](lines), of
//! which only the head is offered. So no delivery looks at a message that cannot be delivered.

mod columns;
mod command;
mod lines;
mod offers;
mod rebuild;

use std::collections::BTreeMap;

pub use self::command::{Label, LabelJob, LabelRound, Labels, Scan, Selector};
use self::offers::Offers;
pub(crate) use self::{columns::Column, lines::Line, offers::Subscriber};
use crate::{Grouping, held::Taken, lanes::Lanes, number, rows::Rows};
pub use columns::COLUMNS_MAX;

/// The term that every message has.
const ANY: u64 = 0;
/// The number of low bits in which a rank has its position or turn, and a term its value.
const LOW_BITS: u32 = 56;
/// Added to the priority in the row of a declined message.
pub(crate) const DECLINED: u64 = 256;

/// The labelled messages of a queue, and its consumers' selectors. Private fields are derived from the others.
#[derive(Clone, Debug, Default)]
pub(crate) struct Index {
    /// The only labels that it takes next.
    pub(crate) round: LabelRound,
    /// Grows when messages that are not ready miss the evaluation of a column.
    pub(crate) version: u64,
    /// Orders the turns of lines and of consumers.
    pub(crate) next_turn: u64,
    pub(crate) ready: Lanes,
    /// The position, priority and group of each labelled message.
    pub(crate) entries: Rows<3>,
    /// The position and each term of those.
    pub(crate) terms: Rows<2>,
    /// Those that are not ready, by position.
    pub(crate) absent: BTreeMap<u64, Absence>,
    pub(crate) lines: BTreeMap<u64, Line>,
    pub(crate) columns: BTreeMap<u8, Column>,
    /// The attached consumers, by their [`order`](crate::consumers::Consumer::order).
    pub(crate) subscribers: BTreeMap<u64, Subscriber>,
    /// The result of [`Index::would_overtake`] when the queue was last served. It is not stored.
    pub(crate) is_held_up: bool,
    is_ordered: bool,
    is_fair: bool,
    /// The line, order, position and priority of the messages behind the heads of lines.
    waiting: Rows<4>,
    /// The number of groups that each consumer owns and is not giving up.
    owned: BTreeMap<u64, u64>,
    offers: Offers,
}

/// A labelled message.
#[derive(Clone, Copy, Debug)]
struct Entry {
    position: u64,
    priority: u8,
    /// Zero for none.
    group: u64,
    /// Set if it takes its own turns in a fair queue, since it would block its line for the consumers that have declined it.
    is_declined: bool,
}

/// A labelled message that is unacknowledged, delayed, or to be labelled again.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Absence {
    /// The index's version when it was last ready.
    pub(crate) version: u64,
    /// Set if the owner of its ordered group holds it. Otherwise it holds that group back.
    pub(crate) is_owned: bool,
}

impl Entry {
    fn from_row([position, priority, group]: [u64; 3]) -> Self {
        Entry { position, priority: number::narrow(priority % DECLINED), group, is_declined: priority >= DECLINED }
    }

    fn to_row(self) -> [u64; 3] {
        [self.position, u64::from(self.priority) + DECLINED * u64::from(self.is_declined), self.group]
    }

    fn rank(self, order: u64) -> u64 {
        rank(self.priority, order)
    }
}

impl Index {
    pub(crate) fn new(round: LabelRound, grouping: Option<&Grouping>) -> Self {
        let is_ordered = grouping.is_some_and(|grouping| grouping.is_ordered);
        let is_fair = grouping.is_some_and(|grouping| grouping.is_fair);
        Index { round, is_ordered, is_fair, ..Index::default() }
    }

    /// Allocated memory, beside that of the ready messages. Unit: bytes.
    pub(crate) fn allocated(&self) -> usize {
        let rows =
            self.entries.allocated() + self.terms.allocated() + self.waiting.allocated() + self.offers.rows.allocated();
        let maps = self.lines.len() * size_of::<(u64, Line)>() + self.absent.len() * size_of::<(u64, Absence)>();
        // The nodes of a map are about two thirds full.
        size_of::<Self>() + rows + maps * 3 / 2
    }

    /// Makes a message ready that was just labelled.
    pub(crate) fn add(&mut self, message: Taken, label: &Label, is_declined: bool) {
        let Taken { position, priority, .. } = message;
        if is_absent(&self.absent, position) {
            self.forget(position);
        }
        self.ready.insert(message);
        let entry = Entry { position, priority, group: label.group, is_declined };
        self.entries.insert(entry.to_row());
        for &(column, value) in &label.values {
            // A consumer must not get it before the earlier messages that a scan has yet to find.
            if self.columns.get(&column).is_some_and(|column| position < column.scanned_to) {
                self.terms.insert([position, self.term(column, value)]);
            }
        }
        self.link(entry);
    }

    /// Returns whether a returned message waits for its labels ahead of ready ones. Deliveries then wait for that job.
    pub(crate) fn would_overtake(&self, unlabelled: &Lanes) -> bool {
        unlabelled.oldest().is_some_and(|first| self.ready.last_loose().is_some_and(|last| first.position < last))
    }

    /// Takes a ready message for a consumer, which then owns its ordered group.
    pub(crate) fn deliver(&mut self, position: u64, consumer: u64) -> Option<Taken> {
        let entry = self.entry(position)?;
        let is_owned = self.is_in_order(entry);
        if is_owned {
            self.acquire(entry.group, consumer);
        }
        self.absent.insert(position, Absence { version: self.version, is_owned });
        self.unlink(entry, true);
        self.ready.remove(position)
    }

    /// Takes a ready message out of turn. It keeps its place in its ordered group.
    pub(crate) fn set_aside(&mut self, position: u64) -> Option<Taken> {
        let entry = self.entry(position)?;
        let message = self.ready.remove(position)?;
        self.absent.insert(position, Absence { version: self.version, is_owned: false });
        if self.is_in_order(entry) {
            self.refresh(entry.group);
        } else {
            self.unlink(entry, false);
        }
        Some(message)
    }

    /// Notes that a consumer has given a message back. It holds its ordered group back until it is ready.
    pub(crate) fn returned(&mut self, position: u64) {
        if let Some(absence) = self.absent.get_mut(&position)
            && std::mem::take(&mut absence.is_owned)
            && let Some(entry) = self.entry(position)
        {
            self.link(entry);
            self.release(entry.group);
        }
    }

    /// Makes a returned message ready. Returns false if it has to be labelled first.
    pub(crate) fn make_ready(&mut self, message: Taken, is_declined: bool) -> bool {
        let Some(mut entry) = self.entry(message.position) else { return false };
        if self.is_scanning() || self.absent.get(&entry.position).is_none_or(|absence| absence.version != self.version)
        {
            return false;
        }
        if entry.is_declined != is_declined {
            self.entries.remove_with_first(entry.position);
            entry.is_declined = is_declined;
            self.entries.insert(entry.to_row());
        }
        self.absent.remove(&entry.position);
        self.ready.insert(message);
        self.link(entry);
        true
    }

    /// Drops the labels of a message that has left the queue, or `ready`, if it has any.
    pub(crate) fn forget(&mut self, position: u64) {
        let Some(entry) = self.entries.remove_with_first(position).map(Entry::from_row) else { return };
        match self.absent.remove(&position) {
            Some(Absence { is_owned: true, .. }) => {
                self.release(entry.group);
            }
            Some(_) if !self.is_in_order(entry) => {}
            Some(_) | None => self.unlink(entry, false),
        }
        while self.terms.remove_with_first(position).is_some() {}
    }

    /// Returns the number of messages that have left `ready` and are yet to be forgotten.
    pub(crate) fn dead_labels(&self) -> u64 {
        self.entries.len().saturating_sub(self.ready.messages() + number::count(self.absent.len()))
    }

    /// Returns the terms of a message, without [`ANY`].
    pub(crate) fn terms_of(&self, position: u64) -> impl Iterator<Item = u64> + '_ {
        self.terms.with_first(position).map(|[_, term]| term)
    }

    fn entry(&self, position: u64) -> Option<Entry> {
        self.entries.with_first(position).next().map(Entry::from_row)
    }

    fn is_in_order(&self, entry: Entry) -> bool {
        self.is_ordered && entry.group != 0
    }

    fn take_turn(&mut self) -> u64 {
        self.next_turn += 1;
        self.next_turn
    }
}

/// Most messages that are asked for are newer than all absent ones, which takes no search.
fn is_absent(absent: &BTreeMap<u64, Absence>, position: u64) -> bool {
    absent.last_key_value().is_some_and(|(last, _)| position <= *last) && absent.contains_key(&position)
}

/// Returns a number that is lower for a higher priority, and then for a lower `order`.
fn rank(priority: u8, order: u64) -> u64 {
    u64::from(u8::MAX - priority) << LOW_BITS | low_bits(order)
}

fn low_bits(number: u64) -> u64 {
    number & ((1 << LOW_BITS) - 1)
}
