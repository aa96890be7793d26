//! Reads a snapshot. Nothing in it is trusted: whatever the bytes are, the result is an error or a machine whose
//! invariants hold, and no more memory is used than the bytes account for.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use capabilities::DataFormat;
use types::{ConsumerKey, NodeId, QueueId, Timestamp};

use super::{
    FLAG_ACTIVE, FLAG_ATTACHED, FLAG_EXCLUSIVE, FLAG_NO_ACK, FLAG_TAKEN_OVER, FLAG_TIMED_OUT, RestoreError, TAG_CLIENT,
    TAG_COMMITS, TAG_CONFIG, TAG_CONSUMER, TAG_DECLINED, TAG_ENDED, TAG_HELD, TAG_HOLDER, TAG_KEY, TAG_KEYS,
    TAG_LEASES, TAG_LETTER, TAG_LETTERS, TAG_LOOSE, TAG_MARK, TAG_MOVES, TAG_OFFERED, TAG_OFFERS, TAG_PARKED, TAG_PART,
    TAG_PIECE, TAG_PLACE, TAG_QUEUE, TAG_RECEIPT, TAG_REFUSAL, TAG_RETRY, TAG_RUN, TAG_SOURCE, TAG_TABLES,
    TAG_TENANT_RECEIPT, TAG_USER_CLIENT, TAG_WITHHELD, VERSION, VERSION_BEFORE_STREAM_FORMAT, VERSION_MIN, config,
    declined, deduplication, keyed, legacy_runs, letters, moves, receipts, transactions,
    values::{COUNTER_MAX, Parsed, Values},
    varint,
};
use crate::{
    CancelReason, ConsumerOptions, Machine, QueueConfig,
    backlog::{Piece, SIZE_MAX, Sizes},
    consumers::Consumer,
    format::Rule,
    frozen::LETTER_RETRY_MS,
    held::{HeldMessages, INTERRUPTED, RETURNED, Taken},
    machine::NEVER,
    number,
    producers::{Accepted, NodeProducer},
    queue::{Counters, PRIORITY_DEFAULT, Queue, Unstored},
};

/// Builds a machine from the segments of a snapshot.
pub(super) fn restore(
    segments: &mut dyn Iterator<Item = (u64, Bytes)>,
    may_have_moves: bool,
) -> Result<Machine, RestoreError> {
    let (key, header) = segments.next().ok_or(RestoreError::Empty)?;
    if key != 0 {
        return Err(RestoreError::Missing { expected: 0 });
    }
    let mut header = Values(&header);
    let version = header.value().map_err(|what| RestoreError::Damaged { segment: 0, what })?;
    if !(VERSION_MIN..=VERSION).contains(&version) {
        return Err(RestoreError::UnknownVersion(version));
    }
    let (mut reader, counts) =
        read_header(version, header).map_err(|what| RestoreError::Damaged { segment: 0, what })?;
    reader.may_have_moves = may_have_moves && reader.machine.has(Rule::QueueMoves);
    for expected in 1..counts.segments {
        let Some((_, bytes)) = segments.next().filter(|(key, _)| *key == expected) else {
            return Err(RestoreError::Missing { expected });
        };
        reader.segment(&bytes).map_err(|what| RestoreError::Damaged { segment: expected, what })?;
    }
    let last = counts.segments.saturating_sub(1);
    reader.end_queue().map_err(|what| RestoreError::Damaged { segment: last, what })?;
    let mut machine = reader.machine;
    moves::finish(&mut machine, reader.inactive)?;
    let keys = counts.segments..counts.segments.saturating_add(counts.stream_segments);
    let streams = keys.map(|expected| match segments.next() {
        Some((key, bytes)) if key == expected => Ok(bytes),
        Some(_) | None => Err(RestoreError::Missing { expected }),
    });
    restore_streams(&mut machine, streams.collect::<Result<_, _>>()?)?;
    if number::count(machine.queues.len()) != counts.queues || segments.next().is_some() {
        return Err(RestoreError::Contradiction("not as many queues or segments as the header says".to_owned()));
    }
    machine.check_queues().map_err(RestoreError::Contradiction)?;
    Ok(machine)
}

