//! Finds the queues in which messages only wait for their TTL, to be dead-lettered.
//!
//! No broker tells a message's remaining time. So these messages stay where they are until they are due, and are moved
//! from the queue that they reach then. The operator names such queues: a work queue without workers looks the same, and
//! dead letters may go to a queue that is not moved.

use std::collections::BTreeSet;

use anyhow::Result;
use serde_json::Value;

use super::{
    Migration,
    definitions::{Name, by_name, name},
    policies::Policies,
    shovels::Direction,
};
use crate::output::{items, text};

impl Migration<'_> {
    /// Returns the delay queues in the definitions of the cluster that is being left.
    pub(super) fn delay_queues(&self, direction: Direction, definitions: &Value) -> Result<BTreeSet<Name>> {
        let Some(pattern) = &self.delay_pattern else { return Ok(BTreeSet::new()) };
        let policies = Policies::of(definitions);
        let queues: Vec<_> = items(&definitions["queues"]).iter().filter(|queue| self.moves(queue)).collect();
        let mut delays = BTreeSet::new();
        for queue in queues.iter().filter(|queue| policies.has(queue, "dead-letter-exchange")) {
            if pattern.matches(text(&queue["name"]).as_bytes()) {
                delays.insert(name(queue));
            }
        }
        if delays.is_empty() {
            return Ok(BTreeSet::new());
        }
        let lists = self.queue_lists(direction)?;
        let [sources, destinations] = lists.each_ref().map(by_name);
        delays.retain(|queue| sources.get(queue).is_some_and(|source| !is_read(source)));
        delays.retain(|queue| !destinations.get(queue).is_some_and(|destination| is_read(destination)));
        // Without another queue, the messages that are due would not be moved.
        Ok(if delays.len() < queues.len() { delays } else { BTreeSet::new() })
    }
}

fn is_read(queue: &Value) -> bool {
    queue["consumers"].as_u64() > Some(0) || queue["message_stats"]["deliver_get"].as_u64() > Some(0)
}
