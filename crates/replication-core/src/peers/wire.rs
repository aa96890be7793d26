//! Conversions between the messages on the wire and the types that the replication layer works with.

mod clients;
mod peeked;

use std::time::Duration;

use bytes::Bytes;
use proto::{DecodeError, generated::peer as p};
use queue::{CancelReason, Cancelled, Got, Refusal, Reply, RollbackCause, SlotRange};
use types::{ConsumerKey, GroupId, MessageRef, NodeId, QueueId, SeqRange, SessionId, ShortStr};

use crate::{
    api::{Answer, DeliveredRecord, Pace, PeekedRecords, SessionDelivery},
    clock::millis,
    log_codec,
    peers::answers::{AnswerResult, Answered},
    raft_types::{Entry, LogId, Vote},
};

/// Wraps one kind of message.
pub(crate) fn message(kind: p::message::Kind) -> p::Message {
    p::Message { kind: Some(kind) }
}

pub(crate) fn leader(group: GroupId, term: u64) -> p::Message {
    message(p::message::Kind::Leader(p::Leader { group: group.0, term }))
}

pub(crate) fn applied(index: u64) -> p::Message {
    message(p::message::Kind::Applied(p::Applied { index, is_busy: false }))
}

pub(crate) fn busy() -> p::Message {
    message(p::message::Kind::Applied(p::Applied { index: 0, is_busy: true }))
}

pub(crate) fn vote(vote: &Vote) -> p::Vote {
    p::Vote { term: vote.leader_id.term, node: vote.leader_id.node_id, committed: vote.committed }
}

pub(crate) fn vote_from(vote: Option<p::Vote>) -> Result<Vote, DecodeError> {
    let vote = vote.ok_or_else(|| DecodeError::new("vote"))?;
    Ok(if vote.committed { Vote::new_committed(vote.term, vote.node) } else { Vote::new(vote.term, vote.node) })
}

/// Converts a log id to its form on the wire.
pub fn log_id(id: &LogId) -> p::LogId {
    p::LogId { term: id.leader_id.term, node: id.leader_id.node_id, index: id.index }
}

/// Converts a log id from its form on the wire.
pub fn log_id_from(id: p::LogId) -> LogId {
    log_codec::log_id(id.term, id.node, id.index)
}

pub(crate) fn entry(entry: &Entry) -> p::Entry {
    let (kind, head, blob) = log_codec::payload_parts(&entry.payload);
    p::Entry { log_id: Some(log_id(&entry.log_id)), kind: u32::from(kind), head, blob }
}

pub(crate) fn entry_from(entry: p::Entry) -> Result<Entry, DecodeError> {
    let damaged = DecodeError::new("log entry");
    let log_id = log_id_from(entry.log_id.ok_or(damaged)?);
    let kind = u8::try_from(entry.kind).map_err(|_| damaged)?;
    // The entry cache keeps the head longer than the blob, and a slice would keep the whole network buffer in memory.
    let head = Bytes::copy_from_slice(&entry.head);
    Ok(Entry { log_id, payload: log_codec::payload(kind, head, entry.blob)? })
}

pub(crate) fn cancelled(cancelled: &Cancelled) -> p::Message {
    message(p::message::Kind::Cancelled(p::Cancelled {
        session_serial: cancelled.consumer.session.serial,
        number: cancelled.consumer.number,
        queue: cancelled.queue.0,
        is_taken_over: cancelled.reason == CancelReason::TakenOver,
        is_contested: cancelled.reason == CancelReason::Contested,
        is_disconnected: cancelled.reason == CancelReason::Disconnected,
        timeout_ms: match cancelled.reason {
            CancelReason::TakenOver
            | CancelReason::SessionLost { .. }
            | CancelReason::Contested
            | CancelReason::Disconnected
            | CancelReason::QueueGone => 0,
            CancelReason::Timeout { after_ms } => after_ms.max(1),
        },
    }))
}

pub(crate) fn cancelled_from(cancelled: &p::Cancelled, node: NodeId) -> Cancelled {
    let reason = match cancelled.timeout_ms {
        0 if cancelled.is_taken_over => CancelReason::TakenOver,
        0 if cancelled.is_contested => CancelReason::Contested,
        0 if cancelled.is_disconnected => CancelReason::Disconnected,
        0 => CancelReason::QueueGone,
        after_ms => CancelReason::Timeout { after_ms },
    };
    let consumer = consumer(node, cancelled.session_serial, cancelled.number);
    Cancelled { consumer, queue: QueueId(cancelled.queue), reason }
}

fn consumer(node: NodeId, serial: u64, number: u32) -> ConsumerKey {
    ConsumerKey { session: SessionId { node, serial }, number }
}

pub(crate) fn deliver(delivery: &SessionDelivery) -> p::Message {
    let records = delivery.messages.iter().map(|m| m.record.clone()).collect();
    message(p::message::Kind::Deliver(p::Deliver { records, ..without_records(delivery) }))
}