/// Restores the stream machine, and what the host keeps for it.
fn restore_streams(machine: &mut Machine, segments: Vec<Bytes>) -> Result<(), RestoreError> {
    // A message has the time of the later clock if they disagreed, which may be ahead of the machine.
    let streams = stream::Machine::restore(segments, NEVER)?;
    for (id, stream) in streams.iter() {
        for run in stream.index().runs() {
            refer(machine, run.index, run.count).map_err(stream::RestoreError::Damaged)?;
        }
        stream.consumers().for_each(|consumer| machine.sessions.insert(consumer.session, id));
    }
    machine.streams = streams;
    Ok(())
}

/// The numbers that the header announces.
struct Counts {
    queues: u64,
    /// With the header, and without those of the streams.
    segments: u64,
    stream_segments: u64,
}

fn read_header(version: u64, mut header: Values<'_>) -> Parsed<(Reader, Counts)> {
    let mut machine = Machine { time: Timestamp(header.value()?), next_index: header.value()?, ..Machine::default() };
    let (queues, segments, nodes) = (header.value()?, header.value()?, header.value()?);
    let mut last_node = None;
    for _ in 0..nodes {
        let node = header.value()?;
        let (is_fenced, fenced) = (header.flag()?, header.value()?);
        let (is_current, boot, last_seq) = (header.flag()?, header.value()?, header.counter()?);
        let fenced = is_fenced.then_some(fenced);
        let current = is_current.then_some(Accepted { boot, last_seq });
        if last_node >= Some(node) || (is_current && fenced >= Some(boot)) {
            return Err("nodes are out of order");
        }
        last_node = Some(node);
        machine.producers.restore(NodeId(node), NodeProducer { fenced, current });
    }
    // Format 4 has the same header, and shows in its item of offers.
    machine.format = if version > VERSION_BEFORE_STREAM_FORMAT { DataFormat::V3 } else { DataFormat::V1 };
    let stream_segments = if machine.has(Rule::StreamMachine) { header.value()? } else { 0 };
    header.end()?;
    Ok((
        Reader {
            version,
            machine,
            queue: None,
            consumer: None,
            may_have_moves: false,
            inactive: Vec::new(),
            batches: BTreeMap::new(),
        },
        Counts { queues, segments, stream_segments },
    ))
}

/// Reads the items of segments into a machine.
struct Reader {
    version: u64,
    machine: Machine,
    queue: Option<PartialQueue>,
    consumer: Option<PartialConsumer>,
    may_have_moves: bool,
    /// The segments of a queue that moves.
    inactive: Vec<Bytes>,
    batches: transactions::Batches,
}

/// A queue whose items are being read.
struct PartialQueue {
    id: QueueId,
    queue: Queue,
    last_index: u64,
    /// Priority of the last piece that was read.
    lane: Option<u8>,
    /// Position at which the last piece of this lane ended.
    last_position: u64,
    /// Priority, position and time of expiry of the next piece.
    place: Place,
    /// The consumers, each with its place in the rings.
    consumers: Vec<(u64, Consumer)>,
    /// The single active consumer.
    active: Option<ConsumerKey>,
    version: u64,
}

/// Priority, position and time of expiry of the pieces that follow.
#[derive(Clone, Copy)]
struct Place {
    priority: u8,
    position: u64,
    expires_at: Timestamp,
}

/// The place of all pieces in version 1, which has no priorities, positions or times of expiry.
const PLACE_V1: Place = Place { priority: PRIORITY_DEFAULT, position: 0, expires_at: NEVER };

/// A consumer whose messages are being read.
struct PartialConsumer {
    ring_place: u64,
    consumer: Consumer,
    next_seq: u64,
    last_seq: u64,
    held: BTreeMap<u64, Taken>,
}

