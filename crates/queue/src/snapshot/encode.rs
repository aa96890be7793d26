//! Writes a snapshot.

use std::collections::BTreeMap;

use bytes::Bytes;
use types::{ConsumerKey, MessageRef, QueueId, Timestamp};

use super::{
    FLAG_ACTIVE, FLAG_ATTACHED, FLAG_EXCLUSIVE, FLAG_NO_ACK, FLAG_TAKEN_OVER, FLAG_TIMED_OUT, TAG_CONFIG, TAG_CONSUMER,
    TAG_ENDED, TAG_HELD, TAG_LETTER, TAG_LETTERS, TAG_LOOSE, TAG_MARK, TAG_PARKED, TAG_PIECE, TAG_PLACE, TAG_QUEUE,
    TAG_RECEIPT, TAG_RETRY, TAG_RUN, TAG_SOURCE, TAG_TENANT_RECEIPT, TAG_WITHHELD, VERSION,
    VERSION_BEFORE_STREAM_FORMAT, config, legacy_runs, letters, moves, receipts, varint,
};
use crate::{
    CancelReason, Machine, QueueConfig,
    consumers::Consumer,
    format::Rule,
    held::Taken,
    letters::Letter,
    number,
    queue::{Queue, Unstored},
    receipts::Receipts,
    sources::Sources,
};

/// The size at which a segment is ended. Large enough that a hundred thousand idle queues are a few dozen values in the
/// store, small enough that one is written at a time without notice. Unit: bytes.
const SEGMENT_BYTES: usize = 256 * 1024;

/// Gets the first record of a run and its length, and returns the reference that is written for it.
type Relocate<'a> = &'a dyn Fn(MessageRef, u32) -> MessageRef;

/// The segments that are written, and the one that is being filled.
pub(super) struct Segments<'a> {
    relocate: Relocate<'a>,
    done: Vec<Bytes>,
    current: Vec<u8>,
}

/// Writes a machine's state as segments with their keys.
pub(crate) fn relocated(machine: &Machine, relocate: Relocate<'_>) -> Vec<(u64, Bytes)> {
    let mut segments = Segments { relocate, done: Vec::new(), current: Vec::new() };
    if machine.has(Rule::NamedGroupFormat) {
        segments.item(super::TAG_FORMAT, &[machine.format.number().into()]);
    }
    super::steps::write_remains(&mut segments, machine);
    for id in &machine.ended {
        segments.item(TAG_ENDED, &[id.0]);
    }
    segments.tables(&machine.sources, &machine.receipts);
    moves::write(&mut segments, &machine.moves);
    for (id, queue) in machine.queues.iter() {
        write_queue(&mut segments, *id, queue);
    }
    super::transactions::write(&mut segments, machine);
    segments.end();
    let streams = machine.streams.snapshot();
    let header = header(machine, number::count(segments.done.len()) + 1, number::count(streams.len()));
    (0..).zip(std::iter::once(header).chain(segments.done).chain(streams)).collect()
}

