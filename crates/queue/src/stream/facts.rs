//! Answers questions about a stream: its ends, a mark, and a group of its consumers. A question changes nothing.

use types::{ConsumerKey, QueueId};

use super::{Mark, Stream, StreamStart};
use crate::Machine;

/// A question about a stream.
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
        let Some(queue) = self.queues.get(&id) else { return StreamFacts::default() };
        let (empty, end) = (Stream::default(), queue.next_position);
        let stream = queue.stream.as_deref().unwrap_or(&empty);
        let [first, last_batch] =
            [stream.runs().next(), stream.runs().next_back()].map(|run| run.map_or(end, |run| run.offset));
        let mut facts = StreamFacts { first, last_batch, end, ..StreamFacts::default() };
        match *question {
            StreamQuestion::Offset(start) => facts.value = Some(stream.offset_of(start.before(end)).max(first)),
            StreamQuestion::Mark(mark) => {
                (facts.value, facts.other_marks) = (self.mark(mark), self.marks_beside(id, mark));
            }
            StreamQuestion::Group(key, _) => {
                let group = queue.consumers.with_priority(key);
                facts.members.extend(group.iter().map(|one| GroupMember { consumer: one.key, claims: one.credit }));
            }
        }
        facts
    }
}
