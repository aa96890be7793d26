//! The facts that explain to an operator why a queue's messages wait.

use std::collections::{BTreeMap, BTreeSet};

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
    /// The messages that wait for the owners of their ordered groups, up to a bound.
    pub behind_owners: u64,
    /// The ready messages of ordered groups that have a delayed message and no owner, up to a bound.
    pub behind_delayed: u64,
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
        let held = oldest_first(state);
        let mut owned_groups = owned_groups(state, &held);
        let behind_owners = owned_groups.iter().map(|group| group.waiting).sum();
        owned_groups.truncate(GROUPS_MAX);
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
            unacked: held.iter().take(MESSAGES_MAX).map(|held| unacked(state, *held)).collect(),
            owned_groups,
            behind_owners,
            behind_delayed: behind_delayed(state),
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

/// Returns the held messages. Of too many, it examines each consumer's earliest deliveries, and its latest, among which an old
/// message is that fails again and again.
fn oldest_first(state: &Queue) -> Vec<Held<'_>> {
    let mut holders: Vec<&Consumer> = state.consumers.iter().filter(|consumer| consumer.held.count() > 0).collect();
    // Those that hold few leave the rest of their share to the others.
    holders.sort_by_key(|consumer| consumer.held.count());
    let mut held: Vec<Held<'_>> = Vec::new();
    for (done, &consumer) in holders.iter().enumerate() {
        let share = (EXAMINED_MAX.saturating_sub(held.len()) / (holders.len() - done)).max(1);
        let from = |first| consumer.held.from(first).map(move |(seq, message)| (consumer, seq, message));
        let latest = consumer.held.next_seq().saturating_sub(number::count(share));
        held.extend(from(0).take_while(|(_, seq, _)| *seq < latest).take(share));
        held.extend(from(latest));
    }
    held.sort_unstable_by_key(|(.., message)| message.position);
    held
}

/// Returns the groups of these messages that have waiting ones. After the bound, it counts one for each group.
fn owned_groups(state: &Queue, held: &[Held<'_>]) -> Vec<OwnedGroup> {
    let Some(index) = &state.index else { return Vec::new() };
    let mut seen = BTreeSet::new();
    let mut budget = EXAMINED_MAX;
    let groups = held.iter().filter_map(|&held @ (.., message)| {
        let group = index.owned_group_of(message.position).filter(|group| seen.insert(*group))?;
        let most = budget.max(1);
        let waiting = index.waiting_in(group, most + 1);
        budget = budget.saturating_sub(waiting);
        (waiting > 0).then(|| OwnedGroup {
            first: unacked(state, held),
            waiting: number::count(waiting.min(most)),
            has_more: waiting > most,
        })
    });
    groups.collect()
}

fn behind_delayed(state: &Queue) -> u64 {
    let Some((index, delayed)) = state.index.as_ref().zip(state.delayed.as_deref()) else { return 0 };
    // Only the backlog of an ordered group without an owner has no match key.
    let is_blocked = |group: &u64| index.group_backlogs.get(group).is_some_and(|backlog| backlog.match_key.is_none());
    let labelled = delayed.iter().take(EXAMINED_MAX).filter_map(|(_, message, _)| index.labelled(message.position));
    let mut delayed_by_group = BTreeMap::<u64, usize>::new();
    for group in labelled.map(|message| message.group).filter(is_blocked) {
        *delayed_by_group.entry(group).or_default() += 1;
    }
    let mut ready = 0;
    for (group, delayed) in delayed_by_group {
        // A delayed message keeps its place in the backlog.
        ready += index.waiting_in(group, delayed + EXAMINED_MAX - ready).saturating_sub(delayed);
    }
    number::count(ready)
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