impl Reader {
    fn segment(&mut self, bytes: &[u8]) -> Parsed<()> {
        let mut values = Values(bytes);
        while let Some(tag) = varint::take_byte(&mut values.0) {
            match tag {
                TAG_QUEUE => self.queue(&mut values)?,
                TAG_PIECE => self.piece(&mut values)?,
                TAG_RUN => self.run(&mut values)?,
                TAG_LOOSE => self.loose(&mut values)?,
                TAG_PLACE => self.place(&mut values)?,
                TAG_PARKED => self.parked(&mut values)?,
                TAG_MARK => self.mark(&mut values)?,
                TAG_CONSUMER => self.consumer(&mut values)?,
                TAG_HELD => self.held(&mut values)?,
                TAG_ENDED => self.ended(&mut values)?,
                TAG_SOURCE => letters::source_from_values(&mut values, moves::open_tables(&mut self.machine).0)?,
                TAG_RECEIPT | TAG_TENANT_RECEIPT if self.machine.has(Rule::Links) => {
                    receipts::from_values(tag, &mut values, moves::open_tables(&mut self.machine).1)?
                }
                TAG_MOVES..=TAG_TABLES | TAG_OFFERS | TAG_OFFERED if self.may_have_moves => {
                    moves::read(tag, &mut values, &mut self.machine, &mut self.inactive)?
                }
                TAG_LEASES..=TAG_CLIENT | TAG_USER_CLIENT | TAG_HOLDER if self.machine.has(Rule::ClientIds) => {
                    let partial = self.queue.as_mut().ok_or("keyed state without a queue")?;
                    keyed::read(tag, &mut values, &mut partial.queue, &mut self.machine)?;
                }
                TAG_PART..=TAG_COMMITS => {
                    self.end_queue()?;
                    transactions::read(tag, &mut values, &mut self.machine, &mut self.batches)?;
                }
                TAG_KEYS | TAG_KEY => {
                    let partial = self.queue.as_mut().ok_or("deduplication keys without a queue")?;
                    deduplication::read(tag, &mut values, &mut partial.queue)?;
                }
                TAG_REFUSAL..=TAG_DECLINED => {
                    let partial = self.queue.as_mut().ok_or("messages without a queue")?;
                    declined::read(tag, &mut values, &mut partial.queue, &mut self.machine)?;
                }
                super::TAG_PLAIN_PRIORITY => {
                    let partial = self.queue.as_mut().ok_or("a priority without a queue")?;
                    partial.queue.plain_priority = Some(values.byte()?);
                }
                super::TAG_ARRIVALS | super::TAG_EARLY => {
                    let partial = self.queue.as_mut().ok_or("times without a queue")?;
                    super::times::read(tag, &mut values, &mut partial.queue)?;
                }
                super::TAG_INDEX..=super::TAG_LABELLED => {
                    let partial = self.queue.as_mut().ok_or("an index without a queue")?;
                    super::index::read(tag, &mut values, &mut partial.queue, &mut self.machine)?;
                }
                super::TAG_REMAINS => super::steps::read_remains(&mut values, &mut self.machine)?,
                super::TAG_CLOSING => super::steps::read_closing(&mut values, &mut self.machine)?,
                super::TAG_BEHIND | super::TAG_GIVEN_UP | super::TAG_PURGED => {
                    let partial = self.queue.as_mut().ok_or("unfinished work without a queue")?;
                    super::steps::read(tag, &mut values, &mut partial.queue, &mut self.machine)?;
                }
                super::TAG_FORMAT => self.format(&mut values)?,
                super::TAG_RARE => self.rare(&mut values)?,
                TAG_LETTERS => self.letters(&mut values)?,
                TAG_LETTER => self.letter(&mut values)?,
                TAG_RETRY => self.retry(&mut values)?,
                TAG_WITHHELD => self.withheld_letter(&mut values)?,
                super::TAG_PARKED_LETTER => {
                    let index = letters::read_parked(&mut values, self.last_letters()?)?;
                    refer(&mut self.machine, index, 1)?;
                }
                super::TAG_TRIES => letters::read_tries(&mut values, self.last_letters()?)?,
                TAG_CONFIG => self.config(&mut values)?,
                _ => return Err("an item of an unknown kind"),
            }
        }
        Ok(())
    }

