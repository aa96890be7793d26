//! Messages for a queue that its group does not have.
//!
//! Usually the queue has just ended: deleted, expired, gone with its last consumer or with the node whose memory it was
//! in. Or this node was cut off, and has not heard that it was deleted and declared anew. Or it is only just being
//! declared. Before the publisher is told anything, the node makes sure that it knows of everything (the
//! [metadata barrier](crate::services::metadata_barrier)), and has the group make the queue if there is to be one.
//!
//! Then the messages are routed anew: to the queue that took its place, to the alternate exchange, or nowhere, and then
//! they are returned if they are `mandatory`, and confirmed as if they had gone with the queue. That is so when the
//! channel has published nothing since, so that its messages keep their order. Else `mandatory` messages are returned,
//! and of the others those are refused that there is a queue for: their publisher knows in which order to publish them
//! again. A [concurrent](Successor::Concurrent) queue does not count.

use message::Stored;
use metadata::Machine;
use queue::{Reply, SlotRange};
use replication::{Answer, clock, create_command};
use types::{GroupId, MessageRecord, QueueId};

use super::{
    super::{
        Protocol,
        endpoint::Endpoint,
        pending::{Mandatory, PendingChunk},
        request::{Body, Publish},
        shared::Context,
    },
    Fate, Publishing,
};
use crate::{
    reply_to,
    services::{Services, mailbox::Completion},
    statistics::Count,
};

/// A declaration is answered when all live nodes have applied it, or after this time. Unit: milliseconds.
const CONCURRENT_MS: u64 = 1000;

/// A chunk with messages for a queue that its group did not have.
#[derive(Debug)]
pub(crate) struct MissingQueue {
    /// The chunk's number.
    pub(crate) token: u64,
    /// What is known of the chunk.
    pub(crate) chunk: Box<PendingChunk>,
    /// Messages that are refused in any case.
    pub(crate) rejected: Vec<SlotRange>,
    /// Messages that a queue was not there for.
    pub(crate) missing: Vec<SlotRange>,
}

/// What is known of the queue that was not there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Found {
    /// It is there by now.
    There,
    /// It has ended, whether metadata has it still or not.
    Ended,
    /// Nobody can say.
    Unknown,
}

/// How a chunk of a commit ended of which a queue was not there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CommitAnswer {
    /// Whether all of its messages count as done.
    pub(crate) is_done: bool,
}

impl Found {
    /// Reads the answer of a group that was asked to make the queue; `None`: it does not answer.
    pub(crate) fn by(answer: Option<&Answer>) -> Self {
        match answer {
            Some(Answer::Reply(Reply::Done)) => Found::There,
            Some(Answer::Reply(Reply::Refused(_))) => Found::Ended,
            _ => Found::Unknown,
        }
    }
}

impl MissingQueue {
    /// Returns whether it has to be found out what became of the queue: somebody is told what becomes of the messages,
    /// and a queue that is gone may come again.
    pub(crate) fn concerns(chunk: &PendingChunk) -> bool {
        chunk.is_told() && !chunk.queues().all(reply_to::is_reply_queue)
    }

    /// Whether all messages can be routed anew: no queue has any of them.
    fn is_whole(&self) -> bool {
        let all = [SlotRange { first: 0, count: self.chunk.blob.slot_count() }];
        self.missing == all && self.rejected.is_empty() && !self.chunk.is_commit && !self.chunk.is_final
    }
}

impl Publishing {
    /// Goes on when this node knows of everything, or when no majority says what there is: asks the group for the
    /// queue, if there is to be one. Returns how the chunk ended, if it was part of a commit and that is known now.
    pub(crate) fn resolve(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        operation: u64,
        missing: MissingQueue,
        completion: &Completion,
    ) -> Option<CommitAnswer> {
        if completion.is_err() {
            return self.conclude(cx, endpoint, missing, Found::Unknown);
        }
        let listed = missing.chunk.only_queue().and_then(|queue| {
            let machine = cx.shared.client.services.metadata().read();
            machine.queue_by_id(queue).map(|_| create_command(&machine, queue))
        });
        let Some(create) = listed else { return self.conclude(cx, endpoint, missing, Found::Ended) };
        // It is on its way into its group, or out of metadata. Its group knows: what has ended is not made again.
        let chunk = endpoint.chunk(cx.shared, missing.chunk.group);
        let at = chunk.push(create);
        chunk.pending.expected.push((at, operation));
        self.missing_queues.insert(operation, missing);
        None
    }

    /// Tells a publisher, or routes the messages anew, now that it is known what became of the queue. Returns how the
    /// chunk ended, if it was part of a commit.
    pub(crate) fn conclude(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        missing: MissingQueue,
        found: Found,
    ) -> Option<CommitAnswer> {
        let is_last = endpoint.is_last_published(missing.token) && !endpoint.has_failed;
        let queue = missing.chunk.only_queue().filter(|_| found != Found::Unknown && is_last && missing.is_whole());
        let Some(queue) = queue else { return self.tell(cx, endpoint, missing, found) };
        cx.shared.client.in_flight_bytes -= missing.chunk.bytes;
        let gone = (found == Found::Ended).then_some(queue);
        for slot in 0..missing.chunk.blob.slot_count() {
            if let Some(publish) = publish_in(&missing.chunk, slot) {
                self.publish_again(cx, endpoint, &publish, gone);
            }
        }
        None
    }

