//! Rewrites RabbitMQ's policies so that `apply-to` alone decides where they apply.
//!
//! RabbitMQ skips a whole policy for a queue whose type does not support one of its keys. Quorate applies it, so a plain
//! copy could give a queue a TTL or a limit that it never had.

use std::collections::BTreeSet;

use api_documents::definitions::{Policy, Rule};

use super::{
    documents::Definitions,
    policies::Kind,
    shovels::{PREFIX, prefixed},
};

const STREAMS: &str = "streams";
/// The keys for which RabbitMQ skips a policy, from `capabilities/0` of each queue type in 3.10 and 4.2.
const UNSUPPORTED: [(&str, &str); 3] = [
    (
        "classic_queues",
        "max-age stream-max-segment-size-bytes initial-cluster-size delivery-limit dead-letter-strategy target-group-size",
    ),
    (
        "quorum_queues",
        "max-priority queue-mode single-active-consumer ha-mode ha-params ha-sync-mode ha-promote-on-shutdown \
         ha-promote-on-failure queue-master-locator max-age stream-max-segment-size-bytes initial-cluster-size",
    ),
    (
        STREAMS,
        "expires message-ttl dead-letter-exchange dead-letter-routing-key max-length max-in-memory-length \
         max-in-memory-bytes max-priority overflow queue-mode single-active-consumer delivery-limit ha-mode ha-params \
         ha-sync-mode ha-promote-on-shutdown ha-promote-on-failure queue-master-locator dead-letter-strategy \
         target-group-size",
    ),
];
/// The keys that decide how long a stream keeps its messages.
const RETENTION: [&str; 3] = ["max-age", "max-length-bytes", "stream-max-segment-size-bytes"];

/// Replaces each policy that RabbitMQ skips for some types by one for each of the others. Returns the replaced ones.
pub(super) fn narrow(definitions: &mut Definitions, is_version_3: bool) -> Vec<(Kind, Policy)> {
    let mut replaced = Vec::new();
    for kind in Kind::ALL {
        let section = kind.section_mut(definitions);
        let sets_retention = |policy: &&Policy| RETENTION.iter().any(|key| policy.rule.definition.contains_key(*key));
        let retaining: BTreeSet<_> = section.iter().filter(sets_retention).map(|policy| policy.vhost.clone()).collect();
        for policy in std::mem::take(section) {
            let Policy { vhost, name, rule } = &policy;
            let (targets, skipped): (Vec<_>, Vec<_>) =
                targets(rule).partition(|target| supports(target, rule, is_version_3));
            // Most policies have a key that streams lack. That matters only where one sets or hides a retention.
            if name.starts_with(PREFIX) || skipped.is_empty() || (skipped == [STREAMS] && !retaining.contains(vhost)) {
                section.push(policy);
                continue;
            }
            for (number, target) in targets.into_iter().enumerate() {
                let name = if number == 0 { name.clone() } else { prefixed("", &format!("{name}.{target}")) };
                let rule = Rule { apply_to: Some(target.to_owned()), ..rule.clone() };
                section.push(Policy { vhost: vhost.clone(), name, rule });
            }
            replaced.push((kind, policy));
        }
    }
    replaced
}

/// Returns the narrowest values of `apply-to` that together cover what a policy names.
fn targets(rule: &Rule) -> impl Iterator<Item = &'static str> {
    let apply_to = rule.target();
    let all = UNSUPPORTED.into_iter().map(|(target, _)| target).chain(["exchanges"]);
    all.filter(move |target| {
        apply_to == "all" || apply_to == *target || (apply_to == "queues" && *target != "exchanges")
    })
}

fn supports(target: &str, rule: &Rule, is_version_3: bool) -> bool {
    let common = UNSUPPORTED.iter().find(|(one, _)| *one == target).map_or("", |(_, keys)| keys);
    let of_version = match target {
        "classic_queues" if is_version_3 => "queue-leader-locator",
        "classic_queues" => "max-in-memory-length max-in-memory-bytes",
        _ => "",
    };
    common.split_whitespace().chain(of_version.split_whitespace()).all(|key| !rule.definition.contains_key(key))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::{
        super::{
            documents::examples::{partial, queue},
            policies::Policies,
        },
        *,
    };

    /// Returns the policies of a classic queue, a quorum queue and a stream. The later definitions have priority.
    fn applied(kind: Kind, definitions: &[Value], is_version_3: bool) -> [String; 3] {
        let policies = definitions.iter().enumerate().map(|(number, definition)| {
            json!({"vhost": "v", "name": format!("p{number}"), "pattern": "", "priority": number, "definition": definition})
        });
        let mut document = Definitions::default();
        *kind.section_mut(&mut document) = serde_json::from_value(policies.collect()).unwrap();
        narrow(&mut document, is_version_3);
        let policies = Policies::of(&document);
        ["classic", "quorum", "stream"].map(|queue_type| {
            let queue = queue("q", queue_type, json!({}));
            policies.applied(kind, &queue).map(|policy| policy.name.clone()).unwrap_or_default()
        })
    }

    #[test]
    fn a_policy_reaches_only_the_types_that_support_all_its_keys() {
        for kind in Kind::ALL {
            for (definitions, expected) in [
                (vec![json!({"delivery-limit": 5, "message-ttl": 1})], ["", "p0", ""]),
                (vec![json!({"overflow": "reject-publish", "max-length-bytes": 1})], ["p0", "p0.quorum_queues", ""]),
                (vec![json!({"delivery-limit": 5, "queue-mode": "lazy"})], ["", "", ""]),
                (vec![json!({"max-age": "1D"}), json!({"message-ttl": 1})], ["p1", "p1.quorum_queues", "p0"]),
                (vec![json!({"max-length-bytes": 1}), json!({"queue-mode": "lazy"})], ["p1", "p0", "p0"]),
            ] {
                assert_eq!(applied(kind, &definitions, false), expected);
            }
        }
    }

    #[test]
    fn a_policy_that_would_change_no_stream_stays_whole() {
        assert_eq!(applied(Kind::Regular, &[json!({"message-ttl": 1})], false), ["p0", "p0", "p0"]);
    }

    #[test]
    fn the_versions_differ_for_classic_queues() {
        let definitions = [json!({"queue-leader-locator": "balanced"})];
        assert_eq!([true, false].map(|is_3| applied(Kind::Regular, &definitions, is_3)[0].is_empty()), [true, false]);
    }

    #[test]
    fn exchanges_keep_a_policy() {
        let policy =
            json!({"vhost": "v", "name": "p", "pattern": "", "apply-to": "all", "definition": {"ha-mode": "all"}});
        let mut document = partial(json!({"policies": [policy]}));
        let policy = document.policies[0].clone();
        assert_eq!(narrow(&mut document, true), [(Kind::Regular, policy)]);
        assert_eq!([0, 1].map(|at| document.policies[at].rule.target()), ["classic_queues", "exchanges"]);
    }
}
