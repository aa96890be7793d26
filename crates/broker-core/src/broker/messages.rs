//! What operators do with the messages of queues, beside what AMQP has: they look at them, and move them.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use message::{Format, Stored};
use metadata::ConnectionId;
use origin::Stamped;
use queue::{Command, Got, Refusal, Reply, SlotRange};
use replication::{Answer, ChunkReplies, PeekedRecords, StoredEntries};
use routing::QueueRef;
use tokio::{
    sync::mpsc,
    time::{Instant, sleep},
};
use types::{Blob, ConsumerKey, GroupId, MessageRecord, QueueId, SeqRange, SessionId, ShortStr};

use super::{
    Broker,
    admin::{ASKED_MAX, AdminError},
    local_client::ClientError,
};
use crate::{
    message::{
        batch::Batch,
        options, ranges,
        route::{Asks, Route, RoutePart},
    },
    services::{Backend, registry::Listener},
};

/// How much is moved at once, in bodies; a larger message is moved alone. Unit: bytes.
const BATCH_BYTES: u64 = 1024 * 1024;

/// How long a request waits for the repair of a message.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(10);

/// AMQP's reply codes.
const RESOURCE_LOCKED: u16 = 405;
const NOT_FOUND: u16 = 404;
const INTERNAL_ERROR: u16 = 541;

/// Messages that were looked at, and are where they were.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Seen {
    /// The messages, in the order in which they came to the queue.
    pub messages: Vec<MessageRecord>,
    /// The position from which on there are more; `None`: these were the last.
    pub next: Option<u64>,
}

/// Messages with their stamps, and the position of the next.
#[derive(Debug, Default)]
struct Page {
    messages: Vec<Stamped>,
    /// The number of lost messages between them.
    lost: usize,
    next: Option<u64>,
}

/// What became of an order to move messages.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Moved {
    /// How many messages are in the other queue now, and not in the first any more.
    pub messages: u64,
    /// Why not all were moved that were to be.
    pub stopped: Option<ClientError>,
}

/// Takes messages from one queue to another. What it holds when it is dropped goes back.
#[derive(Debug)]
struct Mover {
    backend: Arc<Backend>,
    session: SessionId,
    answers: mpsc::Receiver<ChunkReplies>,
    source: (GroupId, QueueId),
    target: RoutePart,
}

/// Gives the answers to the only chunk that is under way to the mover.
#[derive(Debug)]
struct Answers(mpsc::Sender<ChunkReplies>);

/// A message that the mover holds.
type Held = (Got, Stored);

impl Listener for Answers {
    fn replied(&self, _token: u64, replies: ChunkReplies) {
        // There is room for one, and the mover may have given up.
        self.0.try_send(replies).ok();
    }
}

impl Broker {
    /// Looks at ready messages of a queue, from a position on (zero is the first message): at least one if there is any,
    /// and about `count`, since messages without a body come with those before them. Bodies beyond `bytes_max` are left
    /// for the next time. Nobody else notices.
    ///
    /// # Errors
    /// When no majority answers.
    pub async fn look_at(&self, queue: QueueId, from: u64, count: usize, bytes_max: u64) -> Result<Seen, AdminError> {
        let (messages, next) = self.look_at_stamped(queue, from, count, bytes_max).await?;
        Ok(Seen { messages: messages.into_iter().map(|stamped| stamped.message).collect(), next })
    }

