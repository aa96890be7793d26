//! Stores the offsets of consumers, and answers queries for these, for publishing ids and for the ends of a stream.

use std::sync::Arc;

use auth::Access;
use bytes::Bytes;
use queue::{Command, Refusal, Reply};
use replication::ChunkReplies;
use stream::{Answer, ENTRIES_MAX, EntryKind, Name, Query, StreamState};
use tracing::warn;
use types::Blob;

use super::{
    Extent, Start, Stream, StreamEvent, StreamResponse, Streams,
    dispatch::{DONE, Served},
    gateway::Gateway,
};
use crate::{Client, StreamError};

/// The weight of a stored offset among the bytes that a connection has in flight.
const OFFSET_BYTES: usize = 1024;

/// Checks the name of an offset, a publisher or a consumer group.
pub(super) fn checked_name(name: &[u8]) -> Result<Name, StreamError> {
    Name::new(name).map_err(|_| StreamError::Invalid(format!("a name is longer than {} bytes", Name::BYTES_MAX)))
}

/// Logs that a stream has no room for another name, and returns the error for the client.
pub(super) fn too_many_names(stream: &Stream) -> StreamError {
    let (stream, advice) = (stream.name.to_string_lossy(), "configure clients to reuse their names after a restart");
    warn!(stream, most = ENTRIES_MAX, advice, "a stream has too many names of publishers and consumers");
    StreamError::TooManyNames
}

impl Gateway {
    /// Returns whether a stream can take a value under this name.
    pub(super) async fn has_room(
        self: Arc<Self>,
        stream: Stream,
        kind: EntryKind,
        name: Name,
    ) -> Result<bool, StreamError> {
        let answer = self.query(&stream, Query::Entry { kind, name }).await?;
        Ok(!matches!(answer, Answer::Entry { has_room: false, .. }))
    }

    /// Returns a stored offset or a publishing id, with all that was confirmed before.
    pub(super) async fn entry(
        self: Arc<Self>,
        stream: Stream,
        kind: EntryKind,
        name: Name,
    ) -> Result<Option<u64>, StreamError> {
        let answer = self.query_committed(stream, Query::Entry { kind, name }).await?;
        Ok(if let Answer::Entry { value, .. } = answer { value } else { None })
    }
}

impl Streams {
    pub(super) fn store_offset(&mut self, client: &mut Client, stream: &Bytes, name: &Bytes, offset: u64) -> Served {
        let stream = Stream::find(client, Access::Read, stream)?;
        let name = checked_name(name)?;
        let store = Command::Stream(stream::Command::StoreOffset { stream: stream.id, name, offset });
        self.submit_offset(client, stream, store);
        DONE
    }

    /// Submits the command that stores an offset. Only a failure is reported, unless the stream was deleted.
    fn submit_offset(&self, client: &mut Client, stream: Stream, store: Command) {
        let back = Arc::clone(&self.gateway);
        client.in_flight_bytes += OFFSET_BYTES;
        self.gateway.submit(stream.group, vec![store], Blob::default(), move |replies| {
            back.post(move |streams, client| {
                client.in_flight_bytes -= OFFSET_BYTES;
                let full = replication::Answer::Reply(Reply::Refused(Refusal::TooManyNames));
                let error = match replies {
                    ChunkReplies::Applied(answers) if answers.contains(&full) => too_many_names(&stream),
                    ChunkReplies::Unavailable => StreamError::Unavailable,
                    ChunkReplies::Applied(_) | ChunkReplies::AppliedUnanswered => return,
                };
                streams.events.push_back(StreamEvent::OffsetNotStored(error));
            });
        });
    }

    /// Responds with a stored offset, or with a publisher's last id.
    pub(super) fn query(&mut self, client: &mut Client, kind: EntryKind, stream: &Bytes, name: &Bytes) -> Served {
        let stream = Stream::find(client, Access::Read, stream)?;
        self.check_settled(client)?;
        let value = Arc::clone(&self.gateway).entry(stream, kind, checked_name(name)?);
        Ok(self.respond_later(async move {
            value.await.map(|value| match kind {
                EntryKind::Offset => StreamResponse::StoredOffset(value),
                EntryKind::PublishingId => StreamResponse::PublishingId(value),
            })
        }))
    }

    pub(super) fn extent(&mut self, client: &mut Client, stream: &Bytes) -> Served {
        let stream = Stream::find(client, Access::Read, stream)?;
        Ok(self.respond_from(stream, Query::State, |answer| {
            // Metadata has a new stream before its group has.
            let state = if let Answer::State(state) = answer { state } else { StreamState::default() };
            let StreamState { first_offset: first, last_batch, next_offset: end, .. } = state;
            StreamResponse::Extent(Extent { first, last_batch, end })
        }))
    }

    pub(super) fn resolve(&mut self, client: &mut Client, stream: &Bytes, start: Start) -> Served {
        let stream = Stream::find(client, Access::Read, stream)?;
        Ok(self.respond_from(stream, Query::Offset(start.unresolved()), |answer| {
            StreamResponse::Resolved(if let Answer::Offset(offset) = answer { Some(offset) } else { None })
        }))
    }

    fn respond_from(
        &mut self,
        stream: Stream,
        query: Query,
        response: impl FnOnce(Answer) -> StreamResponse + Send + 'static,
    ) -> Option<StreamResponse> {
        let answer = Arc::clone(&self.gateway).query_committed(stream, query);
        self.respond_later(async move { answer.await.map(response) })
    }
}
