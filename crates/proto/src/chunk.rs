//! Encodes and decodes chunks of queue commands.

mod config;
mod fan_out;
mod index;
mod keyed;
mod moves;
mod restart;
mod transactions;

use bytes::Bytes;
use prost::Message;
use queue::{
    Chunk, Command, ConsumerOptions, DeadLetterSource, DeduplicationKey, Delay, Enqueue, EnqueueOptions, EnqueueRun,
    Producer, Provenance,
};
use types::{NodeId, QueueId, SeqRange, SessionId, Timestamp};

use self::config::{config_from_wire, config_to_wire};
pub use self::{
    fan_out::has_fan_out,
    index::{place_from_wire, place_to_wire},
};
use crate::{DecodeError, generated::shard as wire, stream_command};

/// A chunk does not note a cost below this: hundreds of such chunks fit into one log entry. Unit: bytes.
const NOTED_COST_MIN: usize = 2048;

/// Encodes a chunk so that every version that knows its commands can read it.
pub fn encode(chunk: &Chunk) -> Bytes {
    encode_with(chunk, command_to_wire)
}

/// Encodes a chunk so that queues that get the same messages are named once. Versions below feature level 8 cannot read
/// the result. Decoding gives each queue the same runs in the same order, but the queues may come in another order.
pub fn encode_with_target_sets(chunk: &Chunk) -> Bytes {
    if !has_fan_out(&chunk.commands) {
        return encode(chunk);
    }
    encode_with(chunk, |command| fan_out::to_wire(command).unwrap_or_else(|| command_to_wire(command)))
}

/// Returns what applying an encoded chunk costs ([`Command::cost`]), without decoding its commands. It is zero for a
/// chunk that costs little, that an older version has encoded, or that is damaged. Unit: bytes.
pub fn cost(chunk: &[u8]) -> usize {
    wire::ChunkCost::decode(chunk).map_or(0, |chunk| usize::try_from(chunk.cost).unwrap_or(usize::MAX))
}

fn encode_with(chunk: &Chunk, to_wire: impl Fn(&Command) -> wire::Command) -> Bytes {
    let cost = chunk.commands.iter().map(Command::cost).fold(0, usize::saturating_add);
    let message = wire::Chunk {
        producer_node: chunk.producer.node.0,
        producer_boot: chunk.producer.boot,
        seq: chunk.seq,
        session_node: chunk.session.node.0,
        session_serial: chunk.session.serial,
        slots: chunk.slots,
        epoch: chunk.epoch,
        commands: chunk.commands.iter().map(to_wire).collect(),
        cost: if cost < NOTED_COST_MIN { 0 } else { u64::try_from(cost).unwrap_or(u64::MAX) },
    };
    message.encode_to_vec().into()
}

/// Decodes a chunk.
///
/// # Errors
/// When the bytes are not a chunk, one of its commands is not known to this version, or it has more messages or runs
/// than any chunk can have.
pub fn decode(bytes: Bytes) -> Result<Chunk, DecodeError> {
    let message = wire::Chunk::decode(bytes).map_err(|_| DecodeError::new("chunk"))?;
    let enqueued: u64 = message.commands.iter().map(enqueue_count).sum();
    if enqueued > ENQUEUE_COUNT_MAX {
        return Err(DecodeError::new("enqueue count"));
    }
    fan_out::check_size(&message.commands)?;
    Ok(Chunk {
        producer: Producer { node: NodeId(message.producer_node), boot: message.producer_boot },
        seq: message.seq,
        session: SessionId { node: NodeId(message.session_node), serial: message.session_serial },
        commands: message.commands.into_iter().map(command_from_wire).collect::<Result<_, _>>()?,
        slots: message.slots,
        epoch: message.epoch,
    })
}