    fn queue(&mut self, values: &mut Values<'_>) -> Parsed<()> {
        self.end_queue()?;
        let id = QueueId(values.value()?);
        if self.machine.queues.last_key() >= Some(id) || !self.machine.parts.is_empty() {
            return Err("queues are out of order");
        }
        let mut queue = Queue::new(QueueConfig::default(), Timestamp(0));
        queue.counters = Counters {
            enqueued: values.counter()?,
            delivered: values.counter()?,
            settled: values.counter()?,
            returned: values.counter()?,
            discarded: values.counter()?,
            purged: values.counter()?,
            ..Counters::default()
        };
        if self.version > 1 {
            queue.used_at = Timestamp(values.value()?);
            queue.next_position = values.counter()?;
            queue.counters.expired = values.counter()?;
            queue.counters.dropped = values.counter()?;
            queue.counters.given_up = values.counter()?;
            queue.counters.rejected = values.counter()?;
            queue.consumers.next_order = values.counter()?;
        } else {
            queue.next_position = queue.counters.enqueued;
        }
        self.queue = Some(PartialQueue {
            id,
            queue,
            last_index: 0,
            lane: None,
            last_position: 0,
            place: PLACE_V1,
            consumers: Vec::new(),
            active: None,
            version: self.version,
        });
        Ok(())
    }

    fn format(&mut self, values: &mut Values<'_>) -> Parsed<()> {
        let format = DataFormat::from_number(values.small()?).ok_or("an unknown data format")?;
        if !format.has(Rule::NamedGroupFormat) || !self.may_have_moves {
            return Err("a data format that is not named in this snapshot");
        }
        self.machine.format = format;
        Ok(())
    }

    fn rare(&mut self, values: &mut Values<'_>) -> Parsed<()> {
        let queue = &mut self.queue.as_mut().ok_or("counters without a queue")?.queue;
        let unstored = Unstored { offline: values.counter()?, earlier_duplicates: values.counter()? };
        queue.unstored = (unstored != Unstored::default()).then(|| Box::new(unstored));
        queue.awaits_letters = values.flag()?;
        Ok(())
    }

    fn ended(&mut self, values: &mut Values<'_>) -> Parsed<()> {
        let id = QueueId(values.value()?);
        if self.queue.is_some() || self.machine.ended.last().is_some_and(|last| *last >= id) {
            return Err("queues that are over are out of order");
        }
        self.machine.ended.insert(id);
        Ok(())
    }

    fn config(&mut self, values: &mut Values<'_>) -> Parsed<()> {
        let partial = self.queue.as_mut().ok_or("settings without a queue")?;
        partial.queue.config = Arc::new(config::from_values(values)?);
        Ok(())
    }

