//! Encodes and decodes queries about streams, and their answers.

use bytes::Bytes;
use prost::Message;
use stream::{Answer, ConsumerGroup, Entry, EntryPage, Query, Role, StreamStart, StreamState};
use types::{ConsumerKey, NodeId, SessionId, Timestamp};

use crate::{
    DecodeError,
    generated::shard::{self as wire, group_role::Role as R, stream_answer::Answer as A, stream_query::Query as Q},
    stream_command::{key_from_wire, key_to_wire, kind_from_wire, kind_to_wire, name_from_wire, name_to_wire},
};

/// Encodes a query.
pub fn encode_query(query: &Query) -> Bytes {
    let query = match query {
        Query::State => Some(Q::State(wire::Nothing {})),
        Query::Offset(start) => start_to_wire(*start).map(Q::Offset),
        Query::Entry { kind, name } => {
            Some(Q::Entry(wire::EntryQuery { kind: kind_to_wire(*kind), name: name_to_wire(name) }))
        }
        Query::Entries { kind, after, limit } => Some(Q::Entries(wire::PageQuery {
            kind: kind_to_wire(*kind),
            after: after.as_ref().map(key_to_wire),
            limit: u32::try_from(*limit).unwrap_or(u32::MAX),
        })),
        Query::Groups { after } => {
            Some(Q::Groups(wire::PageQuery { after: after.as_ref().map(key_to_wire), ..wire::PageQuery::default() }))
        }
        Query::Role { consumer, known } => Some(Q::Role(wire::RoleQuery {
            consumer: Some(consumer_to_wire(*consumer)),
            known: known.map(role_to_wire),
        })),
    };
    wire::StreamQuery { query }.encode_to_vec().into()
}

/// Decodes a query.
///
/// # Errors
/// When the bytes are not a query that this version knows.
pub fn decode_query(bytes: Bytes) -> Result<Query, DecodeError> {
    let what = DecodeError::new("stream query");
    Ok(match wire::StreamQuery::decode(bytes).map_err(|_| what)?.query.ok_or(what)? {
        Q::State(_) => Query::State,
        Q::Offset(start) => Query::Offset(start_from_wire(start)),
        Q::Entry(entry) => Query::Entry { kind: kind_from_wire(entry.kind)?, name: name_from_wire(&entry.name)? },
        Q::Entries(page) => Query::Entries {
            kind: kind_from_wire(page.kind)?,
            after: page.after.map(key_from_wire).transpose()?,
            limit: usize::try_from(page.limit).unwrap_or(usize::MAX),
        },
        Q::Groups(page) => Query::Groups { after: page.after.map(key_from_wire).transpose()? },
        Q::Role(role) => Query::Role {
            consumer: consumer_from_wire(role.consumer.ok_or(what)?),
            known: role.known.map(role_from_wire).transpose()?,
        },
    })
}

/// Encodes an answer.
pub fn encode_answer(answer: &Answer) -> Bytes {
    let answer = match answer {
        Answer::NoSuchStream => A::NoSuchStream(wire::Nothing {}),
        Answer::State(state) => A::State(wire::StreamState {
            first_offset: state.first_offset,
            skipped_from: state.skipped_from,
            last_batch: state.last_batch,
            next_offset: state.next_offset,
            size_bytes: state.bytes,
            segments: state.segments,
            oldest_ms: state.oldest.map(|time| time.0),
            newest_ms: state.newest.map(|time| time.0),
        }),
        Answer::Offset(offset) => A::Offset(*offset),
        Answer::Entry { value, has_room } => A::Entry(wire::EntryAnswer { value: *value, has_room: *has_room }),
        Answer::Entries(page) => A::Entries(wire::EntryPage {
            entries: page.entries.iter().map(entry_to_wire).collect(),
            next: page.next.as_ref().map(key_to_wire),
        }),
        Answer::Groups(groups) => A::Groups(wire::GroupPage { groups: groups.iter().map(group_to_wire).collect() }),
        Answer::Role(role) => A::Role(role_to_wire(*role)),
    };
    wire::StreamAnswer { answer: Some(answer) }.encode_to_vec().into()
}

