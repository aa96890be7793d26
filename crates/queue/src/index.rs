//! The index of a queue with message groups or selectors (ADR 0078). It finds the next message for a consumer without
//! looking at messages that cannot be delivered.
//!
//! A message takes these steps:
//!
//! 1. It waits in the queue's own lanes. The machine has no message bodies, so the leader reads them and proposes their
//!    [`Labels`]: a group, and a value for each [column](columns) in which the message has one.
//! 2. With its labels it moves to [`DeliveryIndex::ready`]. In an ordered group or a fair queue it joins a
//!    [backlog](group_backlog), of which only the head is offered. Any other message is offered at once.
//! 3. The [matcher] pairs offers with the consumers that have capacity.
//! 4. After its delivery it is [`NotReady`]. It keeps its labels until it leaves the queue, so that a returned message
//!    usually needs no new ones.
//!
//! | Word | Meaning |
//! |---|---|
//! | match key | A number under which messages are offered and consumers are listed: [`MATCH_ALL`], a hashed value in a column, or the [key of an owner](matcher::owner_key) |
//! | offer | A message that can be delivered now, under one match key |
//! | owner | The consumer that holds unacknowledged messages of an ordered group. No other gets messages of that group |
//! | turn | A number from a counter. Whatever was served gets a new one and the lowest is next, which gives round robin |
//! | rank | The place of an offer: by priority, then by position or, in a fair queue, by its backlog's turn |
//! | order | The number that identifies a consumer in its queue. A parameter `consumer: u64` is this number |
//!
//! A panic here stops the Raft group on every replica. Labels come from outside, and a restore [rebuilds](rebuild) the
//! index before it checks it, so the index asserts only what holds for any labels and any snapshot. In particular, a
//! restore only counts the labels of messages that are not ready. A damaged snapshot can have two for one and none for
//! another, and ownership and offers then disagree with the labels.

mod columns;
mod command;
mod group_backlog;
mod matcher;
mod rebuild;
mod skipped;
mod table;

use std::collections::BTreeMap;

use stream::BlockMap;

pub use self::command::{Label, LabelJob, LabelRound, Labels, Scan, Selector};
pub(crate) use self::{columns::Column, group_backlog::GroupBacklog, matcher::Subscriber};
use self::{
    group_backlog::BacklogRow,
    matcher::Matcher,
    table::{Row, Table},
};
use crate::{Grouping, held::Taken, lanes::Lanes, number};
pub use columns::COLUMNS_MAX;

/// The match key that every message has, and that a consumer without a selector wants.
const MATCH_ALL: u64 = 0;
/// The number of low bits in which a rank has its position or turn, and a match key its value. The byte above them has the
/// priority or the column, so that either fits one number of a row.
const LOW_BITS: u32 = 56;
/// The group of a message that has none.
const NO_GROUP: u64 = 0;

/// The labelled messages of a queue, and its consumers' selectors. Private fields are derived from the others.
#[derive(Clone, Debug, Default)]
pub(crate) struct DeliveryIndex {
    /// Identifies the current job. Labels for any other are ignored, since they are repeated or out of date.
    pub(crate) round: LabelRound,
    /// Grows when messages that are not ready miss the evaluation of a column. If they return, they are labelled again.
    pub(crate) version: u64,
    /// The last turn that was given to a backlog, a consumer or a column.
    pub(crate) next_turn: u64,
    /// The labelled messages that wait for a consumer.
    pub(crate) ready: Lanes,
    /// All messages that have labels, ready or not.
    pub(crate) labelled: Table<LabelledMessage, 4>,
    /// Their match keys, without [`MATCH_ALL`].
    pub(crate) match_keys: Table<MessageKey, 2>,
    /// The labelled messages that are not ready, by position.
    pub(crate) not_ready: BlockMap<u64, NotReady>,
    /// By the hash of an ordered group, or else by an id that combines a group and a match key.
    pub(crate) group_backlogs: BlockMap<u64, GroupBacklog>,
    pub(crate) columns: BTreeMap<u8, Column>,
    /// The attached consumers, by their [`order`](crate::consumers::Consumer::order).
    pub(crate) subscribers: BTreeMap<u64, Subscriber>,
    /// The result of [`DeliveryIndex::would_overtake`] when the queue was last served. It is not stored.
    pub(crate) waits_for_labels: bool,
    is_ordered: bool,
    is_fair: bool,
    /// The messages of all group backlogs, except the head of each.
    behind_heads: Table<BacklogRow, 4>,
    /// The number of groups that each consumer owns and is not giving up, by its [owner key](matcher::owner_key).
    groups_owned: BTreeMap<u64, u64>,
    matcher: Matcher,
}

