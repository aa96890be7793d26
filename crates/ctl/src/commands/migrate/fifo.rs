//! Keeps the order of queues that ignore priorities on RabbitMQ, by the policy key `max-priority`. Where the cluster takes
//! `rabbitmq-classic`, that goes with it, so that classic queues add no header either.
//!
//! A queue has one policy and one operator policy. The migration adds both with the lowest priority, so that they take the
//! places that the user's policies leave free. Where those take both, the copy of the operator policy gets the key.

use std::collections::{BTreeMap, BTreeSet};

use capabilities::Capability;
use serde_json::{Value, json};

use super::{
    copied::digest,
    definitions::{Name, name},
    documents::{Definitions, Queue},
    policies::{Kind, Policies, object, patterns_for},
};
use crate::output::items;

const POLICY: &str = "quorate-migrate.fifo";
const KEY: &str = "max-priority";
const CLASSIC_KEY: &str = "rabbitmq-classic";
const PRIORITY: i64 = -1_000_000;

/// The queues that ignore priorities in the old cluster, unless they have `x-max-priority`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fifo {
    /// The old cluster is Quorate.
    None,
    Classic,
    /// RabbitMQ 3.
    All,
}

impl Fifo {
    pub(super) fn includes(self, queue: &Queue) -> bool {
        let has_type = match self {
            Fifo::None => false,
            Fifo::Classic => queue.queue_type() == "classic",
            Fifo::All => true,
        };
        has_type && is_subject_to_key(queue)
    }

    /// Adds the policies to the definitions that are to be copied.
    pub(super) fn add_policies(self, wanted: &mut Value, queues: &[Queue], new: &Definitions, keys: &Value) {
        let moved: BTreeSet<Name> = queues.iter().map(Queue::key).collect();
        // Queues that were here before the migration keep their priorities.
        let residents = new.queues.iter().filter(|queue| !moved.contains(&queue.key()));
        let shared: BTreeSet<_> = residents.map(|queue| queue.vhost.clone()).collect();
        let present: BTreeSet<Name> = Kind::ALL.iter().flat_map(|kind| kind.names(new)).collect();
        let mut by_vhost: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (vhost, queue) in queues.iter().filter(|queue| self.includes(queue)).map(Queue::key) {
            by_vhost.entry(vhost).or_default().push(queue);
        }
        self.extend_operator_policies(wanted, queues, &shared, keys);
        for (vhost, mut queues) in by_vhost {
            if !shared.contains(&vhost) || present.contains(&(vhost.clone(), POLICY.to_owned())) {
                self.add_pair(wanted, &vhost, POLICY, ".*", keys);
                continue;
            }
            queues.sort();
            for pattern in patterns_for(&queues) {
                self.add_pair(wanted, &vhost, &format!("{POLICY}.{}", digest(&pattern)), &pattern, keys);
            }
        }
    }

    fn add_pair(self, wanted: &mut Value, vhost: &str, name: &str, pattern: &str, keys: &Value) {
        let apply_to = if self == Fifo::All { "queues" } else { "classic_queues" };
        let fields = json!({"pattern": pattern, "apply-to": apply_to, "priority": PRIORITY, "definition": keys});
        for kind in Kind::ALL {
            if let Some(section) = wanted[kind.section()].as_array_mut() {
                section.push(kind.item(vhost, name, fields.clone()));
            }
        }
    }

    /// Adds the key to the operator policies that need it, unless that would take another queue's priorities away.
    fn extend_operator_policies(self, wanted: &mut Value, queues: &[Queue], shared: &BTreeSet<String>, keys: &Value) {
        let policies = Policies::of(wanted);
        let mut needed = BTreeSet::new();
        let mut harmful = BTreeSet::new();
        for queue in queues.iter().filter(|queue| is_subject_to_key(queue)) {
            let Some(policy) = policies.applied(Kind::Operator, queue) else { continue };
            let vhost = queue.vhost.clone();
            if !self.includes(queue) || shared.contains(&vhost) {
                harmful.insert((vhost, policy.name.clone()));
            } else if is_displaced(queue, &policies) {
                needed.insert((vhost, policy.name.clone()));
            }
        }
        let extended = &needed - &harmful;
        for item in wanted["parameters"].as_array_mut().into_iter().flatten() {
            if item["component"] == "operator_policy" && extended.contains(&name(item)) {
                let mut fields = object(&item["value"]);
                fields["definition"] = object(&fields["definition"]);
                for (key, value) in keys.as_object().into_iter().flatten() {
                    fields["definition"][key] = value.clone();
                }
                item["value"] = fields;
            }
        }
    }
}

/// Returns the keys that a cluster with these feature flags takes, with their values; `None` if it cannot keep the order.
pub(super) fn available_keys(flags: &Value) -> Option<Value> {
    let has = |capability: Capability| {
        items(flags).iter().any(|flag| flag["name"] == capability.format().flag() && flag["state"] == "enabled")
    };
    if has(Capability::ClassicPolicy) {
        return Some(json!({KEY: 0, CLASSIC_KEY: true}));
    }
    has(Capability::PriorityPolicy).then(|| json!({KEY: 0}))
}

/// Returns whether the user's policies keep the key from a queue.
pub(super) fn is_displaced(queue: &Queue, policies: &Policies) -> bool {
    !policies.has(queue, KEY) && Kind::ALL.iter().all(|kind| policies.applied(*kind, queue).is_some())
}

fn is_subject_to_key(queue: &Queue) -> bool {
    !queue.is_stream() && !queue.has_argument("x-max-priority")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn queue(name: &str, kind: &str) -> Queue {
        Queue::example(name, kind, json!({}))
    }

    #[test]
    fn queues_that_were_here_before_are_not_matched() {
        for (residents, pattern) in [(vec![], ".*"), (vec![queue("own", "classic")], "^(a)$")] {
            let mut wanted = json!({"policies": []});
            let new = Definitions { queues: residents, ..Definitions::partial(json!({})) };
            Fifo::Classic.add_policies(
                &mut wanted,
                &[queue("a", "classic"), queue("b", "quorum")],
                &new,
                &json!({KEY: 0}),
            );
            assert_eq!(wanted["policies"][0]["pattern"], pattern);
        }
    }

    #[test]
    fn an_operator_policy_gets_the_key_only_if_none_of_its_queues_has_priorities() {
        for (other, expected) in [("classic", false), ("quorum", true)] {
            let [regular, operator] =
                Kind::ALL.map(|kind| kind.item("v", "p", json!({"pattern": "", "definition": {"max-length": 1}})));
            let queues = [queue("a", "classic"), queue("b", other)];
            let mut wanted = json!({"policies": [regular], "parameters": [operator]});
            Fifo::Classic.add_policies(&mut wanted, &queues, &Definitions::partial(json!({})), &json!({KEY: 0}));
            let policies = Policies::of(&wanted);
            assert_eq!(is_displaced(&queues[0], &policies), expected);
            assert_eq!(policies.values(&queues[0], "max-length").count(), 2);
        }
    }
}
