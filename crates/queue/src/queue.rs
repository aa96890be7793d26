//! One queue: its ready and delayed messages, its consumers with the messages that they hold, and its dead letters.
//!
//! Each message that comes in gets the next position, and returns to that position when a consumer gives it back.

mod arrivals;
mod catch_up;
mod death;
mod declined;
mod deduplication;
mod delayed;
mod due;
mod enqueue;
mod find;
mod indexed;
mod legacy_stream;
mod limits;
mod lost;
mod parking;
mod prepared;
mod purge;
mod serve;
mod settle;

pub(crate) use catch_up::Fate;
pub(crate) use delayed::{HeldDelay, TAIL};
pub(crate) use enqueue::{Admission, PRIORITY_DEFAULT};
pub use find::{ParkedPlace, Place};
pub(crate) use parking::ParkedAs;
pub(crate) use prepared::{Lock, LockKey};
pub(crate) use settle::Verdict;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use capabilities::{Capability, DataFormat};
use types::{ConsumerKey, QueueId, SeqRange, SessionId, Timestamp};

use crate::{
    CancelReason, Cancelled, ConsumerOptions, DeadLetterStats, DeadLetters, DeathReason, Delivery, EndReason, Overflow,
    QueueConfig, QueueStats, Reference,
    consumers::{Consumer, Consumers},
    format::Rule,
    frozen::Budget,
    index::DeliveryIndex,
    keyed::Keyed,
    lanes::Lanes,
    leases::Leases,
    letters::{Letters, reason_index},
    live::Releaser,
    machine::NEVER,
    remains::Remains,
    sessions::Sessions,
};
pub(crate) use delayed::Delayed;

/// The state of one queue.
#[derive(Clone, Debug)]
pub(crate) struct Queue {
    /// The settings that are in force.
    pub(crate) config: Arc<QueueConfig>,
    /// Ready messages.
    pub(crate) lanes: Lanes,
    /// The messages of a stream of data format 2, which has no ready ones; `None` before the first.
    pub(crate) stream: Option<Box<stream::Index>>,
    /// The position that the next message gets.
    pub(crate) next_position: u64,
    /// Messages that may not be delivered yet; `None` when there are none.
    pub(crate) delayed: Option<Box<Delayed>>,
    /// The queue's dead letters; `None` when there never were any.
    pub(crate) letters: Option<Box<Letters>>,
    /// Retained messages and the sessions of client ids; `None` before the first claim.
    pub(crate) keyed: Option<Box<Keyed>>,
    /// `None` before the first lease.
    pub(crate) leases: Option<Box<Leases>>,
    /// `None` while no transaction holds room or deliveries.
    pub(crate) prepared: Option<Box<prepared::Prepared>>,
    /// `None` while no command has left work for later.
    pub(crate) behind: Option<Box<catch_up::Behind>>,
    /// `None` before the first deduplication key.
    pub(crate) keys: Option<Box<deduplication::Keys>>,
    /// `None` while no attached consumer has declined a message.
    pub(crate) declined: Option<Box<declined::Declined>>,
    /// `None` without groups and selectors. With it, `lanes` only has the messages that wait for their labels.
    pub(crate) index: Option<Box<DeliveryIndex>>,
    /// The held messages that have to wait if they come back, by position.
    #[expect(clippy::box_collection, reason = "most queues have none, and their size counts")]
    pub(crate) held_delays: Option<Box<BTreeMap<u64, HeldDelay>>>,
    pub(crate) arrivals: arrivals::Arrivals,
    /// The consumers, with the messages that they hold.
    pub(crate) consumers: Consumers,
    /// How often each thing has happened to the queue's messages.
    pub(crate) counters: Counters,
    /// `None` while both counts are zero.
    pub(crate) unstored: Option<Box<Unstored>>,
    /// Whether the queue is listed for attention at the end of the entry.
    pub(crate) marked: bool,
    /// Why the queue has ended; the machine then removes it.
    pub(crate) end: Option<EndReason>,
    /// Set while it would have ended, but owes dead letters or awaits a commit.
    pub(crate) awaits_letters: bool,
    /// The priority that messages with none or with 0 get until the queue is empty: that of the first of them.
    pub(crate) plain_priority: Option<u8>,
    /// When the queue was last in use. Its time to expire counts from then, as long as it has no consumers.
    pub(crate) used_at: Timestamp,
    /// The time of the last `basic.get`. It is a hint for links, and no part of the replicated state.
    pub(crate) polled_at: Timestamp,
    /// No work of the queue is due before this time. Lowered as things are added that wait for time; raised only by
    /// [`Queue::due`].
    pub(crate) due_at: Timestamp,
    /// The deadline under which the machine lists the queue.
    pub(crate) registered: Timestamp,
    unacked: u64,
    unacked_bytes: u64,
}

