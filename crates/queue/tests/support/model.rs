//! A naive model of the machine: lists, searched from the front, and nothing shared with it but the words of its contract.
//!
//! It knows two sets of rules: those of the latest data format, as the manual has them, and those of format 1.

#[path = "model/keys.rs"]
mod keys;
#[path = "model/letters.rs"]
mod letters;
#[path = "model/queue.rs"]
mod one_queue;

use std::collections::{BTreeMap, BTreeSet};

use capabilities::DataFormat;
use letters::{Letters, Told};
pub use one_queue::Queue;
use one_queue::{Consumer, Message};
use queue::{
    At, CancelReason, Cancelled, Chunk, ChunkReply, ChunkResult, Command, ConsumerOptions, DeathReason, Delivered,
    EndReason, Enqueue, Got, Peeked, QueueConfig, Refusal, Reply, SlotRange,
};
use types::{ConsumerKey, MessageRef, NodeId, QueueId, SessionId};

/// Stands for the reason of a cancellation that is neither a timeout nor the end of its queue.
const CONTESTED: u64 = u64::MAX;

/// Fenced boot; current boot and last chunk.
pub type Producer = (Option<u64>, Option<(u64, u64)>);

/// What holds for all queues while a command is applied.
#[derive(Clone, Copy, Debug, Default)]
pub struct Moment {
    /// Unset for the rules of format 1.
    pub is_latest: bool,
    pub now: u64,
    /// When lifetimes begin: later than now while clocks disagree.
    pub lives_from: u64,
    pub is_node_loss: bool,
}

#[derive(Clone, Debug, Default)]
pub struct Model {
    pub is_latest: bool,
    pub now: u64,
    lives_from: u64,
    is_node_loss: bool,
    /// The time since the entry before, until it is given back as an outage.
    gap: u64,
    pub ended: BTreeSet<QueueId>,
    /// Greatest number, and those up to there that were refused.
    pub sources: BTreeMap<QueueId, (u64, BTreeSet<u64>)>,
    pub queues: BTreeMap<QueueId, Queue>,
    pub producers: BTreeMap<NodeId, Producer>,
    /// Entries with a blob that is not dead yet.
    pub blobs: BTreeSet<u64>,
}

/// What an entry brought about. One row for each delivered message.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Effects {
    pub replies: Vec<ChunkReply>,
    pub deliveries: Vec<(ConsumerKey, QueueId, u64, Delivered)>,
    pub cancelled: BTreeSet<(ConsumerKey, QueueId, u64)>,
    pub ended: BTreeSet<(QueueId, bool)>,
    pub dead_letters: Vec<Told>,
    pub dead: BTreeSet<u64>,
}

impl Model {
    pub fn new(format: DataFormat) -> Self {
        assert!([DataFormat::V1, DataFormat::V6].contains(&format), "the model lacks the rules of format {format}");
        Model { is_latest: format != DataFormat::V1, ..Model::default() }
    }

    fn moment(&self) -> Moment {
        Moment {
            is_latest: self.is_latest,
            now: self.now,
            lives_from: self.lives_from,
            is_node_loss: self.is_node_loss,
        }
    }

    pub fn deadline(&self) -> Option<u64> {
        self.queues.values().filter_map(Queue::deadline).min()
    }

    /// Whether a command of the last entry has made something due at once, such as the end of a queue that has forwarded its
    /// last dead letter.
    pub fn has_made_work_due(&self) -> bool {
        self.queues
            .values()
            .any(|queue| queue.visited_at == self.now && queue.deadline().is_some_and(|due| due <= self.now))
    }

    /// Unused queues get back the time since the last entry.
    fn resume(&mut self) {
        let gap = std::mem::take(&mut self.gap);
        for queue in self.queues.values_mut().filter(|queue| queue.attached() == 0 && queue.used_at < self.now) {
            queue.used_at = self.now.min(queue.used_at + gap);
        }
    }