impl Segments<'_> {
    pub(super) fn tables(&mut self, sources: &Sources, receipts: &Receipts) {
        for (queue, source) in sources.iter() {
            self.item(TAG_SOURCE, &letters::source_to_values(queue, source));
        }
        for (source, receipt) in receipts.iter() {
            let tag = if receipt.tenant == 0 { TAG_RECEIPT } else { TAG_TENANT_RECEIPT };
            self.item(tag, &receipts::to_values(source, receipt));
        }
    }

    pub(super) fn bytes(&mut self, tag: u8, bytes: &[u8]) {
        self.item(tag, &[]);
        self.more_bytes(bytes);
    }

    /// Adds a record to the last item.
    pub(super) fn record(&mut self, record: crate::keyed::Record) {
        let MessageRef { index, slot } = (self.relocate)(record.at, 1);
        self.values(&[index, slot.into(), record.size.into()]);
    }

    /// Adds a length and bytes to the last item.
    pub(super) fn more_bytes(&mut self, bytes: &[u8]) {
        self.values(&[number::count(bytes.len())]);
        self.current.extend_from_slice(bytes);
    }

    /// Returns the reference that is written for the first record of a run.
    pub(super) fn relocated(&self, first: MessageRef, count: u32) -> MessageRef {
        (self.relocate)(first, count)
    }

    /// Adds a number of exactly eight bytes to the last item.
    pub(super) fn word(&mut self, word: u64) {
        self.current.extend_from_slice(&word.to_le_bytes());
    }

    /// Adds a consumer's session and number to the last item.
    pub(super) fn consumer(&mut self, key: ConsumerKey) {
        self.values(&[key.session.node.0, key.session.serial, key.number.into()]);
    }

    /// Adds a count and that many things to the last item.
    pub(super) fn list<L: IntoIterator<IntoIter: ExactSizeIterator>>(
        &mut self,
        list: L,
        write: impl Fn(&mut Self, L::Item),
    ) {
        let list = list.into_iter();
        self.values(&[number::count(list.len())]);
        list.for_each(|one| write(self, one));
    }

    /// Adds a message to the last item.
    pub(super) fn message(&mut self, message: &Taken) {
        let MessageRef { index, slot } = (self.relocate)(MessageRef { index: message.index, slot: message.slot }, 1);
        self.values(&message_values(&Taken { index, slot, ..*message }));
    }

    pub(super) fn letter(&mut self, tag: u8, first: u64, letter: &Letter) {
        let MessageRef { index, slot } = (self.relocate)(MessageRef { index: letter.index, slot: letter.slot }, 1);
        self.item(tag, &letters::letter_to_values(first, &Letter { index, slot, ..*letter }));
    }

    pub(super) fn item(&mut self, tag: u8, values: &[u64]) {
        if self.current.len() >= SEGMENT_BYTES {
            self.end();
        }
        if self.current.capacity() == 0 {
            self.current.reserve(SEGMENT_BYTES + 128);
        }
        self.current.push(tag);
        self.values(values);
    }

    /// Adds values to the last item.
    pub(super) fn values(&mut self, values: &[u64]) {
        for value in values {
            varint::put(&mut self.current, *value);
        }
    }

    fn end(&mut self) {
        if !self.current.is_empty() {
            self.done.push(Bytes::from(std::mem::take(&mut self.current)));
        }
    }
}

fn header(machine: &Machine, segments: u64, stream_segments: u64) -> Bytes {
    let version = if machine.has(Rule::StreamMachine) { VERSION } else { VERSION_BEFORE_STREAM_FORMAT };
    let mut bytes = Vec::new();
    let queues = number::count(machine.queues.len());
    let nodes = number::count(machine.producers.iter().count());
    for value in [version, machine.time.0, machine.next_index, queues, segments, nodes] {
        varint::put(&mut bytes, value);
    }
    for (node, known) in machine.producers.iter() {
        varint::put(&mut bytes, node.0);
        let fenced = known.fenced.map_or([0, 0], |boot| [1, boot]);
        let [is_current, boot, last_seq] = known.current.map_or([0, 0, 0], |at| [1, at.boot, at.last_seq]);
        for value in fenced.into_iter().chain([is_current, boot, last_seq]) {
            varint::put(&mut bytes, value);
        }
    }
    if machine.has(Rule::StreamMachine) {
        varint::put(&mut bytes, stream_segments);
    }
    Bytes::from(bytes)
}

fn write_queue(segments: &mut Segments<'_>, id: QueueId, queue: &Queue) {
    let counters = queue.counters;
    segments.item(
        TAG_QUEUE,
        &[
            id.0,
            counters.enqueued,
            counters.delivered,
            counters.settled,
            counters.returned,
            counters.discarded,
            counters.purged,
            queue.used_at.0,
            queue.next_position,
            counters.expired,
            counters.dropped,
            counters.given_up,
            counters.rejected,
            queue.consumers.next_order,
        ],
    );
    if *queue.config != QueueConfig::default() {
        segments.item(TAG_CONFIG, &config::to_values(&queue.config));
    }
    if queue.unstored.is_some() || queue.awaits_letters {
        let Unstored { offline, earlier_duplicates } = queue.unstored.as_deref().copied().unwrap_or_default();
        segments.item(super::TAG_RARE, &[offline, earlier_duplicates, u64::from(queue.awaits_letters)]);
    }
    if let Some(priority) = queue.plain_priority.filter(|_| !queue.is_empty()) {
        segments.item(super::TAG_PLAIN_PRIORITY, &[priority.into()]);
    }
    super::steps::write(segments, queue);
    let mut before = None;
    for run in queue.stream.iter().flat_map(|stream| stream.runs()) {
        segments.item(TAG_RUN, &legacy_runs::to_values(run, before.replace(run)));
    }
    write_lanes(segments, queue);
    for (due, message, is_new) in queue.delayed.iter().flat_map(|delayed| delayed.iter()) {
        let position = if is_new { 0 } else { message.position };
        segments.item(TAG_PARKED, &[due.0, u64::from(is_new)]);
        segments.message(&Taken { position, ..message });
    }
    if let Some(letters) = &queue.letters {
        segments.item(TAG_LETTERS, &letters::to_values(letters));
        for (number, letter) in letters.pending() {
            segments.letter(TAG_LETTER, number, &letter);
        }
        for (due, letter) in &letters.retries {
            segments.letter(TAG_RETRY, due.0, letter);
        }
        for letter in &letters.withheld {
            segments.letter(TAG_WITHHELD, 0, letter);
        }
        letters::write_parked(segments, letters);
    }
    super::keyed::write(segments, queue);
    super::deduplication::write(segments, queue);
    super::declined::write(segments, queue);
    super::times::write(segments, queue);
    super::index::write(segments, queue);
    let ring: BTreeMap<ConsumerKey, u64> = queue.consumers.ring().map(|consumer| consumer.key).zip(1..).collect();
    for consumer in queue.consumers.iter() {
        let is_active = queue.consumers.active() == Some(consumer.key);
        write_consumer(segments, consumer, ring.get(&consumer.key).copied().unwrap_or(0), is_active);
    }
}