pub(crate) fn deliver_named(delivery: &SessionDelivery, named: p::NamedRecords) -> p::Message {
    message(p::message::Kind::Deliver(p::Deliver { named: Some(named), ..without_records(delivery) }))
}

fn without_records(delivery: &SessionDelivery) -> p::Deliver {
    let marks: Vec<u32> = delivery.messages.iter().map(|m| m.delivery_count * 2 + u32::from(m.redelivered)).collect();
    let positions = |is_it: fn(&DeliveredRecord) -> bool| {
        (0..).zip(&delivery.messages).filter(|(_, message)| is_it(message)).map(|(position, _)| position).collect()
    };
    p::Deliver {
        session_serial: delivery.consumer.session.serial,
        number: delivery.consumer.number,
        queue: delivery.queue.0,
        first_seq: delivery.first_seq,
        records: Vec::new(),
        named: None,
        marks: if marks.iter().all(|mark| *mark == 0) { Vec::new() } else { marks },
        has_more: delivery.has_more,
        lost: positions(|message| message.is_lost),
        interrupted: positions(|message| message.is_interrupted),
    }
}

pub(crate) fn pace(group: GroupId, consumer: ConsumerKey, queue: QueueId, pace: Pace) -> p::Message {
    message(p::message::Kind::Pace(p::Pace {
        group: group.0,
        session_serial: consumer.session.serial,
        number: consumer.number,
        queue: queue.0,
        first_seq: match pace {
            Pace::Pause => 0,
            Pace::From(seq) => seq,
        },
    }))
}

/// Returns the group, the consumer on the given node, the consumer's queue, and its pace.
pub(crate) fn pace_from(pace: &p::Pace, node: NodeId) -> (GroupId, ConsumerKey, QueueId, Pace) {
    let wanted = if pace.first_seq == 0 { Pace::Pause } else { Pace::From(pace.first_seq) };
    (GroupId(pace.group), consumer(node, pace.session_serial, pace.number), QueueId(pace.queue), wanted)
}

pub(crate) fn anew() -> p::Message {
    message(p::message::Kind::Anew(p::Anew {}))
}

pub(crate) fn deliver_from(delivery: p::Deliver, node: NodeId) -> SessionDelivery {
    let mut marks = delivery.marks.into_iter();
    let messages = (0..).zip(delivery.records).map(|(position, record)| {
        let (mark, is_lost) = (marks.next().unwrap_or(0), delivery.lost.binary_search(&position).is_ok());
        let is_interrupted = delivery.interrupted.binary_search(&position).is_ok();
        DeliveredRecord { record, redelivered: mark & 1 == 1, delivery_count: mark / 2, is_interrupted, is_lost }
    });
    SessionDelivery {
        consumer: consumer(node, delivery.session_serial, delivery.number),
        queue: QueueId(delivery.queue),
        first_seq: delivery.first_seq,
        messages: messages.collect(),
        has_more: delivery.has_more,
    }
}

pub(crate) fn replies(group: GroupId, answers: Vec<Answered>) -> p::Message {
    let replies = answers.into_iter().map(reply).collect();
    message(p::message::Kind::Replies(p::Replies { group: group.0, replies }))
}

fn reply(answered: Answered) -> p::ChunkReply {
    use p::chunk_reply::Result as R;
    let mut reply = p::ChunkReply { boot: answered.boot, seq: answered.seq, ..p::ChunkReply::default() };
    match answered.result {
        AnswerResult::Applied(answers) => {
            reply.set_result(R::Applied);
            if answers.iter().all(|answer| matches!(answer, Answer::Reply(Reply::Done))) {
                reply.done = u32::try_from(answers.len()).unwrap_or(u32::MAX);
            } else {
                reply.answers = answers.into_iter().map(answer).collect();
            }
        }
        AnswerResult::Duplicate => reply.set_result(R::Duplicate),
        AnswerResult::Gap { expected } => {
            reply.set_result(R::Gap);
            reply.expected = expected;
        }
        AnswerResult::Outdated { expected, epoch } => {
            reply.set_result(R::Outdated);
            (reply.expected, reply.epoch) = (expected, epoch);
        }
        AnswerResult::Fenced => reply.set_result(R::Fenced),
    }
    reply
}

pub(crate) fn replies_from(replies: p::Replies) -> Result<(GroupId, Vec<Answered>), DecodeError> {
    let done: u64 = replies.replies.iter().map(|reply| u64::from(reply.done)).sum();
    if done > ANSWERS_MAX {
        return Err(DecodeError::new("answers"));
    }
    let answers = replies.replies.into_iter().map(reply_from).collect::<Result<_, _>>()?;
    Ok((GroupId(replies.group), answers))
}

