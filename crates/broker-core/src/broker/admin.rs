//! What operators do to queues: the same steps as a client's, from outside any connection.

use capabilities::Missing;
use metadata::{ConnectionId, DeclareQueue, Reply as MetadataReply};
use queue::{Command, Reply};
use replication::Answer;
use types::{Blob, FieldTable, GroupId, QueueId, ShortStr};

use super::Broker;
use crate::{
    changes::{Follow, Placements, place_queue, spread_queue},
    services::Turnover,
};

/// How often a group is asked whose answers are lost: each time its leader has changed.
pub(super) const ASKED_MAX: u32 = 8;

/// AMQP's reply code.
pub(super) const PRECONDITION_FAILED: u16 = 406;

/// Why something could not be done.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AdminError {
    /// Refused, with AMQP's reply code and RabbitMQ's text.
    #[error("{text}")]
    Refused {
        /// AMQP's reply code.
        code: u16,
        /// RabbitMQ's text.
        text: String,
    },
    /// A group did not answer.
    #[error("no majority of the cluster answered")]
    Unavailable,
    /// A group has no majority, so the request was not proposed.
    #[error("no majority of the cluster can be reached, and nothing was changed")]
    NoMajority,
    /// A message is needed whose body has not come from another replica in time, or a large command has not ended in time.
    #[error(
        "a message of the queue is damaged and not repaired yet, or the queue is still busy with a large command: try again \
         later, and see `quorate ctl disks status`"
    )]
    Unrepaired,
}

/// A queue that an operator declares.
#[derive(Clone, Debug, PartialEq)]
pub struct NewQueue {
    /// Its vhost.
    pub vhost: ShortStr,
    /// Its name.
    pub name: ShortStr,
    /// Whether it outlives restarts.
    pub durable: bool,
    /// Whether it goes with its last consumer.
    pub auto_delete: bool,
    /// Its arguments.
    pub arguments: FieldTable,
}

impl From<Missing> for AdminError {
    fn from(missing: Missing) -> Self {
        AdminError::Refused { code: PRECONDITION_FAILED, text: missing.to_string() }
    }
}

impl Broker {
    /// Changes metadata, and does what follows from it. A virtual host that comes into being so starts with what the
    /// settings give it.
    ///
    /// # Errors
    /// When it is refused, or no majority answers.
    pub async fn change(&self, command: metadata::Command) -> Result<MetadataReply, AdminError> {
        self.change_by(None, command).await
    }

    /// Does as [`Broker::change`], and counts a new exchange or binding against the quotas of its creator.
    ///
    /// # Errors
    /// As [`Broker::change`].
    pub async fn change_by(
        &self,
        creator: Option<metadata::Creator>,
        command: metadata::Command,
    ) -> Result<MetadataReply, AdminError> {
        let mut command = self.config().vhost_templates.fill_in(command);
        if let metadata::Command::PutPolicy(_) = &command
            && let Some(refusal) = self.read_metadata().refusal_now(&command)
        {
            return Err(AdminError::Refused { code: refusal.reply_code(), text: refusal.reply_text() });
        }
        self.check_policies_of_senders(&command)?;
        if let metadata::Command::DeleteVhost { .. } = command {
            self.require_majority(GroupId::META)?;
        }
        let follow = Follow::of(self.services.backend(), &mut command);
        if let Some(creator) = creator {
            command = self.read_metadata().attribute(command, creator);
        }
        match self.services.metadata().propose(command).await {
            Ok(MetadataReply::Refused(refusal)) => {
                Err(AdminError::Refused { code: refusal.reply_code(), text: refusal.reply_text() })
            }
            Ok(reply) => match follow.act(self.services.backend(), &reply).await {
                Ok(()) => Ok(reply),
                Err(_) => Err(AdminError::Unavailable),
            },
            Err(_) => Err(AdminError::Unavailable),
        }
    }

