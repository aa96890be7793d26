//! Replays entries on the queue machine, and encodes its outcomes for their digests.

use bytes::Bytes;
use queue::{
    At, CancelReason, Cancelled, ChunkReply, ChunkResult, ClientInfo, ClientPage, DeadLetter, DeadLetters, DeathReason,
    Delivered, Delivery, EndReason, Got, Machine, Outcome, Peeked, Place, Producer, QueueEnded, Refusal, Reply,
    Retention, RollbackCause, SlotRange, StreamPart, StreamStart, WillInfo,
};
use stream::{Answer, EntryKind, Name, Query};
use types::{QueueId, Timestamp};

use crate::{
    digest::{self, Put, fields, put},
    log::{Entry, Replica},
};

/// The names under which the logs store offsets and publishing ids. Format 2 stores only their hashes.
pub(crate) const STREAM_NAMES: [&str; 3] = ["ann", "bob", "eve"];

impl Replica for Machine {
    const CRATE: &str = "queue";

    fn replay(&mut self, entry: &Entry) -> u32 {
        let decode = |bytes: &Bytes| proto::chunk::decode(bytes.clone()).expect("a stored chunk can be read");
        let chunks: Vec<_> = entry.commands.iter().map(decode).collect();
        let mut outcome = Outcome::default();
        self.apply_entry(At { index: entry.index, proposed_at: Timestamp(entry.proposed_at) }, &chunks, &mut outcome);
        digest::of(&outcome)
    }

    /// A stream delivers by being read, so no outcome has its messages.
    fn observe(&self) -> u32 {
        let mut streams = Vec::new();
        for id in self.queues() {
            if let Some(retention) = self.stream_retention(id) {
                let parts: Vec<_> = self.read_stream(id, StreamStart::Offset(0)).collect();
                streams.push(((id, retention), (parts, named_values(self, id))));
            }
        }
        digest::of(&streams)
    }

    fn save(&self) -> Vec<(u64, Bytes)> {
        self.snapshot()
    }

    fn load(segments: Vec<(u64, Bytes)>) -> Result<Self, String> {
        Machine::restore(segments).map_err(|error| error.to_string())
    }
}

fn named_values(machine: &Machine, id: QueueId) -> Vec<Option<u64>> {
    let mut values = Vec::new();
    for name in STREAM_NAMES {
        for kind in [EntryKind::Offset, EntryKind::PublishingId] {
            let name = Name::new(name.as_bytes()).expect("the name is short");
            let answer = machine.query_stream(id, &Query::Entry { kind, name });
            let Answer::Entry { value, .. } = answer else { panic!("stream {id} answers {answer:?}") };
            values.push(value);
        }
    }
    values
}

fields! {
    Producer: node, boot;
    ChunkReply: producer, seq, session, result;
    SlotRange: first, count;
    Got: seq, message, redelivered, delivery_count, remaining, ttl_ms;
    Peeked: messages, next, next_key, counts, places, next_place;
    ClientPage: clients, next;
    ClientInfo: id, user, node, disconnected_at, expiry_ms, will, shares;
    WillInfo: key, delay_ms, is_retained;
    Delivery: consumer, queue, first_seq, is_held, messages;
    Delivered: message, size, redelivered, delivery_count, is_interrupted;
    Cancelled: consumer, queue, reason;
    DeadLetters: queue, messages, in_flight;
    QueueEnded: queue, reason;
    Retention: age_ms, bytes, segment_bytes;
}

impl Put for DeadLetter {
    fn put(&self, to: &mut Vec<u8>) {
        put!(to; self.number, self.message, self.reason, self.died_at, self.delivery_count);
        if let Some(cause) = self.parked {
            put!(to; cause.number());
        }
    }
}

impl Put for StreamPart {
    fn put(&self, to: &mut Vec<u8>) {
        put!(to; self.offset, self.index, self.slots.start, self.slots.end, self.time, self.bytes);
    }
}

impl Put for Outcome {
    fn put(&self, to: &mut Vec<u8>) {
        put!(to; self.replies, self.duplicates, Vec::from_iter(&self.dropped), Vec::from_iter(&self.unlabelled));
        // Only the order within a queue counts. Before format 5, a tick visits queues in another order after a restore.
        put!(to; sorted(&self.deliveries, |delivery| delivery.queue));
        put!(to; sorted(&self.cancelled, |cancelled| cancelled.queue));
        put!(to; sorted(&self.dead_letters, |letters| letters.queue));
        put!(to; sorted(&self.ended, |ended| ended.queue), sorted(&self.dead, |index| *index));
    }
}

