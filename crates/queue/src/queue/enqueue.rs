//! How published messages come into a queue.

use types::{MessageRef, Timestamp};

use super::{Queue, Work};
use crate::{
    EnqueueOptions, Offline, Overflow, QueueConfig, SlotRange,
    backlog::Piece,
    format::Rule,
    frozen::{Budget, UNLABELLED_TTL_MS},
    lanes::Lanes,
    machine::NEVER,
};

/// The highest priority in a queue without `max_priority`, as in RabbitMQ's quorum queues.
const PRIORITY_MAX: u8 = 31;
/// The priority of messages without one, in a queue without `max_priority`.
pub(crate) const PRIORITY_DEFAULT: u8 = 4;

impl QueueConfig {
    /// The priority that a message has in this queue.
    fn effective_priority(&self, asked: Option<u8>) -> u8 {
        match self.max_priority {
            Some(max) if self.is_priority_by_policy => asked.unwrap_or(0).min(max).saturating_add(PRIORITY_DEFAULT),
            Some(max) => asked.unwrap_or(0).min(max),
            None => asked.unwrap_or(PRIORITY_DEFAULT).min(PRIORITY_MAX),
        }
    }
}

/// How messages get room in a queue that rejects those beyond its limit.
pub(crate) enum Admission<'a> {
    /// The slots of those without room are added here.
    Checked(&'a mut Vec<SlotRange>),
    /// Their transaction has kept room.
    Reserved,
}