#[expect(clippy::too_many_lines, reason = "one arm for each command")]
fn command_to_wire(command: &Command) -> wire::Command {
    use wire::command::Command as W;
    let command = match command {
        Command::CreateQueue { queue, config } => {
            W::CreateQueue(wire::CreateQueue { queue: queue.0, config: Some(config_to_wire(config)) })
        }
        Command::ConfigureQueue { queue, config } => {
            W::ConfigureQueue(wire::CreateQueue { queue: queue.0, config: Some(config_to_wire(config)) })
        }
        Command::DeleteQueue { queue, if_unused, if_empty } => {
            W::DeleteQueue(wire::DeleteQueue { queue: queue.0, if_unused: *if_unused, if_empty: *if_empty })
        }
        Command::Enqueue(enqueue) => W::Enqueue(enqueue_to_wire(enqueue, &enqueue.runs)),
        Command::Attach { queue, number, options } => W::Attach(attach_to_wire(*queue, *number, options)),
        Command::Detach { queue, number } => W::Detach(wire::Detach { queue: queue.0, number: *number }),
        Command::Credit { queue, number, up_to } => {
            W::Credit(wire::Credit { queue: queue.0, number: *number, up_to: *up_to })
        }
        Command::Settle { queue, number, ranges } => W::Settle(held_to_wire(*queue, *number, ranges)),
        Command::Return { queue, number, ranges, failed } => {
            W::Return(return_to_wire(*queue, *number, ranges, *failed))
        }
        Command::Discard { queue, number, ranges } => W::Discard(held_to_wire(*queue, *number, ranges)),
        Command::Get { queue, no_ack } => W::Get(wire::Get { queue: queue.0, no_ack: *no_ack }),
        Command::Purge { queue } => W::Purge(wire::Queue { queue: queue.0 }),
        Command::Inspect { queue } => W::Inspect(wire::Queue { queue: queue.0 }),
        Command::Peek { queue, from, bytes_max } => {
            W::Peek(wire::Peek { queue: queue.0, from: *from, bytes_max: *bytes_max })
        }
        Command::CloseSession => W::CloseSession(wire::Nothing {}),
        Command::NodeDown { node, boot, sessions_up_to } => {
            W::NodeDown(wire::NodeDown { node: node.0, boot: *boot, sessions_up_to: *sessions_up_to })
        }
        Command::Move(step) => W::Move(moves::to_wire(step)),
        Command::Keyed { queue, number, command } => W::Keyed(keyed::to_wire(*queue, *number, command)),
        &Command::Lease { queue, number, ms, evicts, holder } => {
            W::Lease(wire::Lease { queue: queue.0, number, ms, evicts, holder })
        }
        Command::Withhold { queue, number, ranges } => W::Withhold(held_to_wire(*queue, *number, ranges)),
        Command::ReleaseWithheld { queue, entries } => W::ReleaseWithheld(entries_to_wire(*queue, entries)),
        Command::DropLost { queue, entries } => W::DropLost(entries_to_wire(*queue, entries)),
        Command::WithholdEntries { queue, entries } => W::WithholdEntries(entries_to_wire(*queue, entries)),
        Command::Restart(command) => W::Restart(restart::to_wire(command)),
        Command::AdoptFormat4 => W::AdoptFormat4(wire::Nothing {}),
        Command::AdoptFormat(format) => W::AdoptFormat(format.number()),
        Command::Resume => W::Resume(wire::Nothing {}),
        Command::ForgetKeys { queue } => W::ForgetKeys(wire::Queue { queue: queue.0 }),
        Command::DoubtClock { latest } => W::DoubtClock(latest.0),
        Command::NodeLoss => W::NodeLoss(wire::Nothing {}),
        Command::Transaction(step) => W::Transaction(Box::new(transactions::to_wire(step))),
        Command::Decline { queue, number, ranges, failed } => {
            W::Decline(return_to_wire(*queue, *number, ranges, *failed))
        }
        Command::Evict { queue } => W::Evict(wire::Queue { queue: queue.0 }),
        &Command::RevokeLease { queue, holder } => W::RevokeLease(wire::RevokeLease { queue: queue.0, holder }),
        Command::AttachSelective { queue, number, options, selector } => W::AttachSelective(wire::AttachSelective {
            attach: Some(attach_to_wire(*queue, *number, options)),
            column: selector.column.clone(),
            values: selector.values.clone(),
        }),
        Command::Label { queue, labels } => W::Label(index::labels_to_wire(*queue, labels)),
        Command::Find { queue, from } => W::Find(wire::AtPlace { queue: queue.0, place: place_to_wire(*from) }),
        Command::Take { queue, place } => W::Take(wire::AtPlace { queue: queue.0, place: place_to_wire(*place) }),
        Command::Tick => W::Tick(wire::Nothing {}),
        Command::Touch { queue } => W::Touch(wire::Queue { queue: queue.0 }),
        Command::SettleDead { queue, ranges } => W::SettleDead(held_to_wire(*queue, 0, ranges)),
        Command::RetryDead { queue, ranges } => W::RetryDead(held_to_wire(*queue, 0, ranges)),
        Command::ParkDead { queue, ranges, cause } => W::ParkDead(held_to_wire(*queue, cause.number(), ranges)),
        Command::TryParked { queue } => W::TryParked(wire::Queue { queue: queue.0 }),
        Command::Forget { queues } => W::Forget(wire::Queues { queues: queues.iter().map(|queue| queue.0).collect() }),
        Command::AdoptStreamFormat => W::AdoptStreamFormat(wire::Nothing {}),
        Command::Stream(command) => W::Stream(stream_command::to_wire(command)),
        &Command::Reserve { queue: QueueId(queue), number, up_to } => W::Reserve(wire::Credit { queue, number, up_to }),
        &Command::Recall { queue: QueueId(queue), number, keep_up_to } => {
            W::Recall(wire::StopDeliveries { queue, number, keep_up_to })
        }
        &Command::StopDeliveries { queue: QueueId(queue), number, keep_up_to } => {
            W::StopDeliveries(wire::StopDeliveries { queue, number, keep_up_to })
        }
        &Command::PeekHeld { queue: QueueId(queue), number, seq } => {
            W::PeekHeld(wire::HeldMessage { queue, number, seq })
        }
        &Command::Locate { queue: QueueId(queue), number, range: SeqRange { first, last } } => {
            W::Locate(wire::Locate { queue, number, first, last })
        }
        Command::EnqueueOnce(enqueue, provenance) => W::EnqueueOnce(once_to_wire(enqueue, provenance)),
        &Command::Replace { queue: QueueId(queue), number, seq, slot, added_bytes, retry_at } => {
            W::Replace(wire::Replace { queue, number, seq, slot, added_bytes, retry_at: retry_at.map(|at| at.0) })
        }
    };
    wire::Command { command: Some(command) }
}