    /// Reads metadata as this node has applied it.
    pub fn read_metadata(&self) -> parking_lot::RwLockReadGuard<'_, metadata::Machine> {
        self.services.metadata().read()
    }

    /// Returns the command that adds a queue to the metadata.
    pub fn queue_declaration(&self, new: NewQueue) -> DeclareQueue {
        let NewQueue { vhost, name, durable, auto_delete, arguments } = new;
        let mut declare = DeclareQueue {
            vhost,
            name,
            server_named: false,
            durable,
            auto_delete,
            exclusive: false,
            default_type: self.config().default_queue_type,
            replicas: None,
            arguments,
            connection: ConnectionId { node: self.config().node, serial: 0 },
            home: self.config().home(),
            group: GroupId::local(self.config().node),
        };
        place_queue(self.services.groups(), &self.read_metadata(), self.config().default_replicas, &mut declare);
        declare
    }

    /// Declares a queue that is not exclusive. Returns whether it came into being.
    ///
    /// # Errors
    /// When it is refused (also when it is there and differs), or no majority answers.
    pub async fn declare_queue(&self, new: NewQueue) -> Result<bool, AdminError> {
        let is_created = self.create_queue(self.queue_declaration(new)).await?;
        self.services.activities().turn_over(Turnover::QueueDeclared);
        if is_created {
            self.services.activities().turn_over(Turnover::QueueCreated);
        }
        Ok(is_created)
    }

    /// Does as [`Broker::declare_queue`], but prefers no node as the leader: the importer is not the queue's client.
    /// Queues that are imported side by side share `others`.
    ///
    /// # Errors
    /// As there.
    pub async fn import_queue(&self, new: NewQueue, others: &Placements) -> Result<bool, AdminError> {
        let mut declare = self.queue_declaration(new);
        spread_queue(self.services.groups(), &self.read_metadata(), others, &mut declare);
        self.create_queue(declare).await
    }

    async fn create_queue(&self, declare: DeclareQueue) -> Result<bool, AdminError> {
        let reply = self.change(metadata::Command::DeclareQueue(declare)).await?;
        let MetadataReply::Queue { queue, group, created } = reply else { return Err(AdminError::Unavailable) };
        let create = replication::create_command(&self.read_metadata(), queue);
        self.ask(group, vec![create]).await?;
        Ok(created)
    }

    /// Deletes a queue; returns how many messages went with it.
    ///
    /// # Errors
    /// When it is in use or not empty and that was asked, or no majority answers.
    pub async fn delete_queue(&self, queue: QueueId, if_unused: bool, if_empty: bool) -> Result<u64, AdminError> {
        let Some((group, named)) = self.place_of(queue) else { return Ok(0) };
        self.require_majority(group)?;
        let replies = self.ask(group, vec![Command::DeleteQueue { queue, if_unused, if_empty }]).await?;
        let messages = match replies.first() {
            Some(Reply::Deleted { messages }) => *messages,
            Some(Reply::Refused(queue::Refusal::InUse)) => {
                return Err(AdminError::Refused { code: 406, text: format!("{named} in use") });
            }
            Some(Reply::Refused(queue::Refusal::NotEmpty)) => {
                return Err(AdminError::Refused { code: 406, text: format!("{named} not empty") });
            }
            _ => 0,
        };
        self.change(metadata::Command::DeleteQueue { queue }).await?;
        self.services.activities().turn_over(Turnover::QueueDeleted);
        Ok(messages)
    }

    /// Drops a queue's ready messages; returns how many, or zero when the answer was lost.
    ///
    /// # Errors
    /// When no majority answers.
    pub async fn purge_queue(&self, queue: QueueId) -> Result<u64, AdminError> {
        let Some((group, _)) = self.place_of(queue) else { return Ok(0) };
        self.check_no_stream(queue, "purged")?;
        self.require_majority(group)?;
        // Not asked again: that would drop what came since.
        let replies = self.ask_once(group, vec![Command::Purge { queue }]).await?.unwrap_or_default();
        match replies.first() {
            Some(Reply::Purged { messages }) => Ok(*messages),
            _ => Ok(0),
        }
    }

    /// Has a queue forget its deduplication keys, so that it takes their messages again.
    ///
    /// # Errors
    /// When no majority answers.
    pub async fn forget_keys(&self, queue: QueueId) -> Result<(), AdminError> {
        let Some((group, _)) = self.place_of(queue) else { return Ok(()) };
        self.ask_once(group, vec![Command::ForgetKeys { queue }]).await.map(drop)
    }

    /// Asks a group's leader for ready messages and consumers of its queues; returns `None` for those that are gone.
    ///
    /// # Errors
    /// When no majority answers.
    pub async fn depths(&self, group: GroupId, queues: &[QueueId]) -> Result<Vec<Option<(u64, u32)>>, AdminError> {
        let commands = queues.iter().map(|queue| Command::Inspect { queue: *queue }).collect();
        let depth = |reply: &Reply| match reply {
            Reply::Depth { messages, consumers } => Some((*messages, *consumers)),
            _ => None,
        };
        Ok(self.ask(group, commands).await?.iter().map(depth).collect())
    }

    fn require_majority(&self, group: GroupId) -> Result<(), AdminError> {
        if self.services.lacks_majority(group) { Err(AdminError::NoMajority) } else { Ok(()) }
    }

    /// Refuses what would take messages out of a stream.
    pub(super) fn check_no_stream(&self, queue: QueueId, done: &str) -> Result<(), AdminError> {
        self.read_metadata().queue_by_id(queue).filter(|queue| queue.is_stream()).map_or(Ok(()), |stream| {
            let text =
                format!("messages of stream '{}' cannot be {done}: they are only removed by retention", stream.name);
            Err(AdminError::Refused { code: PRECONDITION_FAILED, text })
        })
    }

    /// Returns a queue's group, and the queue's name for texts.
    pub(super) fn place_of(&self, queue: QueueId) -> Option<(GroupId, String)> {
        let machine = self.read_metadata();
        let there = machine.queue_by_id(queue)?;
        Some((there.group, format!("queue '{}' in vhost '{}'", there.name, there.vhost)))
    }

    /// Asks a group what changes nothing when it is done twice.
    pub(super) async fn ask(&self, group: GroupId, commands: Vec<Command>) -> Result<Vec<Reply>, AdminError> {
        for _ in 0..ASKED_MAX {
            if let Some(replies) = self.ask_once(group, commands.clone()).await? {
                return Ok(replies);
            }
        }
        Err(AdminError::Unavailable)
    }

    /// Asks a group; `None` when it did, or refused, what was asked, and nobody knows any more which.
    async fn ask_once(&self, group: GroupId, commands: Vec<Command>) -> Result<Option<Vec<Reply>>, AdminError> {
        let answers = self.services.backend().ask(group, commands, Blob::default()).await;
        let plain = |answer| match answer {
            Answer::Reply(reply) => Some(reply),
            Answer::Got(..) | Answer::Peeked(_) | Answer::Repairing { .. } => None,
        };
        let answers = answers.map_err(|_| AdminError::Unavailable)?;
        Ok(answers.map(|answers| answers.into_iter().filter_map(plain).collect()))
    }
}
