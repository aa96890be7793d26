//! Answers the questions of data format 2, in either format: for a stream's ends, a mark, or a group of its consumers.

use stream::{StreamStart, StreamState};
use types::{ConsumerKey, QueueId};

use super::{Mark, group_of};
use crate::{Machine, number};

/// A question about a stream that every version with streams answers. Format 3 has [`stream::Query`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum StreamQuestion {
    /// Asks for the offset of a place.
    Offset(StreamStart),
    /// Asks for the value of a mark.
    Mark(Mark),
    /// Asks for the consumers that were attached with this priority, which names their group, once they differ from
    /// these.
    Group(i64, Vec<GroupMember>),
}

/// A consumer in a group of which one at a time gets messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupMember {
    /// The consumer.
    pub consumer: ConsumerKey,
    /// Its credit, which it raises by one when it claims the turn and when it gives the turn up.
    pub claims: u64,
}

/// The answer to a [`StreamQuestion`]. A stream that is not there has the default one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct StreamFacts {
    /// The oldest offset; `end` in an empty stream.
    pub first: u64,
    /// The offset at which the last batch begins; `end` in an empty stream.
    pub last_batch: u64,
    /// The next offset.
    pub end: u64,
    /// The offset or the value that was asked for.
    pub value: Option<u64>,
    /// The number of the stream's marks, if one was asked for that it does not have.
    pub other_marks: u64,
    /// The group that was asked for, the oldest member first.
    pub members: Vec<GroupMember>,
}

impl Machine {
    /// Answers a question about a stream.
    pub fn stream_facts(&self, id: QueueId, question: &StreamQuestion) -> StreamFacts {
        let Some(StreamState { first_offset: first, last_batch, next_offset: end, .. }) = self.stream_state(id) else {
            return StreamFacts::default();
        };
        let mut facts = StreamFacts { first, last_batch, end, ..StreamFacts::default() };
        match (question, self.streams.get(id)) {
            (StreamQuestion::Offset(start), _) => {
                facts.value = Some(self.stream_index(id).map_or(end, |index| index.locate(*start, end)));
            }
            (StreamQuestion::Mark(mark), None) => {
                (facts.value, facts.other_marks) = (self.mark(*mark), self.marks_beside(id, *mark));
            }
            (StreamQuestion::Mark(mark), Some(stream)) => {
                facts.value = stream.value_by_hash(mark.name_hash());
                facts.other_marks = number::count(stream.hashes_beside(mark.name_hash()));
            }
            (StreamQuestion::Group(key, _), None) => {
                let group = self.queues.get(&id).into_iter().flat_map(|queue| queue.consumers.with_priority(*key));
                facts.members.extend(group.map(|one| GroupMember { consumer: one.key, claims: one.credit }));
            }
            (StreamQuestion::Group(key, _), Some(stream)) => {
                let group = group_of(*key).into_iter().flat_map(|hash| stream.claims_by_hash(hash));
                facts.members.extend(group.map(|(consumer, claims)| GroupMember { consumer, claims }));
            }
        }
        facts
    }
}