// A hundred thousand idle queues are some fifty megabytes.
const _: () = assert!(size_of::<Queue>() <= 496);

/// How often each thing has happened to a queue's messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Counters {
    /// Messages that came in.
    pub(crate) enqueued: u64,
    /// Deliveries; a message counts each time.
    pub(crate) delivered: u64,
    /// Messages that were settled.
    pub(crate) settled: u64,
    /// Returns by consumers; a message counts each time.
    pub(crate) returned: u64,
    /// Messages that consumers discarded.
    pub(crate) discarded: u64,
    /// Messages that were purged.
    pub(crate) purged: u64,
    /// Messages whose time to live was over.
    pub(crate) expired: u64,
    /// Messages that were dropped since the queue was full.
    pub(crate) dropped: u64,
    /// Messages that died since too many of their deliveries failed.
    pub(crate) given_up: u64,
    /// Messages that the full queue rejected. They are not counted as enqueued.
    pub(crate) rejected: u64,
}

/// Counts messages that the queue has confirmed and dropped at once. From data format 5 on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Unstored {
    /// Those that came while it had no consumer, by [`Offline`](crate::Offline).
    pub(crate) offline: u64,
    /// The duplicates of keys that it has forgotten with their kind of deduplication.
    pub(crate) earlier_duplicates: u64,
}

/// The parts of the machine that a queue uses while a command works on it, and the places for its results.
#[derive(Debug)]
pub(crate) struct Work<'a> {
    /// The queue's id.
    pub(crate) id: QueueId,
    /// The machine's time.
    pub(crate) now: Timestamp,
    /// The start of new lifetimes. It is later than `now` while clocks disagree.
    pub(crate) latest: Timestamp,
    /// Counts and releases references to log entries.
    pub(crate) releaser: Releaser<'a>,
    /// The index of the queues in which each session has something.
    pub(crate) sessions: &'a mut Sessions,
    /// Collects deliveries.
    pub(crate) deliveries: &'a mut Vec<Delivery>,
    /// Collects cancelled consumers.
    pub(crate) cancelled: &'a mut Vec<Cancelled>,
    /// Collects dead letters to forward.
    pub(crate) dead_letters: &'a mut Vec<DeadLetters>,
    /// Counts messages that die without a dead letter exchange.
    pub(crate) dropped: &'a mut BTreeMap<(QueueId, DeathReason), u64>,
    /// Set after [`Command::NodeLoss`](crate::Command::NodeLoss).
    pub(crate) is_node_loss: bool,
    pub(crate) format: DataFormat,
    /// Counts messages that are dropped as duplicates.
    pub(crate) duplicates: &'a mut u64,
    /// Collects the positions of messages that die, if the queue has an index.
    pub(crate) buried: Option<Vec<u64>>,
    /// The messages that may still expire, become due or be dropped. The rest is left to ticks.
    pub(crate) budget: Budget,
    /// Set if deliveries from the index were left to ticks.
    pub(crate) has_more_to_deliver: bool,
    /// Takes the messages of a large purge.
    pub(crate) remains: &'a mut Remains,
    pub(crate) garbage: &'a mut crate::Garbage,
}

impl Work<'_> {
    /// Returns when a new delay or consumer timeout starts.
    pub(crate) fn wait_start(&self) -> Timestamp {
        if self.format.has(Capability::PatientDelays) { self.latest } else { self.now }
    }
}

impl Queue {
    /// Creates a queue without messages. Its time to expire starts now.
    pub(crate) fn new(config: QueueConfig, now: Timestamp) -> Self {
        let mut queue = Queue {
            config: Arc::new(config),
            lanes: Lanes::default(),
            stream: None,
            next_position: 0,
            delayed: None,
            letters: None,
            keyed: None,
            leases: None,
            prepared: None,
            behind: None,
            keys: None,
            declined: None,
            index: None,
            held_delays: None,
            arrivals: arrivals::Arrivals::default(),
            consumers: Consumers::default(),
            counters: Counters::default(),
            unstored: None,
            marked: false,
            end: None,
            awaits_letters: false,
            plain_priority: None,
            used_at: now,
            polled_at: Timestamp::default(),
            due_at: NEVER,
            registered: NEVER,
            unacked: 0,
            unacked_bytes: 0,
        };
        if queue.config.grouping.is_some() {
            queue.start_index();
        }
        queue.due_at = queue.next_due();
        queue
    }

