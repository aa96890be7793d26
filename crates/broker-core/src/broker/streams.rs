//! Operators' access to streams: their extent, stored offsets, publishing ids and consumer groups.

use std::time::Duration;

use queue::{Command, Refusal, Reply};
use stream::{Answer, EntryKind, EntryPage, Key, Name, Query, StreamState};
use tokio::time::timeout;
use types::{Blob, GroupId, QueueId};

use super::Broker;
use crate::stream_admin::StreamAdminError;

/// The longest wait for a leader's answer: several elections.
const LEADER_TIMEOUT: Duration = Duration::from_secs(8);

impl Broker {
    /// Asks a stream's leader for its extent.
    ///
    /// # Errors
    /// When there is no such stream, or no leader answers.
    pub async fn stream_state(&self, stream: QueueId) -> Result<StreamState, StreamAdminError> {
        let Answer::State(state) = self.query_stream(stream, Query::State).await? else {
            return Err(StreamAdminError::Unavailable);
        };
        Ok(state)
    }

    /// Returns the extent of a stream in this node's replica, which may lag; `None` without one. It does not lock the metadata.
    pub fn local_stream_state(&self, group: GroupId, stream: QueueId) -> Option<StreamState> {
        self.services.attached()?.groups.local_stream_state(group, stream)
    }

    /// Returns a page of up to 1,000 stored offsets or publishing ids: the named ones, and then those of either kind of
    /// which only a hash is known.
    ///
    /// # Errors
    /// When there is no such stream, or no leader answers.
    pub async fn stream_entries(
        &self,
        stream: QueueId,
        kind: EntryKind,
        after: Option<Key>,
        limit: usize,
    ) -> Result<EntryPage, StreamAdminError> {
        let Answer::Entries(page) = self.query_stream(stream, Query::Entries { kind, after, limit }).await? else {
            return Err(StreamAdminError::Unavailable);
        };
        Ok(page)
    }

    /// Stores an offset, as a consumer with that name would.
    ///
    /// # Errors
    /// When there is no such stream, it has no room for the name, or no leader answers.
    pub async fn store_stream_offset(&self, stream: QueueId, name: Name, offset: u64) -> Result<(), StreamAdminError> {
        let store = Command::Stream(stream::Command::StoreOffset { stream, name, offset });
        self.change_stream(stream, vec![store]).await.map(drop)
    }

    /// Deletes a stored offset or a publishing id. Returns whether it was there.
    ///
    /// # Errors
    /// When there is no such stream, or no leader answers.
    pub async fn delete_stream_entry(
        &self,
        stream: QueueId,
        kind: EntryKind,
        key: Key,
    ) -> Result<bool, StreamAdminError> {
        let delete = Command::Stream(stream::Command::DeleteEntry { stream, kind, key });
        Ok(self.change_stream(stream, vec![delete]).await? == Reply::Done)
    }

    fn group_of_stream(&self, stream: QueueId) -> Result<GroupId, StreamAdminError> {
        let machine = self.read_metadata();
        let group = machine.queue_by_id(stream).filter(|queue| queue.is_stream()).map(|queue| queue.group);
        group.ok_or(StreamAdminError::NoSuchStream)
    }

    async fn query_stream(&self, stream: QueueId, query: Query) -> Result<Answer, StreamAdminError> {
        let answer = self.services.groups().query_stream(self.group_of_stream(stream)?, stream, query);
        match timeout(LEADER_TIMEOUT, answer).await {
            Ok(Answer::NoSuchStream) => Err(StreamAdminError::NoSuchStream),
            Ok(answer) => Ok(answer),
            Err(_) => Err(StreamAdminError::Unavailable),
        }
    }

    /// Submits commands once, since a repetition could undo what a client has stored since. Returns the last reply.
    async fn change_stream(&self, stream: QueueId, commands: Vec<Command>) -> Result<Reply, StreamAdminError> {
        let group = self.group_of_stream(stream)?;
        let answers = self.services.backend().ask(group, commands, Blob::default()).await;
        match answers.ok().flatten().and_then(|mut answers| answers.pop()) {
            Some(replication::Answer::Reply(reply)) => match reply {
                Reply::Refused(Refusal::NoSuchQueue) => Err(StreamAdminError::NoSuchStream),
                Reply::Refused(Refusal::TooManyNames) => Err(StreamAdminError::TooManyNames),
                reply => Ok(reply),
            },
            Some(_) | None => Err(StreamAdminError::Unavailable),
        }
    }
}
