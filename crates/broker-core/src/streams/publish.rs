//! Publishers: gathers their entries into chunks, and confirms them when a majority has synced.

use std::sync::Arc;

use auth::Access;
use bytes::Bytes;
use queue::{Command, Enqueue, EnqueueRun, Reply};
use replication::{Answer, ChunkReplies};
use stream::{Append, EntryKind, Messages, Name};
use types::BlobBuilder;

use super::{
    Stream, StreamEvent, StreamResponse, Streams,
    dispatch::{Obstacle, Served},
    gateway::{Gateway, Task},
    tracking::{checked_name, too_many_names},
};
use crate::{Client, StreamError, listing::LivePublisher, statistics::Count};

/// The size at which a publisher's chunk takes no further entries, and the number of entries at which it does not.
const DRAFT_BYTES: usize = 1024 * 1024;
const DRAFT_ENTRIES: usize = 65_536;
/// Most messages of a batch in the stream. Consumers give credit by the batch, and have no other way to bound their backlog.
const BATCH_MAX: u32 = 128;

#[derive(Debug)]
pub(super) struct Publisher {
    pub(super) number: u32,
    pub(super) stream: Stream,
    /// The name under which the stream keeps its last publishing id.
    name: Option<Name>,
    /// The number of its chunks that are not confirmed.
    in_flight: usize,
    /// Finds out whether a chunk was stored whose answer is lost.
    verifying: Option<Task>,
    draft: Draft,
    live: Arc<LivePublisher>,
}

/// A chunk that is not submitted yet.
#[derive(Debug, Default)]
struct Draft {
    blob: BlobBuilder,
    sizes: Vec<u32>,
    /// The publishing id of each slot, if the publisher has a name.
    numbers: Vec<u64>,
    /// The publishing ids that its answer confirms.
    ids: Vec<u64>,
}

/// A chunk that is submitted.
#[derive(Debug)]
struct InFlight {
    /// The publisher's id and number.
    publisher: (u32, u32),
    /// The publishing ids that its answer confirms.
    publishing_ids: Vec<u64>,
    messages: u32,
}

/// Adds entries to a publisher's stream. The protocol bounds how much it adds through one appender.
#[derive(Debug)]
pub struct Appender<'a> {
    publisher: &'a mut Publisher,
    client: &'a mut Client,
}

/// The reason why a publisher takes no entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AppendError {
    /// The client has no publisher with that id.
    #[error("the publisher does not exist")]
    NoSuchPublisher,
    /// The publisher has as much in flight as it may. It may take entries after mail has come.
    #[error("the publisher is blocked")]
    Blocked,
}

impl Appender<'_> {
    /// Adds an entry, which is confirmed by its id, with the messages that have these bodies. Unless the entry is a
    /// duplicate, `write` adds a record for each of its offsets to the blob, with the [stamps](Client::next_stamp) of
    /// the client, and the sizes of their bodies to the list.
    #[inline]
    pub fn push(
        &mut self,
        id: u64,
        bodies: &[Bytes],
        write: impl FnOnce(&mut BlobBuilder, &mut Vec<u32>, &mut Client),
    ) {
        let Draft { blob, sizes, numbers, ids } = &mut self.publisher.draft;
        ids.push(id);
        // The stream only compares ids with those of earlier chunks.
        if numbers.last().is_some_and(|last| id <= *last) {
            return;
        }
        write(blob, sizes, self.client);
        bodies.iter().for_each(|body| self.client.tally.sizes.add(body.len()));
        if self.publisher.name.is_some() {
            numbers.resize(sizes.len(), id);
        }
    }
}

impl Publisher {
    fn is_full(&self) -> bool {
        self.draft.blob.record_bytes() >= DRAFT_BYTES || self.draft.ids.len() >= DRAFT_ENTRIES
    }

    /// A publisher with a name has one chunk in flight. If one failed and the next raised the stored id, the stream
    /// would take the first one's messages for duplicates when they come again.
    pub(super) fn submit(&mut self, client: &mut Client, gateway: &Arc<Gateway>) {
        if self.draft.ids.is_empty() || (self.name.is_some() && self.in_flight > 0) {
            return;
        }
        let Draft { mut blob, sizes, numbers, mut ids } = std::mem::take(&mut self.draft);
        if self.name.is_some() {
            // Clients keep their messages by id, and the one for Rust panics at a second confirm.
            ids.sort_unstable();
            ids.dedup();
        }
        let (count, bytes, back) = (blob.slot_count(), blob.record_bytes(), Arc::clone(gateway));
        let last_id = numbers.last().copied();
        let command = self.command(count, sizes, numbers);
        self.in_flight += 1;
        self.live.note_published(count.into());
        client.note_stored(0, &[self.stream.id]);
        client.in_flight_bytes += bytes;
        client.tally.published += u64::from(count);
        client.tally.published_bytes += u64::try_from(bytes).unwrap_or(u64::MAX);
        for what in [Count::Publish, Count::PublishConfirm] {
            client.tally.with_nothing(0).add(what, count.into());
        }
        let chunk = InFlight { publisher: (self.live.id, self.number), publishing_ids: ids, messages: count };
        gateway.submit(self.stream.group, vec![command], blob.finish(), move |replies| {
            back.post(move |streams, client| {
                client.in_flight_bytes -= bytes;
                match replies {
                    ChunkReplies::Applied(answers) => {
                        streams.published(client, chunk, answers == [Answer::Reply(Reply::Done)]);
                    }
                    ChunkReplies::AppliedUnanswered => streams.verify(client, chunk, last_id),
                    ChunkReplies::Unavailable => streams.published(client, chunk, false),
                }
            });
        });
    }