/// Decodes an answer.
///
/// # Errors
/// When the bytes are not an answer that this version knows.
pub fn decode_answer(bytes: Bytes) -> Result<Answer, DecodeError> {
    let what = DecodeError::new("stream answer");
    Ok(match wire::StreamAnswer::decode(bytes).map_err(|_| what)?.answer.ok_or(what)? {
        A::NoSuchStream(_) => Answer::NoSuchStream,
        A::State(state) => Answer::State(StreamState {
            first_offset: state.first_offset,
            skipped_from: state.skipped_from,
            last_batch: state.last_batch,
            next_offset: state.next_offset,
            bytes: state.size_bytes,
            segments: state.segments,
            oldest: state.oldest_ms.map(Timestamp),
            newest: state.newest_ms.map(Timestamp),
        }),
        A::Offset(offset) => Answer::Offset(offset),
        A::Entry(entry) => Answer::Entry { value: entry.value, has_room: entry.has_room },
        A::Entries(page) => Answer::Entries(EntryPage {
            entries: page.entries.into_iter().map(entry_from_wire).collect::<Result<_, _>>()?,
            next: page.next.map(key_from_wire).transpose()?,
        }),
        A::Groups(page) => Answer::Groups(page.groups.into_iter().map(group_from_wire).collect::<Result<_, _>>()?),
        A::Role(role) => Answer::Role(role_from_wire(role)?),
    })
}

fn start_to_wire(start: StreamStart) -> Option<wire::StreamStart> {
    let (offset, last, since_ms) = match start {
        StreamStart::Offset(offset) => (offset, false, None),
        StreamStart::Last { end } => (end, true, None),
        StreamStart::Time { since, end } => (end, false, Some(since.0)),
        _ => return None,
    };
    Some(wire::StreamStart { offset, last, since_ms })
}

fn start_from_wire(start: wire::StreamStart) -> StreamStart {
    match (start.last, start.since_ms) {
        (true, _) => StreamStart::Last { end: start.offset },
        (false, Some(since)) => StreamStart::Time { since: Timestamp(since), end: start.offset },
        (false, None) => StreamStart::Offset(start.offset),
    }
}

fn entry_to_wire(entry: &Entry) -> wire::StreamEntry {
    wire::StreamEntry { key: Some(key_to_wire(&entry.key)), value: entry.value }
}

fn entry_from_wire(entry: wire::StreamEntry) -> Result<Entry, DecodeError> {
    Ok(Entry { key: key_from_wire(entry.key.unwrap_or_default())?, value: entry.value })
}

fn group_to_wire(group: &ConsumerGroup) -> wire::ConsumerGroup {
    wire::ConsumerGroup {
        key: Some(key_to_wire(&group.key)),
        members: group.members.iter().copied().map(consumer_to_wire).collect(),
        active: group.active.map(consumer_to_wire),
    }
}

fn group_from_wire(group: wire::ConsumerGroup) -> Result<ConsumerGroup, DecodeError> {
    Ok(ConsumerGroup {
        key: key_from_wire(group.key.unwrap_or_default())?,
        members: group.members.into_iter().map(consumer_from_wire).collect(),
        active: group.active.map(consumer_from_wire),
    })
}

fn consumer_to_wire(consumer: ConsumerKey) -> wire::Consumer {
    wire::Consumer { node: consumer.session.node.0, serial: consumer.session.serial, number: consumer.number }
}

fn consumer_from_wire(consumer: wire::Consumer) -> ConsumerKey {
    ConsumerKey { session: SessionId { node: NodeId(consumer.node), serial: consumer.serial }, number: consumer.number }
}

fn role_to_wire(role: Role) -> wire::GroupRole {
    let role = match role {
        Role::Absent => R::Absent(wire::Nothing {}),
        Role::Waiting => R::Waiting(wire::Nothing {}),
        Role::Active { epoch } => R::ActiveEpoch(epoch),
        Role::Revoked { epoch } => R::RevokedEpoch(epoch),
    };
    wire::GroupRole { role: Some(role) }
}

fn role_from_wire(role: wire::GroupRole) -> Result<Role, DecodeError> {
    match role.role {
        Some(R::Absent(_)) => Ok(Role::Absent),
        Some(R::Waiting(_)) => Ok(Role::Waiting),
        Some(R::ActiveEpoch(epoch)) => Ok(Role::Active { epoch }),
        Some(R::RevokedEpoch(epoch)) => Ok(Role::Revoked { epoch }),
        None => Err(DecodeError::new("role in a consumer group")),
    }
}