/// Most answers of one message that are sent as a mere number. They answer the chunks of one entry, each of which comes
/// from one read of a socket. A larger number is damage: a few bytes must not make this node allocate much memory.
pub(crate) const ANSWERS_MAX: u64 = 1 << 20;

fn reply_from(reply: p::ChunkReply) -> Result<Answered, DecodeError> {
    use p::chunk_reply::Result as R;
    let result = match reply.result() {
        R::Applied if reply.done > 0 => {
            AnswerResult::Applied((0..reply.done).map(|_| Answer::Reply(Reply::Done)).collect())
        }
        R::Applied => AnswerResult::Applied(reply.answers.into_iter().map(answer_from).collect::<Result<_, _>>()?),
        R::Duplicate => AnswerResult::Duplicate,
        R::Gap => AnswerResult::Gap { expected: reply.expected },
        R::Fenced => AnswerResult::Fenced,
        R::Outdated => AnswerResult::Outdated { expected: reply.expected, epoch: reply.epoch },
    };
    Ok(Answered { boot: reply.boot, seq: reply.seq, result })
}

fn answer(answer: Answer) -> p::Answer {
    use p::answer::Answer as W;
    let answer = match answer {
        Answer::Got(got, record) => W::Got(p::Got {
            seq: got.seq,
            redelivered: got.redelivered,
            delivery_count: got.delivery_count,
            remaining: got.remaining,
            ttl_ms: got.ttl_ms,
            record,
        }),
        Answer::Peeked(page) => W::Peeked(peeked::to_wire(page)),
        Answer::Repairing { retry_after } => W::RepairingMs(millis(retry_after)),
        Answer::Reply(Reply::Claimed { earlier, notes }) => {
            let (names, values) = notes.into_iter().map(|(name, value)| (name.bytes(), value)).unzip();
            W::Claimed(p::Claimed { earlier: earlier.number(), names, values })
        }
        Answer::Reply(Reply::Got(_) | Reply::Peeked(_) | Reply::Done) => W::Done(p::Nothing {}),
        Answer::Reply(Reply::Deleted { messages }) => W::Deleted(messages),
        Answer::Reply(Reply::NotTaken { rejected, missing }) => {
            W::Rejected(p::Rejected { slots: pairs(&rejected), missing: pairs(&missing) })
        }
        Answer::Reply(Reply::Detached { consumers, queue_ended: false }) => W::Detached(consumers),
        Answer::Reply(Reply::Detached { consumers, queue_ended: true }) => W::DetachedAndEnded(consumers),
        Answer::Reply(Reply::Undelivered(runs)) => {
            let (queues, slots): (_, Vec<_>) = runs.into_iter().map(|(queue, slots)| (queue.0, slots)).unzip();
            W::Undelivered(p::Undelivered { queues, slots: pairs(&slots) })
        }
        Answer::Reply(Reply::Empty) => W::Empty(p::Nothing {}),
        Answer::Reply(Reply::Purged { messages }) => W::Purged(messages),
        Answer::Reply(Reply::Depth { messages, consumers }) => W::Depth(p::Depth { messages, consumers }),
        Answer::Reply(Reply::Subscribed { next_offset }) => W::Subscribed(next_offset),
        Answer::Reply(Reply::Stopped { last_seq, ready, is_labelling, is_catching_up }) => {
            W::Stopped(p::Stopped { last_seq, ready, is_labelling, is_catching_up })
        }
        Answer::Reply(Reply::Positions(runs)) => {
            W::Positions(p::Positions { runs: runs.iter().flat_map(|run| [run.first, run.last]).collect() })
        }
        Answer::Reply(Reply::Staged(MessageRef { index, slot })) => W::Staged(p::Staged { index, slot }),
        Answer::Reply(Reply::RolledBack { queue, cause }) => match cause {
            RollbackCause::Missing => W::MissingQueue(queue.0),
            RollbackCause::Full => W::FullQueue(queue.0),
            RollbackCause::NotHeld => W::NotHeldInQueue(queue.0),
        },
        Answer::Reply(Reply::Clients(page)) => W::Clients(clients::to_wire(*page)),
        Answer::Reply(Reply::Unfinished | Reply::CatchingUp) => W::Unfinished(p::Nothing {}),
        Answer::Reply(Reply::Refused(refusal)) => W::Refused(refusal_code(refusal)),
    };
    p::Answer { answer: Some(answer) }
}

