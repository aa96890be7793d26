//! Tells the entries that only have publishes and acks from all others.

use queue::{Chunk, Command};

/// The kind of commands in an entry. An entry with several kinds has the last one in this list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Traffic {
    /// Publishes, acks and credit for queues. Only the leader's state matters to their clients.
    Queues,
    /// Publishes to streams, which are read from any replica.
    Streams,
    /// Other commands. Operators see their effects on any replica, and their answers may have to follow earlier deliveries.
    Other,
}

impl Traffic {
    /// Returns the kind of an entry that `machine` has applied.
    pub(super) fn of(chunks: &[Chunk], machine: &queue::Machine) -> Traffic {
        let of_command = |command: &Command| match command {
            Command::Enqueue(enqueue) | Command::EnqueueOnce(enqueue, _) => {
                let has_stream = enqueue.runs.iter().any(|run| machine.stream_retention(run.queue).is_some());
                if has_stream { Traffic::Streams } else { Traffic::Queues }
            }
            Command::Transaction(step) => {
                let has_stream = step.queues().any(|queue| machine.stream_retention(queue).is_some());
                if has_stream { Traffic::Streams } else { Traffic::Queues }
            }
            Command::Stream(stream::Command::Append(_)) => Traffic::Streams,
            Command::Settle { .. } | Command::Credit { .. } | Command::Reserve { .. } | Command::Label { .. } => {
                Traffic::Queues
            }
            _ => Traffic::Other,
        };
        chunks.iter().flat_map(|chunk| &chunk.commands).map(of_command).max().unwrap_or(Traffic::Other)
    }
}
