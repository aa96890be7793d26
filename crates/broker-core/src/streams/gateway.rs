//! Submits a client's stream commands to the groups, and brings the results of tasks back to the client's own task.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use queue::{Command, Reply};
use replication::{Answer, ChunkReplies};
use stream::Query;
use telemetry::TaskKind;
use tokio::{sync::oneshot, task::JoinHandle, time::timeout};
use types::{Blob, GroupId, SessionId};

use super::{Stream, Streams};
use crate::{
    Client, StreamError, listing,
    services::{Mailbox, Services, mailbox::Mail, registry::Listener},
};

/// The longest wait for a leader's answer: several elections, and less than the 10 s after which clients give up.
const LEADER_TIMEOUT: Duration = Duration::from_secs(8);

/// Something that the session does when a result has come. There is one for each task and each chunk in flight.
type Step = Box<dyn FnOnce(&mut Streams, &mut Client) + Send>;
type OnReplies = Box<dyn FnOnce(ChunkReplies) + Send>;

/// One client's session in the groups, which its tasks share.
pub(super) struct Gateway {
    pub(super) services: Arc<Services>,
    pub(super) listing: Arc<listing::Client>,
    pub(super) session: SessionId,
    mailbox: Arc<Mailbox>,
    steps: Mutex<Vec<Step>>,
    waiters: Arc<Waiters>,
    /// The groups that have consumers of the session; `None` when it is over.
    holding: Mutex<Option<BTreeSet<GroupId>>>,
}

/// The last token, and those who wait for answers.
#[derive(Default)]
struct Waiters(Mutex<(u64, BTreeMap<u64, OnReplies>)>);

/// Work that ends when this is dropped.
#[derive(Debug)]
pub(super) struct Task(JoinHandle<()>);

impl Gateway {
    pub(super) fn open(client: &Client) -> Arc<Self> {
        let waiters = Arc::new(Waiters::default());
        Arc::new(Gateway {
            services: Arc::clone(&client.services),
            listing: Arc::clone(&client.listing),
            session: client.services.registry().open_listener(Arc::<Waiters>::clone(&waiters)),
            mailbox: Arc::clone(&client.mailbox),
            steps: Mutex::default(),
            waiters,
            holding: Mutex::new(Some(BTreeSet::new())),
        })
    }

    /// Ends the session in its groups. Nothing is submitted afterwards.
    pub(super) fn close(&self) {
        self.services.registry().close(self.session);
        for group in self.holding.lock().take().unwrap_or_default() {
            self.services.groups().submit(group, self.session, 0, vec![Command::CloseSession], Blob::default());
        }
        self.waiters.0.lock().1.clear();
    }

    /// Has the session do something in its own task.
    pub(super) fn post(&self, step: impl FnOnce(&mut Streams, &mut Client) + Send + 'static) {
        self.steps.lock().push(Box::new(step));
        self.mailbox.push(Mail::Wake);
    }

    pub(super) fn take(&self) -> Vec<Step> {
        std::mem::take(&mut self.steps.lock())
    }

    /// Runs `work` aside, then has the session go on with the result.
    pub(super) fn later<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl Future<Output = T> + Send + 'static,
        then: impl FnOnce(&mut Streams, &mut Client, T) + Send + 'static,
    ) -> Task {
        let gateway = Arc::clone(self);
        Task(telemetry::spawn(TaskKind::Connection, "stream-session", async move {
            let result = work.await;
            gateway.post(move |streams, client| then(streams, client, result));
        }))
    }

    /// Submits a chunk. `then` runs on a thread of replication, and must not block.
    pub(super) fn submit(
        &self,
        group: GroupId,
        commands: Vec<Command>,
        blob: Blob,
        then: impl FnOnce(ChunkReplies) + Send + 'static,
    ) {
        let Some(holding) = &mut *self.holding.lock() else { return };
        let subscribes =
            matches!(commands[..], [Command::Attach { .. } | Command::Stream(stream::Command::Subscribe { .. })]);
        holding.extend(subscribes.then_some(group));
        let token = {
            let (token, waiting) = &mut *self.waiters.0.lock();
            *token += 1;
            waiting.insert(*token, Box::new(then));
            *token
        };
        self.services.groups().submit(group, self.session, token, commands, blob);
    }

    /// Submits a command whose answer does not matter.
    pub(super) fn tell(&self, group: GroupId, command: Command) {
        self.submit(group, vec![command], Blob::default(), drop);
    }

    /// Submits a command that may be applied twice, and returns its reply unless that is a refusal.
    pub(super) async fn ask(self: Arc<Self>, group: GroupId, command: Command) -> Result<Reply, StreamError> {
        loop {
            let (sender, replies) = oneshot::channel();
            self.submit(group, vec![command.clone()], Blob::default(), |replies| drop(sender.send(replies)));
            match replies.await {
                Ok(ChunkReplies::AppliedUnanswered) => {}
                Ok(ChunkReplies::Applied(mut answers)) => match answers.pop() {
                    Some(Answer::Reply(reply)) if !matches!(reply, Reply::Refused(_)) => return Ok(reply),
                    _ => return Err(StreamError::Unavailable),
                },
                Ok(ChunkReplies::Unavailable) | Err(_) => return Err(StreamError::Unavailable),
            }
        }
    }

    /// Asks the stream's leader, which may have been replaced a moment ago.
    pub(super) async fn query(&self, stream: &Stream, query: Query) -> Result<stream::Answer, StreamError> {
        let answer = self.services.groups().query_stream(stream.group, stream.id, query);
        timeout(LEADER_TIMEOUT, answer).await.map_err(|_| StreamError::Unavailable)
    }

    /// Asks after an entry of the log, so that the answer has all that was confirmed before, through whichever node.
    pub(super) async fn query_committed(
        self: Arc<Self>,
        stream: Stream,
        query: Query,
    ) -> Result<stream::Answer, StreamError> {
        Arc::clone(&self).ask(stream.group, Command::Touch { queue: stream.id }).await?;
        self.query(&stream, query).await
    }
}

impl Listener for Waiters {
    fn replied(&self, token: u64, replies: ChunkReplies) {
        let Some(then) = self.0.lock().1.remove(&token) else { return };
        then(replies);
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl fmt::Debug for Gateway {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Gateway").field("session", &self.session).finish_non_exhaustive()
    }
}

impl fmt::Debug for Waiters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Waiters").finish_non_exhaustive()
    }
}