    /// Returns the command that appends `count` messages with these sizes and, if the publisher has a name, these ids.
    fn command(&self, count: u32, sizes: Vec<u32>, ids: Vec<u64>) -> Command {
        if let Some(name) = &self.name {
            let messages = Messages { first_slot: 0, sizes, ids, batch_max: BATCH_MAX };
            let append = Append { stream: self.stream.id, publisher: name.clone(), messages };
            return Command::Stream(stream::Command::Append(append));
        }
        let run = |first_slot| EnqueueRun {
            queue: self.stream.id,
            first_slot,
            count: BATCH_MAX.min(count - first_slot),
            ..EnqueueRun::default()
        };
        let runs = (0..count.div_ceil(BATCH_MAX)).map(|batch| run(batch * BATCH_MAX)).collect();
        Command::Enqueue(Enqueue { first_slot: 0, sizes, runs, source: None })
    }
}

impl Streams {
    /// Returns an appender for a publisher. Its entries are submitted by the next [`Streams::flush`].
    ///
    /// # Errors
    /// When there is no such publisher, or it has to wait.
    pub fn appender<'a>(&'a mut self, client: &'a mut Client, id: u32) -> Result<Appender<'a>, AppendError> {
        let publisher = self.publishers.get_mut(&id).ok_or(AppendError::NoSuchPublisher)?;
        client.note_publisher();
        if publisher.is_full() {
            publisher.submit(client, &self.gateway);
        }
        if publisher.is_full() {
            return Err(AppendError::Blocked);
        }
        Ok(Appender { publisher, client })
    }

    /// Returns whether all entries and offsets of the client are answered.
    pub fn is_settled(&self, client: &Client) -> bool {
        client.in_flight_bytes == 0
            && self.publishers.values().all(|publisher| publisher.draft.ids.is_empty() && publisher.in_flight == 0)
    }

    /// Holds a request back until all entries and offsets before it are answered.
    pub(super) fn check_settled(&self, client: &Client) -> Result<(), Obstacle> {
        if self.is_settled(client) { Ok(()) } else { Err(Obstacle::Unsettled) }
    }

    pub(super) fn add_publisher(&mut self, client: &mut Client, id: u32, stream: &Bytes, name: &Bytes) -> Served {
        let stream = Stream::find(client, Access::Write, stream)?;
        stream.check_origin(client)?;
        let checked = (!name.is_empty()).then(|| checked_name(name)).transpose()?;
        let has_same_name =
            |other: &Publisher| checked.is_some() && other.name == checked && other.stream.id == stream.id;
        if self.publishers.contains_key(&id) || self.publishers.values().any(has_same_name) {
            return Err(StreamError::PublisherExists.into());
        }
        let (number, gateway) = (self.watch(&stream), Arc::clone(&self.gateway));
        let live = Arc::new(LivePublisher::new(id, name, stream.name.clone(), stream.id));
        client.listing.note_publisher(&live);
        client.services.activities().stream_publisher_added();
        let publisher = Publisher {
            number,
            stream: stream.clone(),
            name: checked.clone(),
            in_flight: 0,
            verifying: None,
            draft: Draft::default(),
            live,
        };
        self.publishers.insert(id, publisher);
        let register = async move {
            // Metadata has a new stream before its group has.
            Arc::clone(&gateway).ask(stream.group, Command::Inspect { queue: stream.id }).await?;
            if let Some(name) = checked
                && !gateway.has_room(stream.clone(), EntryKind::PublishingId, name).await?
            {
                return Err(too_many_names(&stream));
            }
            Ok(StreamResponse::Done)
        };
        Ok(self.finish_after(register, move |streams, _, outcome| {
            let outcome = if streams.publishers.contains_key(&id) { outcome } else { Err(StreamError::Unavailable) };
            outcome.inspect_err(|_| _ = streams.remove_publisher(id))
        }))
    }

    pub(super) fn remove_publisher(&mut self, id: u32) -> Option<()> {
        let Publisher { number, stream, .. } = self.publishers.remove(&id)?;
        self.unwatch(number, &stream);
        self.gateway.listing.forget_publisher(id);
        self.gateway.services.activities().stream_publisher_removed();
        Some(())
    }

    /// Concludes a chunk whose answer is lost. A stream may have refused a named publisher's chunk for lack of room for
    /// the name, so that one counts as stored only if the stream has its last id.
    fn verify(&mut self, client: &mut Client, chunk: InFlight, last_id: Option<u64>) {
        let (id, number) = chunk.publisher;
        let Some(publisher) = self.publishers.get_mut(&id).filter(|publisher| publisher.number == number) else {
            return;
        };
        let Some(name) = publisher.name.clone() else {
            return self.published(client, chunk, true);
        };
        let stored = Arc::clone(&self.gateway).entry(publisher.stream.clone(), EntryKind::PublishingId, name);
        publisher.verifying = Some(self.gateway.later(stored, move |streams, client, stored| {
            streams.published(client, chunk, stored.is_ok_and(|stored| stored >= last_id));
        }));
    }

    /// Confirms a chunk, or closes its publisher: clients then send again what is not confirmed.
    fn published(&mut self, client: &mut Client, chunk: InFlight, is_stored: bool) {
        let InFlight { publisher: (id, number), publishing_ids, messages: count } = chunk;
        let Some(publisher) = self.publishers.get_mut(&id).filter(|publisher| publisher.number == number) else {
            return;
        };
        publisher.in_flight -= 1;
        if !is_stored {
            return self.close_streams(|there, _| there == number);
        }
        publisher.live.note_confirmed(count.into());
        self.events.push_back(StreamEvent::Confirmed { publisher: id, publishing_ids });
        client.tally.confirmed += u64::from(count);
        client.tally.with_nothing(0).add(Count::Confirm, count.into());
    }
}