/// A message that has its labels. Rows are sorted by position.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LabelledMessage {
    pub(crate) position: u64,
    pub(crate) priority: u8,
    /// A hash of its group's key, or [`NO_GROUP`].
    pub(crate) group: u64,
    /// Set if a consumer has declined it. In a fair queue it then takes its own turns, since it would block its group's
    /// backlog for that consumer.
    pub(crate) is_declined: bool,
}

/// One match key of a labelled message. Rows are sorted by position, then by match key.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MessageKey {
    pub(crate) position: u64,
    pub(crate) match_key: u64,
}

/// A labelled message that is unacknowledged, delayed, or to be labelled again.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NotReady {
    /// The index's version when it was last ready.
    pub(crate) version: u64,
    /// Set if the owner of its ordered group holds it. Otherwise it stays in that group's backlog, and blocks the messages
    /// behind it.
    pub(crate) is_owned: bool,
}

impl Row<4> for LabelledMessage {
    fn pack(self) -> [u64; 4] {
        // The flag takes no memory in a block of rows without a declined message.
        [self.position, self.priority.into(), self.group, self.is_declined.into()]
    }

    fn unpack([position, priority, group, is_declined]: [u64; 4]) -> Self {
        LabelledMessage { position, priority: number::narrow(priority), group, is_declined: is_declined != 0 }
    }
}

impl Row<2> for MessageKey {
    fn pack(self) -> [u64; 2] {
        [self.position, self.match_key]
    }

    fn unpack([position, match_key]: [u64; 2]) -> Self {
        MessageKey { position, match_key }
    }
}

impl LabelledMessage {
    /// Returns its rank among messages that are sorted by priority and position.
    fn rank(self) -> u64 {
        rank(self.priority, self.position)
    }
}

impl DeliveryIndex {
    pub(crate) fn new(round: LabelRound, grouping: Option<&Grouping>) -> Self {
        let is_ordered = grouping.is_some_and(|grouping| grouping.is_ordered);
        let is_fair = grouping.is_some_and(|grouping| grouping.is_fair);
        DeliveryIndex { round, is_ordered, is_fair, ..DeliveryIndex::default() }
    }

    /// Allocated memory, beside that of the ready messages. Unit: bytes.
    pub(crate) fn allocated(&self) -> usize {
        let rows = self.labelled.allocated()
            + self.match_keys.allocated()
            + self.behind_heads.allocated()
            + self.matcher.offers.allocated();
        size_of::<Self>() + rows + self.group_backlogs.allocated() + self.not_ready.allocated()
    }

    /// Makes a message ready that was just labelled.
    pub(crate) fn add(&mut self, message: Taken, label: &Label, is_declined: bool) {
        let Taken { position, priority, .. } = message;
        // A returned message that was labelled again still has its old labels.
        if is_not_ready(&self.not_ready, position) {
            self.forget(position);
        }
        self.ready.insert(message);
        let labelled = LabelledMessage { position, priority, group: label.group, is_declined };
        self.labelled.insert(labelled);
        for &(column, value) in &label.values {
            // A consumer must not get it before the earlier messages that a scan has yet to find.
            if self.columns.get(&column).is_some_and(|column| position < column.scanned_to) {
                self.match_keys.insert(MessageKey { position, match_key: self.match_key(column, value) });
            }
        }
        self.schedule(labelled);
    }

    /// Returns whether a returned message waits for its labels ahead of ready ones. Deliveries then wait for that job.
    pub(crate) fn would_overtake(&self, unlabelled: &Lanes) -> bool {
        unlabelled.oldest().is_some_and(|first| self.ready.last_loose().is_some_and(|last| first.position < last))
    }

    /// Takes an offered message for a consumer, which then owns its ordered group. Offered messages are labelled and ready,
    /// so `None` means that the index was restored from a damaged snapshot.
    pub(crate) fn deliver(&mut self, position: u64, consumer: u64) -> Option<Taken> {
        let labelled = self.labelled(position)?;
        let is_owned = self.is_in_ordered_group(labelled);
        if is_owned {
            self.acquire(labelled.group, consumer);
        }
        self.not_ready.insert(position, NotReady { version: self.version, is_owned });
        // This comes after `acquire`, since a backlog without waiting or unacknowledged messages is removed.
        self.unschedule(labelled, true);
        self.ready.remove(position)
    }

