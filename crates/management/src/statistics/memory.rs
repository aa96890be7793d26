//! Divides the node's resident memory into RabbitMQ's categories, for the HTTP API and for the metrics.

use telemetry::procfs::Process;

use super::recorded::Recorded;

/// The memory of this node's replicas, by kind of queue. Unit: bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct QueueMemory {
    /// Queues that are not replicated, with their message bodies.
    pub(crate) transient: u64,
    pub(crate) replicated: u64,
    pub(crate) streams: u64,
}

/// The parts of the memory that are measured. Unit: bytes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MemoryParts {
    files: u64,
    memtables: u64,
    caches: u64,
    queues: QueueMemory,
}

impl MemoryParts {
    pub(crate) fn new(process: &Process, recorded: &Recorded, queues: QueueMemory) -> Self {
        MemoryParts {
            files: process.mapped_files.unwrap_or(0),
            memtables: recorded.memtable_bytes.unwrap_or(0),
            caches: recorded.cache_bytes.unwrap_or(0),
            queues,
        }
    }

    /// Returns the memory that is in none of the parts. These are allocated sizes, and may exceed the resident memory.
    pub(crate) fn rest(&self, used: u64) -> u64 {
        let QueueMemory { transient, replicated, streams } = self.queues;
        used.saturating_sub(self.files + self.memtables + self.caches + transient + replicated + streams)
    }

    /// Returns the parts and the rest under their names in RabbitMQ's HTTP API.
    pub(crate) fn by_name(&self, used: u64) -> [(&'static str, u64); 7] {
        [
            ("code", self.files),
            ("quorum_ets", self.memtables),
            ("binary", self.caches),
            ("queue_procs", self.queues.transient),
            ("quorum_queue_procs", self.queues.replicated),
            ("stream_queue_procs", self.queues.streams),
            ("other_system", self.rest(used)),
        ]
    }
}
