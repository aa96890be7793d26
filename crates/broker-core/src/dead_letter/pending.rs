//! Dead letters in flight: which targets have answered, and what follows for the source.

use std::{
    collections::{BTreeSet, HashMap, HashSet, VecDeque},
    time::Duration,
};

use metadata::DeadLetterStrategy;
use queue::{DeadLetter, DeathReason, Enqueue, ParkCause, Reply, SlotRange};
use replication::{Answer, ChunkReplies};
use tokio::time::Instant;
use types::{
    Blob, GroupId, MessageRef, QueueId, SeqRange, ShortStr,
    fair::{FairBudget, FairCache},
};

use super::targets::{Targets, failed_by_slot};
use crate::message::ranges;

/// What the chunks in flight may [cost](queue::Command::cost) together, as much as those of one connection. Beyond it,
/// each virtual host is limited to its share. Unit: bytes.
const IN_FLIGHT_COST_MAX: usize = 8 * 1024 * 1024;

/// Most dead letters of which it is remembered that some of their targets have them. Beyond that, the queue with the
/// most such letters loses an entry. That letter then arrives a second time if it is sent at-least-once, and else stays parked.
const PARTLY_MAX: usize = 16 * 1024;
/// A letter that is not tried again for this long is evicted first: its queue is probably deleted, or led elsewhere.
const PARTLY_IDLE_AFTER: Duration = Duration::from_secs(600);

/// The pause before a chunk is repeated that its group has not answered.
const STALLED_FOR: Duration = Duration::from_secs(1);

/// One dead letter in hand.
#[derive(Debug)]
struct Letter {
    source: Source,
    letter: DeadLetter,
    /// Chunks that are not answered.
    due: u32,
    /// A target has rejected it, or nobody knows.
    failed: bool,
    /// Set if its only target was missing, so that the route may have been stale.
    is_untaken: bool,
    /// Targets that have it.
    reached: Vec<Targets>,
}

impl Letter {
    fn is_partly_delivered(&self) -> bool {
        !self.reached.is_empty()
            || matches!(self.letter.parked, Some(ParkCause::PartlyRefused | ParkCause::PartlyDelivered))
    }
}

/// The queue that a dead letter comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Source {
    /// Where the queue is.
    pub(crate) group: GroupId,
    /// The term in which this node was given the letter. Each term tracks its letters separately.
    pub(crate) term: u64,
    /// The queue.
    pub(crate) queue: QueueId,
    /// What becomes of a letter that cannot be delivered.
    pub(crate) strategy: DeadLetterStrategy,
}

/// What was submitted to one group. Slot by slot one letter of one source.
#[derive(Debug)]
pub(crate) struct Chunk {
    /// Whose answer it gets.
    pub(crate) group: GroupId,
    /// The virtual host whose share it uses.
    pub(crate) vhost: ShortStr,
    /// The letters, by [`Pending::begin`], and their targets in the group.
    pub(crate) letters: Vec<(u64, Targets)>,
    /// What it costs in its queues. Unit: bytes.
    pub(crate) cost: usize,
    /// What was submitted, where it has to be asked again when the answer is lost.
    pub(crate) again: Option<(Enqueue, Blob)>,
    /// Whether it is submitted again, and so may follow later chunks. A group also skips letters that have got new numbers
    /// meanwhile, so its answer does not prove that its queues have them.
    pub(crate) is_repeat: bool,
}

/// What has become of a dead letter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    /// All targets have it.
    Delivered,
    /// It has nowhere to go.
    Dropped,
    /// It has to be tried again.
    Failed,
    /// It has nowhere to go for now, and stays in its queue.
    Parked(ParkCause),
}

/// A dead letter that is done with, for now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Finished {
    /// Where it comes from.
    pub(crate) source: Source,
    /// Its number.
    pub(crate) number: u64,
    /// Why it died.
    pub(crate) reason: DeathReason,
    /// What has become of it.
    pub(crate) fate: Fate,
    /// Set if it was parked before this try.
    pub(crate) was_parked: bool,
}