fn attach_to_wire(queue: QueueId, number: u32, options: &ConsumerOptions) -> wire::Attach {
    let ConsumerOptions { no_ack, exclusive, prefetch, initial_credit, priority, timeout_ms } = *options;
    wire::Attach { queue: queue.0, number, no_ack, exclusive, prefetch, initial_credit, priority, timeout_ms }
}

fn enqueue_to_wire(enqueue: &Enqueue, runs: &[EnqueueRun]) -> wire::Enqueue {
    let uniform = enqueue.sizes.windows(2).all(|pair| pair[0] == pair[1]);
    let sizes = if uniform { enqueue.sizes.iter().take(1).copied().collect() } else { enqueue.sizes.clone() };
    wire::Enqueue {
        first_slot: enqueue.first_slot,
        sizes,
        count: u32::try_from(enqueue.sizes.len()).unwrap_or(u32::MAX),
        runs: runs.iter().map(run_to_wire).collect(),
        source: enqueue.source.as_ref().map(|source| wire::DeadLetterSource {
            queue: source.queue.0,
            numbers: source.numbers.clone(),
            in_flight: ranges_to_wire(&source.in_flight),
        }),
    }
}

fn once_to_wire(enqueue: &Enqueue, Provenance { source, tenant, positions }: &Provenance) -> wire::EnqueueOnce {
    let messages = Some(enqueue_to_wire(enqueue, &enqueue.runs));
    wire::EnqueueOnce { messages, source: *source, tenant: *tenant, positions: positions.clone() }
}

fn run_to_wire(run: &EnqueueRun) -> wire::EnqueueRun {
    let EnqueueOptions { ttl_ms, priority, delay, key, is_qos0, needs_room } = run.options;
    let [key_high, key_low] = key.map_or([0, 0], DeduplicationKey::halves);
    let (delay_ms, not_before) = match delay {
        Delay::None => (None, None),
        Delay::For(ms) => (Some(ms), None),
        Delay::Until(at) => (None, Some(at.0)),
    };
    wire::EnqueueRun {
        queue: run.queue.0,
        first_slot: run.first_slot,
        count: run.count,
        ttl_ms,
        priority: priority.map(u32::from),
        delay_ms,
        not_before,
        key_high,
        key_low,
        is_qos0,
        needs_room,
    }
}

