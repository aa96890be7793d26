//! Publishers: gathers their entries into chunks, and confirms them when a majority has synced.

use std::sync::Arc;

use auth::Access;
use bytes::Bytes;
use queue::{Command, Enqueue, EnqueueRun, Mark, Reply};
use replication::{Answer as GroupAnswer, ChunkReplies};
use stream_codec::{Answer, Call, Code, Published, record};
use types::BlobBuilder;

use super::{
    Stream, StreamSession,
    dispatch::{Served, Stop},
    line::Line,
    tracking::Named,
};
use crate::{
    connection::{Context, Shared},
    statistics::Count,
};

/// The size at which a publisher's chunk takes no further frame, and the number of entries at which it does not.
const DRAFT_BYTES: usize = 1024 * 1024;
const DRAFT_ENTRIES: usize = 65_536;
/// Most messages of a batch in the stream. Consumers give credit by the batch, and have no other way to bound their backlog.
const BATCH_MAX: u32 = 128;
/// The most that the records of one frame may take beside their bodies, and the share of each offset in that. A few
/// bytes of sub-entries can stand for very many messages; this allows 262,144 at most. Unit: bytes.
const OVERHEAD_MAX: usize = 16 * 1024 * 1024;
const OFFSET_BYTES: usize = 64;

#[derive(Debug)]
pub(super) struct Publisher {
    pub(super) number: u32,
    pub(super) stream: Stream,
    /// The key of its last publishing id, if it has a name.
    mark: Option<Mark>,
    /// The number of its chunks that are not answered.
    in_flight: usize,
    draft: Draft,
}

/// A chunk in the making.
#[derive(Debug, Default)]
struct Draft {
    blob: BlobBuilder,
    sizes: Vec<u32>,
    /// The publishing id of each slot, if the publisher has a name.
    numbers: Vec<u64>,
    /// The publishing ids that its answer confirms.
    ids: Vec<u64>,
}

impl Publisher {
    fn add(&mut self, shared: &mut Shared, published: &Published) {
        let Draft { blob, sizes, numbers, ids } = &mut self.draft;
        ids.push(published.id);
        // The stream only compares ids with those of earlier chunks.
        if numbers.last().is_some_and(|last| published.id <= *last) {
            return;
        }
        record::store(published, blob, sizes, |push| push(shared.next_stamp()));
        published.entry.bodies().iter().for_each(|body| shared.tally.sizes.add(body.len()));
        if self.mark.is_some() {
            numbers.resize(sizes.len(), published.id);
        }
    }

    fn is_full(&self) -> bool {
        self.draft.blob.record_bytes() >= DRAFT_BYTES || self.draft.ids.len() >= DRAFT_ENTRIES
    }

    /// A publisher with a name has one chunk in flight. If one failed and the next raised the mark, the stream would take
    /// the first one's messages for doubles when they come again.
    fn submit(&mut self, shared: &mut Shared, line: &Arc<Line>, id: u8) {
        if self.draft.ids.is_empty() || (self.mark.is_some() && self.in_flight > 0) {
            return;
        }
        let Draft { mut blob, sizes, numbers, mut ids } = std::mem::take(&mut self.draft);
        if self.mark.is_some() {
            // Clients keep their messages by id, and the one for Rust panics at a second confirm.
            ids.sort_unstable();
            ids.dedup();
        }
        let (count, bytes, number, back) = (blob.slot_count(), blob.record_bytes(), self.number, Arc::clone(line));
        let run = |first_slot| EnqueueRun {
            queue: self.stream.id,
            first_slot,
            count: BATCH_MAX.min(count - first_slot),
            ..EnqueueRun::default()
        };
        let runs = (0..count.div_ceil(BATCH_MAX)).map(|batch| run(batch * BATCH_MAX)).collect();
        let enqueue = Enqueue { first_slot: 0, sizes, runs, source: self.mark.map(|mark| mark.source(numbers)) };
        self.in_flight += 1;
        shared.in_flight_bytes += bytes;
        shared.tally.published += u64::from(count);
        shared.tally.published_bytes += u64::try_from(bytes).unwrap_or(u64::MAX);
        [Count::Publish, Count::PublishConfirm]
            .into_iter()
            .for_each(|what| shared.tally.with_nothing(0).add(what, count.into()));
        line.submit(self.stream.group, vec![Command::Enqueue(enqueue)], blob.finish(), move |replies| {
            back.post(move |session, cx| {
                cx.shared.in_flight_bytes -= bytes;
                session.published(cx, (id, number), &ids, count, &replies);
            });
        });
    }
}

