//! The facts that explain to an operator why a queue's messages wait.

use std::collections::BTreeSet;

use types::{ConsumerKey, MessageRef, QueueId, Timestamp};

use crate::{Machine, QueueStats, consumers::Consumer, held::Taken, machine::NEVER, number, queue::Queue};

/// The most unacknowledged messages that are listed.
const MESSAGES_MAX: usize = 10;
/// The most message groups that are listed.
const GROUPS_MAX: usize = 5;
/// The most messages of one kind that are examined or counted, since the machine is locked meanwhile.
const EXAMINED_MAX: usize = 10_000;

/// The state of a queue's deliveries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Progress {
    /// Its depth and counters.
    pub stats: QueueStats,
    /// Set while an operator has stopped its deliveries.
    pub is_paused: bool,
    /// Set while it delivers nothing for any reason: a pause, the steps of a large command, or an open commit.
    pub is_halted: bool,
    /// The consumers that hold as many messages as their prefetch allows.
    pub full_consumers: u64,
    /// The consumers that have used up their credit.
    pub consumers_without_credit: u64,
    /// The consumers that could take a message.
    pub idle_consumers: u64,
    /// Those of them that have a selector.
    pub idle_selectors: u64,
    /// Set if a consumer has declined a message, and must not get it again.
    pub has_declined: bool,
    /// The ready messages whose groups and selectors are not evaluated yet.
    pub unlabelled: u64,
    /// When the first delayed message is due.
    pub next_due: Option<Timestamp>,
    /// The delayed messages that wait because no replica has their bodies, up to a bound.
    pub withheld: u64,
    /// The prepared transactions that have changes for it.
    pub transactions: u64,
    /// When the first of them was prepared.
    pub prepared_at: Option<Timestamp>,
    /// The oldest unacknowledged messages, the oldest first.
    pub unacked: Vec<Unacked>,
    /// Some ordered groups that have an owner and waiting messages.
    pub owned_groups: Vec<OwnedGroup>,
}

/// A message that a consumer holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Unacked {
    /// Who holds it.
    pub consumer: ConsumerKey,
    /// Where its record is.
    pub message: MessageRef,
    /// The size of its body. Unit: bytes.
    pub size: u32,
    /// Whether it was delivered before.
    pub redelivered: bool,
    /// When it first became ready, as exact as [`Machine::head_arrival`].
    pub arrived_at: Option<Timestamp>,
    /// When it was delivered; `None` unless its consumer has a timeout.
    pub delivered_at: Option<Timestamp>,
}

/// An ordered group whose messages wait for its owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct OwnedGroup {
    /// The first of its messages that the owner holds.
    pub first: Unacked,
    /// The number of its messages that wait.
    pub waiting: u64,
    /// Set if more wait than were counted.
    pub has_more: bool,
}

/// A held message with its consumer and its delivery number.
type Held<'a> = (&'a Consumer, u64, &'a Taken);

impl Machine {
    /// Returns the state of a queue's deliveries; `None` if there is no such queue. Takes time in the number of consumers.
    pub fn progress(&self, queue: QueueId) -> Option<Progress> {
        let state = self.queues.get(&queue)?;
        let delayed = state.delayed.as_deref();
        let prepared = || self.parts_of(queue).map(|(_, part)| part.prepared_at);
        let mut holders: Vec<&Consumer> = state.consumers.iter().filter(|consumer| consumer.held.count() > 0).collect();
        holders.sort_by_cached_key(|consumer| consumer.held.iter().next().map(|(_, message)| message.position));
        let mut progress = Progress {
            stats: state.stats(),
            is_paused: state.config.is_paused,
            is_halted: state.is_halted(),
            has_declined: state.declined.is_some(),
            unlabelled: if state.index.is_some() { state.lanes.messages() } else { 0 },
            next_due: delayed.map(|delayed| delayed.next_due()).filter(|due| *due != NEVER),
            withheld: delayed.map_or(0, |delayed| number::count(delayed.withheld().take(EXAMINED_MAX).count())),
            transactions: number::count(prepared().count()),
            prepared_at: prepared().min(),
            unacked: oldest_unacked(state, &holders),
            owned_groups: owned_groups(state, &holders),
            ..Progress::default()
        };
        for consumer in state.consumers.iter().filter(|consumer| consumer.attached && !consumer.halted) {
            if consumer.capacity() > 0 {
                let subscriber = state.index.as_ref().and_then(|index| index.subscribers.get(&consumer.order));
                progress.idle_consumers += 1;
                progress.idle_selectors += u64::from(subscriber.is_some_and(|subscriber| subscriber.column.is_some()));
            } else if consumer.options.no_ack || consumer.options.prefetch == 0 {
                progress.consumers_without_credit += 1;
            } else {
                progress.full_consumers += 1;
            }
        }
        Some(progress)
    }
}

fn held_by(consumer: &Consumer) -> impl Iterator<Item = Held<'_>> {
    consumer.held.iter().map(move |(seq, message)| (consumer, seq, message))
}

/// Only the earliest deliveries of the first holders are compared.
fn oldest_unacked(state: &Queue, holders: &[&Consumer]) -> Vec<Unacked> {
    let first_holders = holders.iter().take(MESSAGES_MAX);
    let mut held: Vec<Held<'_>> = first_holders.flat_map(|consumer| held_by(consumer).take(MESSAGES_MAX)).collect();
    held.sort_unstable_by_key(|(.., message)| message.position);
    held.into_iter().take(MESSAGES_MAX).map(|held| unacked(state, held)).collect()
}

fn owned_groups(state: &Queue, holders: &[&Consumer]) -> Vec<OwnedGroup> {
    let Some(index) = &state.index else { return Vec::new() };
    let mut seen = BTreeSet::new();
    let examined = holders.iter().flat_map(|consumer| held_by(consumer)).take(EXAMINED_MAX);
    let groups = examined.filter_map(|held @ (.., message)| {
        let group = index.owned_group_of(message.position).filter(|group| seen.insert(*group))?;
        let waiting = index.waiting_in(group, EXAMINED_MAX + 1);
        (waiting > 0).then(|| OwnedGroup {
            first: unacked(state, held),
            waiting: number::count(waiting.min(EXAMINED_MAX)),
            has_more: waiting > EXAMINED_MAX,
        })
    });
    groups.take(GROUPS_MAX).collect()
}

fn unacked(state: &Queue, (consumer, seq, message): Held<'_>) -> Unacked {
    Unacked {
        consumer: consumer.key,
        message: message.message(),
        size: message.size,
        redelivered: message.redelivered,
        arrived_at: state.arrival_of(message.position),
        delivered_at: consumer.delivered_at(seq),
    }
}