    /// Reads a page of the entries of this node's replica of a group that still hold a message.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn stored_entries(&self, group: GroupId, from: u64) -> Result<StoredEntries, String> {
        self.services.groups().stored_entries(group, from).await
    }

    /// Does as [`Broker::look_at`], and returns the messages with their stamps, and the position of the next.
    ///
    /// # Errors
    /// When no majority answers.
    pub async fn look_at_stamped(
        &self,
        queue: QueueId,
        from: u64,
        count: usize,
        mut bytes_max: u64,
    ) -> Result<(Vec<Stamped>, Option<u64>), AdminError> {
        let mut seen = Page { next: Some(from), ..Page::default() };
        while let Some(from) = seen.next {
            let wanted = count.saturating_sub(seen.messages.len());
            let mut found = self.peek(queue, from, bytes_max).await?;
            let bytes = |records: &[Stamped]| records.iter().map(size).sum::<u64>();
            if found.messages.len() > wanted {
                // Only the queue knows where the first that is too many stands.
                found = self.peek(queue, from, bytes(&found.messages[..wanted])).await?;
            }
            bytes_max = bytes_max.saturating_sub(bytes(&found.messages));
            seen.next = found.next;
            seen.messages.extend(found.messages);
            if seen.messages.len() >= count || bytes_max == 0 {
                break;
            }
        }
        Ok((seen.messages, seen.next))
    }

    /// Moves the first ready messages of a queue behind those of another, as they are: `most` of them, or all that are
    /// there now. None is lost: a message leaves the first queue when a majority has it in the other.
    ///
    /// # Errors
    /// When no majority answers, and none was moved.
    pub async fn move_messages(&self, from: QueueId, to: QueueId, most: Option<u64>) -> Result<Moved, AdminError> {
        self.check_no_stream(from, "moved")?;
        let places = {
            let machine = self.read_metadata();
            [from, to].map(|queue| machine.queue_by_id(queue).map(|there| QueueRef { queue, group: there.group }))
        };
        let [Some(source), Some(target)] = places else { return Ok(Moved::stopped(gone())) };
        let ready = match self.depths(source.group, &[from]).await?.first() {
            Some(Some((ready, _))) => *ready,
            Some(None) | None => return Ok(Moved::stopped(gone())),
        };
        let wanted = most.map_or(ready, |most| most.min(ready));
        let Some(target) = Route::to([target]).parts.pop() else { return Ok(Moved::stopped(gone())) };
        let mut mover = Mover::new(self.services.backend(), (source.group, source.queue), target);
        let mut moved = Moved::default();
        while moved.messages < wanted && moved.stopped.is_none() {
            if let Some(reason) = self.services.alarm() {
                moved.stopped = Some(ClientError::Blocked(reason));
                break;
            }
            // So much is in memory at once, however large the messages are.
            let found = match self.peek(from, 0, BATCH_BYTES).await {
                Ok(page) => page.messages.len() + page.lost,
                Err(error) if moved.messages == 0 => return Err(error),
                Err(AdminError::Unrepaired) => return Ok(Moved { stopped: Some(unrepaired()), ..moved }),
                Err(_) => return Ok(Moved { stopped: Some(ClientError::Unavailable), ..moved }),
            };
            let count = u64::try_from(found).unwrap_or(u64::MAX).min(wanted - moved.messages);
            if count == 0 {
                break;
            }
            match mover.carry(count).await {
                Ok(None) => break,
                Ok(Some(messages)) => moved.messages += messages,
                Err((messages, error)) => {
                    moved.messages += messages;
                    moved.stopped = Some(error);
                }
            }
        }
        Ok(moved)
    }

    /// Checks that a queue is no other connection's own.
    ///
    /// # Errors
    /// 404 when it is not there, 405 when it is exclusive, with RabbitMQ's text.
    pub fn check_unlocked(&self, vhost: &ShortStr, queue: &ShortStr) -> Result<QueueId, AdminError> {
        let machine = self.read_metadata();
        match machine.queue_for(vhost, queue, ConnectionId::default()) {
            Ok(queue) => Ok(queue.id),
            Err(refusal) => Err(AdminError::Refused { code: refusal.reply_code(), text: refusal.reply_text() }),
        }
    }

    async fn peek(&self, queue: QueueId, from: u64, bytes_max: u64) -> Result<Page, AdminError> {
        let place = self.read_metadata().queue_by_id(queue).map(|queue| (queue.group, queue.name.clone()));
        let Some((group, name)) = place else { return Ok(Page::default()) };
        match self.read_group(group, Command::Peek { queue, from, bytes_max }).await? {
            Answer::Peeked(peeked) => Ok(Page::of(peeked, &name)),
            Answer::Reply(_) | Answer::Got(..) | Answer::Repairing { .. } => Ok(Page::default()),
        }
    }

    /// Returns the answer to a command that may be repeated. It waits for the bodies that are being repaired.
    pub(super) async fn read_group(&self, group: GroupId, command: Command) -> Result<Answer, AdminError> {
        let began = Instant::now();
        let mut lost_answers = 0;
        while lost_answers < ASKED_MAX {
            let answers = self.services.backend().ask(group, vec![command.clone()], Blob::default()).await;
            match answers.map_err(|_| AdminError::Unavailable)?.and_then(|mut answers| answers.pop()) {
                Some(Answer::Repairing { retry_after }) if began.elapsed() < REPAIR_TIMEOUT => sleep(retry_after).await,
                Some(Answer::Repairing { .. }) => return Err(AdminError::Unrepaired),
                Some(answer) => return Ok(answer),
                None => lost_answers += 1,
            }
        }
        Err(AdminError::Unavailable)
    }
}

