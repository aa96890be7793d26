//! Carries out what a leading queue machine has decided: loads message records, hands answers and deliveries to
//! sessions on this or other nodes, then deletes the blobs that nobody needs any more.
//!
//! Each group has one task for this, which works in the order of the log. When too much waits for it, no further
//! entries are applied. However many messages the machine gives a consumer, its session gets a bounded number of bytes
//! at once, and [asks](behind) for the rest. A consumer whose next message is being repaired waits in the same way, while
//! the task goes on with the others. It never waits for a repair. While it waits for the disk, it [confirms] later publishes.

mod behind;
mod bodies;
mod confirms;
mod letters;
mod named;
mod waiting;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use bytes::Bytes;
use queue::{ChunkReply, ChunkResult, Delivery, HeldPart, Outcome, Peeked, Reply};
use types::{ConsumerKey, GroupId, NodeId, QueueId};

pub(crate) use self::{
    behind::{Behind, MESSAGE_OVERHEAD, PART_BYTES},
    bodies::{Blobs, Bodies},
    waiting::{Effect, EffectQueue, PendingJob},
};
use self::{bodies::Unavailable, confirms::Replier};
use crate::{
    api::{Answer, DeliveredRecord, PeekedRecords, SessionDelivery, Sessions},
    metrics,
    peers::{
        Peers,
        answers::{AnswerResult, Answered},
        wire,
    },
    queues::client::GroupClient,
    raft::{batcher::Batcher, copies::Copies},
};

/// The pause after which a reader asks again while its queue finishes a large command: that between two ticks.
const CATCH_UP_PAUSE: Duration = Duration::from_millis(5);

/// The task that carries out the decisions of one group.
pub(crate) struct Effects {
    pub group: GroupId,
    pub node: NodeId,
    pub queue: Arc<EffectQueue>,
    pub bodies: Bodies,
    pub copies: Arc<Copies>,
    pub sessions: Arc<dyn Sessions>,
    pub client: Arc<GroupClient>,
    pub peers: Arc<Peers>,
    /// `None` for the group in memory.
    pub batcher: Option<Arc<Batcher>>,
    pub behind: Behind,
    /// The consumers that wait for a repair, each with the delivery number of its next message.
    pub stalled: BTreeMap<(ConsumerKey, QueueId), u64>,
    /// The queues whose dead letters wait for a repair, each with the number of its next letter.
    pub stalled_letters: BTreeMap<QueueId, u64>,
    /// The term that was announced last.
    pub term: u64,
}

impl Effects {
    /// Runs until the future is dropped.
    pub(crate) async fn run(mut self) {
        let replier = Replier::of(&self);
        loop {
            let Some(effect) = self.queue.pop() else {
                self.bodies.rest();
                self.queue.woken().await;
                continue;
            };
            match effect {
                Effect::Lead(term) => self.announce(term),
                Effect::Outcome(outcome) | Effect::Confirming(outcome) => self.act(outcome, &replier).await,
                Effect::Anew(node) => self.behind.forget(node),
                Effect::Resume(session, queue) => self.behind.forget_in(session, queue),
                Effect::Pause(consumer, queue) => self.behind.insert(consumer, queue),
                Effect::More(consumer, queue, part) => replier.confirm_during(self.go_on(consumer, queue, part)).await,
                Effect::Repaired(letters) => {
                    self.resume_stalled();
                    self.resume_letters(letters).await;
                }
                Effect::Read(messages, done) => replier.confirm_during(self.read(messages, done)).await,
                Effect::Barrier(done) => done.send(()).unwrap_or_default(),
            }
        }
    }

    fn announce(&mut self, term: u64) {
        self.term = term;
        self.behind.clear();
        self.stalled.clear();
        self.stalled_letters.clear();
        self.client.leader(self.node, term);
        self.peers.broadcast(&wire::leader(self.group, term));
    }

    async fn act(&mut self, mut outcome: Outcome, replier: &Replier) {
        outcome.unlabelled.iter().for_each(|queue| self.sessions.labels_wanted(self.group, *queue));
        outcome.deliveries.retain_mut(|delivery| self.is_due(delivery));
        self.bodies.expect(wanted(&outcome));
        self.answer(std::mem::take(&mut outcome.replies), replier).await;
        if outcome.cancelled.is_empty() {
            replier.confirm_during(self.send_out(outcome)).await;
        } else {
            // A session has to hear of a consumer timeout before the commit of an ack that came too late.
            self.send_out(outcome).await;
        }
    }