    pub fn apply_entry(&mut self, at: At, chunks: &[Chunk]) -> Effects {
        let index = at.index;
        let before = self.now;
        self.now = before.max(at.proposed_at.0);
        self.gap = self.now - before;
        // The tick for that deadline should have come long ago.
        if self.is_latest && self.deadline().is_some_and(|due| before < due && due + 1000 < self.now) {
            self.resume();
        }
        self.lives_from = self.now;
        let mut effects = Effects::default();
        let mut base = 0;
        for chunk in chunks {
            if chunk.slots > 0 {
                self.blobs.insert(index);
            }
            let result = match self.admit(chunk) {
                Some(refused) => refused,
                None => {
                    let mut replies = Vec::new();
                    self.is_node_loss = false;
                    for command in &chunk.commands {
                        let moment = self.moment();
                        self.queues.values_mut().for_each(|queue| queue.moment = moment);
                        replies.push(self.apply(index, base, chunk, command, &mut effects));
                        let now = self.now;
                        self.queues.iter_mut().for_each(|(id, queue)| queue.bound(*id, now, &mut effects));
                        self.end_queues(&mut effects);
                    }
                    ChunkResult::Applied(replies)
                }
            };
            base += chunk.slots;
            let (producer, seq, session) = (chunk.producer, chunk.seq, chunk.session);
            effects.replies.push(ChunkReply { producer, seq, session, result });
        }
        for (id, queue) in &mut self.queues {
            (queue.moment.now, queue.moment.lives_from) = (self.now, self.lives_from);
            queue.serve(*id, &mut effects);
            queue.sort();
            let before = queue.letters.told_up_to;
            queue.letters.tell();
            effects.dead_letters.extend(queue.letters.told(*id).into_iter().filter(|told| told.1 > before));
        }
        let needed = self.references();
        effects.dead = self.blobs.iter().copied().filter(|blob| !needed.contains_key(blob)).collect();
        self.blobs.retain(|blob| needed.contains_key(blob));
        // Stable: what one consumer gets from a queue stays in order.
        effects.deliveries.sort_by_key(|(key, queue, _, _)| (*key, *queue));
        effects
    }

    /// How many messages refer to each entry.
    pub fn references(&self) -> BTreeMap<u64, u64> {
        let mut references = BTreeMap::new();
        for queue in self.queues.values() {
            for message in queue.messages().chain(queue.letters.all()) {
                *references.entry(message.reference.index).or_insert(0) += 1;
            }
        }
        references
    }

    /// A queue, when what is due in it is done.
    fn at(&mut self, id: QueueId, effects: &mut Effects) -> Option<&mut Queue> {
        let now = self.now;
        if let Some(queue) = self.queues.get_mut(&id) {
            queue.due(id, now, effects);
            queue.bound(id, now, effects);
        }
        self.end_queues(effects);
        self.queues.get_mut(&id)
    }

    fn end_queues(&mut self, effects: &mut Effects) {
        self.queues.values_mut().for_each(Queue::postpone_end);
        let ended: Vec<_> = self.queues.iter().filter_map(|(id, queue)| Some((*id, queue.end?))).collect();
        for (id, reason) in ended {
            self.remove(id, effects);
            effects.ended.insert((id, reason == EndReason::Expired));
        }
    }

    fn remove(&mut self, id: QueueId, effects: &mut Effects) {
        let queue = self.queues.remove(&id).unwrap();
        self.ended.insert(id);
        let attached = queue.consumers.iter().filter(|consumer| consumer.attached);
        effects.cancelled.extend(attached.map(|consumer| (consumer.key, id, 0)));
    }

    fn admit(&mut self, chunk: &Chunk) -> Option<ChunkResult> {
        let (node, boot) = (chunk.producer.node, chunk.producer.boot);
        if node == NodeId(0) {
            return None;
        }
        let known = self.producers.entry(node).or_default();
        if known.0 >= Some(boot) || known.1.is_some_and(|(current, _)| boot < current) {
            return Some(ChunkResult::Fenced);
        }
        let last = known.1.filter(|(current, _)| *current == boot).map_or(0, |(_, last)| last);
        if chunk.seq <= last {
            Some(ChunkResult::Duplicate)
        } else if chunk.seq > last + 1 {
            Some(ChunkResult::Gap { expected: last + 1 })
        } else {
            known.1 = Some((boot, chunk.seq));
            None
        }
    }

