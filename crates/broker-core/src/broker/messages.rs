//! Lets operators browse, search, move and delete the messages of queues.

mod cursor;
mod found;
mod held;
pub(super) mod holder;
mod search;
mod transfer;

use std::time::Duration;

use message::{Format, Stored};
use metadata::ConnectionId;
use origin::Stamped;
use queue::Command;
use replication::{Answer, PeekedRecords, StoredEntries};
use tokio::time::{Instant, sleep};
use types::{Blob, GroupId, MessageRecord, QueueId, ShortStr};

use self::holder::Holder;
pub use self::{
    cursor::SearchCursor,
    found::FoundMessage,
    search::{FoundPage, Search},
};
use super::{
    Broker,
    admin::{ASKED_MAX, AdminError},
    local_client::ClientError,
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

/// The result of a request to move or delete messages.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Moved {
    /// The number of messages that are known to have left their queue.
    pub messages: u64,
    /// Why not all were moved that were to be.
    pub stopped: Option<ClientError>,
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
    /// there now. None is lost: a message leaves the first queue when a majority has it in the other. From data
    /// format 4 on, none is duplicated between replicated queues.
    ///
    /// # Errors
    /// When no majority answers, and none was moved.
    pub async fn move_messages(&self, from: QueueId, to: QueueId, most: Option<u64>) -> Result<Moved, AdminError> {
        self.check_no_stream(from, "moved")?;
        let mut moved = 0;
        match self.move_first(from, to, most.unwrap_or(u64::MAX), &mut moved).await {
            Ok(stopped) => Ok(Moved { messages: moved, stopped }),
            Err(error) if moved == 0 => Err(error),
            Err(AdminError::Unrepaired) => Ok(Moved { messages: moved, stopped: Some(unrepaired()) }),
            Err(_) => Ok(Moved { messages: moved, stopped: Some(ClientError::Unavailable) }),
        }
    }

    /// Counts the messages in `moved`. Returns the reason if it stops early.
    async fn move_first(
        &self,
        from: QueueId,
        to: QueueId,
        most: u64,
        moved: &mut u64,
    ) -> Result<Option<ClientError>, AdminError> {
        let Some((group, _)) = self.place_of(from) else { return Ok(Some(gone())) };
        let Ok(mut holder) = Holder::new(&self.services, from) else { return Ok(Some(gone())) };
        let Some((ready, _)) = self.depths(group, &[from]).await?.pop().flatten() else { return Ok(Some(gone())) };
        let wanted = most.min(ready);
        while *moved < wanted {
            if let Some(reason) = self.services.alarm() {
                return Ok(Some(ClientError::Blocked(reason)));
            }
            // So much is in memory at once, however large the messages are.
            let page = self.peek(from, 0, BATCH_BYTES).await?;
            let count = (page.messages.len() + page.lost).min(usize::try_from(wanted - *moved).unwrap_or(usize::MAX));
            if count == 0 {
                break;
            }
            let carried = match holder.take_next(count).await {
                Ok(Some(held)) => holder.transfer(&held, to, moved).await,
                Ok(None) => break,
                Err(error) => Err(error),
            };
            if let Err(error) = carried {
                return Ok(Some(error));
            }
        }
        Ok(None)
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

fn size(stamped: &Stamped) -> u64 {
    u64::try_from(stamped.message.body.len()).unwrap_or(u64::MAX)
}

fn gone() -> ClientError {
    ClientError::Refused { code: NOT_FOUND, text: "NOT_FOUND - the queue was deleted".to_owned() }
}

pub(super) fn unrepaired() -> ClientError {
    ClientError::Refused { code: INTERNAL_ERROR, text: format!("INTERNAL_ERROR - {}", AdminError::Unrepaired) }
}