    /// Carries out an outcome whose replies are sent.
    async fn send_out(&mut self, outcome: Outcome) {
        for delivery in outcome.deliveries {
            self.deliver(delivery, false).await;
        }
        for cancelled in outcome.cancelled {
            let consumer = cancelled.consumer;
            if consumer.session.node == self.node {
                self.sessions.cancelled(cancelled);
            } else {
                self.peers.forward(consumer.session.node, wire::cancelled(&cancelled));
            }
        }
        for letters in outcome.dead_letters {
            self.bury(letters).await;
        }
        for ((queue, reason), count) in outcome.dropped {
            self.sessions.messages_dropped(queue, reason, count);
        }
        if !outcome.ended.is_empty() {
            self.sessions.queues_ended(self.group, outcome.ended);
        }
        if !outcome.dead.is_empty() {
            self.bodies.delete(outcome.dead);
        }
    }

    /// Returns whether a delivery goes out now, and cuts it down to what may be sent at once.
    fn is_due(&mut self, delivery: &mut Delivery) -> bool {
        let Delivery { consumer, queue, is_held, .. } = *delivery;
        if !is_held {
            // It is settled, and told of this once.
            return true;
        }
        if self.behind.contains(consumer, queue) {
            return false;
        }
        let node = consumer.session.node;
        let part = if self.has_room(node) { behind::part(delivery) } else { 0 };
        if part < delivery.messages.len() {
            delivery.messages.truncate(part);
            self.behind.insert(consumer, queue);
        }
        true
    }

    /// Returns whether the link to a node takes more messages.
    fn has_room(&self, node: NodeId) -> bool {
        node == self.node || self.peers.has_room(node)
    }

    /// Sends a session the next part of what its consumer holds.
    async fn go_on(&mut self, consumer: ConsumerKey, queue: QueueId, part: Option<HeldPart>) {
        self.behind.remove(consumer, queue);
        let Some(HeldPart { mut delivery, has_more }) = part else { return };
        let has_room = self.has_room(consumer.session.node);
        if !has_room {
            delivery.messages.clear();
        }
        if has_more || !has_room {
            self.behind.insert(consumer, queue);
        }
        self.bodies.expect(delivery.messages.iter().map(|delivered| delivered.message.index));
        self.deliver(delivery, true).await;
    }

    /// Has the sessions of the consumers that wait for a repair ask for their next messages.
    fn resume_stalled(&mut self) {
        for ((consumer, queue), first_seq) in std::mem::take(&mut self.stalled) {
            self.hand_over(SessionDelivery { consumer, queue, first_seq, messages: Vec::new(), has_more: true });
        }
    }

    async fn answer(&mut self, replies: Vec<ChunkReply>, replier: &Replier) {
        let mut answers: Vec<(NodeId, Vec<Answered>, usize)> = Vec::new();
        for reply in replies {
            let node = reply.producer.node;
            if node == NodeId::default() {
                continue; // The group's own commands are nobody's.
            }
            let (result, bytes) = self.result(reply.result).await;
            let answered = Answered { boot: reply.producer.boot, seq: reply.seq, result };
            match answers.iter_mut().find(|(to, ..)| *to == node) {
                Some((_, list, size)) => {
                    if bytes > 0 && *size + bytes > PART_BYTES {
                        replier.reply(node, std::mem::take(list));
                        *size = 0;
                    }
                    list.push(answered);
                    *size += bytes;
                }
                None => answers.push((node, vec![answered], bytes)),
            }
        }
        for (node, list, _) in answers {
            replier.reply(node, list);
        }
    }

    /// Returns the answers with the message records that they carry, and the size of these records.
    async fn result(&mut self, result: ChunkResult) -> (AnswerResult, usize) {
        let ChunkResult::Applied(replies) = result else { return (AnswerResult::plain(result), 0) };
        let mut bytes = 0;
        let mut answers = Vec::with_capacity(replies.len());
        for reply in replies {
            answers.push(match reply {
                Reply::Got(got) => {
                    let record = self.bodies.record(&got.message).await.unwrap_or_default();
                    bytes += record.len();
                    Answer::Got(got, record)
                }
                reply if reply.is_half_done() => Answer::Repairing { retry_after: CATCH_UP_PAUSE },
                Reply::Peeked(peeked) => {
                    let answer = self.peeked(peeked).await;
                    if let Answer::Peeked(page) = &answer {
                        bytes += page.records.iter().map(Bytes::len).sum::<usize>();
                    }
                    answer
                }
                other => Answer::Reply(other),
            });
        }
        (AnswerResult::Applied(answers), bytes)
    }