    #[allow(clippy::too_many_lines, reason = "one short arm for each command")]
    fn apply(&mut self, index: u64, base: u32, chunk: &Chunk, command: &Command, effects: &mut Effects) -> Reply {
        match command {
            Command::CreateQueue { queue, config } => {
                let new = Queue::new(config.clone(), self.moment());
                if !self.ended.contains(queue) {
                    self.queues.entry(*queue).or_insert(new);
                }
                self.done_if_there(*queue, effects, |_| ())
            }
            Command::ConfigureQueue { queue, config } => self.done_if_there(*queue, effects, |queue| {
                if queue.config.expires_ms != config.expires_ms {
                    queue.used_at = queue.moment.lives_from;
                }
                let mode = |config: &QueueConfig| config.deduplication.as_ref().map(std::mem::discriminant);
                if mode(&queue.config) != mode(config) {
                    queue.forget_keys();
                }
                if config.dead_letter.is_some() && config.dead_letter != queue.config.dead_letter {
                    queue.letters.try_parked();
                }
                queue.config = config.clone();
                if config.dead_letter.is_none() && !queue.moment.is_latest {
                    queue.letters.clear();
                }
            }),
            Command::Touch { queue } => {
                self.done_if_there(*queue, effects, |queue| queue.used_at = queue.moment.lives_from);
                Reply::Done
            }
            Command::Tick => {
                for id in self.queues.keys().copied().collect::<Vec<_>>() {
                    self.at(id, effects);
                }
                Reply::Done
            }
            Command::Forget { queues } => {
                self.ended.retain(|queue| !queues.contains(queue));
                self.sources.retain(|queue, _| !queues.contains(queue));
                Reply::Done
            }
            Command::DeleteQueue { queue, if_unused, if_empty } => {
                self.delete(*queue, chunk.session, *if_unused, *if_empty, effects)
            }
            Command::Enqueue(enqueue) => self.enqueue(index, base, chunk, enqueue, effects),
            Command::Attach { queue, number, options } => {
                self.attach(*queue, chunk.consumer(*number), *options, effects)
            }
            Command::Detach { queue, number } => self.detach(*queue, chunk.consumer(*number), effects),
            Command::Credit { queue, number, up_to } => {
                let consumer = self.at(*queue, effects).and_then(|queue| queue.find(chunk.consumer(*number)));
                consumer.into_iter().for_each(|consumer| consumer.credit = consumer.credit.max(*up_to));
                Reply::Done
            }
            Command::Settle { queue, number, ranges } => {
                if let Some(queue) = self.at(*queue, effects) {
                    queue.settled += queue.take(chunk.consumer(*number), ranges).len() as u64;
                }
                Reply::Done
            }
            Command::Discard { queue, number, ranges } => {
                let now = self.now;
                if let Some(queue) = self.at(*queue, effects) {
                    for message in queue.take(chunk.consumer(*number), ranges) {
                        queue.discarded += 1;
                        queue.bury(message, DeathReason::Rejected, now);
                    }
                }
                Reply::Done
            }
            Command::Return { queue, number, ranges, failed } => {
                let now = self.now;
                if let Some(queue) = self.at(*queue, effects) {
                    let messages = queue.take(chunk.consumer(*number), ranges);
                    queue.put_back(messages, *failed, now);
                }
                Reply::Done
            }
            Command::Get { queue, no_ack } => self.get(*queue, chunk.session, *no_ack, effects),
            Command::Purge { queue } => {
                self.looking_at(*queue, effects, |queue, _| Reply::Purged { messages: queue.purge() })
            }
            Command::Inspect { queue } => self.looking_at(*queue, effects, |queue, _| Reply::Depth {
                messages: queue.ready.len() as u64,
                consumers: queue.attached() as u32,
            }),
            Command::Peek { queue, from, bytes_max } => {
                self.looking_at(*queue, effects, |queue, _| Reply::Peeked(queue.peek(*from, *bytes_max)))
            }
            Command::Reserve { queue, number, up_to } => {
                let key = chunk.consumer(*number);
                if self.queues.get(queue).is_some_and(|queue| queue.competitors(key).is_empty())
                    && let Some(consumer) = self.at(*queue, effects).and_then(|queue| queue.find(key))
                {
                    consumer.credit = consumer.credit.max(*up_to);
                }
                Reply::Done
            }
            Command::Recall { queue, number, keep_up_to } => {
                let now = self.now;
                match self.at(*queue, effects) {
                    Some(queue) => queue.recall(chunk.consumer(*number), *keep_up_to, now),
                    None => Reply::Stopped { last_seq: 0, ready: 0, is_labelling: false, is_catching_up: false },
                }
            }
            Command::StopDeliveries { queue, number, keep_up_to } => {
                let (key, now) = (chunk.consumer(*number), self.now);
                let Some(there) = self.at(*queue, effects) else { return Reply::Refused(Refusal::NoSuchQueue) };
                there.serve(*queue, effects);
                self.looking_at(*queue, effects, |queue, _| queue.stop(key, *keep_up_to, now))
            }
            Command::PeekHeld { queue, number, seq } => {
                let held = self.at(*queue, effects).and_then(|queue| queue.held(chunk.consumer(*number), *seq));
                Reply::Peeked(Peeked {
                    is_half_done: false,
                    messages: held.map(|held| held.reference).into_iter().collect(),
                    next: None,
                    next_key: None,
                    counts: Vec::new(),
                    places: Vec::new(),
                    next_place: None,
                })
            }
            Command::Replace { queue, number, seq, slot, .. } => {
                if let Some(queue) = self.at(*queue, effects).filter(|_| *slot < chunk.slots) {
                    queue.replace(chunk.consumer(*number), *seq, MessageRef { index, slot: base + slot });
                }
                Reply::Done
            }
            Command::Move(_) => unreachable!("tests/moves.rs tests these"),
            Command::Keyed { .. } | Command::Lease { .. } | Command::RevokeLease { .. } => {
                unreachable!("tests/keyed.rs tests these")
            }
            Command::Withhold { queue, number, ranges } => {
                if let Some(queue) = self.at(*queue, effects) {
                    let messages = queue.take(chunk.consumer(*number), ranges);
                    queue.withheld.extend(messages);
                }
                Reply::Done
            }
            Command::ReleaseWithheld { queue, entries } => {
                if let Some(there) = self.at(*queue, effects) {
                    there.release(*queue, entries, effects);
                }
                Reply::Done
            }
            Command::ForgetKeys { queue } => {
                self.done_if_there(*queue, effects, Queue::forget_keys);
                Reply::Done
            }
            Command::Evict { queue } => {
                let consumers = self.at(*queue, effects).into_iter().flat_map(|queue| &queue.consumers);
                let others =
                    consumers.filter(|it| it.attached && it.options.exclusive && it.key.session != chunk.session);
                effects.cancelled.extend(others.map(|consumer| (consumer.key, *queue, CONTESTED)));
                Reply::Done
            }
            Command::NodeLoss => {
                self.is_node_loss = true;
                Reply::Done
            }
            Command::Resume => {
                self.resume();
                Reply::Done
            }
            Command::DoubtClock { latest } => {
                self.lives_from = self.now.max(latest.0);
                Reply::Done
            }
            Command::WithholdEntries { .. } | Command::DropLost { .. } => unreachable!("tests/lost.rs tests these"),
            Command::AdoptFormat4 | Command::AdoptFormat(_) => unreachable!("the model keeps its format"),
            Command::AttachSelective { .. }
            | Command::Label { .. }
            | Command::Find { .. }
            | Command::Take { .. }
            | Command::Transaction(_)
            | Command::Restart(_)
            | Command::Decline { .. } => {
                unreachable!("tests/moves/ tests these")
            }
            Command::Locate { .. } | Command::EnqueueOnce(..) => unreachable!("tests/receipts.rs tests these"),
            Command::CloseSession => {
                self.close(|session| session == chunk.session, effects);
                Reply::Done
            }
            Command::NodeDown { node, boot, sessions_up_to } => self.node_down(*node, *boot, *sessions_up_to, effects),
            Command::SettleDead { queue, ranges } => {
                if let Some(queue) = self.at(*queue, effects) {
                    queue.letters.settled += queue.letters.answered(ranges).len() as u64;
                }
                Reply::Done
            }
            Command::RetryDead { queue, ranges } => {
                let due = self.now + 1000;
                if let Some(queue) = self.at(*queue, effects) {
                    let letters = queue.letters.answered(ranges);
                    queue.letters.retries.extend(letters.into_iter().map(|letter| (due, letter)));
                }
                Reply::Done
            }
            Command::ParkDead { queue, ranges, cause } => {
                self.done_if_there(*queue, effects, |queue| queue.letters.park(ranges, *cause));
                Reply::Done
            }
            Command::TryParked { queue } => {
                if let Some(queue) = self.at(*queue, effects).filter(|queue| queue.config.dead_letter.is_some()) {
                    queue.letters.try_parked();
                }
                Reply::Done
            }
            Command::AdoptStreamFormat | Command::Stream(_) => unreachable!("streams have their own model"),
        }
    }

