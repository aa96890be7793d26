//! The numbers that a stream of data format 2 keeps by name: the last id of a publisher, the offset of a consumer.
//!
//! They lie in the table that keeps dead letters from coming in twice, under ids that no queue can have. A mark has two
//! rows: its value, and behind it the id of its stream.

use stream::NameHash;
use types::QueueId;

use crate::{Command, DeadLetterSource, Enqueue, Machine};

const FIRST_ID: u64 = 1 << 63;

/// The key of one such number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Mark(u64);

impl Mark {
    /// Makes a key of a hash over the stream's id and the name. It keeps 62 bits.
    pub fn new(hash: u64) -> Self {
        Mark((hash | FIRST_ID) & !1)
    }

    /// Returns the number of which [`Mark::new`] makes the same key.
    pub fn bits(self) -> u64 {
        self.0
    }

    /// Returns the command that lets the mark last as long as its stream. It goes before the first value.
    pub fn keep_with(self, stream: QueueId) -> Command {
        raise(self.owner(), stream.0)
    }

    /// Returns the commands that set the value, to a lower one too.
    pub fn set(self, value: u64) -> [Command; 2] {
        [self.clear(), raise(self.value(), value)]
    }

    /// Returns the command that removes the value. The mark stays one of its stream's.
    pub fn clear(self) -> Command {
        Command::Forget { queues: vec![self.value()] }
    }

    /// Returns the source of messages with these ids, one for each slot. The stream takes those above the mark, and
    /// raises it.
    pub fn source(self, numbers: Vec<u64>) -> DeadLetterSource {
        DeadLetterSource { queue: QueueId(self.0), numbers, in_flight: Vec::new() }
    }

    /// Returns whether a row is a mark's. Clients choose its value, and nothing counts on from it.
    pub fn is_row(row: QueueId) -> bool {
        row.0 >= FIRST_ID
    }

    /// Returns the mark to which a row belongs.
    pub(crate) fn of_row(row: QueueId) -> Option<Self> {
        Mark::is_row(row).then(|| Mark::new(row.0))
    }

    /// Returns the same key, as the stream machine knows it.
    pub(crate) fn name_hash(self) -> NameHash {
        NameHash::new(self.0)
    }

    /// Returns the row with the mark's value.
    pub(crate) fn value(self) -> QueueId {
        QueueId(self.0)
    }

    /// Returns the row with the id of the mark's stream.
    pub(crate) fn owner(self) -> QueueId {
        QueueId(self.0 | 1)
    }
}

impl From<NameHash> for Mark {
    fn from(hash: NameHash) -> Self {
        Mark::new(hash.bits())
    }
}

impl Machine {
    /// Returns the rows of the marks whose streams are gone, for [`Command::Forget`]. It walks the marks only when there
    /// are such rows.
    pub fn orphaned_marks(&self) -> impl Iterator<Item = QueueId> + '_ {
        let is_gone = |stream: Option<QueueId>| stream.is_none_or(|id| !self.queues.contains_key(&id));
        let rows = self.sources.owners().any(is_gone).then(|| self.sources.iter().map(|(row, _)| row));
        rows.into_iter().flatten().filter(move |row| {
            Mark::of_row(*row).is_some_and(|mark| is_gone(self.sources.up_to(mark.owner()).map(QueueId)))
        })
    }

    pub(super) fn mark(&self, mark: Mark) -> Option<u64> {
        self.sources.up_to(QueueId(mark.0))
    }
}

fn raise(row: QueueId, value: u64) -> Command {
    Command::Enqueue(Enqueue {
        source: Some(DeadLetterSource { queue: row, numbers: vec![value], in_flight: Vec::new() }),
        ..Enqueue::default()
    })
}