impl StreamSession {
    pub(super) fn declare_publisher(
        &mut self,
        cx: &mut Context<'_>,
        call: Call,
        id: u8,
        name: &Bytes,
        stream: &Bytes,
    ) -> Served {
        let stream = Stream::find(cx.shared, Access::Write, stream)?;
        stream.check_origin(cx.shared)?;
        let mark = (!name.is_empty()).then(|| Named::Publisher.mark(&stream, name)).transpose()?;
        if self.publishers.iter().any(|(there, other)| *there == id || (mark.is_some() && other.mark == mark)) {
            return Err(Code::PRECONDITION_FAILED.into());
        }
        let (number, line) = (self.watch(&stream), Arc::clone(&self.line));
        self.publishers
            .insert(id, Publisher { number, stream: stream.clone(), mark, in_flight: 0, draft: Draft::default() });
        cx.shared.services.activities().stream_publisher_added();
        let declare = async move {
            // Metadata has a new stream before its group has.
            Arc::clone(&line).ask(stream.group, Command::Inspect { queue: stream.id }).await?;
            if let Some(mark) = mark {
                line.reserve(stream, mark).await?;
            }
            Ok(Answer::Done)
        };
        self.wait_for(declare, move |session, _, outcome: Result<_, Code>| {
            let is_there = session.publishers.contains_key(&id);
            let outcome = if is_there { outcome } else { Err(Code::STREAM_NOT_AVAILABLE) };
            if outcome.is_err() {
                session.remove_publisher(id);
            }
            session.output.answer(call, outcome);
        });
        Ok(())
    }

    pub(super) fn publish(&mut self, cx: &mut Context<'_>, id: u8, entries: &[Published]) -> Served {
        let ids = || entries.iter().map(|entry| entry.id).collect::<Vec<_>>();
        let Some(publisher) = self.publishers.get_mut(&id) else {
            self.output.confirm(id, &ids(), Err(Code::PUBLISHER_DOES_NOT_EXIST));
            return Ok(());
        };
        cx.note_publisher();
        let user = cx.shared.user_name().len();
        let overhead = |Published { entry, filter, .. }: &Published| {
            entry.count() * OFFSET_BYTES + entry.bodies().len() * (user + filter.as_ref().map_or(0, Bytes::len))
        };
        if entries.iter().map(overhead).sum::<usize>() > OVERHEAD_MAX {
            self.fail(cx, Code::FRAME_TOO_LARGE, "frame too large: its sub-entries have too many messages");
            return Ok(());
        }
        if publisher.is_full() {
            publisher.submit(cx.shared, &self.line, id);
        }
        if publisher.is_full() || cx.shared.is_blocked {
            return Err(Stop::Behind);
        }
        entries.iter().for_each(|entry| publisher.add(cx.shared, entry));
        Ok(())
    }

    pub(super) fn delete_publisher(&mut self, cx: &Context<'_>, call: Call, id: u8) -> Served {
        self.check_settled(cx)?;
        self.remove_publisher(id).ok_or(Code::PUBLISHER_DOES_NOT_EXIST)?;
        self.output.answer(call, Ok(Answer::Done));
        Ok(())
    }

    pub(super) fn remove_publisher(&mut self, id: u8) -> Option<()> {
        let Publisher { number, stream, .. } = self.publishers.remove(&id)?;
        self.unwatch(number, &stream);
        self.line.services.activities().stream_publisher_removed();
        Some(())
    }

    pub(super) fn submit_drafts(&mut self, cx: &mut Context<'_>) {
        self.publishers.iter_mut().for_each(|(id, publisher)| publisher.submit(cx.shared, &self.line, *id));
    }

    /// Holds a request back until all publishes and offsets before it are answered.
    pub(super) fn check_settled(&self, cx: &Context<'_>) -> Served {
        let has_drafts = self.publishers.values().any(|publisher| !publisher.draft.ids.is_empty());
        if has_drafts || cx.shared.in_flight_bytes > 0 { Err(Stop::Behind) } else { Ok(()) }
    }

    /// Confirms a chunk, or ends its publisher: clients then send again what is not confirmed.
    fn published(
        &mut self,
        cx: &mut Context<'_>,
        (id, number): (u8, u32),
        ids: &[u64],
        count: u32,
        replies: &ChunkReplies,
    ) {
        let Some(publisher) = self.publishers.get_mut(&id).filter(|publisher| publisher.number == number) else {
            return;
        };
        publisher.in_flight -= 1;
        let is_stored = match replies {
            ChunkReplies::Applied(answers) => *answers == [GroupAnswer::Reply(Reply::Done)],
            ChunkReplies::AppliedUnanswered => true,
            ChunkReplies::Unavailable => false,
        };
        if !is_stored {
            return self.end_where(cx, |there, _| there == number);
        }
        self.output.confirm(id, ids, Ok(()));
        cx.shared.tally.confirmed += u64::from(count);
        cx.shared.tally.with_nothing(0).add(Count::Confirm, count.into());
    }
}
