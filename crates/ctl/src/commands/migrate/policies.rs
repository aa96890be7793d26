//! Derives the settings of queues from exported definitions. RabbitMQ's list of queues has them late, or not at all.

use std::{cmp::Reverse, collections::BTreeMap};

use api_documents::definitions::{Exchange, Policy};
use patterns::Expression;
use serde_json::Value;

use super::{
    documents::{Definitions, Queue},
    shovels::PREFIX,
};

/// A pattern has at most 4,096 bytes, and an escaped name at most 510.
const PATTERN_BYTES: usize = 3000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Regular,
    Operator,
}

struct Compiled {
    kind: Kind,
    policy: Policy,
    pattern: Expression,
}

/// The policies of each virtual host, without those of a migration.
pub(super) struct Policies(BTreeMap<String, Vec<Compiled>>);

impl Kind {
    pub(super) const ALL: [Kind; 2] = [Kind::Regular, Kind::Operator];

    /// Returns its path in the HTTP API.
    pub(super) fn path(self) -> &'static str {
        match self {
            Kind::Regular => "policies",
            Kind::Operator => "operator-policies",
        }
    }

    pub(super) fn section(self, definitions: &Definitions) -> &[Policy] {
        match self {
            Kind::Regular => &definitions.policies,
            Kind::Operator => &definitions.operator_policies,
        }
    }

    pub(super) fn section_mut(self, definitions: &mut Definitions) -> &mut Vec<Policy> {
        match self {
            Kind::Regular => &mut definitions.policies,
            Kind::Operator => &mut definitions.operator_policies,
        }
    }
}

impl Policies {
    pub(super) fn of(definitions: &Definitions) -> Self {
        Policies(BTreeMap::new()).with(definitions)
    }

    /// Adds the policies of other definitions.
    pub(super) fn with(mut self, definitions: &Definitions) -> Self {
        for kind in Kind::ALL {
            for policy in kind.section(definitions).iter().filter(|policy| !policy.name.starts_with(PREFIX)) {
                // The import refuses such a policy, which the plan reports.
                let Ok(pattern) = Expression::new(&policy.rule.pattern) else { continue };
                self.0.entry(policy.vhost.clone()).or_default().push(Compiled {
                    kind,
                    policy: policy.clone(),
                    pattern,
                });
            }
        }
        self
    }

    pub(super) fn applied(&self, kind: Kind, queue: &Queue) -> Option<&Policy> {
        let own = match queue.queue_type() {
            "stream" => "streams",
            "quorum" => "quorum_queues",
            _ => "classic_queues",
        };
        self.best(kind, &queue.vhost, &queue.name, &["all", "queues", own])
    }

    pub(super) fn of_exchange(&self, exchange: &Exchange) -> Option<&Policy> {
        self.best(Kind::Regular, &exchange.vhost, &exchange.name, &["all", "exchanges"])
    }

    /// Of policies with the same priority, this cluster applies the first by name.
    fn best(&self, kind: Kind, vhost: &str, name: &str, targets: &[&str]) -> Option<&Policy> {
        let candidates = self.0.get(vhost)?.iter();
        candidates
            .filter(|one| one.kind == kind && targets.contains(&one.policy.rule.target()))
            .filter(|one| one.pattern.matches(name.as_bytes()))
            .map(|one| &one.policy)
            .min_by_key(|policy| (Reverse(policy.rule.rank()), &policy.name))
    }

    /// Returns the values that a queue's arguments and policies have for a key.
    pub(super) fn values<'a>(&'a self, queue: &'a Queue, key: &'a str) -> impl Iterator<Item = &'a Value> {
        let of_policies =
            Kind::ALL.into_iter().filter_map(move |kind| self.applied(kind, queue)?.rule.definition.get(key));
        queue.arguments.get(&format!("x-{key}")).into_iter().chain(of_policies)
    }

    pub(super) fn has(&self, queue: &Queue, key: &str) -> bool {
        self.values(queue, key).next().is_some()
    }

    /// Returns a limit, of which the lowest value applies.
    pub(super) fn limit(&self, queue: &Queue, key: &str) -> Option<u64> {
        self.values(queue, key).filter_map(Value::as_u64).min()
    }
}

/// Returns patterns that together match exactly these names.
pub(super) fn patterns_for(names: &[String]) -> Vec<String> {
    let mut lists: Vec<String> = Vec::new();
    for name in names.iter().map(|name| escaped(name)) {
        match lists.last_mut() {
            Some(list) if list.len() < PATTERN_BYTES => list.extend(["|", &name]),
            _ => lists.push(name),
        }
    }
    lists.iter().map(|list| format!("^({list})$")).collect()
}

fn escaped(name: &str) -> String {
    let mut escaped = String::new();
    for character in name.chars() {
        if r"\.+*?()|[]{}^$".contains(character) {
            escaped.push('\\');
        }
        escaped.push(character);
    }
    escaped
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{
        super::documents::examples::{partial, queue},
        *,
    };

    #[test]
    fn the_lowest_limit_of_the_argument_and_the_two_winning_policies_applies() {
        let policy = |priority, length| json!({"vhost": "v", "name": "p", "pattern": "", "priority": priority, "definition": {"max-length": length}});
        let rule = json!({"pattern": "^o", "definition": {"max-length": 5}});
        let operator = json!({"vhost": "v", "component": "operator_policy", "name": "o", "value": rule});
        let policies =
            Policies::of(&partial(json!({"policies": [policy(1, 9), policy(0, 1)], "parameters": [operator]})));
        for (name, own, expected) in [("q", 20, 9), ("o", 20, 5), ("o", 2, 2)] {
            let queue = queue(name, "classic", json!({"x-max-length": own}));
            assert_eq!(policies.limit(&queue, "max-length"), Some(expected));
        }
    }

    #[test]
    fn patterns_fit_a_policy_and_match_only_their_names() {
        let names = Vec::from_iter((0..500).map(|number| format!("ü.[{number}]|")));
        let texts = patterns_for(&names);
        assert!(texts.iter().all(|text| text.len() <= 4096));
        let patterns = Vec::from_iter(texts.iter().map(|text| Expression::new(text).unwrap()));
        let matches = |name: &str| patterns.iter().any(|pattern| pattern.matches(name.as_bytes()));
        assert!(names.iter().all(|name| matches(name)));
        assert!(!matches("üx[1]|") && !matches(""));
    }
}