    /// Replaces the settings. If the time to expire differs, it starts anew now.
    pub(crate) fn configure(&mut self, config: &QueueConfig, work: &mut Work<'_>) {
        if config.retention().is_some() != self.config.retention().is_some() {
            // The settings of a stream that metadata has just deleted are those of a plain queue.
            return;
        }
        let before = std::mem::replace(&mut self.config, Arc::new(config.clone()));
        self.elect();
        self.retain(&mut Budget::of(0), work);
        if before.grouping != config.grouping {
            self.regroup(before.grouping.as_deref(), work.now);
        }
        if before.is_paused
            && let Some(index) = &mut self.index
        {
            index.mark_all_pending();
        }
        let kind = |config: &QueueConfig| config.deduplication.as_ref().map(std::mem::discriminant);
        if kind(&before) != kind(config) {
            self.forget_keys(work);
        }
        self.lower_due(self.keys_due());
        if before.expires_ms != config.expires_ms {
            self.touch(work.latest);
        }
        if before.dead_letter != config.dead_letter {
            self.try_parked();
        }
        if config.dead_letter.is_none()
            && !work.format.has(Capability::Parking)
            && self.keyed.is_none()
            && let Some(letters) = &mut self.letters
        {
            letters.clear(work.format, &mut work.releaser, work.remains);
        }
    }

    /// Starts the queue's time to expire anew, since the queue is in use.
    pub(crate) fn touch(&mut self, now: Timestamp) {
        self.used_at = now;
        self.lower_due(self.lease_end());
    }

    /// Notes that a held message has grown.
    pub(crate) fn add_unacked_bytes(&mut self, bytes: u32) {
        self.unacked_bytes += u64::from(bytes);
    }

    /// Number of ready messages.
    pub(crate) fn ready(&self) -> u64 {
        self.lanes.messages() + self.index.as_ref().map_or(0, |index| index.ready.messages())
    }

    /// Whether the queue needs [`Queue::attend`] at the end of the entry.
    pub(crate) fn wants_attention(&self) -> bool {
        self.wants_service() || self.letters.as_ref().is_some_and(|letters| letters.has_news())
    }

    /// Gives ready messages to consumers, and tells the leader of dead letters.
    pub(crate) fn attend(&mut self, work: &mut Work<'_>) {
        self.serve(work);
        self.postpone_deliveries(work);
        // Deliveries use up the room that unlabelled messages had, and a dropped message can free its group.
        while self.index.is_some()
            && self.config.overflow == Overflow::DropHead
            && work.budget.has_some()
            && !self.is_catching_up()
            && self.is_over()
        {
            self.drop_overflow(work);
            self.serve(work);
        }
        let are_kept = self.keeps_letters(work.format);
        if let Some(letters) = &mut self.letters {
            letters.tell(work.id, are_kept, work.dead_letters);
        }
        self.marked = false;
    }

    /// Whether there are both ready messages and consumers that may have them.
    pub(crate) fn wants_service(&self) -> bool {
        if let Some(index) = &self.index {
            return index.has_pending()
                || self.consumers.has_ring_changes()
                || index.waits_for_labels != index.would_overtake(&self.lanes);
        }
        let has_match = (self.ready() > 0 && !self.consumers.is_ring_empty()) || self.next_declined().is_some();
        has_match && !self.is_halted()
    }

    /// Returns whether consumers get no messages: the queue is paused or catches up, or its single active consumer has left a
    /// commit open.
    #[inline]
    pub(crate) fn is_halted(&self) -> bool {
        self.config.is_paused
            || self.is_catching_up()
            || self.prepared.as_ref().is_some_and(|prepared| prepared.halting_locks > 0)
    }

    /// Adds a consumer. There must be none with that key.
    pub(crate) fn attach(
        &mut self,
        key: ConsumerKey,
        options: ConsumerOptions,
        selector: Option<(u8, &[u64])>,
        work: &mut Work<'_>,
    ) {
        let mut consumer = Consumer::attached(key, options);
        // Until it is elected.
        consumer.halted = self.config.single_active_consumer;
        let slot = self.consumers.insert_next(consumer);
        if let Some(index) = &mut self.index {
            index.subscribe(self.consumers.get(slot), selector);
            self.consumers.watch_rings(true);
        }
        work.sessions.insert(key.session, work.id);
        self.elect();
    }