fn entries_to_wire(queue: QueueId, entries: &[u64]) -> wire::Entries {
    wire::Entries { queue: queue.0, indexes: entries.to_vec() }
}

fn entries_from_wire(entries: wire::Entries) -> Result<(QueueId, Vec<u64>), DecodeError> {
    if !entries.indexes.is_sorted() {
        return Err(DecodeError::new("indexes of log entries"));
    }
    Ok((QueueId(entries.queue), entries.indexes))
}

fn held_to_wire(queue: QueueId, number: u32, ranges: &[SeqRange]) -> wire::Held {
    wire::Held { queue: queue.0, number, ranges: ranges_to_wire(ranges) }
}

fn return_to_wire(queue: QueueId, number: u32, ranges: &[SeqRange], failed: bool) -> wire::Return {
    wire::Return { held: Some(held_to_wire(queue, number, ranges)), failed }
}

fn ranges_to_wire(ranges: &[SeqRange]) -> Vec<u64> {
    ranges.iter().flat_map(|range| [range.first, range.last]).collect()
}

fn ranges_from_wire(numbers: &[u64]) -> Option<Vec<SeqRange>> {
    let (pairs, []) = numbers.as_chunks() else { return None };
    Some(pairs.iter().map(|&[first, last]| SeqRange { first, last }).collect())
}