    /// Takes a ready message whether or not it is offered. It keeps its place in its ordered group. Returns `None` if it is
    /// unlabelled or not ready, which is normal: an operator can name any position.
    pub(crate) fn take_out_of_order(&mut self, position: u64) -> Option<Taken> {
        let labelled = self.labelled(position)?;
        let message = self.ready.remove(position)?;
        self.not_ready.insert(position, NotReady { version: self.version, is_owned: false });
        if self.is_in_ordered_group(labelled) {
            self.refresh(labelled.group);
        } else {
            self.unschedule(labelled, false);
        }
        Some(message)
    }

    /// Notes that a consumer has given a message back. It blocks its ordered group until it is ready again.
    /// There is nothing to do for a message without labels or without an owner.
    pub(crate) fn note_returned(&mut self, position: u64) {
        if let Some(state) = self.not_ready.get_mut(&position)
            && std::mem::take(&mut state.is_owned)
            && let Some(labelled) = self.labelled(position)
        {
            // In this order the backlog is never empty, and so keeps its turn.
            self.schedule(labelled);
            self.release(labelled.group);
        }
    }

    /// Makes a returned message ready. Returns false if it has to be labelled first.
    pub(crate) fn make_ready(&mut self, message: Taken, is_declined: bool) -> bool {
        // It has no labels if it was withheld, or was taken before this index had labelled it.
        let Some(mut labelled) = self.labelled(message.position) else { return false };
        // A scan covers only ready messages, so this one may lack the match keys of a new column.
        if self.is_scanning()
            || self.not_ready.get(&labelled.position).is_none_or(|state| state.version != self.version)
        {
            return false;
        }
        if labelled.is_declined != is_declined {
            self.labelled.remove_with_first(labelled.position);
            labelled.is_declined = is_declined;
            self.labelled.insert(labelled);
        }
        self.not_ready.remove(&labelled.position);
        self.ready.insert(message);
        self.schedule(labelled);
        true
    }

    /// Drops the labels of a message that has left the queue, or `ready`, if it has any.
    pub(crate) fn forget(&mut self, position: u64) {
        // The queue calls this for unlabelled messages too.
        let Some(labelled) = self.labelled.remove_with_first(position) else { return };
        match self.not_ready.remove(&position) {
            Some(NotReady { is_owned: true, .. }) => {
                self.release(labelled.group);
            }
            // It was unscheduled when it was taken.
            Some(_) if !self.is_in_ordered_group(labelled) => {}
            Some(_) | None => self.unschedule(labelled, false),
        }
        // These are removed last, because `unschedule` finds the offers by them.
        while self.match_keys.remove_with_first(position).is_some() {}
    }

    /// Returns the number of messages that have left `ready` and are yet to be forgotten.
    pub(crate) fn stale_labels(&self) -> u64 {
        self.labelled.len().saturating_sub(self.ready.messages() + number::count(self.not_ready.len()))
    }

    /// Returns the match keys of a message, without [`MATCH_ALL`].
    pub(crate) fn match_keys_of(&self, position: u64) -> impl Iterator<Item = u64> + '_ {
        self.match_keys.with_first(position).map(|row| row.match_key)
    }

    pub(crate) fn labelled(&self, position: u64) -> Option<LabelledMessage> {
        self.labelled.with_first(position).next()
    }

    fn is_in_ordered_group(&self, labelled: LabelledMessage) -> bool {
        self.is_ordered && labelled.group != NO_GROUP
    }

    fn take_turn(&mut self) -> u64 {
        self.next_turn += 1;
        self.next_turn
    }
}

/// Returns whether `not_ready` has a position. Most that are asked for lie beyond its last, which takes no search.
fn is_not_ready(not_ready: &BlockMap<u64, NotReady>, position: u64) -> bool {
    not_ready.last_key().is_some_and(|last| position <= last) && not_ready.get(&position).is_some()
}

/// Returns a number that is lower for a higher priority, and then for a lower position or turn.
fn rank(priority: u8, position_or_turn: u64) -> u64 {
    u64::from(u8::MAX - priority) << LOW_BITS | low_bits(position_or_turn)
}

fn low_bits(number: u64) -> u64 {
    number & ((1 << LOW_BITS) - 1)
}