    fn done_if_there(&mut self, id: QueueId, effects: &mut Effects, change: impl FnOnce(&mut Queue)) -> Reply {
        match self.at(id, effects) {
            Some(queue) => {
                change(queue);
                Reply::Done
            }
            None => Reply::Refused(Refusal::NoSuchQueue),
        }
    }

    /// A command that looks at ready messages finds those that no consumer can have.
    fn looking_at(
        &mut self,
        id: QueueId,
        effects: &mut Effects,
        look: impl FnOnce(&mut Queue, &mut Effects) -> Reply,
    ) -> Reply {
        let Some(queue) = self.at(id, effects) else { return Reply::Refused(Refusal::NoSuchQueue) };
        queue.serve(id, effects);
        look(queue, effects)
    }

    fn delete(&mut self, id: QueueId, by: SessionId, if_unused: bool, if_empty: bool, effects: &mut Effects) -> Reply {
        let reply = self.looking_at(id, effects, |queue, _| {
            if if_unused && queue.attached() > 0 {
                return Reply::Refused(Refusal::InUse);
            }
            if if_empty && !queue.is_empty_for(by) {
                return Reply::Refused(Refusal::NotEmpty);
            }
            Reply::Deleted { messages: (queue.ready.len() + queue.letters.all_parked().len()) as u64 }
        });
        if matches!(reply, Reply::Deleted { .. }) {
            self.remove(id, effects);
        }
        reply
    }