    pub(crate) fn retained(&self) -> u64 {
        self.keyed.as_ref().map_or(0, |keyed| keyed.retention.count())
    }

    pub(crate) fn is_attached(&self, key: &ConsumerKey) -> bool {
        self.consumers.find(key).is_some_and(|slot| self.consumers.get(slot).attached)
    }

    /// Determines which consumers may get messages.
    fn elect(&mut self) {
        self.consumers.elect(self.config.single_active_consumer);
    }

    /// Cancels the consumers that have held a message for too long, and returns all messages that they hold.
    fn time_out(&mut self, work: &mut Work<'_>) {
        for slot in self.consumers.timed_out(work.now) {
            let after_ms = self.consumers.get(slot).options.timeout_ms.unwrap_or_default();
            self.expel(slot, CancelReason::Timeout { after_ms }, work);
        }
    }

    /// Cancels a consumer, and returns all messages that it holds.
    pub(crate) fn expel(&mut self, slot: u32, reason: CancelReason, work: &mut Work<'_>) {
        let consumer = self.consumers.get_mut(slot);
        consumer.notice = work.format.has(Rule::TimeoutNotices).then_some(reason);
        work.cancelled.push(Cancelled { consumer: consumer.key, queue: work.id, reason });
        self.detach_slot(slot, work);
        let all = SeqRange { first: 0, last: u64::MAX };
        self.give_up_range(slot, all, Verdict::Return { failed: false }, work);
        self.remove_if_over(slot, work);
    }

    /// Returns the cancellation that a consumer's session may not have heard of.
    pub(crate) fn notice_for(&self, queue: QueueId, consumer: &Consumer) -> Option<Cancelled> {
        match consumer.notice {
            Some(reason) => Some(Cancelled { consumer: consumer.key, queue, reason }),
            None => self.displaced(queue, consumer.key),
        }
    }

    /// Stops deliveries to a consumer; it keeps the messages that it holds.
    pub(crate) fn detach(&mut self, key: &ConsumerKey, work: &mut Work<'_>) {
        let Some(slot) = self.consumers.find(key) else { return };
        self.consumers.get_mut(slot).notice = None;
        self.detach_slot(slot, work);
        self.remove_if_over(slot, work);
    }

    /// Returns all messages that a session holds, and removes its consumers. Only the oldest message of each counts as failed:
    /// its client was working on that one, and may not have looked at the others.
    pub(crate) fn close_session(&mut self, session: SessionId, work: &mut Work<'_>) {
        for slot in self.consumers.of_session(session) {
            self.detach_slot(slot, work);
            let all = SeqRange { first: 0, last: u64::MAX };
            let was_node_loss = work.is_node_loss;
            if !was_node_loss
                && work.format.has(Capability::FairBlame)
                && let Some(oldest) = self.consumers.get(slot).held.first()
            {
                self.give_up_range(slot, SeqRange::one(oldest), Verdict::Return { failed: true }, work);
                work.is_node_loss = true;
            }
            self.give_up_range(slot, all, Verdict::Return { failed: true }, work);
            work.is_node_loss = was_node_loss;
            self.consumers.remove(slot);
        }

        work.sessions.remove(session, work.id);
    }

    /// Detaches a consumer. When it was the last one, the queue's time to expire starts, and an auto-delete queue ends.
    fn detach_slot(&mut self, slot: u32, work: &Work<'_>) {
        let Work { now, latest, .. } = *work;
        let Consumer { key, order, attached: was_attached, .. } = *self.consumers.get(slot);
        self.leases.iter_mut().for_each(|leases| leases.start(key, now, latest));
        if let Some(keyed) = &mut self.keyed {
            keyed.clients.disown(key, now, latest);
            self.due_at = self.due_at.min(keyed.next_due());
        }
        if let Some(index) = &mut self.index {
            index.unsubscribe(order, now);
            self.due_at = self.due_at.min(index.columns_due());
        }
        self.consumers.detach(slot);
        self.forget_refusals(|consumer| consumer == key);
        if self.config.single_active_consumer {
            self.elect();
        }
        if !was_attached || self.consumers.attached() > 0 {
            return;
        }
        self.touch(latest);
        if self.config.auto_delete {
            self.end = Some(EndReason::LastConsumer);
        }
    }

