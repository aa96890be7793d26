//! Distinguishes a network partition from a stopped node: a member is partitioned from this node if another one reaches it.

use std::collections::BTreeMap;

use serde_json::Value;

/// Ticks for which the nodes must disagree. The documents of other nodes are up to two ticks old, so they also disagree
/// briefly when a node stops.
const TICKS_MIN: u32 = 4;

/// The members that only other nodes reach, each with the number of ticks for which that has been so.
#[derive(Debug, Default)]
pub(crate) struct Partitions(BTreeMap<String, u32>);

impl Partitions {
    /// Takes this node's document, and those of the nodes that answered at this tick.
    pub(crate) fn update(&mut self, own: &Value, others: &[&Value]) {
        let is_reached = |name: &Value| {
            others.iter().any(|other| other["unreachable_nodes"].as_array().is_some_and(|names| !names.contains(name)))
        };
        let names = own["unreachable_nodes"].as_array().into_iter().flatten().filter(|name| is_reached(name));
        let ticks = |name: &str| self.0.get(name).map_or(1, |ticks| ticks.saturating_add(1));
        let now = names.filter_map(Value::as_str).map(|name| (name.to_owned(), ticks(name))).collect();
        self.0 = now;
    }

    /// Returns the names of the members from which this node is partitioned.
    pub(crate) fn names(&self) -> Vec<&str> {
        self.0.iter().filter(|(_, ticks)| **ticks >= TICKS_MIN).map(|(name, _)| name.as_str()).collect()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_member_is_partitioned_while_only_others_reach_it() {
        let own = json!({"unreachable_nodes": ["cut off", "stopped"]});
        let (other, older) = (json!({"unreachable_nodes": ["stopped"]}), json!({}));
        let mut partitions = Partitions::default();
        for _ in 0..TICKS_MIN {
            assert!(partitions.names().is_empty());
            partitions.update(&own, &[&other, &older]);
        }
        assert_eq!(partitions.names(), ["cut off"]);
        partitions.update(&other, &[&other]);
        assert!(partitions.names().is_empty());
    }
}
