//! Stores the offsets of consumers, and answers questions for these, for publishing ids and for the ends of a stream.

use std::sync::Arc;

use auth::Access;
use bytes::Bytes;
use queue::{Mark, StreamFacts, StreamQuestion, StreamStart};
use sha2::{Digest, Sha256};
use stream_codec::{Answer, Call, Code, Offset};
use tracing::warn;
use types::Blob;

use super::{Stream, StreamSession, dispatch::Served, line::Line, subscribe::start};
use crate::connection::Context;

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
pub(super) enum Named {
    Publisher,
    Offset,
    Group,
}

impl Named {
    /// Returns the key of a name. Keys are stored, so this function must not change.
    pub(super) fn mark(self, stream: &Stream, name: &[u8]) -> Result<Mark, Code> {
        if name.len() > NAME_MAX {
            return Err(Code::PRECONDITION_FAILED);
        }
        let kind = match self {
            Named::Publisher => b"p",
            Named::Offset => b"o",
            Named::Group => b"g",
        };
        let hash =
            Sha256::new().chain_update(stream.id.0.to_be_bytes()).chain_update(kind).chain_update(name).finalize();
        Ok(Mark::new(u64::from_be_bytes(std::array::from_fn(|at| hash[at]))))
    }
}

impl Line {
    /// Makes a mark one of its stream's, if that has room for it.
    pub(super) async fn reserve(self: Arc<Self>, stream: Stream, mark: Mark) -> Result<(), Code> {
        if Arc::clone(&self).look(stream.clone(), StreamQuestion::Mark(mark)).await?.other_marks >= MARKS_MAX {
            let (stream, advice) =
                (stream.name.to_string_lossy(), "configure clients to reuse their names after a restart");
            warn!(stream, most = MARKS_MAX, advice, "a stream has too many names of publishers and consumers");
            return Err(Code::PRECONDITION_FAILED);
        }
        self.tell(stream.group, mark.keep_with(stream.id));
        Ok(())
    }
}

impl StreamSession {
    /// Stores an offset. The protocol has no answer to that, so a stream that cannot take it costs the connection.
    pub(super) fn store_offset(&mut self, cx: &mut Context<'_>, name: &Bytes, stream: &Bytes, offset: u64) -> Served {
        let stream = Stream::find(cx.shared, Access::Read, stream)?;
        let (mark, group) = (Named::Offset.mark(&stream, name)?, stream.group);
        let store = move |session: &mut StreamSession, cx: &mut Context<'_>| {
            let back = Arc::clone(&session.line);
            cx.shared.in_flight_bytes += OFFSET_BYTES;
            session.line.submit(group, mark.set(offset).into(), Blob::default(), move |_| {
                back.post(|_, cx| cx.shared.in_flight_bytes -= OFFSET_BYTES);
            });
        };
        if self.marks.contains(&mark) {
            store(self, cx);
            return Ok(());
        }
        self.wait_for(Arc::clone(&self.line).reserve(stream, mark), move |session, cx, reserved| {
            if let Err(code) = reserved {
                return session.fail(cx, code, "cannot store an offset: the stream has no leader, or too many names");
            }
            if session.marks.insert(mark) && session.marks.len() > REMEMBERED_MAX {
                session.marks.pop_first();
            }
            store(session, cx);
        });
        Ok(())
    }

    /// Answers with a stored offset, or with a publisher's last id.
    pub(super) fn query(
        &mut self,
        cx: &mut Context<'_>,
        call: Call,
        kind: Named,
        name: &Bytes,
        stream: &Bytes,
    ) -> Served {
        let stream = Stream::find(cx.shared, Access::Read, stream)?;
        self.check_settled(cx)?;
        let (question, default) =
            (StreamQuestion::Mark(kind.mark(&stream, name)?), (kind == Named::Publisher).then_some(0));
        self.answer_from(call, stream, question, move |facts| facts.value.or(default).map(Answer::Number));
        Ok(())
    }

    pub(super) fn stats(&mut self, cx: &mut Context<'_>, call: Call, stream: &Bytes) -> Served {
        let stream = Stream::find(cx.shared, Access::Read, stream)?;
        self.answer_from(call, stream, StreamQuestion::Offset(StreamStart::Offset(0)), |facts| {
            let stats = [
                ("first_chunk_id", facts.first),
                ("last_chunk_id", facts.last_batch),
                ("committed_chunk_id", facts.last_batch),
                ("committed_offset", facts.end.saturating_sub(1)),
            ];
            Some(Answer::Stats(stats.map(|(name, offset)| (name, (facts.first < facts.end).then_some(offset))).into()))
        });
        Ok(())
    }

    pub(super) fn resolve(&mut self, cx: &mut Context<'_>, call: Call, stream: &Bytes, offset: Offset) -> Served {
        let stream = Stream::find(cx.shared, Access::Read, stream)?;
        self.answer_from(call, stream, StreamQuestion::Offset(start(offset)), |facts| {
            facts.value.map(Answer::Resolved)
        });
        Ok(())
    }

    fn answer_from(
        &mut self,
        call: Call,
        stream: Stream,
        question: StreamQuestion,
        answer: impl FnOnce(StreamFacts) -> Option<Answer> + Send + 'static,
    ) {
        let facts = Arc::clone(&self.line).read(stream, question);
        self.answer_later(call, async move { answer(facts.await?).ok_or(Code::NO_OFFSET) });
    }
}

#[cfg(test)]
mod tests {
    use types::{GroupId, QueueId, ShortStr};

    use super::*;

    #[test]
    fn the_keys_of_names_are_those_that_are_stored() {
        let stream = Stream { id: QueueId(7), group: GroupId(1), name: ShortStr::EMPTY };
        let keys =
            [Named::Publisher, Named::Offset, Named::Group].map(|kind| kind.mark(&stream, b"app").unwrap().bits());
        assert_eq!(keys, [0xe288_7da2_650b_7918, 0xb81d_566d_7a8f_c24c, 0xf4b4_7cab_c871_162a]);
    }
}
