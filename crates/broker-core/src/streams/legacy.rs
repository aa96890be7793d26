//! The commands and questions of data format 2, which a node uses until it hears that the cluster has adopted format 3
//! (ADR 0050). Nodes of older versions use them too, so their meaning must not change.

use std::sync::Arc;

use queue::{Command, ConsumerOptions, Enqueue, GroupMember, Mark, Reply, StreamQuestion};
use replication::BoxFuture;
use stream::{Answer, ENTRIES_MAX, EntryKind, Name, NameHash, Query, StreamState};

use super::{Stream, StreamEvent, StreamResponse, Streams, gateway::Gateway, group::Member, tracking::too_many_names};
use crate::{Client, StreamError};

/// Most marks that a client remembers as reserved; for any other it asks again.
const REMEMBERED_MAX: usize = 4096;

/// A member's side of the election in format 2. The member to which the role is due claims it through the log, and begins
/// once it sees its own claim and no other. It goes on with this after the switch.
#[derive(Debug)]
pub(super) struct Claims {
    /// The priority that names the group.
    key: i64,
    partition: usize,
    /// Odd from a claim until the role is given up.
    count: u64,
    /// The group as it was seen last.
    pub(super) members: Vec<GroupMember>,
}

fn mark(stream: &Stream, kind: EntryKind, name: &Name) -> Mark {
    NameHash::of_entry(stream.id, kind, name).into()
}

/// Returns the command that attaches a subscription.
pub(super) fn attach(stream: &Stream, number: u32, group: Option<&Claims>) -> Command {
    let options = ConsumerOptions { priority: group.map_or(0, |group| group.key), ..ConsumerOptions::default() };
    Command::Attach { queue: stream.id, number, options }
}

/// Returns the stream's next offset from the reply to [`attach`].
pub(super) fn attached_at(reply: &Reply) -> Option<u64> {
    if let Reply::Depth { messages, .. } = reply { Some(*messages) } else { None }
}

/// Returns the command that appends a named publisher's messages, except duplicates.
pub(super) fn append(stream: &Stream, publisher: &Name, messages: Enqueue, ids: Vec<u64>) -> Command {
    let source = mark(stream, EntryKind::PublishingId, publisher).source(ids);
    Command::Enqueue(Enqueue { source: Some(source), ..messages })
}

impl Gateway {
    /// Answers those queries that format 2 has questions for. Of a stream's state it knows only the offsets.
    pub(super) async fn legacy_query(&self, stream: &Stream, query: Query) -> Result<Answer, StreamError> {
        let ask = |question| self.services.groups().ask_stream(stream.group, stream.id, question);
        match query {
            Query::State => {
                let facts = ask(StreamQuestion::Offset(stream::StreamStart::Offset(0))).await;
                let (first_offset, last_batch, next_offset) = (facts.first, facts.last_batch, facts.end);
                Ok(Answer::State(StreamState { first_offset, last_batch, next_offset, ..StreamState::default() }))
            }
            Query::Offset(start) => {
                Ok(ask(StreamQuestion::Offset(start)).await.value.map_or(Answer::NoSuchStream, Answer::Offset))
            }
            Query::Entry { kind, name } => {
                let facts = ask(StreamQuestion::Mark(mark(stream, kind, &name))).await;
                let has_room = usize::try_from(facts.other_marks).is_ok_and(|marks| marks < ENTRIES_MAX);
                Ok(Answer::Entry { value: facts.value, has_room })
            }
            Query::Entries { .. } | Query::Groups { .. } | Query::Role { .. } => Err(StreamError::Unavailable),
        }
    }

    /// Makes a name one of its stream's, which format 2 needs before the first value.
    pub(super) fn reserve(&self, stream: &Stream, kind: EntryKind, name: &Name) {
        if !self.has_stream_machine() {
            self.tell(stream.group, mark(stream, kind, name).keep_with(stream.id));
        }
    }
}

impl Streams {
    /// Stores an offset. The first of a name waits until the stream is known to have room for it.
    pub(super) fn store_legacy_offset(
        &mut self,
        client: &mut Client,
        stream: Stream,
        name: Name,
        offset: u64,
    ) -> Option<StreamResponse> {
        let mark = mark(&stream, EntryKind::Offset, &name);
        if self.legacy_marks.contains(&mark) {
            self.submit_offset(client, stream, mark.set(offset).into());
            return Some(StreamResponse::Done);
        }
        let has_room = Arc::clone(&self.gateway).has_room(stream.clone(), EntryKind::Offset, name);
        self.finish_after(has_room, move |streams, client, has_room| {
            has_room
                .and_then(|has_room| if has_room { Ok(()) } else { Err(too_many_names(&stream)) })
                .inspect_err(|error| streams.events.push_back(StreamEvent::OffsetNotStored(error.clone())))?;
            if streams.legacy_marks.insert(mark) && streams.legacy_marks.len() > REMEMBERED_MAX {
                streams.legacy_marks.pop_first();
            }
            let commands = std::iter::once(mark.keep_with(stream.id)).chain(mark.set(offset)).collect();
            streams.submit_offset(client, stream, commands);
            Ok(StreamResponse::Done)
        })
    }
}

impl Claims {
    pub(super) fn new(stream: &Stream, name: &Name, partition: usize) -> Self {
        let key = NameHash::of_group(stream.id, name).bits().cast_signed();
        Claims { key, partition, count: 0, members: Vec::new() }
    }

    /// Returns the members of the group when they differ from those that were seen last.
    pub(super) fn watch(&self, member: &Member<'_>) -> BoxFuture<Vec<GroupMember>> {
        let (stream, question) = (member.stream, StreamQuestion::Group(self.key, self.members.clone()));
        let facts = member.gateway.services.groups().ask_stream(stream.group, stream.id, question);
        Box::pin(async { facts.await.members })
    }

    /// Claims the role or withdraws a claim, as the group demands. Returns whether the member has to start or to stop.
    /// A view from before the member's last change demands nothing.
    pub(super) fn advance(&mut self, member: &Member<'_>, is_active: bool) -> bool {
        let own = GroupMember { consumer: member.key(), claims: self.count };
        let Some(position) = self.members.iter().position(|other| *other == own) else { return false };
        let is_due = position == self.partition % self.members.len();
        if is_active {
            return !is_due;
        }
        let has_claimed = !self.count.is_multiple_of(2);
        if is_due != has_claimed {
            self.count_up(member);
            return false;
        }
        has_claimed && self.members.iter().all(|other| *other == own || other.claims.is_multiple_of(2))
    }

    /// Claims the role, or gives it up.
    pub(super) fn count_up(&mut self, member: &Member<'_>) {
        self.count += 1;
        let credit = Command::Credit { queue: member.stream.id, number: member.number, up_to: self.count };
        member.gateway.tell(member.stream.group, credit);
    }
}