    /// Tells a publisher of messages that are not routed anew.
    fn tell(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &Endpoint,
        missing: MissingQueue,
        found: Found,
    ) -> Option<CommitAnswer> {
        let MissingQueue { chunk, mut rejected, missing, .. } = missing;
        let untaken = untaken(&cx.shared.client.services, &chunk, &missing, found);
        for publish in untaken.iter().filter_map(|slot| publish_in(&chunk, *slot)) {
            cx.shared.client.tally.unroutable += 1;
            cx.shared.client.tally.with_exchange(endpoint.number, &publish.exchange).add(Count::ReturnUnroutable, 1);
            if endpoint.is_open {
                cx.protocol.return_message(endpoint.number, &publish);
            }
        }
        let successor = successor(&cx.shared.client.services, &chunk);
        if found != Found::Ended || successor != Successor::None {
            let names_queue = |slot| publish_in(&chunk, slot).is_none_or(|publish| publish.exchange.is_empty());
            let is_refused = |slot| found != Found::Ended || successor == Successor::Established || names_queue(slot);
            let others = slots_of(&missing).filter(|slot| untaken.binary_search(slot).is_err() && is_refused(*slot));
            rejected.extend(others.map(|first| SlotRange { first, count: 1 }));
            rejected = SlotRange::merged(rejected);
        }
        self.settle_chunk(cx, endpoint, &chunk, Fate::Applied(&rejected));
        chunk.is_commit.then_some(CommitAnswer { is_done: rejected.is_empty() })
    }
}

fn slots_of(ranges: &[SlotRange]) -> impl Iterator<Item = u32> {
    ranges.iter().flat_map(|range| range.first..range.first + range.count)
}

/// The message in a slot as it was published, but for what is not kept.
fn publish_in(chunk: &PendingChunk, slot: u32) -> Option<Publish> {
    let Stored { format, message, .. } = Stored::decode(chunk.blob.record(slot).ok()?).ok()?;
    let MessageRecord { exchange, routing_key, properties, body } = message;
    Some(Publish {
        exchange,
        routing_key,
        mandatory: chunk.is_mandatory(slot),
        format,
        properties,
        body: Body::from(body),
        confirm_seq: chunk.number_of(slot),
        transactional: false,
        forward: None,
    })
}

/// The slots, ascending, of mandatory messages that no queue has taken.
fn untaken(services: &Services, chunk: &PendingChunk, missing: &[SlotRange], found: Found) -> Vec<u32> {
    let machine = services.metadata().read();
    let runs = chunk.mandatory().filter(|run| is_untaken(&machine, run, chunk.group, found));
    let runs: Vec<&Mandatory> = runs.collect();
    let is_in =
        |slot: u32| runs[..runs.partition_point(|run| run.slots.first <= slot)].last().is_some_and(|run| run.has(slot));
    slots_of(missing).filter(|slot| is_in(*slot)).collect()
}

/// Whether messages that a queue in this group was not there for are in no other queue.
fn is_untaken(machine: &Machine, run: &Mandatory, group: GroupId, found: Found) -> bool {
    if run.route.queue_count() == 1 {
        return true;
    }
    // Queues that metadata has have taken it. Where none is left, several groups may say so, and one returns it.
    let mut parts = run.route.parts.iter().filter(|part| part.destinations().next().is_some());
    let is_first = parts.next().is_some_and(|part| part.group == group);
    let mut queues = run.route.parts.iter().flat_map(|part| part.destinations());
    found != Found::Unknown && is_first && queues.all(|queue| machine.queue_by_id(queue).is_none())
}

/// Another queue with the name of one that is gone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Successor {
    None,
    /// It was declared while the messages were on their way, as by a subscriber that reconnects. Those that an exchange
    /// has routed came before its bindings.
    Concurrent,
    /// It may have been there when the messages were published, without this node knowing it.
    Established,
}

/// Returns the oldest kind of successor among the queues of a chunk.
fn successor(services: &Services, chunk: &PendingChunk) -> Successor {
    let machine = services.metadata().read();
    let gone =
        chunk.queues().filter(|queue| !reply_to::is_reply_queue(*queue) && machine.queue_by_id(*queue).is_none());
    gone.map(|queue| successor_of(services, &machine, queue)).max().unwrap_or(Successor::None)
}

/// Returns whether a queue is gone, and no other can have been in its place without this node knowing it.
pub(super) fn has_left(services: &Services, machine: &Machine, queue: QueueId) -> bool {
    machine.queue_by_id(queue).is_none() && successor_of(services, machine, queue) != Successor::Established
}

fn successor_of(services: &Services, machine: &Machine, queue: QueueId) -> Successor {
    let Some((vhost, name)) = services.deleted_queues().name_of(queue) else { return Successor::Established };
    match machine.queue(vhost.as_bytes(), name.as_bytes()) {
        None => Successor::None,
        Some(queue) if clock::now().0.abs_diff(queue.created_at.0) < CONCURRENT_MS => Successor::Concurrent,
        Some(_) => Successor::Established,
    }
}