fn sorted<T, K: Ord>(items: &[T], key: fn(&T) -> K) -> Vec<&T> {
    let mut sorted = Vec::from_iter(items);
    sorted.sort_by_key(|item| key(item));
    sorted
}

impl Put for ChunkResult {
    fn put(&self, to: &mut Vec<u8>) {
        match self {
            ChunkResult::Applied(replies) => put!(to; 0, replies),
            ChunkResult::Duplicate => put!(to; 1),
            ChunkResult::Gap { expected } => put!(to; 2, expected),
            ChunkResult::Fenced => put!(to; 3),
            ChunkResult::Outdated { expected, epoch } => put!(to; 4, expected, epoch),
        }
    }
}

impl Put for Reply {
    fn put(&self, to: &mut Vec<u8>) {
        match self {
            Reply::Done => put!(to; 0),
            Reply::NotTaken { rejected, missing } => put!(to; 1, rejected, missing),
            Reply::Undelivered(slots) => put!(to; 2, slots),
            Reply::Deleted { messages } => put!(to; 3, messages),
            Reply::Detached { consumers, queue_ended } => put!(to; 4, consumers, queue_ended),
            Reply::Got(got) => put!(to; 5, got),
            Reply::Empty => put!(to; 6),
            Reply::Peeked(peeked) => put!(to; 7, peeked),
            Reply::Purged { messages } => put!(to; 8, messages),
            Reply::Depth { messages, consumers } => put!(to; 9, messages, consumers),
            Reply::Subscribed { next_offset } => put!(to; 10, next_offset),
            Reply::Stopped { last_seq, ready, is_labelling, .. } => put!(to; 11, last_seq, ready, is_labelling),
            Reply::Positions(ranges) => put!(to; 12, ranges),
            Reply::Staged(first) => put!(to; 13, first),
            Reply::Claimed { earlier, notes } => put!(to; 14, earlier.number(), notes),
            Reply::RolledBack { queue, cause } => put!(to; 15, queue, cause),
            Reply::Unfinished | Reply::CatchingUp => put!(to; 16),
            Reply::Clients(page) => put!(to; 17, **page),
            Reply::Refused(refusal) => put!(to; 18, refusal),
        }
    }
}

impl Put for Refusal {
    fn put(&self, to: &mut Vec<u8>) {
        let number = match self {
            Refusal::NoSuchQueue => 0,
            Refusal::ExclusiveUse => 1,
            Refusal::InUse => 2,
            Refusal::NotEmpty => 3,
            Refusal::SingleActiveConsumer => 4,
            Refusal::TooManyNames => 5,
            Refusal::NoSuchEntry => 6,
            Refusal::Malformed => 7,
            Refusal::Superseded => 8,
            Refusal::TimesDiffer => 9,
            Refusal::NoSuchConsumer => 10,
            Refusal::Aborted => 11,
            Refusal::SeveralGroups => 12,
        };
        put!(to; number);
    }
}

impl Put for RollbackCause {
    fn put(&self, to: &mut Vec<u8>) {
        match self {
            RollbackCause::Missing => put!(to; 0),
            RollbackCause::Full => put!(to; 1),
            RollbackCause::NotHeld => put!(to; 2),
        }
    }
}

impl Put for Place {
    fn put(&self, to: &mut Vec<u8>) {
        match self {
            Place::Ready(position) => put!(to; 0, position),
            Place::Delayed { due, nth, record } => put!(to; 1, due, nth, record),
            Place::Parked(place) => put!(to; 2, place.to_numbers().to_vec()),
        }
    }
}

impl Put for CancelReason {
    fn put(&self, to: &mut Vec<u8>) {
        match self {
            CancelReason::QueueGone => put!(to; 0),
            CancelReason::TakenOver => put!(to; 1),
            CancelReason::Timeout { after_ms } => put!(to; 2, after_ms),
            CancelReason::SessionLost { queue } => put!(to; 3, queue),
            CancelReason::Contested => put!(to; 4),
            CancelReason::Disconnected => put!(to; 5),
        }
    }
}

impl Put for DeathReason {
    fn put(&self, to: &mut Vec<u8>) {
        match self {
            DeathReason::Rejected => put!(to; 0),
            DeathReason::Expired => put!(to; 1),
            DeathReason::MaxLength => put!(to; 2),
            DeathReason::DeliveryLimit => put!(to; 3),
            DeathReason::Will => put!(to; 4),
        }
    }
}

impl Put for EndReason {
    fn put(&self, to: &mut Vec<u8>) {
        match self {
            EndReason::Expired => put!(to; 0),
            EndReason::LastConsumer => put!(to; 1),
        }
    }
}
