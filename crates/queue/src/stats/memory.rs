//! Measures the memory of a queue's state. Replicas with equal states may differ in it.

use types::QueueId;

use crate::{Machine, consumers::Consumer, lanes::Lanes, number, queue::Queue};

/// Most parts of one collection that are measured. The machine is locked meanwhile.
const MEASURED_MAX: usize = 64;

impl Machine {
    /// The memory of a queue that has never had messages or consumers. Unit: bytes.
    pub const EMPTY_QUEUE_BYTES: usize = size_of::<Queue>();

    /// The memory that is allocated for a queue, its consumers and its references to messages; `None` when it does not
    /// exist. The work does not depend on the number of messages. Unit: bytes.
    pub fn memory(&self, queue: QueueId) -> Option<u64> {
        if let Some(stream) = self.streams.get(queue) {
            return Some(number::count(stream.allocated()));
        }
        let queue = self.queues.get(&queue)?;
        let ready: usize = queue
            .all_lanes()
            .flat_map(Lanes::descending)
            .map(|lane| lane.backlog.allocated() + lane.loose.allocated())
            .sum();
        let consumers = sum(queue.consumers.iter(), |consumer| size_of::<Consumer>() + consumer.held.allocated());
        let stream = queue.stream.as_ref().map_or(0, |stream| stream.allocated());
        let delayed = queue.delayed.as_ref().map_or(0, |delayed| delayed.allocated());
        let letters = queue.letters.as_ref().map_or(0, |letters| letters.allocated());
        let keyed = queue.keyed.as_ref().map_or(0, |keyed| keyed.retention.allocated() + keyed.clients.weight());
        let keys = queue.keys.as_ref().map_or(0, |keys| keys.allocated());
        let index = queue.index.as_ref().map_or(0, |index| index.allocated());
        Some(number::count(
            Self::EMPTY_QUEUE_BYTES + ready + consumers + stream + delayed + letters + keyed + keys + index,
        ))
    }
}

/// Adds up the sizes of a collection's parts, whose iterator must know its length. The sum of a large collection is
/// extrapolated from its first parts.
pub(crate) fn sum<T>(parts: impl Iterator<Item = T>, size: impl Fn(T) -> usize) -> usize {
    let count = parts.size_hint().0;
    let measured: usize = parts.take(MEASURED_MAX).map(size).sum();
    if count > MEASURED_MAX { measured.saturating_mul(count) / MEASURED_MAX } else { measured }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_collection_is_extrapolated_from_its_first_parts() {
        assert_eq!(sum(1..4, |part: usize| part), 6);
        let size = |part: usize| {
            assert!(part < MEASURED_MAX);
            10
        };
        assert_eq!(sum(0..1_000_000, size), 10_000_000);
    }
}