fn write_lanes(segments: &mut Segments<'_>, queue: &Queue) {
    let mut place = None;
    for lane in queue.lanes.descending() {
        let mut last_index = 0;
        lane.backlog.for_each_uniform(|piece, size| {
            if place != Some((piece.priority, piece.position, piece.expires_at)) {
                let expiry = expiry_value(piece.expires_at);
                segments.item(TAG_PLACE, &[u64::from(piece.priority), piece.position, expiry]);
            }
            place = Some((piece.priority, piece.position + u64::from(piece.count), piece.expires_at));
            let first = (segments.relocate)(MessageRef { index: piece.index, slot: piece.first_slot }, piece.count);
            // Entries come in ascending order as a rule, so the difference is small.
            let delta = first.index.wrapping_sub(last_index);
            last_index = first.index;
            segments.item(TAG_PIECE, &[delta, u64::from(first.slot), u64::from(piece.count), u64::from(size)]);
        });
    }
    for lane in queue.lanes.descending() {
        for message in lane.loose.iter() {
            segments.item(TAG_LOOSE, &[]);
            segments.message(&message);
        }
    }
}

fn message_values(message: &Taken) -> [u64; 7] {
    let Taken { index, position, slot, size, expires_at, delivery_count, redelivered, .. } = *message;
    let count_and_flag = u64::from(delivery_count) * 2 + u64::from(redelivered);
    let expiry = expiry_value(expires_at);
    [position, index, u64::from(slot), u64::from(size), count_and_flag, message.priority_and_flag(), expiry]
}

/// A time of expiry as it is written: plus one, or zero for never.
fn expiry_value(expires_at: Timestamp) -> u64 {
    expires_at.0.wrapping_add(1)
}

fn write_consumer(segments: &mut Segments<'_>, consumer: &Consumer, ring_place: u64, is_active: bool) {
    let options = consumer.options;
    let flags = [
        (consumer.attached, FLAG_ATTACHED),
        (options.no_ack, FLAG_NO_ACK),
        (options.exclusive, FLAG_EXCLUSIVE),
        (is_active, FLAG_ACTIVE),
        (matches!(consumer.notice, Some(CancelReason::Timeout { .. })), FLAG_TIMED_OUT),
        (consumer.notice == Some(CancelReason::TakenOver), FLAG_TAKEN_OVER),
    ];
    let [has_timeout, timeout_ms] = options.timeout_ms.map_or([0, 0], |ms| [1, ms]);
    let flags = flags.into_iter().filter(|(is_set, _)| *is_set).map(|(_, flag)| flag).sum();
    segments.item(
        TAG_CONSUMER,
        &[
            ring_place,
            consumer.key.session.node.0,
            consumer.key.session.serial,
            u64::from(consumer.key.number),
            flags,
            u64::from(options.prefetch),
            options.initial_credit,
            consumer.credit,
            consumer.held.next_seq(),
            consumer.order,
            varint::zigzag(options.priority),
            has_timeout,
            timeout_ms,
        ],
    );
    for (seq, since) in consumer.times.iter().flat_map(|times| &times.marks) {
        segments.item(TAG_MARK, &[*seq, since.0]);
    }
    let mut last_seq = 0;
    for (seq, message) in consumer.held.iter() {
        segments.item(TAG_HELD, &[seq - last_seq]);
        segments.message(message);
        last_seq = seq;
    }
}
