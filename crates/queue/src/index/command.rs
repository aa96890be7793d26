//! Selectors and labels, as commands carry them.

use bytes::Bytes;
use types::{MessageRef, ShortStr};

/// The messages that a consumer wants: those with one of these values in a column.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Selector {
    /// The definition of the column. Only the leader interprets it, and consumers with equal ones share its labels.
    pub column: Bytes,
    /// Hashes, of which the low 56 bits count.
    pub values: Vec<u64>,
}

/// Identifies a job, so that labels are ignored if they come twice or from an earlier leader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LabelRound {
    /// Differs for each index that the queue has had.
    pub epoch: u64,
    /// Counts the jobs of that index.
    pub number: u64,
}

/// The messages that the leader is to label next.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LabelJob {
    /// To be copied to the labels.
    pub round: LabelRound,
    /// To be copied too. If it is set, only the messages that have a value need a label.
    pub scan: Option<Scan>,
    /// The [key](crate::Grouping::key) of the groups, if they are wanted.
    pub group_key: Option<ShortStr>,
    /// The number and definition of each column to evaluate.
    pub columns: Vec<(u8, Bytes)>,
    /// With their positions, ascending.
    pub messages: Vec<(u64, MessageRef)>,
}

/// A step in evaluating new columns for the messages that were labelled before.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Scan {
    /// Their numbers.
    pub columns: Vec<u8>,
    /// The position at which the next step begins; `u64::MAX` after the last.
    pub end: u64,
    /// The index's turn when the job was made. A column that has got one of these numbers since is not meant.
    pub turn: u64,
}

/// The result of a [`LabelJob`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Labels {
    /// That of the job.
    pub round: LabelRound,
    /// That of the job.
    pub scan: Option<Scan>,
    /// By ascending positions.
    pub messages: Vec<Label>,
}

/// The group and the values of one message.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Label {
    /// Its position in the queue.
    pub position: u64,
    /// A hash of its group's key; zero if it has none.
    pub group: u64,
    /// The number of each column in which it has a value, with that value.
    pub values: Vec<(u8, u64)>,
}