    fn enqueue(&mut self, index: u64, base: u32, chunk: &Chunk, enqueue: &Enqueue, effects: &mut Effects) -> Reply {
        let now = self.now;
        let number_of = |slot: u32| {
            let source = enqueue.source.as_ref()?;
            let at = slot.checked_sub(enqueue.first_slot)?;
            Some((source.queue, *source.numbers.get(at as usize)?))
        };
        let sources = self.sources.clone();
        let is_known = |slot| {
            let Some((source, number)) = number_of(slot) else { return false };
            sources.get(&source).is_some_and(|(up_to, refused)| number <= *up_to && !refused.contains(&number))
        };
        let (mut rejected, mut missing) = (BTreeSet::new(), BTreeSet::new());
        for run in &enqueue.runs {
            let end = u64::from(run.first_slot) + u64::from(run.count);
            let is_whole = enqueue.source.is_none();
            if end > u64::from(if is_whole { chunk.slots } else { u32::MAX }) {
                continue;
            }
            // Of dead letters, those that came before are cut out; what is left must lie within the chunk.
            let mut parts: Vec<Vec<u32>> = vec![Vec::new()];
            for slot in (run.first_slot..=u32::MAX).take_while(|slot| u64::from(*slot) < end).take(1000) {
                if is_known(slot) {
                    parts.push(Vec::new());
                } else {
                    parts.last_mut().unwrap().push(slot);
                }
            }
            for part in parts.into_iter().filter(|part| part.last().is_some_and(|last| *last < chunk.slots)) {
                let message = |slot: u32| Message {
                    reference: MessageRef { index, slot: base + slot },
                    size: slot
                        .checked_sub(enqueue.first_slot)
                        .and_then(|at| enqueue.sizes.get(at as usize))
                        .copied()
                        .unwrap_or(0),
                    ..Message::default()
                };
                let Some(queue) = self.at(run.queue, effects) else {
                    missing.extend(part);
                    continue;
                };
                let refused = queue.enqueue(run.queue, part.into_iter().map(message).collect(), &run.options, effects);
                queue.bound(run.queue, now, effects);
                rejected.extend(refused.into_iter().map(|message| message.slot - base));
            }
        }
        let numbered = enqueue.source.iter().flat_map(|source| (enqueue.first_slot..).zip(&source.numbers));
        for (slot, _) in numbered {
            let Some((queue, number)) = number_of(slot).filter(|_| !is_known(slot)) else { continue };
            let (up_to, refused) = self.sources.entry(queue).or_default();
            *up_to = number.max(*up_to);
            refused.remove(&number);
            refused.extend(rejected.contains(&slot).then_some(number));
        }
        if rejected.is_empty() && missing.is_empty() {
            return Reply::Done;
        }
        Reply::NotTaken { rejected: ranges_of(&rejected), missing: ranges_of(&missing) }
    }

    fn attach(&mut self, id: QueueId, key: ConsumerKey, options: ConsumerOptions, effects: &mut Effects) -> Reply {
        let Some(queue) = self.at(id, effects) else { return Reply::Refused(Refusal::NoSuchQueue) };
        if key.number == ConsumerKey::GET {
            return Reply::Refused(Refusal::ExclusiveUse);
        }
        if queue.find(key).is_some() {
            return Reply::Done;
        }
        let one_is_exclusive = queue.consumers.iter().any(|other| other.attached && other.options.exclusive);
        if one_is_exclusive || options.exclusive && queue.attached() > 0 {
            return Reply::Refused(Refusal::ExclusiveUse);
        }
        queue.next_order += 1;
        queue.consumers.push(Consumer { order: queue.next_order, ..Consumer::new(key, options, true) });
        Reply::Done
    }

