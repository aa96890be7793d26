//! Queries about a stream. They change nothing, and are not entries of the log.

use types::{ConsumerKey, QueueId};

use crate::{ConsumerGroup, EntryKind, EntryPage, Key, Machine, Name, Role, StreamStart, StreamState};

/// The most entries in one answer, and the number of members at which an answer takes no further group.
pub const PAGE_MAX: usize = 1000;

/// A query about a stream. The [`Answer`] has the variant of the same name, or is `NoSuchStream`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Query {
    /// Asks for the stream's extent.
    State,
    /// Asks for the offset at which a reader from this place would begin.
    Offset(StreamStart),
    /// Asks for one entry.
    Entry {
        /// The entry's kind.
        kind: EntryKind,
        /// The entry's name.
        name: Name,
    },
    /// Asks for a page of entries.
    Entries {
        /// The kind of the entries.
        kind: EntryKind,
        /// The key after which the page begins; `None` for the first page.
        after: Option<Key>,
        /// The most entries; it is clamped to between 1 and [`PAGE_MAX`].
        limit: usize,
    },
    /// Asks for a page of consumer groups.
    Groups {
        /// The key after which the page begins; `None` for the first page.
        after: Option<Key>,
    },
    /// Asks for a consumer's role in its group.
    Role {
        /// The consumer.
        consumer: ConsumerKey,
        /// The role that the asker knows. A leader holds its answer back while that is the role.
        known: Option<Role>,
    },
}

/// The answer to a [`Query`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The stream does not exist.
    NoSuchStream,
    /// The stream's extent.
    State(StreamState),
    /// The offset of the place.
    Offset(u64),
    /// One entry.
    Entry {
        /// The entry's value; `None` when there is no such entry.
        value: Option<u64>,
        /// A value could be stored under this name.
        has_room: bool,
    },
    /// A page of entries.
    Entries(EntryPage),
    /// A page of groups, by ascending key; empty after the last group.
    Groups(Vec<ConsumerGroup>),
    /// The consumer's role.
    Role(Role),
}

impl Query {
    /// Returns whether the asker knows this answer already, and waits for another. A stream that is gone has no roles.
    pub fn is_known(&self, answer: &Answer) -> bool {
        match (self, answer) {
            (Query::Role { known, .. }, Answer::Role(role)) => *known == Some(*role),
            (Query::Role { known, .. }, Answer::NoSuchStream) => *known == Some(Role::Absent),
            _ => false,
        }
    }
}

impl Machine {
    /// Answers a query.
    pub fn query(&self, id: QueueId, query: &Query) -> Answer {
        let Some(stream) = self.get(id) else { return Answer::NoSuchStream };
        let entries = &stream.entries;
        match query {
            Query::State => Answer::State(stream.state()),
            Query::Offset(start) => Answer::Offset(stream.index.locate(*start, stream.next_offset)),
            Query::Entry { kind, name } => {
                Answer::Entry { value: entries.get(*kind, name), has_room: entries.has_room_for(*kind, name) }
            }
            Query::Entries { kind, after, limit } => {
                Answer::Entries(entries.page(*kind, after.as_ref(), (*limit).clamp(1, PAGE_MAX)))
            }
            Query::Groups { after } => Answer::Groups(stream.consumers.page(after.as_ref(), PAGE_MAX)),
            Query::Role { consumer, .. } => Answer::Role(stream.consumers.role(*consumer)),
        }
    }
}
