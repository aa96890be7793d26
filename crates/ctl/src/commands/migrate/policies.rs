//! Derives the settings of queues from exported definitions. RabbitMQ's list of queues has them late, or not at all.

use std::{cmp::Reverse, collections::BTreeMap};

use api_documents::Exchange;
use patterns::Expression;
use serde_json::{Value, json};

use super::{
    definitions::Name,
    documents::{Definitions, Parameter, Queue},
    shovels::PREFIX,
};
use crate::output::{items, text};

/// A pattern has at most 4,096 bytes, and an escaped name at most 510.
const PATTERN_BYTES: usize = 3000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Regular,
    Operator,
}

pub(super) struct Policy {
    pub(super) kind: Kind,
    pub(super) name: String,
    pub(super) priority: i64,
    pub(super) definition: Value,
    apply_to: String,
    pattern: Expression,
}

/// The policies of each virtual host, without those of a migration.
pub(super) struct Policies(BTreeMap<String, Vec<Policy>>);

impl Kind {
    pub(super) const ALL: [Kind; 2] = [Kind::Regular, Kind::Operator];

    /// Returns its section in definitions.
    pub(super) fn section(self) -> &'static str {
        match self {
            Kind::Regular => "policies",
            Kind::Operator => "parameters",
        }
    }

    /// Returns its path in the HTTP API.
    pub(super) fn path(self) -> &'static str {
        match self {
            Kind::Regular => "policies",
            Kind::Operator => "operator-policies",
        }
    }

    pub(super) fn items(self, definitions: &Value) -> impl Iterator<Item = &Value> {
        items(&definitions[self.section()]).iter().filter(move |item| self.includes(item))
    }

    /// Returns the names of the policies of this kind.
    pub(super) fn names(self, definitions: &Definitions) -> Vec<Name> {
        match self {
            Kind::Regular => definitions.policies.iter().map(|one| (one.vhost.clone(), one.name.clone())).collect(),
            Kind::Operator => definitions
                .parameters
                .iter()
                .filter(|one| one.component == "operator_policy")
                .map(Parameter::key)
                .collect(),
        }
    }

    /// Returns whether an item of its section is a policy.
    pub(super) fn includes(self, item: &Value) -> bool {
        self == Kind::Regular || item["component"] == "operator_policy"
    }

    /// Returns a policy as an item of definitions.
    pub(super) fn item(self, vhost: &str, name: &str, fields: Value) -> Value {
        let mut item = match self {
            Kind::Regular => fields,
            Kind::Operator => json!({"component": "operator_policy", "value": fields}),
        };
        item["vhost"] = vhost.into();
        item["name"] = name.into();
        item
    }
}

impl Policies {
    pub(super) fn of(definitions: &Value) -> Self {
        let mut policies: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for kind in Kind::ALL {
            for item in kind.items(definitions).filter(|item| !text(&item["name"]).starts_with(PREFIX)) {
                let fields = object(item.get("value").unwrap_or(item));
                // The import refuses such a policy, which the plan reports.
                let Ok(pattern) = Expression::new(&text(&fields["pattern"])) else { continue };
                policies.entry(text(&item["vhost"])).or_default().push(Policy {
                    kind,
                    name: text(&item["name"]),
                    priority: fields["priority"].as_i64().unwrap_or(0),
                    definition: object(&fields["definition"]),
                    apply_to: fields["apply-to"].as_str().unwrap_or("all").to_owned(),
                    pattern,
                });
            }
        }
        Policies(policies)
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
            .filter(|policy| policy.kind == kind && targets.contains(&&*policy.apply_to))
            .filter(|policy| policy.pattern.matches(name.as_bytes()))
            .min_by_key(|policy| (Reverse(policy.priority), &policy.name))
    }

    /// Returns the values that a queue's arguments and policies have for a key.
    pub(super) fn values<'a>(&'a self, queue: &'a Queue, key: &'a str) -> impl Iterator<Item = &'a Value> {
        let of_policies = Kind::ALL.into_iter().filter_map(move |kind| self.applied(kind, queue)?.definition.get(key));
        queue.arguments.get(format!("x-{key}")).into_iter().chain(of_policies)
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

/// Some versions of RabbitMQ export the objects of an operator policy as lists of pairs.
pub(super) fn object(value: &Value) -> Value {
    match value {
        Value::Array(pairs) => pairs.iter().map(|pair| (text(&pair[0]), pair[1].clone())).collect(),
        other => other.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_limit_of_the_argument_and_the_two_winning_policies_applies() {
        let policy = |priority, length| json!({"vhost": "v", "pattern": "", "priority": priority, "definition": {"max-length": length}});
        let operator = Kind::Operator.item("v", "o", json!([["pattern", "^o"], ["definition", [["max-length", 5]]]]));
        let policies = Policies::of(&json!({"policies": [policy(1, 9), policy(0, 1)], "parameters": [operator]}));
        for (name, own, expected) in [("q", 20, 9), ("o", 20, 5), ("o", 2, 2)] {
            let queue = Queue::example(name, "classic", json!({"x-max-length": own}));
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