    fn detach(&mut self, id: QueueId, key: ConsumerKey, effects: &mut Effects) -> Reply {
        let Some(queue) = self.at(id, effects) else { return Reply::Detached { consumers: 0, queue_ended: false } };
        queue.detach(key);
        queue.find(key).into_iter().for_each(|consumer| consumer.has_timed_out = false);
        queue.postpone_end();
        Reply::Detached { consumers: queue.attached() as u32, queue_ended: queue.end.is_some() }
    }

    /// Closes sessions.
    fn close(&mut self, is_over: impl Fn(SessionId) -> bool, effects: &mut Effects) {
        let now = self.now;
        for id in self.queues.keys().copied().collect::<Vec<_>>() {
            let keys = self.queues[&id].consumers.iter().map(|consumer| consumer.key.session);
            for session in keys.filter(|session| is_over(*session)).collect::<Vec<_>>() {
                if let Some(queue) = self.at(id, effects) {
                    queue.close(session, now);
                    queue.bound(id, now, effects);
                }
                self.end_queues(effects);
            }
        }
    }

    fn get(&mut self, id: QueueId, session: SessionId, no_ack: bool, effects: &mut Effects) -> Reply {
        let now = self.now;
        self.looking_at(id, effects, |queue, _| {
            if queue.config.single_active_consumer {
                return Reply::Refused(Refusal::SingleActiveConsumer);
            }
            queue.used_at = queue.moment.lives_from;
            if queue.ready.is_empty() || queue.config.is_paused {
                return Reply::Empty;
            }
            let message = queue.ready.remove(0);
            let remaining = queue.ready.len() as u64;
            let ttl_ms = (message.expires_at != u64::MAX).then(|| message.expires_at - now);
            let key = ConsumerKey { session, number: ConsumerKey::GET };
            if queue.find(key).is_none() {
                queue.consumers.push(Consumer::new(key, ConsumerOptions::default(), false));
            }
            queue.settled += u64::from(no_ack);
            let consumer = queue.find(key).unwrap();
            let seq = consumer.next_seq;
            consumer.next_seq += 1;
            if !no_ack {
                consumer.held.push((seq, message));
            }
            let Delivered { message, redelivered, delivery_count, .. } = delivered(&message);
            Reply::Got(Got { seq, message, redelivered, delivery_count, remaining, ttl_ms })
        })
    }

    fn node_down(&mut self, node: NodeId, boot: u64, sessions_up_to: u64, effects: &mut Effects) -> Reply {
        let known = self.producers.entry(node).or_default();
        known.0 = known.0.max(Some(boot));
        known.1 = known.1.filter(|(current, _)| Some(*current) > known.0);
        self.close(|session| session.node == node && session.serial <= sessions_up_to, effects);
        Reply::Done
    }
}

fn ranges_of(slots: &BTreeSet<u32>) -> Vec<SlotRange> {
    let mut ranges: Vec<SlotRange> = Vec::new();
    for slot in slots {
        match ranges.last_mut() {
            Some(last) if last.first + last.count == *slot => last.count += 1,
            _ => ranges.push(SlotRange { first: *slot, count: 1 }),
        }
    }
    ranges
}

/// What is compared of a cancelled consumer.
pub fn cancelled(cancelled: &Cancelled) -> (ConsumerKey, QueueId, u64) {
    let after_ms = match cancelled.reason {
        queue::CancelReason::TakenOver | queue::CancelReason::Disconnected => {
            unreachable!("tests/keyed.rs tests this")
        }
        queue::CancelReason::SessionLost { .. } => unreachable!("no machine gives this reason"),
        CancelReason::QueueGone => 0,
        CancelReason::Contested => CONTESTED,
        CancelReason::Timeout { after_ms } => after_ms,
    };
    (cancelled.consumer, cancelled.queue, after_ms)
}

pub fn delivered(message: &Message) -> Delivered {
    let Message { reference, size, redelivered, delivery_count, is_interrupted, .. } = *message;
    Delivered { message: reference, size, redelivered, delivery_count, is_interrupted }
}
