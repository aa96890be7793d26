//! Keeps the order of queues that ignore priorities on RabbitMQ, by the policy key `max-priority`. Where the cluster takes
//! `rabbitmq-classic`, that goes with it, so that classic queues add no header either.
//!
//! A queue has one policy and one operator policy. The migration adds both with the lowest priority, so that they take the
//! places that the user's policies leave free. Where those take both, the copy of the operator policy gets the key.

use std::collections::{BTreeMap, BTreeSet};

use api_documents::definitions::{Policy, Rule};
use serde_json::{Map, Value};

use super::{
    copied::digest,
    definitions::Name,
    documents::{Definitions, Queue},
    policies::{Kind, Policies, patterns_for},
};

/// The keys of a policy, with their values.
pub(super) type Keys = Map<String, Value>;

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
    pub(super) fn add_policies(self, wanted: &mut Definitions, new: &Definitions, keys: &Keys) {
        let queues = &wanted.queues;
        let moved: BTreeSet<Name> = queues.iter().map(Queue::key).collect();
        // Queues that were here before the migration keep their priorities.
        let residents = new.queues.iter().filter(|queue| !moved.contains(&queue.key()));
        let shared: BTreeSet<_> = residents.map(|queue| queue.vhost.clone()).collect();
        let present: BTreeSet<Name> = Kind::ALL.iter().flat_map(|kind| kind.section(new)).map(Policy::key).collect();
        let mut by_vhost: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (vhost, queue) in queues.iter().filter(|queue| self.includes(queue)).map(Queue::key) {
            by_vhost.entry(vhost).or_default().push(queue);
        }
        self.extend_operator_policies(wanted, &shared, keys);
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

    fn add_pair(self, wanted: &mut Definitions, vhost: &str, name: &str, pattern: &str, keys: &Keys) {
        let rule = Rule {
            pattern: pattern.to_owned(),
            apply_to: Some(if self == Fifo::All { "queues" } else { "classic_queues" }.to_owned()),
            priority: Some(PRIORITY.into()),
            definition: keys.clone(),
            ..Rule::default()
        };
        for kind in Kind::ALL {
            kind.section_mut(wanted).push(Policy {
                vhost: vhost.to_owned(),
                name: name.to_owned(),
                rule: rule.clone(),
            });
        }
    }

    /// Adds the key to the operator policies that need it, unless that would take another queue's priorities away.
    fn extend_operator_policies(self, wanted: &mut Definitions, shared: &BTreeSet<String>, keys: &Keys) {
        let policies = Policies::of(wanted);
        let mut needed = BTreeSet::new();
        let mut harmful = BTreeSet::new();
        for queue in wanted.queues.iter().filter(|queue| is_subject_to_key(queue)) {
            let Some(policy) = policies.applied(Kind::Operator, queue) else { continue };
            let vhost = queue.vhost.clone();
            if !self.includes(queue) || shared.contains(&vhost) {
                harmful.insert((vhost, policy.name.clone()));
            } else if is_displaced(queue, &policies) {
                needed.insert((vhost, policy.name.clone()));
            }
        }
        let extended = &needed - &harmful;
        for policy in wanted.operator_policies.iter_mut().filter(|policy| extended.contains(&policy.key())) {
            policy.rule.definition.extend(keys.clone());
        }
    }
}

/// Returns the policy keys by which queues behave as on RabbitMQ.
pub(super) fn keys() -> Keys {
    Keys::from_iter([(KEY.to_owned(), 0.into()), (CLASSIC_KEY.to_owned(), true.into())])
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
    use serde_json::json;

    use super::{super::documents::examples, *};

    fn queue(name: &str, kind: &str) -> Queue {
        examples::queue(name, kind, json!({}))
    }

    fn keys() -> Keys {
        Keys::from_iter([(KEY.to_owned(), 0.into())])
    }

    #[test]
    fn queues_that_were_here_before_are_not_matched() {
        for (residents, pattern) in [(vec![], ".*"), (vec![queue("own", "classic")], "^(a)$")] {
            let mut wanted =
                Definitions { queues: vec![queue("a", "classic"), queue("b", "quorum")], ..Definitions::default() };
            Fifo::Classic.add_policies(
                &mut wanted,
                &Definitions { queues: residents, ..Definitions::default() },
                &keys(),
            );
            assert_eq!(wanted.policies[0].rule.pattern, pattern);
        }
    }

    #[test]
    fn an_operator_policy_gets_the_key_only_if_none_of_its_queues_has_priorities() {
        for (other, expected) in [("classic", false), ("quorum", true)] {
            let policy = json!({"vhost": "v", "name": "p", "pattern": "", "definition": {"max-length": 1}});
            let mut wanted = examples::partial(json!({"policies": [policy]}));
            wanted.operator_policies.clone_from(&wanted.policies);
            wanted.queues = vec![queue("a", "classic"), queue("b", other)];
            Fifo::Classic.add_policies(&mut wanted, &Definitions::default(), &keys());
            let policies = Policies::of(&wanted);
            assert_eq!(is_displaced(&wanted.queues[0], &policies), expected);
            assert_eq!(policies.values(&wanted.queues[0], "max-length").count(), 2);
        }
    }
}