    fn remove_if_over(&mut self, slot: u32, work: &mut Work<'_>) {
        let session = self.consumers.get(slot).key.session;
        if self.consumers.remove_if_over(slot) && !self.consumers.has_session(session) {
            work.sessions.remove(session, work.id);
        }
    }

    /// Calls `on_reference` with the slots that messages refer to.
    pub(crate) fn for_each_reference(&self, mut on_reference: impl FnMut(Reference)) {
        self.all_lanes().for_each(|lanes| lanes.for_each_reference(&mut on_reference));
        self.stream.iter().flat_map(|stream| stream.runs()).map(Reference::of_run).for_each(&mut on_reference);
        self.letters.iter().for_each(|letters| letters.for_each_reference(&mut on_reference));
        self.keyed.iter().for_each(|keyed| keyed.for_each_reference(&mut on_reference));
        let delayed = self.delayed.iter().flat_map(|delayed| delayed.iter());
        delayed.for_each(|(_, message, _)| on_reference(Reference::of_message(&message)));
        self.unacked_messages().for_each(|message| on_reference(Reference::of_message(&message)));
    }

    /// A cancellation for each attached consumer, for when the queue is gone.
    pub(crate) fn cancelled(&self, queue: QueueId) -> impl Iterator<Item = Cancelled> {
        self.consumers.iter().filter(|consumer| consumer.attached).map(move |consumer| Cancelled {
            consumer: consumer.key,
            queue,
            reason: CancelReason::QueueGone,
        })
    }

    /// The sessions that have a consumer or hold messages here, ascending.
    pub(crate) fn sessions(&self) -> BTreeSet<SessionId> {
        self.consumers.iter().map(|consumer| consumer.key.session).collect()
    }

    /// The queue's depth and counters.
    pub(crate) fn stats(&self) -> QueueStats {
        let unstored = self.unstored.as_deref().copied().unwrap_or_default();
        QueueStats {
            ready: self.depth(),
            ready_bytes: self.all_lanes().map(Lanes::bytes).sum::<u64>()
                + self.stream.as_deref().map_or(0, stream::Index::bytes)
                + self.keyed.as_ref().map_or(0, |keyed| keyed.retention.bytes()),
            unacked: self.unacked - self.returning() - self.purging() - self.settling(),
            unacked_bytes: self.unacked_bytes,
            delayed: self.delayed.as_ref().map_or(0, |delayed| delayed.count()),
            delayed_bytes: self.delayed.as_ref().map_or(0, |delayed| delayed.bytes()),
            consumers: self.consumers.attached(),
            enqueued: self.counters.enqueued,
            delivered: self.counters.delivered,
            settled: self.counters.settled + self.settling(),
            returned: self.counters.returned,
            discarded: self.counters.discarded,
            purged: self.counters.purged,
            expired: self.counters.expired,
            dropped: self.counters.dropped,
            given_up: self.counters.given_up,
            rejected: self.counters.rejected,
            duplicates: self.keys.as_ref().map_or(0, |keys| keys.duplicates) + unstored.earlier_duplicates,
            offline: unstored.offline,
            deduplication_keys: self.keys.as_ref().map_or(0, |keys| keys.len()),
            connected_sessions: self.keyed.as_ref().map_or(0, |keyed| keyed.clients.connected()),
            offline_sessions: self.keyed.as_ref().map_or(0, |keyed| keyed.clients.offline()),
            dead_letters: self.letters.as_ref().map(|letters| letter_stats(letters)).unwrap_or_default(),
        }
    }

    /// Adds a consumer from a snapshot, without putting it into a ring.
    pub(crate) fn restore_consumer(&mut self, consumer: Consumer) {
        self.unacked += consumer.held.count();
        self.unacked_bytes += consumer.held.iter().map(|(_, message)| u64::from(message.size)).sum::<u64>();
        self.consumers.insert(consumer);
    }
}

fn letter_stats(letters: &Letters) -> DeadLetterStats {
    let made = |reason| letters.counters.made[reason_index(reason)];
    DeadLetterStats {
        waiting: letters.count(),
        waiting_bytes: letters.bytes(),
        parked: letters.parked.count(),
        rejected: made(DeathReason::Rejected),
        expired: made(DeathReason::Expired),
        max_length: made(DeathReason::MaxLength),
        delivery_limit: made(DeathReason::DeliveryLimit),
        settled: letters.counters.settled,
        dropped: letters.counters.dropped,
    }
}
