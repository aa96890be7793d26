//! The streams of one group, and the dispatch of commands to them.

use std::{collections::BTreeSet, sync::Arc};

use types::{ConsumerKey, MessageRef, QueueId, SessionId, Timestamp};

use crate::{
    Append, Batch, BlockMap, Command, Context, EntryKind, InvariantBroken, References, Refusal, Reply, Stream,
    state::hold,
};

/// The state of all streams of one group.
///
/// A clone shares the streams, so a checkpoint is taken of a clone while the original goes on.
#[derive(Clone, Debug, Default)]
pub struct Machine {
    pub(crate) streams: BlockMap<QueueId, Arc<Stream>>,
    /// The streams whose messages expire, by the time at which the oldest do.
    deadlines: BTreeSet<(Timestamp, QueueId)>,
}

impl Machine {
    /// Applies one command. Like every change of a stream, it first drops the messages that are too old.
    pub fn apply(&mut self, command: &Command, cx: &mut Context<'_>) -> Reply {
        if let Command::Create { stream, retention, first_offset } = command
            && !self.streams.contains_key(stream)
        {
            self.insert(*stream, Stream::new(*stream, *retention));
            self.skip_to(*stream, *first_offset, cx);
        }
        reply(self.change(command.stream(), cx, |stream, cx| apply(stream, command, cx)))
    }

    /// Appends messages that have no publishing ids. Returns whether the stream exists.
    pub fn append(&mut self, id: QueueId, batch: Batch, cx: &mut Context<'_>) -> bool {
        self.change(id, cx, |stream, cx| stream.append(batch, cx)).is_some()
    }

    /// Removes a consumer, if it is there. A role that it held goes to the next member of its group.
    pub fn unsubscribe(&mut self, id: QueueId, consumer: ConsumerKey, cx: &mut Context<'_>) {
        self.change(id, cx, |stream, _| stream.consumers.remove(consumer));
    }

    /// Removes all consumers of a session from a stream.
    pub fn close_session(&mut self, id: QueueId, session: SessionId, cx: &mut Context<'_>) {
        self.change(id, cx, |stream, _| {
            let consumers: Vec<ConsumerKey> = stream.consumers.of_session(session).collect();
            consumers.into_iter().for_each(|consumer| stream.consumers.remove(consumer));
        });
    }

    /// Drops the messages of one stream that are too old, and returns the stream.
    pub fn refresh(&mut self, id: QueueId, cx: &mut Context<'_>) -> Option<&Stream> {
        self.change(id, cx, |_, _| ())?;
        self.get(id)
    }

    /// Drops a stream's messages in the log entries for which `is_lost` holds, and leaves a gap in its offsets. Returns
    /// their number; `None` when there is no such stream. It needs data format 4.
    pub fn drop_lost(&mut self, id: QueueId, is_lost: impl Fn(u64) -> bool, cx: &mut Context<'_>) -> Option<u64> {
        self.change(id, cx, |stream, cx| {
            let before = stream.index.messages();
            stream.index.drop_runs(|run| {
                let is_dropped = is_lost(run.index);
                if is_dropped {
                    cx.references.release(run.index, run.count);
                }
                is_dropped
            });
            before - stream.index.messages()
        })
    }

    /// Leaves a gap in a stream's offsets, so that the next message gets at least this one. It needs data format 4.
    pub fn skip_to(&mut self, id: QueueId, offset: u64, cx: &mut Context<'_>) {
        self.change(id, cx, |stream, _| stream.next_offset = stream.next_offset.max(offset));
    }

    /// Deletes a stream with its entries, and releases its messages. Returns it as it was.
    pub fn delete(&mut self, id: QueueId, references: &mut dyn References) -> Option<Arc<Stream>> {
        let stream = self.remove(id)?;
        references.release_runs(stream.index.clone());
        Some(stream)
    }

    /// Returns a machine that has only this stream, or none. It shares the stream's memory.
    #[must_use]
    pub fn only(&self, id: QueueId) -> Machine {
        let stream = self.streams.get(&id);
        Machine {
            streams: stream.map(|stream| (id, Arc::clone(stream))).into_iter().collect(),
            deadlines: stream.and_then(|stream| Some((stream.deadline()?, id))).into_iter().collect(),
        }
    }

    /// Removes a stream. The host stays responsible for its references.
    pub fn remove(&mut self, id: QueueId) -> Option<Arc<Stream>> {
        let stream = self.streams.remove(&id)?;
        if let Some(deadline) = stream.deadline() {
            self.deadlines.remove(&(deadline, id));
        }
        Some(stream)
    }

    /// Adds the streams of another machine, whose references the host has counted. Their ids must be new here.
    pub fn merge(&mut self, other: Machine) {
        for (id, stream) in other.streams.iter() {
            self.streams.insert(*id, Arc::clone(stream));
        }
        self.deadlines.extend(other.deadlines);
    }

    /// Lets all runs refer to copies of their records, which must be in the same order. `copy_of` gets the first
    /// record of a run and its length.
    pub fn relocate(&mut self, copy_of: &dyn Fn(MessageRef, u32) -> MessageRef) {
        for stream in self.streams.iter_mut().map(|(_, stream)| Arc::make_mut(stream)) {
            stream.index.relocate(copy_of);
        }
    }