    fn piece(&mut self, values: &mut Values<'_>) -> Parsed<()> {
        let partial = self.queue.as_mut().ok_or("messages without a queue")?;
        let Place { priority, position, expires_at } = partial.place;
        if partial.lane.is_some_and(|lane| priority > lane) {
            return Err("lanes are out of order");
        }
        if partial.lane.replace(priority) != Some(priority) {
            (partial.last_index, partial.last_position) = (0, 0);
        }
        let index = partial.last_index.wrapping_add(values.value()?);
        let (first_slot, count, size) = (values.small()?, values.small()?, values.small()?);
        partial.last_index = index;
        let (lanes, counters) = (&mut partial.queue.lanes, &partial.queue.counters);
        if count == 0 || first_slot.checked_add(count - 1).is_none() || size > SIZE_MAX {
            return Err("a run does not fit its blob");
        }
        if u64::from(size) * u64::from(count) > COUNTER_MAX || lanes.bytes() > COUNTER_MAX {
            return Err("a backlog is too large");
        }
        if position > COUNTER_MAX || !lanes.accepts(expires_at, priority) || position < partial.last_position {
            return Err("a backlog is out of order");
        }
        lanes.push(Piece { index, first_slot, count, sizes: Sizes::Uniform(size), position, expires_at, priority });
        partial.place.position += u64::from(count);
        partial.last_position = partial.place.position;
        if lanes.messages() > counters.enqueued {
            return Err("more messages wait than came in");
        }
        refer(&mut self.machine, index, count)
    }

    fn run(&mut self, values: &mut Values<'_>) -> Parsed<()> {
        let stream = self.queue.as_mut().ok_or("messages without a queue")?.queue.stream.get_or_insert_default();
        let run = legacy_runs::from_values(values, stream, self.machine.time)?;
        stream.push(run);
        refer(&mut self.machine, run.index, run.count)
    }

    fn place(&mut self, values: &mut Values<'_>) -> Parsed<()> {
        let partial = self.queue.as_mut().ok_or("messages without a queue")?;
        let priority = u8::try_from(values.value()?).map_err(|_| "a priority is too large")?;
        partial.place = Place { priority, position: values.value()?, expires_at: values.expiry()? };
        Ok(())
    }

    fn loose(&mut self, values: &mut Values<'_>) -> Parsed<()> {
        let message = if self.version > 1 {
            message(values, self.version)?
        } else {
            let (position, index) = (values.value()?, values.value()?);
            let (slot, size, delivery_count) = (values.small()?, values.small()?, values.small()?);
            let Place { priority, expires_at, .. } = PLACE_V1;
            Taken {
                index,
                position,
                slot,
                size,
                expires_at,
                delivery_count,
                priority,
                redelivered: true,
                is_interrupted: false,
                returns: 0,
            }
        };
        let partial = self.queue.as_mut().ok_or("messages without a queue")?;
        if message.position > COUNTER_MAX || !partial.queue.lanes.insert(message) {
            return Err("a message is in two places");
        }
        refer(&mut self.machine, message.index, 1)
    }

    fn parked(&mut self, values: &mut Values<'_>) -> Parsed<()> {
        let partial = self.queue.as_mut().ok_or("messages without a queue")?;
        let (due, is_new) = (Timestamp(values.value()?), values.flag()?);
        let message = message(values, self.version)?;
        partial.queue.delayed.get_or_insert_default().park(due, message, is_new);
        refer(&mut self.machine, message.index, 1)
    }

    fn letters(&mut self, values: &mut Values<'_>) -> Parsed<()> {
        let partial = self.queue.as_mut().ok_or("dead letters without a queue")?;
        partial.queue.letters = Some(Box::new(letters::from_values(values)?));
        Ok(())
    }

    fn letter(&mut self, values: &mut Values<'_>) -> Parsed<()> {
        let (number, letter) = letters::letter_from_values(values)?;
        if !self.last_letters()?.restore(number, &letter) {
            return Err("dead letters are out of order");
        }
        refer(&mut self.machine, letter.index, 1)
    }

    fn retry(&mut self, values: &mut Values<'_>) -> Parsed<()> {
        let (due, letter) = letters::letter_from_values(values)?;
        if Timestamp(due) > self.machine.time.plus_ms(LETTER_RETRY_MS) {
            return Err("a dead letter comes again too late");
        }
        self.last_letters()?.retries.push_back((Timestamp(due), letter));
        refer(&mut self.machine, letter.index, 1)
    }

