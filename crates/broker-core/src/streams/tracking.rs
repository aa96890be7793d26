//! Stores the offsets of consumers, and answers questions for these, for publishing ids and for the ends of a stream.

use std::sync::Arc;

use auth::Access;
use bytes::Bytes;
use queue::{Mark, StreamFacts, StreamQuestion, StreamStart};
use sha2::{Digest, Sha256};
use tracing::warn;
use types::Blob;

use super::{
    Extent, Start, Stream, StreamEvent, StreamResponse, Streams,
    dispatch::{DONE, Served},
    gateway::Gateway,
};
use crate::{Client, StreamError};

/// The longest name, as in RabbitMQ. Unit: bytes.
const NAME_MAX: usize = 256;
/// Most names of one stream. They last as long as it does, and take about 10 MB on each replica.
const MARKS_MAX: u64 = 65_536;
/// Most marks that a session remembers; for any other it asks again.
const REMEMBERED_MAX: usize = 4096;
/// The weight of a stored offset among the bytes that a connection has in flight.
const OFFSET_BYTES: usize = 1024;

/// The kinds of names that a stream knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NameKind {
    Publisher,
    Offset,
    Group,
}

impl NameKind {
    /// Returns the key of a name. Keys are stored, so this function must not change.
    pub(super) fn mark(self, stream: &Stream, name: &[u8]) -> Result<Mark, StreamError> {
        if name.len() > NAME_MAX {
            return Err(StreamError::Invalid(format!("a name is longer than {NAME_MAX} bytes")));
        }
        let kind = match self {
            NameKind::Publisher => b"p",
            NameKind::Offset => b"o",
            NameKind::Group => b"g",
        };
        let hash =
            Sha256::new().chain_update(stream.id.0.to_be_bytes()).chain_update(kind).chain_update(name).finalize();
        Ok(Mark::new(u64::from_be_bytes(std::array::from_fn(|at| hash[at]))))
    }
}

impl Gateway {
    /// Makes a mark one of its stream's, if that has room for it.
    pub(super) async fn reserve(self: Arc<Self>, stream: Stream, mark: Mark) -> Result<(), StreamError> {
        if Arc::clone(&self).look(stream.clone(), StreamQuestion::Mark(mark)).await?.other_marks >= MARKS_MAX {
            let (stream, advice) =
                (stream.name.to_string_lossy(), "configure clients to reuse their names after a restart");
            warn!(stream, most = MARKS_MAX, advice, "a stream has too many names of publishers and consumers");
            return Err(StreamError::TooManyNames);
        }
        self.tell(stream.group, mark.keep_with(stream.id));
        Ok(())
    }
}

impl Streams {
    pub(super) fn store_offset(&mut self, client: &mut Client, stream: &Bytes, name: &Bytes, offset: u64) -> Served {
        let stream = Stream::find(client, Access::Read, stream)?;
        let (mark, group) = (NameKind::Offset.mark(&stream, name)?, stream.group);
        let store = move |streams: &mut Streams, client: &mut Client| {
            let back = Arc::clone(&streams.gateway);
            client.in_flight_bytes += OFFSET_BYTES;
            streams.gateway.submit(group, mark.set(offset).into(), Blob::default(), move |_| {
                back.post(|_, client| client.in_flight_bytes -= OFFSET_BYTES);
            });
        };
        if self.marks.contains(&mark) {
            store(self, client);
            return DONE;
        }
        Ok(self.finish_after(Arc::clone(&self.gateway).reserve(stream, mark), move |streams, client, reserved| {
            reserved.inspect_err(|error| streams.events.push_back(StreamEvent::OffsetNotStored(error.clone())))?;
            if streams.marks.insert(mark) && streams.marks.len() > REMEMBERED_MAX {
                streams.marks.pop_first();
            }
            store(streams, client);
            Ok(StreamResponse::Done)
        }))
    }

    /// Responds with a stored offset, or with a publisher's last id.
    pub(super) fn query(&mut self, client: &mut Client, kind: NameKind, stream: &Bytes, name: &Bytes) -> Served {
        let stream = Stream::find(client, Access::Read, stream)?;
        self.check_settled(client)?;
        let question = StreamQuestion::Mark(kind.mark(&stream, name)?);
        let response =
            if kind == NameKind::Publisher { StreamResponse::PublishingId } else { StreamResponse::StoredOffset };
        Ok(self.respond_from(stream, question, move |facts| response(facts.value)))
    }

    pub(super) fn extent(&mut self, client: &mut Client, stream: &Bytes) -> Served {
        let stream = Stream::find(client, Access::Read, stream)?;
        Ok(self.respond_from(stream, StreamQuestion::Offset(StreamStart::Offset(0)), |facts| {
            StreamResponse::Extent(Extent { first: facts.first, last_batch: facts.last_batch, end: facts.end })
        }))
    }

    pub(super) fn resolve(&mut self, client: &mut Client, stream: &Bytes, start: Start) -> Served {
        let stream = Stream::find(client, Access::Read, stream)?;
        let question = StreamQuestion::Offset(start.unresolved());
        Ok(self.respond_from(stream, question, |facts| StreamResponse::Resolved(facts.value)))
    }

    fn respond_from(
        &mut self,
        stream: Stream,
        question: StreamQuestion,
        response: impl FnOnce(StreamFacts) -> StreamResponse + Send + 'static,
    ) -> Option<StreamResponse> {
        let facts = Arc::clone(&self.gateway).read(stream, question);
        self.respond_later(async move { facts.await.map(response) })
    }
}

#[cfg(test)]
mod tests {
    use types::{GroupId, QueueId, ShortStr};

    use super::*;

    #[test]
    fn the_keys_of_names_are_those_that_are_stored() {
        let stream = Stream { id: QueueId(7), group: GroupId(1), name: ShortStr::EMPTY };
        let keys = [NameKind::Publisher, NameKind::Offset, NameKind::Group]
            .map(|kind| kind.mark(&stream, b"app").unwrap().bits());
        assert_eq!(keys, [0xe288_7da2_650b_7918, 0xb81d_566d_7a8f_c24c, 0xf4b4_7cab_c871_162a]);
    }
}