#[expect(clippy::too_many_lines, reason = "one arm for each command")]
fn command_from_wire(command: wire::Command) -> Result<Command, DecodeError> {
    use wire::command::Command as W;
    let missing = DecodeError::new("queue command");
    Ok(match command.command.ok_or(missing)? {
        W::CreateQueue(c) => {
            Command::CreateQueue { queue: QueueId(c.queue), config: config_from_wire(c.config.unwrap_or_default())? }
        }
        W::ConfigureQueue(c) => {
            Command::ConfigureQueue { queue: QueueId(c.queue), config: config_from_wire(c.config.unwrap_or_default())? }
        }
        W::DeleteQueue(c) => {
            Command::DeleteQueue { queue: QueueId(c.queue), if_unused: c.if_unused, if_empty: c.if_empty }
        }
        W::Enqueue(c) => Command::Enqueue(enqueue_from_wire(c)?),
        W::FanOut(c) => Command::Enqueue(fan_out::from_wire(c)?),
        W::Attach(c) => attach_from_wire(&c),
        W::Detach(c) => Command::Detach { queue: QueueId(c.queue), number: c.number },
        W::Reserve(c) => Command::Reserve { queue: QueueId(c.queue), number: c.number, up_to: c.up_to },
        W::Recall(c) => Command::Recall { queue: QueueId(c.queue), number: c.number, keep_up_to: c.keep_up_to },
        W::Credit(c) => Command::Credit { queue: QueueId(c.queue), number: c.number, up_to: c.up_to },
        W::Settle(c) => {
            let (queue, number, ranges) = held_from_wire(&c)?;
            Command::Settle { queue, number, ranges }
        }
        W::Return(c) => {
            let (queue, number, ranges) = held_from_wire(&c.held.ok_or(missing)?)?;
            Command::Return { queue, number, ranges, failed: c.failed }
        }
        W::Discard(c) => {
            let (queue, number, ranges) = held_from_wire(&c)?;
            Command::Discard { queue, number, ranges }
        }
        W::Get(c) => Command::Get { queue: QueueId(c.queue), no_ack: c.no_ack },
        W::Purge(c) => Command::Purge { queue: QueueId(c.queue) },
        W::Inspect(c) => Command::Inspect { queue: QueueId(c.queue) },
        W::Peek(c) => Command::Peek { queue: QueueId(c.queue), from: c.from, bytes_max: c.bytes_max },
        W::StopDeliveries(c) => {
            Command::StopDeliveries { queue: QueueId(c.queue), number: c.number, keep_up_to: c.keep_up_to }
        }
        W::PeekHeld(c) => Command::PeekHeld { queue: QueueId(c.queue), number: c.number, seq: c.seq },
        W::Replace(c) => replace_from_wire(&c),
        W::Locate(wire::Locate { queue, number, first, last }) => {
            Command::Locate { queue: QueueId(queue), number, range: SeqRange { first, last } }
        }
        W::EnqueueOnce(c) => once_from_wire(c)?,
        W::CloseSession(_) => Command::CloseSession,
        W::NodeDown(c) => Command::NodeDown { node: NodeId(c.node), boot: c.boot, sessions_up_to: c.sessions_up_to },
        W::Move(c) => Command::Move(moves::from_wire(c).ok_or(missing)?),
        W::Keyed(c) => keyed::from_wire(c).ok_or(missing)?,
        W::Lease(c) => {
            Command::Lease { queue: QueueId(c.queue), number: c.number, ms: c.ms, evicts: c.evicts, holder: c.holder }
        }
        W::Withhold(c) => {
            held_from_wire(&c).map(|(queue, number, ranges)| Command::Withhold { queue, number, ranges })?
        }
        W::ReleaseWithheld(c) => {
            entries_from_wire(c).map(|(queue, entries)| Command::ReleaseWithheld { queue, entries })?
        }
        W::DropLost(c) => entries_from_wire(c).map(|(queue, entries)| Command::DropLost { queue, entries })?,
        W::WithholdEntries(c) => {
            entries_from_wire(c).map(|(queue, entries)| Command::WithholdEntries { queue, entries })?
        }
        W::Restart(c) => Command::Restart(restart::from_wire(c)),
        W::AdoptFormat4(_) => Command::AdoptFormat4,
        W::AdoptFormat(number) => Command::AdoptFormat(capabilities::DataFormat::from_number(number).ok_or(missing)?),
        W::Resume(_) => Command::Resume,
        W::ForgetKeys(c) => Command::ForgetKeys { queue: QueueId(c.queue) },
        W::DoubtClock(latest) => Command::DoubtClock { latest: Timestamp(latest) },
        W::NodeLoss(_) => Command::NodeLoss,
        W::Transaction(c) => transactions::from_wire(*c)?.into(),
        W::Decline(c) => {
            let (queue, number, ranges) = held_from_wire(&c.held.ok_or(missing)?)?;
            Command::Decline { queue, number, ranges, failed: c.failed }
        }
        W::Evict(c) => Command::Evict { queue: QueueId(c.queue) },
        W::RevokeLease(c) => Command::RevokeLease { queue: QueueId(c.queue), holder: c.holder },
        W::AttachSelective(c) => index::selective_from_wire(c).ok_or(missing)?,
        W::Label(c) => index::labels_from_wire(c).ok_or(missing)?,
        W::Find(c) => Command::Find { queue: QueueId(c.queue), from: place_from_wire(&c.place).ok_or(missing)? },
        W::Take(c) => Command::Take { queue: QueueId(c.queue), place: place_from_wire(&c.place).ok_or(missing)? },
        W::Tick(_) => Command::Tick,
        W::Touch(c) => Command::Touch { queue: QueueId(c.queue) },
        W::SettleDead(c) => held_from_wire(&c).map(|(queue, _, ranges)| Command::SettleDead { queue, ranges })?,
        W::RetryDead(c) => held_from_wire(&c).map(|(queue, _, ranges)| Command::RetryDead { queue, ranges })?,
        W::ParkDead(c) => parking_from_wire(&c)?,
        W::TryParked(c) => Command::TryParked { queue: QueueId(c.queue) },
        W::Forget(c) => Command::Forget { queues: c.queues.into_iter().map(QueueId).collect() },
        W::AdoptStreamFormat(_) => Command::AdoptStreamFormat,
        W::Stream(c) => Command::Stream(stream_command::from_wire(c)?),
    })
}

fn replace_from_wire(wire: &wire::Replace) -> Command {
    let wire::Replace { queue, number, seq, slot, added_bytes, retry_at } = *wire;
    Command::Replace { queue: QueueId(queue), number, seq, slot, added_bytes, retry_at: retry_at.map(Timestamp) }
}

/// Most messages of one chunk, over all its commands. A chunk comes from one read of a socket, so it has far fewer.
/// More can only be damage, and a few damaged bytes must not make the node allocate much memory.
const ENQUEUE_COUNT_MAX: u64 = 1 << 20;