    /// Drops messages that are too old. Each stream and each run takes one unit of the budget; the rest stays due.
    pub fn tick(&mut self, budget: &mut u64, cx: &mut Context<'_>) {
        while *budget > 0
            && let Some(&(deadline, id)) = self.deadlines.first()
            && deadline <= cx.now
        {
            *budget -= 1;
            self.change_within(budget, id, cx, |_, _| ());
        }
    }

    /// Returns when the next [`Machine::tick`] is due; `None` when no message waits to expire.
    pub fn next_deadline(&self) -> Option<Timestamp> {
        self.deadlines.first().map(|(deadline, _)| *deadline)
    }

    /// Returns a stream.
    pub fn get(&self, id: QueueId) -> Option<&Stream> {
        self.streams.get(&id).map(Arc::as_ref)
    }

    /// Returns all streams, by ascending id.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (QueueId, &Stream)> {
        self.streams.iter().map(|(id, stream)| (*id, stream.as_ref()))
    }

    /// Returns the ids of the streams after this one, ascending; of all streams for `None`.
    pub fn ids_after(&self, id: Option<QueueId>) -> impl Iterator<Item = QueueId> {
        self.streams.keys_after(id)
    }

    /// Checks all invariants. It walks the whole state.
    ///
    /// # Errors
    /// The first invariant that does not hold.
    pub fn check(&self) -> Result<(), InvariantBroken> {
        self.streams.values().try_for_each(|stream| stream.check())?;
        let deadlines: BTreeSet<_> = self.iter().filter_map(|(id, stream)| Some((stream.deadline()?, id))).collect();
        hold(deadlines == self.deadlines, "its deadline is not registered")
    }

    /// Adds a stream. There must be none with that id.
    pub(crate) fn insert(&mut self, id: QueueId, stream: Stream) {
        self.deadlines.extend(stream.deadline().map(|deadline| (deadline, id)));
        self.streams.insert(id, Arc::new(stream));
    }

    /// Drops what is too old in a stream, and then changes it. `None` when it does not exist.
    pub(crate) fn change<R>(
        &mut self,
        id: QueueId,
        cx: &mut Context<'_>,
        change: impl FnOnce(&mut Stream, &mut Context<'_>) -> R,
    ) -> Option<R> {
        let mut budget = u64::MAX;
        self.change_within(&mut budget, id, cx, change)
    }

    fn change_within<R>(
        &mut self,
        budget: &mut u64,
        id: QueueId,
        cx: &mut Context<'_>,
        change: impl FnOnce(&mut Stream, &mut Context<'_>) -> R,
    ) -> Option<R> {
        let stream = Arc::make_mut(self.streams.get_mut(&id)?);
        let before = stream.deadline();
        if before.is_some_and(|deadline| deadline <= cx.now) {
            stream.expire(budget, cx);
        }
        let result = change(stream, cx);
        let after = stream.deadline();
        if after != before {
            if let Some(deadline) = before {
                self.deadlines.remove(&(deadline, id));
            }
            self.deadlines.extend(after.map(|deadline| (deadline, id)));
        }
        Some(result)
    }
}

/// Turns the result of [`Machine::change`] into a reply.
pub(crate) fn reply(result: Option<Result<Reply, Refusal>>) -> Reply {
    result.unwrap_or(Err(Refusal::NoSuchStream)).unwrap_or_else(Reply::Refused)
}

fn apply(stream: &mut Stream, command: &Command, cx: &mut Context<'_>) -> Result<Reply, Refusal> {
    match command {
        Command::Create { .. } => {}
        Command::Configure { retention, .. } => {
            stream.retention = *retention;
            stream.trim(cx);
        }
        Command::Append(Append { publisher, messages, .. }) => {
            let kind = EntryKind::PublishingId;
            if !stream.entries.has_room_for(kind, publisher) {
                return Err(Refusal::TooManyNames);
            }
            let last_id = stream.entries.get(kind, publisher);
            if let Some(id) = stream.append_after(last_id, messages, cx)?.max(last_id) {
                stream.entries_mut().set(kind, publisher, id);
            }
        }
        Command::StoreOffset { name, offset, .. } => {
            if !stream.entries.has_room_for(EntryKind::Offset, name) {
                return Err(Refusal::TooManyNames);
            }
            stream.entries_mut().set(EntryKind::Offset, name, *offset);
        }
        Command::DeleteEntry { kind, key, .. } => {
            if !stream.entries_mut().delete(*kind, key) {
                return Err(Refusal::NoSuchEntry);
            }
        }
        Command::Subscribe { number, exclusive, group, .. } => {
            let consumer = cx.consumer(*number);
            if stream.consumers.add(consumer, *exclusive)?
                && let Some(membership) = group
            {
                stream.consumers.join(consumer, membership);
            }
            return Ok(Reply::Subscribed { next_offset: stream.next_offset });
        }
        Command::Release { number, epoch, .. } => stream.consumers.release(cx.consumer(*number), *epoch),
    }
    Ok(Reply::Done)
}