fn answer_from(answer: p::Answer) -> Result<Answer, DecodeError> {
    use p::answer::Answer as W;
    let unknown = DecodeError::new("answer");
    let short = |bytes| ShortStr::from_bytes(bytes).map_err(|_| unknown);
    Ok(Answer::Reply(match answer.answer.ok_or(unknown)? {
        W::Got(got) => {
            let fetched = Got {
                seq: got.seq,
                message: MessageRef::default(),
                redelivered: got.redelivered,
                delivery_count: got.delivery_count,
                remaining: got.remaining,
                ttl_ms: got.ttl_ms,
            };
            return Ok(Answer::Got(fetched, got.record));
        }
        W::Peeked(page) => return peeked::from_wire(page).map(Answer::Peeked),
        W::RepairingMs(ms) => return Ok(Answer::Repairing { retry_after: Duration::from_millis(ms) }),
        W::Claimed(p::Claimed { earlier, names, values }) => {
            let notes = names.into_iter().zip(values).map(|(name, value)| Ok((short(name)?, value)));
            Reply::Claimed {
                earlier: queue::Earlier::from_number(earlier).ok_or(unknown)?,
                notes: notes.collect::<Result<_, _>>()?,
            }
        }
        W::Done(_) => Reply::Done,
        W::Deleted(messages) => Reply::Deleted { messages },
        W::Detached(consumers) => Reply::Detached { consumers, queue_ended: false },
        W::DetachedAndEnded(consumers) => Reply::Detached { consumers, queue_ended: true },
        W::Rejected(p::Rejected { slots, missing }) => {
            Reply::NotTaken { rejected: ranges(&slots).ok_or(unknown)?, missing: ranges(&missing).ok_or(unknown)? }
        }
        W::Undelivered(p::Undelivered { queues, slots }) => {
            let slots = ranges(&slots).filter(|slots| slots.len() == queues.len()).ok_or(unknown)?;
            Reply::Undelivered(queues.into_iter().map(QueueId).zip(slots).collect())
        }
        W::Empty(_) => Reply::Empty,
        W::Purged(messages) => Reply::Purged { messages },
        W::Depth(depth) => Reply::Depth { messages: depth.messages, consumers: depth.consumers },
        W::Subscribed(next_offset) => Reply::Subscribed { next_offset },
        W::Stopped(p::Stopped { last_seq, ready, is_labelling, is_catching_up }) => {
            Reply::Stopped { last_seq, ready, is_labelling, is_catching_up }
        }
        W::Positions(p::Positions { runs }) => {
            let (runs, []) = runs.as_chunks() else { return Err(unknown) };
            Reply::Positions(runs.iter().map(|&[first, last]| SeqRange { first, last }).collect())
        }
        W::Staged(p::Staged { index, slot }) => Reply::Staged(MessageRef { index, slot }),
        W::MissingQueue(queue) => Reply::RolledBack { queue: QueueId(queue), cause: RollbackCause::Missing },
        W::FullQueue(queue) => Reply::RolledBack { queue: QueueId(queue), cause: RollbackCause::Full },
        W::NotHeldInQueue(queue) => Reply::RolledBack { queue: QueueId(queue), cause: RollbackCause::NotHeld },
        W::Clients(page) => Reply::Clients(Box::new(clients::from_wire(page)?)),
        W::Unfinished(_) => Reply::Unfinished,
        W::Refused(code) => Reply::Refused(refusal_from(code).ok_or(unknown)?),
    }))
}

fn pairs(ranges: &[SlotRange]) -> Vec<u32> {
    ranges.iter().flat_map(|range| [range.first, range.count]).collect()
}

fn ranges(pairs: &[u32]) -> Option<Vec<SlotRange>> {
    let (pairs, []) = pairs.as_chunks() else { return None };
    Some(pairs.iter().map(|&[first, count]| SlotRange { first, count }).collect())
}

fn refusal_code(refusal: Refusal) -> u32 {
    match refusal {
        Refusal::NoSuchQueue => 1,
        Refusal::ExclusiveUse => 2,
        Refusal::InUse => 3,
        Refusal::NotEmpty => 4,
        Refusal::SingleActiveConsumer => 5,
        Refusal::TooManyNames => 6,
        Refusal::NoSuchEntry => 7,
        Refusal::Malformed => 8,
        Refusal::Superseded => 9,
        Refusal::TimesDiffer => 10,
        Refusal::NoSuchConsumer => 11,
        Refusal::Aborted => 12,
        Refusal::SeveralGroups => 13,
    }
}

fn refusal_from(code: u32) -> Option<Refusal> {
    Some(match code {
        1 => Refusal::NoSuchQueue,
        2 => Refusal::ExclusiveUse,
        3 => Refusal::InUse,
        4 => Refusal::NotEmpty,
        5 => Refusal::SingleActiveConsumer,
        6 => Refusal::TooManyNames,
        7 => Refusal::NoSuchEntry,
        8 => Refusal::Malformed,
        9 => Refusal::Superseded,
        10 => Refusal::TimesDiffer,
        11 => Refusal::NoSuchConsumer,
        12 => Refusal::Aborted,
        13 => Refusal::SeveralGroups,
        _ => return None,
    })
}

#[cfg(test)]
mod tests;