/// What an answer brings about.
#[derive(Debug)]
pub(crate) enum Verdict {
    /// These are done with.
    Finished(Vec<Finished>),
    /// The answer is lost: the same has to be submitted again, which changes nothing but brings an answer.
    Again(Chunk),
}

/// All dead letters in hand.
#[derive(Debug)]
pub(crate) struct Pending {
    letters: HashMap<u64, Letter>,
    in_hand: BTreeSet<(Source, u64)>,
    chunks: HashMap<u64, Chunk>,
    /// Chunks whose group has not answered, with the time at which each is repeated. Under their old numbers, the letters
    /// that are not sent at-least-once are neither lost nor doubled.
    stalled: VecDeque<(Instant, Chunk)>,
    /// Targets that have a letter which is to come again.
    partly: FairCache<QueueId, (Source, MessageRef), Vec<Targets>>,
    /// What all chunks cost. Unit: bytes.
    in_flight_cost: FairBudget<ShortStr>,
    next_id: u64,
    next_token: u64,
}

impl Default for Pending {
    fn default() -> Self {
        Pending {
            letters: HashMap::new(),
            in_hand: BTreeSet::new(),
            stalled: VecDeque::new(),
            chunks: HashMap::new(),
            partly: FairCache::new(PARTLY_MAX, PARTLY_IDLE_AFTER),
            in_flight_cost: FairBudget::new(IN_FLIGHT_COST_MAX),
            next_id: 0,
            next_token: 0,
        }
    }
}

impl Pending {
    /// Takes a letter in hand; returns its id, or `None` when it is in hand already.
    pub(crate) fn begin(&mut self, source: Source, letter: DeadLetter) -> Option<u64> {
        if !self.in_hand.insert((source, letter.number)) {
            return None;
        }
        let reached = self.partly.remove(&(source, letter.message)).unwrap_or_default();
        let id = self.next_id;
        self.next_id += 1;
        self.letters.insert(id, Letter { source, letter, due: 0, failed: false, is_untaken: false, reached });
        Some(id)
    }

    /// Returns the targets that have the letter from an earlier try.
    pub(crate) fn reached(&self, id: u64) -> HashSet<QueueId> {
        self.letters.get(&id).iter().flat_map(|letter| &letter.reached).flat_map(Targets::queues).collect()
    }

    /// Returns whether a virtual host may forward more letters, beside those of this cost that are about to be submitted.
    pub(crate) fn has_room(&self, vhost: &ShortStr, gathered_cost: usize) -> bool {
        self.in_flight_cost.has_room(vhost, gathered_cost)
    }

    /// Ends a letter that has nowhere to go. One that some target has is done, unless its queue has just lost its exchange.
    pub(crate) fn unrouted(&mut self, id: u64, cause: ParkCause) -> Option<Finished> {
        if let Some(letter) = self.letters.get_mut(&id) {
            let may_go_on = cause == ParkCause::NoExchange && letter.source.strategy == DeadLetterStrategy::Park;
            letter.failed = letter.reached.is_empty() || may_go_on;
        }
        self.finish_for(id, cause)
    }

    /// Returns whether some targets have a letter, nobody knows which any more, and they must not get it twice.
    pub(crate) fn has_unknown_takers(&self, id: u64) -> bool {
        let is_forgotten = |letter: &Letter| letter.reached.is_empty() && letter.is_partly_delivered();
        self.letters.get(&id).is_some_and(is_forgotten) && !self.is_at_least_once(id)
    }

    /// Ends a message that no queue takes, and that is no dead letter: nobody has to subscribe to it.
    pub(crate) fn unwanted(&mut self, id: u64) -> Option<Finished> {
        self.finish_as(id, Fate::Delivered)
    }

    /// Ends a letter that has to come again later, whatever its queue's strategy.
    pub(crate) fn postpone(&mut self, id: u64) -> Option<Finished> {
        self.finish_as(id, Fate::Failed)
    }

    /// Ends a letter that is answered by all its targets, or that all have from earlier tries.
    pub(crate) fn finish(&mut self, id: u64) -> Option<Finished> {
        self.finish_for(id, ParkCause::Refused)
    }