impl Queue {
    /// Adds the messages of one run, without duplicates.
    pub(crate) fn enqueue<'p>(
        &mut self,
        pieces: impl Iterator<Item = Piece<'p>>,
        options: &EnqueueOptions,
        mut admission: Admission<'_>,
        work: &mut Work<'_>,
    ) {
        let needs_consumer = match self.config.offline {
            Offline::Keep => false,
            Offline::DropQos0 => options.is_qos0,
            Offline::DropAll => true,
        };
        if needs_consumer && self.consumers.attached() == 0 {
            for piece in pieces {
                if work.format.has(Rule::WholeCounts) {
                    self.unstored.get_or_insert_default().offline += u64::from(piece.count);
                }
                work.releaser.release(piece.index, piece.count);
            }
            return;
        }
        if options.needs_room
            && self.drops_head()
            && let Admission::Checked(rejected) = admission
        {
            for message in pieces.flat_map(one_by_one) {
                if self.can_keep(1, message.bytes()) {
                    self.enqueue(std::iter::once(message), options, Admission::Reserved, work);
                } else {
                    rejected.push(SlotRange { first: message.first_slot, count: 1 });
                    self.reject(&message, work);
                }
            }
            return;
        }
        let Some(key) = options.key.filter(|_| self.config.deduplication.is_some()) else {
            return self.add(pieces, options, &mut admission, work);
        };
        for message in pieces.flat_map(one_by_one) {
            if self.is_catching_up() && self.has_keys_of_messages() && self.has_key(key, work.now) {
                // The message with that key may be one of those that are leaving.
                self.catch_up_now(work);
            }
            if self.has_key(key, work.now) {
                self.keys.get_or_insert_default().duplicates += 1;
                *work.duplicates += 1;
                work.releaser.release(message.index, 1);
                continue;
            }
            let enqueued = self.counters.enqueued;
            self.add(std::iter::once(message), options, &mut admission, work);
            // A rejected message leaves no key, or its retry would be confirmed and dropped.
            if self.counters.enqueued > enqueued {
                self.add_key(key, MessageRef { index: message.index, slot: message.first_slot }, work.now);
            }
            self.drop_departed_keys(work);
        }
    }

    /// Gives messages their positions, time of expiry and priority.
    fn add<'p>(
        &mut self,
        pieces: impl Iterator<Item = Piece<'p>>,
        options: &EnqueueOptions,
        admission: &mut Admission<'_>,
        work: &mut Work<'_>,
    ) {
        if let Some(retention) = self.config.retention() {
            return pieces.for_each(|piece| self.append_to_stream(&piece, &retention, work));
        }
        let ttl_ms = self.ttl_ms(options.ttl_ms);
        self.note_arrival(work);
        let start = self.start_life(ttl_ms, work);
        let expires_at = ttl_ms.map_or(NEVER, |ttl_ms| start.plus_ms(ttl_ms));
        let priority = self.priority_of(options.priority, work);
        let pieces = pieces.map(|piece| Piece { expires_at, priority, ..piece });
        if options.delay.due(work.now) > work.now {
            // The time to live begins when the delay ends.
            let due = options.delay.due(start.max(work.wait_start()));
            pieces.for_each(|piece| self.park(&piece, due, options.ttl_ms));
            return;
        }
        if ttl_ms == Some(0) {
            for piece in pieces {
                self.counters.enqueued += u64::from(piece.count);
                self.pass_through(piece, work);
            }
            return;
        }
        self.lower_due(expires_at);
        let is_limited = self.is_limited();
        if is_limited {
            // What is dropped or rejected must not depend on which commands happened to share their entry.
            self.serve(work);
        }
        for piece in pieces {
            if is_limited
                && self.config.overflow != Overflow::DropHead
                && let Admission::Checked(rejected) = admission
            {
                self.admit(&piece, work, rejected);
            } else {
                self.counters.enqueued += u64::from(piece.count);
                self.append(piece);
            }
        }
    }

    /// Returns when the time to live of a message starts that becomes ready now.
    pub(super) fn start_life(&mut self, ttl_ms: Option<u64>, work: &Work<'_>) -> Timestamp {
        // A time to live of zero needs no clock.
        let start = if ttl_ms.is_some_and(|ttl_ms| ttl_ms > 0) { work.latest } else { work.now };
        if start > work.now {
            // The queue must not end before the message only because of its later start.
            self.touch(start.max(self.used_at));
        }
        start
    }

    /// Returns the priority of a new message. Some clients send 0 where others send nothing, so a classic queue keeps those in
    /// order with each other. A program that sends only one of the two sees no difference.
    fn priority_of(&mut self, asked: Option<u8>, work: &Work<'_>) -> u8 {
        let priority = self.config.effective_priority(asked);
        if self.is_empty() {
            self.plain_priority = None;
        }
        // A policy may come while such messages wait, and must not reorder them.
        let is_declared = self.config.max_priority.is_some() && !self.config.is_priority_by_policy;
        let is_plain = asked.unwrap_or(0) == 0 && !is_declared && !self.config.is_quorum;
        if !is_plain || !work.format.has(Rule::JoinedPriorities) {
            return priority;
        }
        // The messages of an older format have left no note.
        let has_zero = |lanes: &Lanes| lanes.descending().any(|lane| lane.backlog.priority() == 0);
        let first = || if self.all_lanes().any(has_zero) { 0 } else { priority };
        let plain = self.plain_priority.unwrap_or_else(first);
        *self.plain_priority.insert(plain)
    }

    /// Returns the time to live of a message that has its own. Unit: milliseconds.
    pub(super) fn ttl_ms(&self, own_ms: Option<u64>) -> Option<u64> {
        let ttl_ms = self.config.message_ttl_ms.into_iter().chain(own_ms).min()?;
        Some(if ttl_ms == 0 && self.index.is_some() { UNLABELLED_TTL_MS } else { ttl_ms })
    }

    /// Puts messages at the queue's tail.
    pub(super) fn append(&mut self, piece: Piece<'_>) {
        let position = self.next_position;
        self.next_position += u64::from(piece.count);
        self.lanes.push(Piece { position, ..piece });
    }

    /// Adds messages whose time to live is zero: those that no consumer takes at once die.
    pub(super) fn pass_through(&mut self, piece: Piece<'_>, work: &mut Work<'_>) {
        self.catch_up_now(work);
        self.serve(work);
        self.append(piece);
        self.serve(work);
        self.expire(&mut Budget::unlimited(), work);
    }
}

fn one_by_one(piece: Piece<'_>) -> impl Iterator<Item = Piece<'_>> {
    (0..piece.count).map(move |at| piece.part(at, 1))
}
