//! Keeps a queue from expiring in one cluster while its clients are in the other.

use std::collections::BTreeSet;

use anyhow::Result;
use serde_json::{Value, json};

use super::{Migration, definitions::name, in_parallel};
use crate::{
    client::part,
    output::{items, text},
};

/// The component of the parameters that each keep one queue of this cluster from expiring.
pub(super) const HOLD: &str = "expiry-hold";

/// The virtual hosts in which a policy of either cluster sets `expires`.
pub(super) struct Expiring(BTreeSet<String>);

impl Expiring {
    pub(super) fn of(definitions: [&Value; 2]) -> Self {
        let all =
            definitions.into_iter().flat_map(|one| items(&one["policies"]).iter().chain(items(&one["parameters"])));
        // An operator policy is a parameter, whose value RabbitMQ may export as nested lists.
        let expires = |item: &&Value| {
            item["definition"].get("expires").is_some()
                || (item["component"] == "operator_policy" && item["value"].to_string().contains("expires"))
        };
        Expiring(all.filter(expires).map(|item| text(&item["vhost"])).collect())
    }

    pub(super) fn includes(&self, queue: &Value) -> bool {
        queue["arguments"].get("x-expires").is_some() || self.0.contains(&text(&queue["vhost"]))
    }

    /// Returns the parameters for those of these queues that may expire, and have none in this cluster yet.
    pub(super) fn holds(&self, queues: &[Value], new: &Value) -> Vec<Value> {
        let held: BTreeSet<_> =
            items(&new["parameters"]).iter().filter(|item| item["component"] == HOLD).map(name).collect();
        let hold =
            |queue: &Value| json!({"vhost": queue["vhost"], "component": HOLD, "name": queue["name"], "value": {}});
        queues.iter().filter(|queue| self.includes(queue) && !held.contains(&name(queue))).map(hold).collect()
    }
}

impl Migration<'_> {
    /// Removes the holds. Each queue's time to expire starts then.
    pub(super) fn release_holds(&self, new: &Value) -> Result<()> {
        let holds =
            items(&new["parameters"]).iter().filter(|item| item["component"] == HOLD && self.includes(&item["vhost"]));
        let holds: Vec<_> = holds.map(name).collect();
        in_parallel(&holds, |(vhost, queue)| self.delete(&format!("parameters/{HOLD}/{}/{}", part(vhost), part(queue))))
    }
}