    fn finish_for(&mut self, id: u64, cause: ParkCause) -> Option<Finished> {
        let letter = self.letters.get(&id)?;
        let fate = match letter.source.strategy {
            _ if !letter.failed => Fate::Delivered,
            DeadLetterStrategy::Park if !letter.reached.is_empty() => Fate::Parked(ParkCause::PartlyRefused),
            DeadLetterStrategy::Park if letter.is_partly_delivered() => Fate::Parked(ParkCause::PartlyDelivered),
            _ if letter.is_untaken => Fate::Failed,
            DeadLetterStrategy::Park => Fate::Parked(cause),
            DeadLetterStrategy::AtLeastOnce => Fate::Failed,
            DeadLetterStrategy::AtMostOnce => Fate::Dropped,
        };
        self.finish_as(id, fate)
    }

    fn finish_as(&mut self, id: u64, fate: Fate) -> Option<Finished> {
        let Letter { source, letter, reached, .. } = self.letters.remove(&id)?;
        self.in_hand.remove(&(source, letter.number));
        if matches!(fate, Fate::Failed | Fate::Parked(_)) && !reached.is_empty() {
            self.partly.insert(source.queue, (source, letter.message), reached, Instant::now().into_std());
        }
        Some(Finished {
            source,
            number: letter.number,
            reason: letter.reason,
            fate,
            was_parked: letter.parked.is_some(),
        })
    }

    /// Returns the letter's number.
    pub(crate) fn number_of(&self, id: u64) -> Option<u64> {
        self.letters.get(&id).map(|letter| letter.letter.number)
    }

    /// Returns whether the letter is sent again and again until it is delivered.
    pub(crate) fn is_at_least_once(&self, id: u64) -> bool {
        self.letters.get(&id).is_some_and(|letter| letter.source.strategy == DeadLetterStrategy::AtLeastOnce)
    }

    /// Returns the numbers in hand of a letter's queue if any chunk is stalled, and otherwise none.
    pub(crate) fn in_flight_beside_stalled(&self, id: u64) -> Vec<SeqRange> {
        let Some(Letter { source, .. }) = self.letters.get(&id).filter(|_| !self.stalled.is_empty()) else {
            return Vec::new();
        };
        ranges::of(self.in_hand.range((*source, 0)..=(*source, u64::MAX)).map(|(_, number)| *number).collect())
    }

    /// Returns when the next stalled chunk is to be repeated.
    pub(crate) fn next_stalled(&self) -> Option<Instant> {
        self.stalled.front().map(|(due, _)| *due)
    }

    /// Removes a stalled chunk whose pause is over.
    pub(crate) fn take_stalled(&mut self, now: Instant) -> Option<Chunk> {
        self.next_stalled().filter(|due| *due <= now)?;
        self.stalled.pop_front().map(|(_, chunk)| chunk)
    }

    /// Notes that a letter goes into one more chunk.
    pub(crate) fn expect(&mut self, id: u64) {
        if let Some(letter) = self.letters.get_mut(&id) {
            letter.due += 1;
        }
    }

    /// Notes a chunk that is submitted; returns its token.
    pub(crate) fn sent(&mut self, chunk: Chunk) -> u64 {
        let token = self.token();
        self.in_flight_cost.add(&chunk.vhost, chunk.cost);
        self.chunks.insert(token, chunk);
        token
    }

    /// Gives out a token of which no answer is expected.
    pub(crate) fn token(&mut self) -> u64 {
        let token = self.next_token;
        self.next_token += 1;
        token
    }

