//! The answers of a group to chunks, as they travel back to the node that sent the chunks.

use queue::ChunkResult;

use crate::api::Answer;

/// The answer to the chunk with the number `seq` of the incarnation `boot`.
#[derive(Clone, Debug)]
pub(crate) struct Answered {
    pub boot: u64,
    pub seq: u64,
    pub result: AnswerResult,
}

#[derive(Clone, Debug)]
pub(crate) enum AnswerResult {
    Applied(Vec<Answer>),
    Duplicate,
    Gap { expected: u64 },
    Fenced,
    Outdated { expected: u64, epoch: u64 },
}

impl AnswerResult {
    /// Converts the result of a machine. Replies that name messages cannot be converted here: their records must be
    /// loaded first.
    pub(crate) fn plain(result: ChunkResult) -> Self {
        match result {
            ChunkResult::Applied(replies) => AnswerResult::Applied(replies.into_iter().map(Answer::Reply).collect()),
            ChunkResult::Duplicate => AnswerResult::Duplicate,
            ChunkResult::Gap { expected } => AnswerResult::Gap { expected },
            ChunkResult::Outdated { expected, epoch } => AnswerResult::Outdated { expected, epoch },
            ChunkResult::Fenced => AnswerResult::Fenced,
        }
    }
}
