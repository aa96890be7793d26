//! Finds the queues in which messages only wait for their TTL, to be dead-lettered.
//!
//! No broker tells a message's remaining time. So these messages stay where they are until they are due, and are moved
//! from the queue that they reach then. The operator names such queues: a work queue without workers looks the same, and
//! dead letters may go to a queue that is not moved.

use std::collections::BTreeSet;

use anyhow::Result;

use super::{
    Migration,
    definitions::{Name, by_name},
    documents::{Definitions, Queue},
    policies::Policies,
    shovels::Direction,
};

impl Migration<'_> {
    /// Returns the delay queues in the definitions of the cluster that is being left.
    pub(super) fn delay_queues(&self, direction: Direction, definitions: &Definitions) -> Result<BTreeSet<Name>> {
        let Some(pattern) = &self.delay_pattern else { return Ok(BTreeSet::new()) };
        let policies = Policies::of(definitions);
        let queues: Vec<_> = definitions.queues.iter().filter(|queue| self.moves(queue)).collect();
        let mut delays = BTreeSet::new();
        for queue in queues.iter().filter(|queue| policies.has(queue, "dead-letter-exchange")) {
            if pattern.matches(queue.name.as_bytes()) {
                delays.insert(queue.key());
            }
        }
        if delays.is_empty() {
            return Ok(BTreeSet::new());
        }
        let lists = self.queue_lists(direction)?;
        let [sources, destinations] = lists.each_ref().map(|list| by_name(list));
        delays.retain(|queue| sources.get(queue).is_some_and(|source| !is_read(source)));
        delays.retain(|queue| !destinations.get(queue).is_some_and(|destination| is_read(destination)));
        // Without another queue, the messages that are due would not be moved.
        Ok(if delays.len() < queues.len() { delays } else { BTreeSet::new() })
    }
}

fn is_read(queue: &Queue) -> bool {
    queue.consumers > Some(0) || queue.delivered > Some(0)
}
