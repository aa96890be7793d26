//! Takes messages out of a queue for an operator, and holds them as a session's `basic.get` does.

use std::sync::Arc;

use bytes::Bytes;
use message::Stored;
use queue::{Command, Got, Place, Refusal, Reply};
use replication::{Answer, ChunkReplies, PeekedRecords};
use tokio::{
    sync::mpsc,
    time::{Instant, sleep},
};
use types::{Blob, ConsumerKey, GroupId, QueueId, SessionId, ShortStr};

use super::{REPAIR_TIMEOUT, RESOURCE_LOCKED, gone, unrepaired};
use crate::{
    ClientError, Settlement,
    message::ranges,
    services::{Services, registry::Listener},
};

/// The most chunks in flight: a commit has one for each of two groups.
const IN_FLIGHT_MAX: usize = 2;
/// The token of chunks whose answers are ignored. Any other token is the number of the chunk's group.
const UNAWAITED: u64 = u64::MAX;

/// A session that holds messages of one queue. They go back when it is dropped.
#[derive(Debug)]
pub(crate) struct Holder {
    pub(super) services: Arc<Services>,
    pub(super) session: SessionId,
    pub(super) address: GroupId,
    pub(super) queue: QueueId,
    pub(super) name: ShortStr,
    answers: mpsc::Receiver<(GroupId, ChunkReplies)>,
}

/// A message that was taken.
#[derive(Debug)]
pub(crate) struct Held {
    pub(crate) got: Got,
    pub(crate) stored: Stored,
}

#[derive(Debug)]
struct Answers(mpsc::Sender<(GroupId, ChunkReplies)>);

impl Listener for Answers {
    fn replied(&self, token: u64, replies: ChunkReplies) {
        if let Ok(group) = u32::try_from(token) {
            // There is room for all, and the holder may have given up.
            self.0.try_send((GroupId(group), replies)).ok();
        }
    }
}

impl Holder {
    pub(crate) fn new(services: &Arc<Services>, queue: QueueId) -> Result<Self, ClientError> {
        let listed = services.metadata().read().queue_by_id(queue).map(|queue| (queue.address(), queue.name.clone()));
        let (address, name) = listed.ok_or_else(gone)?;
        let (sender, answers) = mpsc::channel(IN_FLIGHT_MAX);
        let session = services.backend().registry.open_listener(Arc::new(Answers(sender)));
        Ok(Holder { services: Arc::clone(services), session, address, queue, name, answers })
    }

    /// Takes the next ready messages, and returns those that are not lost; `None` if the queue has none.
    pub(crate) async fn take_next(&mut self, count: usize) -> Result<Option<Vec<Held>>, ClientError> {
        let queue = self.queue;
        let answers = self.fetch(vec![Command::Get { queue, no_ack: false }; count]).await?;
        if answers.iter().any(|answer| matches!(answer, Answer::Got(..))) {
            return self.readable(answers).await.map(Some);
        }
        // `Get` skips the messages of a paused queue, those of busy groups, and those that are not in their groups yet.
        let mut places = self.read(Command::Find { queue, from: Place::Ready(0) }).await?.places;
        places.retain(|place| matches!(place, Place::Ready(_)));
        places.truncate(count);
        if places.is_empty() { Ok(None) } else { self.take_at(&places).await.map(Some) }
    }

    /// Takes those messages that are still at their places and are not lost, in that order.
    pub(super) async fn take_at(&mut self, places: &[Place]) -> Result<Vec<Held>, ClientError> {
        let queue = self.queue;
        let is_open = |answer: &Answer| matches!(answer, Answer::Reply(Reply::Unfinished));
        let mut answers: Vec<Answer> = places.iter().map(|_| Answer::Reply(Reply::Unfinished)).collect();
        // Each unfinished command does a full step of work, so one goes ahead until it has reached its message.
        let mut size = 1;
        while answers.iter().any(is_open) {
            let open: Vec<usize> = (0..places.len()).filter(|at| is_open(&answers[*at])).take(size).collect();
            size = places.len();
            let takes = open.iter().map(|at| Command::Take { queue, place: places[*at] }).collect();
            for (at, answer) in open.into_iter().zip(self.fetch(takes).await?) {
                if is_open(&answer) {
                    size = 1;
                }
                answers[at] = answer;
            }
        }
        self.readable(answers).await
    }