    async fn read(&mut self, messages: Vec<types::MessageRef>, done: tokio::sync::oneshot::Sender<Answer>) {
        self.bodies.expect(messages.iter().map(|message| message.index));
        // The reader is gone only if the node stops.
        done.send(self.peeked(Peeked { messages, ..Peeked::default() }).await).ok();
    }

    /// Loads the records of a page.
    async fn peeked(&mut self, peeked: Peeked) -> Answer {
        let mut records = Vec::with_capacity(peeked.messages.len());
        for message in &peeked.messages {
            match self.bodies.record(message).await {
                Ok(record) => records.push(record),
                Err(Unavailable::Awaited) => {
                    return Answer::Repairing { retry_after: self.bodies.retry_after(message.index) };
                }
                Err(Unavailable::Lost) => records.push(Bytes::new()),
            }
        }
        Answer::Peeked(PeekedRecords {
            records,
            next: peeked.next,
            next_key: peeked.next_key,
            counts: peeked.counts,
            places: peeked.places,
            next_place: peeked.next_place,
        })
    }

    /// Sends a delivery, up to the first message that is being repaired. `is_asked` says that it answers the session.
    async fn deliver(&mut self, delivery: Delivery, is_asked: bool) {
        if self.deliver_by_name(&delivery).await {
            return;
        }
        let Delivery { consumer, queue, first_seq, messages, .. } = delivery;
        let mut out = SessionDelivery { consumer, queue, first_seq, messages: Vec::new(), has_more: false };
        out.messages.reserve(messages.len());
        let mut bytes = 0;
        for (seq, delivered) in (first_seq..).zip(messages) {
            let (record, is_lost) = match self.bodies.record(&delivered.message).await {
                Ok(record) => (record, false),
                Err(Unavailable::Lost) => (Bytes::new(), true),
                Err(Unavailable::Awaited) => {
                    self.behind.insert(consumer, queue);
                    self.stalled.insert((consumer, queue), seq);
                    // The session may have that message from an earlier leader, so it is to ask once.
                    out.has_more = !is_asked;
                    return self.hand_over(out);
                }
            };
            if bytes > 0 && bytes + record.len() > PART_BYTES {
                // Its messages have large headers.
                let next_seq = out.first_seq + u64::try_from(out.messages.len()).unwrap_or(0);
                let next = SessionDelivery { first_seq: next_seq, messages: Vec::new(), ..out };
                self.hand_over(std::mem::replace(&mut out, next));
                bytes = 0;
            }
            bytes += record.len();
            let queue::Delivered { redelivered, delivery_count, is_interrupted, .. } = delivered;
            out.messages.push(DeliveredRecord { record, redelivered, delivery_count, is_interrupted, is_lost });
        }
        out.has_more = self.behind.contains(consumer, queue);
        self.hand_over(out);
    }

    fn hand_over(&self, delivery: SessionDelivery) {
        metrics::delivered(delivery.messages.len());
        let node = delivery.consumer.session.node;
        if node == self.node {
            self.sessions.deliver(delivery);
        } else {
            self.peers.forward(node, wire::deliver(&delivery));
        }
    }
}

/// Returns the log entries whose messages the outcome sends out, in the order in which they are sent.
fn wanted(outcome: &Outcome) -> impl Iterator<Item = u64> + '_ {
    let fetched = outcome.replies.iter().flat_map(|reply| match &reply.result {
        ChunkResult::Applied(replies) => replies.as_slice(),
        ChunkResult::Duplicate | ChunkResult::Gap { .. } | ChunkResult::Fenced | ChunkResult::Outdated { .. } => &[],
    });
    let fetched = fetched.flat_map(|reply| match reply {
        Reply::Got(got) => std::slice::from_ref(&got.message),
        Reply::Peeked(peeked) => peeked.messages.as_slice(),
        _ => &[],
    });
    let delivered =
        outcome.deliveries.iter().flat_map(|delivery| &delivery.messages).map(|delivered| &delivered.message);
    let dead = outcome.dead_letters.iter().flat_map(|letters| &letters.messages).map(|letter| &letter.message);
    fetched.chain(delivered).chain(dead).map(|message| message.index)
}
