//! Keeps recent replies, so that a resent chunk gets the replies of its first attempt (ADR 0014).
//!
//! Every replica computes all replies and has its own cache. The cache is not replicated state: it is empty after a
//! checkpoint is restored, and a chunk that it does not cover stays a [`ChunkResult::Duplicate`].

use std::collections::{BTreeMap, VecDeque};

use queue::{Chunk, ChunkReply, ChunkResult, Command, Reply};
use types::NodeId;

/// The most replies and slot ranges that are kept for one node.
const WEIGHT_MAX: usize = 1024;

/// The recent replies of one group to each node.
#[derive(Debug, Default)]
pub(super) struct ReplyCache {
    nodes: BTreeMap<NodeId, Window>,
}

/// Consecutive chunks of one node, up to the last that was applied.
#[derive(Debug)]
struct Window {
    boot: u64,
    /// A node reuses the numbers of refused chunks in the next epoch, for other commands.
    epoch: u64,
    first_seq: u64,
    /// By ascending chunk number. Chunks whose replies are all `Done` are left out, so ordinary traffic costs no memory.
    replies: VecDeque<(u64, Vec<Reply>)>,
    weight: usize,
}

impl ReplyCache {
    /// Records the replies to an entry's new chunks, and fills in those of its duplicates. It must see every entry.
    pub(super) fn record_and_fill(&mut self, chunks: &[Chunk], replies: &mut [ChunkReply]) {
        // The leader's own commands are not numbered.
        for (chunk, reply) in chunks.iter().zip(replies).filter(|(chunk, _)| chunk.producer.node != NodeId::default()) {
            match &reply.result {
                ChunkResult::Applied(replies) => self.record(chunk, replies),
                ChunkResult::Duplicate => {
                    reply.result = self.get(chunk).map_or(ChunkResult::Duplicate, ChunkResult::Applied);
                }
                ChunkResult::Gap { .. } | ChunkResult::Fenced | ChunkResult::Outdated { .. } => {}
            }
        }
    }

    fn record(&mut self, chunk: &Chunk, replies: &[Reply]) {
        let window = self.nodes.entry(chunk.producer.node).or_insert_with(|| Window::starting_at(chunk));
        if !window.covers(chunk) {
            *window = Window::starting_at(chunk);
        }
        if replies.iter().all(|reply| matches!(reply, Reply::Done)) || !is_cacheable(chunk) {
            return;
        }
        window.weight += weight(replies);
        window.replies.push_back((chunk.seq, replies.to_vec()));
        while window.weight > WEIGHT_MAX
            && let Some((seq, evicted)) = window.replies.pop_front()
        {
            window.weight -= weight(&evicted);
            window.first_seq = seq + 1;
        }
    }

    fn get(&self, chunk: &Chunk) -> Option<Vec<Reply>> {
        let window =
            self.nodes.get(&chunk.producer.node).filter(|window| window.covers(chunk) && is_cacheable(chunk))?;
        match window.replies.binary_search_by_key(&chunk.seq, |(seq, _)| *seq) {
            Ok(at) => window.replies.get(at).map(|(_, replies)| replies.clone()),
            Err(_) => Some(vec![Reply::Done; chunk.commands.len()]),
        }
    }
}

impl Window {
    fn starting_at(chunk: &Chunk) -> Self {
        Window {
            boot: chunk.producer.boot,
            epoch: chunk.epoch,
            first_seq: chunk.seq,
            replies: VecDeque::new(),
            weight: 0,
        }
    }

    fn covers(&self, chunk: &Chunk) -> bool {
        (self.boot, self.epoch) == (chunk.producer.boot, chunk.epoch) && chunk.seq >= self.first_seq
    }
}

/// Returns whether a chunk has only publishes, commits, purges, deletions, and the settlements and credit that are sent with them.
/// Sessions recover the other replies themselves, and some of those refer to message bodies that may be deleted by now.
fn is_cacheable(chunk: &Chunk) -> bool {
    chunk.commands.iter().all(|command| {
        matches!(
            command,
            Command::Enqueue(_)
                | Command::EnqueueOnce(..)
                | Command::Purge { .. }
                | Command::DeleteQueue { .. }
                | Command::Settle { .. }
                | Command::Return { .. }
                | Command::Discard { .. }
                | Command::Decline { .. }
                | Command::Transaction(_)
                | Command::Credit { .. }
                | Command::Reserve { .. }
                | Command::Recall { .. }
        )
    })
}

fn weight(replies: &[Reply]) -> usize {
    let ranges = replies.iter().map(|reply| match reply {
        Reply::NotTaken { rejected, missing } => rejected.len() + missing.len(),
        Reply::Undelivered(ranges) => ranges.len(),
        _ => 0,
    });
    replies.len() + ranges.sum::<usize>()
}

#[cfg(test)]
mod tests;