    /// Settles the messages with these delivery numbers.
    pub(crate) async fn settle(&mut self, seqs: Vec<u64>, settlement: Settlement) -> Result<(), ClientError> {
        if seqs.is_empty() {
            return Ok(());
        }
        let queue = self.queue;
        let number = ConsumerKey::GET;
        let ranges = ranges::of(seqs);
        let command = match settlement {
            Settlement::Ack => Command::Settle { queue, number, ranges },
            Settlement::Nack { requeue: true } => Command::Return { queue, number, ranges, failed: false },
            Settlement::Nack { requeue: false } => Command::Discard { queue, number, ranges },
        };
        self.ask(self.address, vec![command], Blob::default()).await.map(drop)
    }

    async fn fetch(&mut self, commands: Vec<Command>) -> Result<Vec<Answer>, ClientError> {
        // Without the answers nobody knows the messages' numbers: they go back with the session.
        let answers = self.ask(self.address, commands, Blob::default()).await?.ok_or(ClientError::Unavailable)?;
        match answers.iter().find(|answer| matches!(answer, Answer::Reply(Reply::Refused(_)))) {
            Some(Answer::Reply(Reply::Refused(Refusal::SingleActiveConsumer))) => {
                let text = "RESOURCE_LOCKED - only the single active consumer of the queue gets its messages";
                Err(ClientError::Refused { code: RESOURCE_LOCKED, text: text.to_owned() })
            }
            Some(_) => Err(gone()),
            None => Ok(answers),
        }
    }

    /// Decodes the messages that were taken. It waits for those that are being repaired, and withholds lost ones.
    async fn readable(&mut self, answers: Vec<Answer>) -> Result<Vec<Held>, ClientError> {
        let mut held = Vec::new();
        let mut lost = Vec::new();
        for answer in answers {
            let Answer::Got(got, record) = answer else { continue };
            let record = if record.is_empty() { self.reread(got.seq).await? } else { record };
            if record.is_empty() {
                lost.push(got.seq);
            } else {
                held.push(Held { got, stored: Stored::decode(record).map_err(|_| unrepaired())? });
            }
        }
        if !lost.is_empty() {
            let withhold = Command::Withhold { queue: self.queue, number: ConsumerKey::GET, ranges: ranges::of(lost) };
            self.ask(self.address, vec![withhold], Blob::default()).await?;
        }
        Ok(held)
    }

    /// Returns the record of a message that was taken without it. It is empty if the message is lost.
    async fn reread(&mut self, seq: u64) -> Result<Bytes, ClientError> {
        let peek = Command::PeekHeld { queue: self.queue, number: ConsumerKey::GET, seq };
        self.read(peek).await?.records.pop().ok_or_else(gone)
    }

    /// Repeats a command that reads records until they are repaired.
    async fn read(&mut self, command: Command) -> Result<PeekedRecords, ClientError> {
        let began = Instant::now();
        while began.elapsed() < REPAIR_TIMEOUT {
            let answers = self.ask(self.address, vec![command.clone()], Blob::default()).await?;
            match answers.and_then(|mut answers| answers.pop()) {
                Some(Answer::Peeked(page)) => return Ok(page),
                Some(Answer::Repairing { retry_after }) => sleep(retry_after).await,
                Some(Answer::Reply(_) | Answer::Got(..)) => return Err(gone()),
                None => {}
            }
        }
        Err(unrepaired())
    }

    /// Submits a chunk and returns its answers; `None`: it was applied, and the answers are lost.
    pub(super) async fn ask(
        &mut self,
        group: GroupId,
        commands: Vec<Command>,
        blob: Blob,
    ) -> Result<Option<Vec<Answer>>, ClientError> {
        self.submit(group, commands, blob);
        match self.next_answer().await {
            Some((_, ChunkReplies::Applied(answers))) => Ok(Some(answers)),
            Some((_, ChunkReplies::AppliedUnanswered)) => Ok(None),
            Some((_, ChunkReplies::Unavailable)) | None => Err(ClientError::Unavailable),
        }
    }

    pub(super) fn submit(&self, group: GroupId, commands: Vec<Command>, blob: Blob) {
        self.services.groups().submit(group, self.session, group.0.into(), commands, blob);
    }

    pub(super) async fn next_answer(&mut self) -> Option<(GroupId, ChunkReplies)> {
        self.answers.recv().await
    }

    /// Submits a chunk whose answer is ignored.
    pub(super) fn tell(&self, group: GroupId, commands: Vec<Command>) {
        self.services.groups().submit(group, self.session, UNAWAITED, commands, Blob::default());
    }
}

impl Drop for Holder {
    fn drop(&mut self) {
        self.services.backend().registry.close(self.session);
        // No consumer was sent what is still held, so it does not count as a failed delivery.
        let give_back = Command::Recall { queue: self.queue, number: ConsumerKey::GET, keep_up_to: 0 };
        self.tell(self.address, vec![give_back, Command::CloseSession]);
    }
}