impl Page {
    fn of(PeekedRecords { records, next, .. }: PeekedRecords, queue: &ShortStr) -> Self {
        let lost = records.iter().filter(|record| record.is_empty()).count();
        let stored = records.into_iter().filter_map(|record| Stored::decode(record).ok());
        let stored = stored.filter(|stored| stored.format != Format::Placeholder);
        Page { messages: stored.map(|stored| stored.into_amqp091(queue)).collect(), lost, next }
    }
}

impl Moved {
    fn stopped(why: ClientError) -> Self {
        Moved { messages: 0, stopped: Some(why) }
    }
}

impl Mover {
    fn new(backend: &Arc<Backend>, source: (GroupId, QueueId), target: RoutePart) -> Self {
        let (sender, answers) = mpsc::channel(1);
        let session = backend.registry.open_listener(Arc::new(Answers(sender)));
        Mover { backend: Arc::clone(backend), session, answers, source, target }
    }

    /// Moves the next messages, except lost ones. Returns how many it has moved; `None` if the source was empty.
    async fn carry(&mut self, count: u64) -> Result<Option<u64>, (u64, ClientError)> {
        let taken = self.take(count).await.map_err(|error| (0, error))?;
        if taken.is_empty() {
            return Ok(None);
        }
        let held = self.readable(taken).await.map_err(|error| (0, error))?;
        if held.is_empty() {
            return Ok(Some(0));
        }
        let refused = self.give(&held).await;
        let (mut given, mut kept) = (Vec::new(), Vec::new());
        for (slot, (got, _)) in (0_u32..).zip(&held) {
            let is_refused = match &refused {
                Ok(slots) => slots.iter().any(|range| (range.first..range.first + range.count).contains(&slot)),
                Err(_) => true,
            };
            if is_refused { kept.push(got.seq) } else { given.push(got.seq) }
        }
        let messages = u64::try_from(given.len()).unwrap_or(u64::MAX);
        let (queue, number) = (self.source.1, ConsumerKey::GET);
        let settle = (!given.is_empty()).then(|| Command::Settle { queue, number, ranges: ranges::of(given) });
        let is_whole = kept.is_empty();
        let back = (!is_whole).then(|| Command::Return { queue, number, ranges: ranges::of(kept), failed: false });
        let done = self.ask(self.source.0, settle.into_iter().chain(back).collect(), Blob::default()).await;
        match (refused, done) {
            (Err(error), _) | (Ok(_), Err(error)) => Err((messages, error)),
            (Ok(_), Ok(_)) if !is_whole => Err((messages, ClientError::Rejected)),
            (Ok(_), Ok(_)) => Ok(Some(messages)),
        }
    }

    /// Takes messages from the source, which keeps them for this session.
    async fn take(&mut self, count: u64) -> Result<Vec<(Got, Bytes)>, ClientError> {
        let (group, queue) = self.source;
        let gets = (0..count).map(|_| Command::Get { queue, no_ack: false }).collect();
        // Without the answers nobody knows their numbers: they go back with the session.
        let answers = self.ask(group, gets, Blob::default()).await?.ok_or(ClientError::Unavailable)?;
        let mut held = Vec::new();
        for answer in answers {
            match answer {
                Answer::Got(got, record) => held.push((got, record)),
                Answer::Reply(Reply::Refused(Refusal::SingleActiveConsumer)) => {
                    let text = "RESOURCE_LOCKED - only the single active consumer of the queue gets its messages";
                    return Err(ClientError::Refused { code: RESOURCE_LOCKED, text: text.to_owned() });
                }
                Answer::Reply(Reply::Refused(_)) => return Err(gone()),
                Answer::Reply(_) | Answer::Peeked(_) | Answer::Repairing { .. } => {}
            }
        }
        Ok(held)
    }