fn attach_from_wire(c: &wire::Attach) -> Command {
    Command::Attach {
        queue: QueueId(c.queue),
        number: c.number,
        options: ConsumerOptions {
            no_ack: c.no_ack,
            exclusive: c.exclusive,
            prefetch: c.prefetch,
            initial_credit: c.initial_credit,
            priority: c.priority,
            timeout_ms: c.timeout_ms,
        },
    }
}

fn enqueue_count(command: &wire::Command) -> u64 {
    match &command.command {
        Some(wire::command::Command::Enqueue(enqueue)) => u64::from(enqueue.count),
        Some(wire::command::Command::FanOut(fan_out)) => fan_out.messages.as_ref().map_or(0, |all| all.count.into()),
        Some(wire::command::Command::EnqueueOnce(once)) => once.messages.as_ref().map_or(0, |all| all.count.into()),
        Some(wire::command::Command::Transaction(step)) => {
            let with_sets = step.fan_out.iter().flat_map(|fan_out| &fan_out.messages);
            with_sets.chain(&step.enqueue).map(|all| u64::from(all.count)).sum()
        }
        _ => 0,
    }
}

fn enqueue_from_wire(c: wire::Enqueue) -> Result<Enqueue, DecodeError> {
    let count = usize::try_from(c.count).map_err(|_| DecodeError::new("enqueue count"))?;
    let sizes = match c.sizes[..] {
        [size] => vec![size; count],
        _ if c.sizes.len() == count => c.sizes,
        _ => return Err(DecodeError::new("enqueue sizes")),
    };
    let runs = c.runs.into_iter();
    Ok(Enqueue {
        first_slot: c.first_slot,
        sizes,
        runs: runs.map(run_from_wire).collect::<Result<_, _>>()?,
        source: c.source.map(source_from_wire).transpose()?,
    })
}

fn source_from_wire(source: wire::DeadLetterSource) -> Result<DeadLetterSource, DecodeError> {
    let in_flight = ranges_from_wire(&source.in_flight).ok_or_else(|| DecodeError::new("dead letters in flight"))?;
    Ok(DeadLetterSource { queue: QueueId(source.queue), numbers: source.numbers, in_flight })
}

fn once_from_wire(
    wire::EnqueueOnce { messages, source, tenant, positions }: wire::EnqueueOnce,
) -> Result<Command, DecodeError> {
    let enqueue = enqueue_from_wire(messages.unwrap_or_default())?;
    if enqueue.sizes.len() != positions.len() {
        return Err(DecodeError::new("enqueue positions"));
    }
    Ok(Command::EnqueueOnce(enqueue, Box::new(Provenance { source, tenant, positions })))
}

fn run_from_wire(run: wire::EnqueueRun) -> Result<EnqueueRun, DecodeError> {
    let priority = run.priority.map(u8::try_from).transpose().map_err(|_| DecodeError::new("priority"))?;
    let delay = match (run.delay_ms, run.not_before) {
        (None, None) => Delay::None,
        (Some(ms), None) => Delay::For(ms),
        (None, Some(at)) => Delay::Until(Timestamp(at)),
        (Some(_), Some(_)) => return Err(DecodeError::new("delay")),
    };
    let key = DeduplicationKey::from_halves([run.key_high, run.key_low]);
    let options =
        EnqueueOptions { ttl_ms: run.ttl_ms, priority, delay, key, is_qos0: run.is_qos0, needs_room: run.needs_room };
    Ok(EnqueueRun { queue: QueueId(run.queue), first_slot: run.first_slot, count: run.count, options })
}

fn parking_from_wire(held: &wire::Held) -> Result<Command, DecodeError> {
    let (queue, cause, ranges) = held_from_wire(held)?;
    let cause = queue::ParkCause::from_number(cause.into()).ok_or_else(|| DecodeError::new("the cause of parking"))?;
    Ok(Command::ParkDead { queue, ranges, cause })
}

fn held_from_wire(held: &wire::Held) -> Result<(QueueId, u32, Vec<SeqRange>), DecodeError> {
    let ranges = ranges_from_wire(&held.ranges).ok_or_else(|| DecodeError::new("delivery ranges"))?;
    Ok((QueueId(held.queue), held.number, ranges))
}