    fn withheld_letter(&mut self, values: &mut Values<'_>) -> Parsed<()> {
        let (_, letter) = letters::letter_from_values(values)?;
        self.last_letters()?.withheld.push(letter);
        refer(&mut self.machine, letter.index, 1)
    }

    /// Returns the dead letters of the queue that is being read.
    fn last_letters(&mut self) -> Parsed<&mut crate::letters::Letters> {
        let partial = self.queue.as_mut().ok_or("dead letters without a queue")?;
        partial.queue.letters.as_deref_mut().ok_or("a dead letter without others")
    }

    fn consumer(&mut self, values: &mut Values<'_>) -> Parsed<()> {
        self.end_consumer()?;
        let partial = self.queue.as_mut().ok_or("a consumer without a queue")?;
        let ring_place = values.value()?;
        let key = values.consumer()?;
        let flags = values.value()?;
        let mut options = ConsumerOptions {
            no_ack: flags & FLAG_NO_ACK != 0,
            exclusive: flags & FLAG_EXCLUSIVE != 0,
            prefetch: values.small()?,
            initial_credit: values.value()?,
            ..ConsumerOptions::default()
        };
        let credit = values.value()?;
        let next_seq = values.counter()?;
        let mut order = number::count(partial.consumers.len());
        if self.version > 1 {
            order = values.counter()?;
            options.priority = varint::unzigzag(values.value()?);
            options.timeout_ms = values.option()?;
        }
        if next_seq == 0 || flags > FLAG_ATTACHED | FLAG_NO_ACK | FLAG_EXCLUSIVE | FLAG_ACTIVE | FLAG_TAKEN_OVER {
            return Err("a consumer has a value out of its range");
        }
        let mut consumer = Consumer::attached(key, options);
        (consumer.attached, consumer.credit, consumer.order) = (flags & FLAG_ATTACHED != 0, credit, order);
        if flags & FLAG_TIMED_OUT != 0 {
            consumer.notice = Some(CancelReason::Timeout { after_ms: options.timeout_ms.unwrap_or_default() });
        } else if flags & FLAG_TAKEN_OVER != 0 {
            consumer.notice = Some(CancelReason::TakenOver);
        }
        // Until all are there.
        consumer.halted = true;
        if flags & FLAG_ACTIVE != 0 && partial.active.replace(key).is_some() {
            return Err("two consumers are the single active one");
        }
        self.consumer = Some(PartialConsumer { ring_place, consumer, next_seq, last_seq: 0, held: BTreeMap::new() });
        Ok(())
    }

    fn mark(&mut self, values: &mut Values<'_>) -> Parsed<()> {
        let partial = self.consumer.as_mut().ok_or("a time without a consumer")?;
        let times = partial.consumer.times.as_mut().ok_or("a time of a consumer that needs none")?;
        let mark = (values.value()?, Timestamp(values.value()?));
        if times.marks.back().is_some_and(|(seq, since)| *seq >= mark.0 || *since >= mark.1) {
            return Err("times of a consumer are out of order");
        }
        times.marks.push_back(mark);
        Ok(())
    }

    fn held(&mut self, values: &mut Values<'_>) -> Parsed<()> {
        let partial = self.consumer.as_mut().ok_or("held messages without a consumer")?;
        let seq = partial.last_seq.checked_add(values.value()?).ok_or("a sequence number is too large")?;
        if seq <= partial.last_seq || seq >= partial.next_seq {
            return Err("sequence numbers are out of order");
        }
        partial.last_seq = seq;
        let message = message(values, self.version)?;
        partial.held.insert(seq, message);
        refer(&mut self.machine, message.index, 1)
    }

    fn end_consumer(&mut self) -> Parsed<()> {
        let Some(partial) = self.consumer.take() else { return Ok(()) };
        let queue = self.queue.as_mut().ok_or("a consumer without a queue")?;
        let mut consumer = partial.consumer;
        consumer.held = HeldMessages::restored(partial.next_seq, partial.held);
        if !self.machine.closing.contains_key(&(queue.id, consumer.key.session)) {
            self.machine.sessions.insert(consumer.key.session, queue.id);
        }
        queue.consumers.push((partial.ring_place, consumer));
        Ok(())
    }