    /// Decodes the messages that were taken. It waits for those that are being repaired, and withholds lost ones.
    async fn readable(&mut self, taken: Vec<(Got, Bytes)>) -> Result<Vec<Held>, ClientError> {
        let (mut held, mut lost) = (Vec::new(), Vec::new());
        for (got, record) in taken {
            let record = if record.is_empty() { self.reread(got.seq).await? } else { record };
            if record.is_empty() {
                lost.push(got.seq);
            } else {
                held.push((got, Stored::decode(record).map_err(|_| unrepaired())?));
            }
        }
        if !lost.is_empty() {
            let (group, queue) = self.source;
            let withhold = Command::Withhold { queue, number: ConsumerKey::GET, ranges: ranges::of(lost) };
            self.ask(group, vec![withhold], Blob::default()).await?;
        }
        Ok(held)
    }

    /// Returns the record of a message that was taken without it. It is empty if the message is lost.
    async fn reread(&mut self, seq: u64) -> Result<Bytes, ClientError> {
        // Earlier data formats cannot withhold a lost message.
        if !self.backend.metadata.read().has_format_4() {
            return Err(unrepaired());
        }
        let (group, queue) = self.source;
        let began = Instant::now();
        while began.elapsed() < REPAIR_TIMEOUT {
            let peek = Command::PeekHeld { queue, number: ConsumerKey::GET, seq };
            match self.ask(group, vec![peek], Blob::default()).await?.and_then(|mut answers| answers.pop()) {
                Some(Answer::Peeked(mut held)) => return held.records.pop().ok_or_else(gone),
                Some(Answer::Repairing { retry_after }) => sleep(retry_after).await,
                Some(Answer::Reply(_) | Answer::Got(..)) => return Err(gone()),
                None => {}
            }
        }
        Err(unrepaired())
    }

    /// Gives messages to the target; returns the slots of those that it does not take.
    async fn give(&mut self, held: &[Held]) -> Result<Vec<SlotRange>, ClientError> {
        let mut batch = Batch::new(self.target.group);
        let source = self.backend.metadata.read().queue_by_id(self.source.1).map(|queue| queue.name.clone());
        let source = source.unwrap_or_default();
        for (_, stored) in held {
            let stamp = self.backend.senders.passed_on(&stored.stamp, "moved", source.as_bytes());
            // Invalid options were refused when the message was published.
            let options = options::for_queues(&stored.view().options().unwrap_or_default());
            batch.push(&self.target, &stored.parts(), &stored.meta(&stamp), Asks { options, ..Asks::default() });
        }
        let (enqueue, blob) = batch.finish();
        // Without an answer they may have been refused.
        let answers = self.ask(self.target.group, vec![Command::Enqueue(enqueue)], blob).await?;
        match answers.ok_or(ClientError::Unavailable)?.into_iter().next() {
            Some(Answer::Reply(Reply::Done)) => Ok(Vec::new()),
            Some(Answer::Reply(Reply::NotTaken { rejected, missing })) if missing.is_empty() => Ok(rejected),
            Some(Answer::Reply(Reply::NotTaken { .. })) => Err(gone()),
            _ => Err(ClientError::Unavailable),
        }
    }

    /// Submits a chunk and returns its answers; `None`: it was applied, and the answers are lost.
    async fn ask(
        &mut self,
        group: GroupId,
        commands: Vec<Command>,
        blob: Blob,
    ) -> Result<Option<Vec<Answer>>, ClientError> {
        self.backend.groups.submit(group, self.session, 0, commands, blob);
        match self.answers.recv().await {
            Some(ChunkReplies::Applied(answers)) => Ok(Some(answers)),
            Some(ChunkReplies::AppliedUnanswered) => Ok(None),
            Some(ChunkReplies::Unavailable) | None => Err(ClientError::Unavailable),
        }
    }
}

impl Drop for Mover {
    fn drop(&mut self) {
        self.backend.registry.close(self.session);
        let (group, queue) = self.source;
        // No client was sent what is still held, so it does not count as a failed delivery.
        let ranges = vec![SeqRange { first: 0, last: u64::MAX }];
        let give_back = Command::Return { queue, number: ConsumerKey::GET, ranges, failed: false };
        self.backend.groups.submit(group, self.session, 0, vec![give_back, Command::CloseSession], Blob::default());
    }
}

fn size(stamped: &Stamped) -> u64 {
    u64::try_from(stamped.message.body.len()).unwrap_or(u64::MAX)
}

fn gone() -> ClientError {
    ClientError::Refused { code: NOT_FOUND, text: "NOT_FOUND - the queue was deleted".to_owned() }
}

pub(super) fn unrepaired() -> ClientError {
    ClientError::Refused { code: INTERNAL_ERROR, text: format!("INTERNAL_ERROR - {}", AdminError::Unrepaired) }
}