    /// Takes a group's answer, and returns what it brings about. `None`: nothing yet.
    pub(crate) fn answered(&mut self, token: u64, replies: &ChunkReplies) -> Option<Verdict> {
        let chunk = self.chunks.remove(&token)?;
        self.in_flight_cost.release(&chunk.vhost, chunk.cost);
        let may_stall = chunk.letters.first().is_some_and(|(id, _)| !self.is_at_least_once(*id));
        let (rejected, missing, undelivered): (&[_], &[_], &[_]) = match replies {
            ChunkReplies::Applied(answers) => match answers.first() {
                Some(Answer::Reply(Reply::NotTaken { rejected, missing })) => (rejected, missing, &[]),
                Some(Answer::Reply(Reply::Undelivered(undelivered))) => (&[], &[], undelivered),
                _ => Default::default(),
            },
            ChunkReplies::AppliedUnanswered if chunk.again.is_some() => {
                return Some(Verdict::Again(Chunk { is_repeat: true, ..chunk }));
            }
            // A node's memory may be gone for good.
            ChunkReplies::Unavailable if may_stall && chunk.group.local_node().is_none() => {
                self.stalled.push_back((Instant::now() + STALLED_FOR, chunk));
                return None;
            }
            ChunkReplies::AppliedUnanswered | ChunkReplies::Unavailable => Default::default(),
        };
        let failed = failed_by_slot(undelivered, chunk.letters.len());
        let is_lost = *replies == ChunkReplies::Unavailable;
        let mut finished = Vec::new();
        for ((slot, (id, targets)), failed) in (0_u32..).zip(chunk.letters).zip(failed) {
            let Some(letter) = self.letters.get_mut(&id) else { continue };
            let is_in =
                |slots: &[SlotRange]| slots.iter().any(|range| slot >= range.first && slot - range.first < range.count);
            // The queue has just ended, and may have a successor. The letter is routed anew.
            let is_untaken = targets.queues().nth(1).is_none() && is_in(missing);
            letter.is_untaken |= is_untaken;
            if is_lost || is_in(rejected) || is_untaken {
                letter.failed = true;
            } else {
                // Perhaps none of its targets is left. Those that have it are skipped when it is routed anew.
                let is_kept = letter.source.strategy != DeadLetterStrategy::AtMostOnce;
                letter.failed |= failed.is_some() || (is_kept && is_in(missing));
                letter.reached.extend(targets.without(failed).filter(|_| !chunk.is_repeat));
            }
            letter.due -= 1;
            if letter.due == 0 {
                finished.extend(self.finish(id));
            }
        }
        Some(Verdict::Finished(finished))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn begin(pending: &mut Pending, queue: u64, number: u64) -> u64 {
        let source =
            Source { group: GroupId(1), term: 1, queue: QueueId(queue), strategy: DeadLetterStrategy::AtLeastOnce };
        let (message, died_at) = (MessageRef { index: number, slot: 0 }, types::Timestamp(0));
        let letter =
            DeadLetter { number, message, reason: DeathReason::Will, died_at, delivery_count: 0, parked: None };
        pending.begin(source, letter).unwrap()
    }

    #[test]
    fn partly_delivered_letters_evict_only_those_of_the_heaviest_queue() {
        let mut pending = Pending::default();
        for number in (0_u64..).take(PARTLY_MAX + 1) {
            let id = begin(&mut pending, number.min(1), number);
            let letter = pending.letters.get_mut(&id).unwrap();
            letter.failed = true;
            letter.reached.push(Targets::new(Default::default(), 0));
            pending.finish(id);
        }
        for (queue, number, reached) in [(0, 0, 1), (1, 1, 0), (1, 2, 1)] {
            let id = begin(&mut pending, queue, number);
            assert_eq!(pending.letters[&id].reached.len(), reached);
        }
    }

    #[test]
    fn unanswered_chunks_stall_only_their_own_virtual_host() {
        let (mut pending, [stalled, other]) = (Pending::default(), ["a", "b"].map(ShortStr::from_static));
        let (vhost, cost) = (stalled.clone(), 2 * IN_FLIGHT_COST_MAX);
        let chunk = Chunk { group: GroupId(1), vhost, letters: Vec::new(), cost, again: None, is_repeat: false };
        let token = pending.sent(chunk);
        assert!(!pending.has_room(&stalled, 0) && pending.has_room(&other, 0));
        pending.answered(token, &ChunkReplies::Unavailable);
        assert!(pending.has_room(&stalled, 0));
    }
}