    /// Ends the queue that is being read, if any.
    fn end_queue(&mut self) -> Parsed<()> {
        self.end_consumer()?;
        let Some(mut partial) = self.queue.take() else { return Ok(()) };
        partial.queue.letters = partial.queue.letters.map(|letters| Box::new(letters.restored()));
        if self.version == 1 {
            // Backlogs had no gaps, and their end was the end of the queue.
            let first = partial.queue.next_position - partial.queue.lanes.backlog_messages();
            partial.queue.lanes.shift_backlogs(first);
        }
        if partial.queue.keys.as_mut().is_some_and(|keys| !keys.restore_index()) {
            return Err("a deduplication key is there twice");
        }
        restore_consumers(&mut partial)?;
        if let Some(index) = &mut partial.queue.index {
            index.rebuild(&partial.queue.consumers);
            index.waits_for_labels = index.would_overtake(&partial.queue.lanes);
            partial.queue.consumers.watch_rings(true);
        }
        self.machine.restore_queue(partial.id, partial.queue);
        Ok(())
    }
}

/// Adds the consumers to their queue, and then puts those that have a place in a ring there, in the order of their
/// places.
fn restore_consumers(partial: &mut PartialQueue) -> Parsed<()> {
    let queue = &mut partial.queue;
    if partial.version == 1 {
        queue.consumers.next_order = number::count(partial.consumers.len());
    }
    let mut places = Vec::new();
    for (place, consumer) in std::mem::take(&mut partial.consumers) {
        if queue.consumers.find(&consumer.key).is_some() || consumer.order >= queue.consumers.next_order {
            return Err("a consumer is there twice, or of a time to come");
        }
        places.push((place, consumer.key));
        queue.restore_consumer(consumer);
    }
    partial.active.into_iter().for_each(|key| queue.consumers.restore_active(key));
    places.sort_unstable();
    let in_order = places.iter().filter(|(place, _)| *place > 0).map(|(_, key)| *key);
    let is_single = queue.config.single_active_consumer;
    queue.consumers.restore_rings(is_single, in_order);
    let rings = queue.consumers.ring().map(|consumer| consumer.key);
    if !(1..).zip(rings).eq(places.into_iter().filter(|(place, _)| *place > 0)) {
        return Err("consumers are not in the rings where they should be");
    }
    Ok(())
}

pub(super) fn message(values: &mut Values<'_>, version: u64) -> Parsed<Taken> {
    let position = values.counter()?;
    let index = values.value()?;
    let slot = values.small()?;
    let size = values.small()?;
    let count_and_flag = values.value()?;
    let delivery_count = u32::try_from(count_and_flag / 2).map_err(|_| "a delivery count is too large")?;
    let redelivered = count_and_flag % 2 == 1;
    let Place { mut priority, mut expires_at, .. } = PLACE_V1;
    let mut is_interrupted = false;
    let mut returns = 0;
    if version > 1 {
        let priority_and_flag = values.value()?;
        is_interrupted = priority_and_flag & INTERRUPTED != 0;
        returns = u8::try_from(priority_and_flag / RETURNED).map_err(|_| "a priority is too large")?;
        priority = number::narrow(priority_and_flag % INTERRUPTED);
        expires_at = values.expiry()?;
    }
    Ok(Taken {
        index,
        position,
        slot,
        size,
        expires_at,
        delivery_count,
        priority,
        redelivered,
        is_interrupted,
        returns,
    })
}

pub(super) fn refer(machine: &mut Machine, index: u64, count: u32) -> Parsed<()> {
    if index >= machine.next_index {
        return Err("a message refers to an entry that did not come yet");
    }
    machine.live.restore(index, count).map_err(|_| "too many messages refer to one entry")
}
