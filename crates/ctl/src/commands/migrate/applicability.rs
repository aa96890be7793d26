//! Rewrites RabbitMQ's policies so that `apply-to` alone decides where they apply.
//!
//! RabbitMQ skips a whole policy for a queue whose type does not support one of its keys. Quorate applies it, so a plain
//! copy could give a queue a TTL or a limit that it never had.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{
    definitions::name,
    policies::{Kind, object},
    shovels::{PREFIX, prefixed},
};
use crate::output::text;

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
pub(super) fn narrow(definitions: &mut Value, is_version_3: bool) -> Vec<Value> {
    let mut replaced = Vec::new();
    for kind in Kind::ALL {
        let sets_retention = |item: &&Value| RETENTION.iter().any(|key| fields(item)["definition"].get(key).is_some());
        let retaining: BTreeSet<_> =
            kind.items(definitions).filter(sets_retention).map(|item| text(&item["vhost"])).collect();
        let Some(Value::Array(section)) = definitions.get_mut(kind.section()) else { continue };
        for item in std::mem::take(section) {
            let (vhost, name) = name(&item);
            if !kind.includes(&item) || name.starts_with(PREFIX) {
                section.push(item);
                continue;
            }
            let mut fields = fields(&item);
            let (targets, skipped): (Vec<_>, Vec<_>) =
                targets(&fields).partition(|target| supports(target, &fields["definition"], is_version_3));
            // Most policies have a key that streams lack. That matters only where one sets or hides a retention.
            if skipped.is_empty() || (skipped == [STREAMS] && !retaining.contains(&vhost)) {
                section.push(item);
                continue;
            }
            for (number, target) in targets.into_iter().enumerate() {
                let name = if number == 0 { name.clone() } else { prefixed("", &format!("{name}.{target}")) };
                fields["apply-to"] = target.into();
                section.push(kind.item(&vhost, &name, fields.clone()));
            }
            replaced.push(item);
        }
    }
    replaced
}

fn fields(item: &Value) -> Value {
    let mut fields = object(item.get("value").unwrap_or(item));
    fields["definition"] = object(&fields["definition"]);
    fields
}

/// Returns the narrowest values of `apply-to` that together cover what a policy names.
fn targets(fields: &Value) -> impl Iterator<Item = &'static str> {
    let apply_to = fields["apply-to"].as_str().unwrap_or("all");
    let all = UNSUPPORTED.into_iter().map(|(target, _)| target).chain(["exchanges"]);
    all.filter(move |target| {
        apply_to == "all" || apply_to == *target || (apply_to == "queues" && *target != "exchanges")
    })
}

fn supports(target: &str, definition: &Value, is_version_3: bool) -> bool {
    let common = UNSUPPORTED.iter().find(|(one, _)| *one == target).map_or("", |(_, keys)| keys);
    let of_version = match target {
        "classic_queues" if is_version_3 => "queue-leader-locator",
        "classic_queues" => "max-in-memory-length max-in-memory-bytes",
        _ => "",
    };
    common.split_whitespace().chain(of_version.split_whitespace()).all(|key| definition.get(key).is_none())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{
        super::{documents::Queue, policies::Policies},
        *,
    };

    /// Returns the policies of a classic queue, a quorum queue and a stream. The later definitions have priority.
    fn applied(kind: Kind, definitions: &[Value], is_version_3: bool) -> [String; 3] {
        let policies = definitions.iter().enumerate().map(|(number, definition)| {
            kind.item("v", &format!("p{number}"), json!({"pattern": "", "priority": number, "definition": definition}))
        });
        let mut document = json!({kind.section(): Vec::from_iter(policies)});
        narrow(&mut document, is_version_3);
        let policies = Policies::of(&document);
        ["classic", "quorum", "stream"].map(|queue_type| {
            let queue = Queue::example("q", queue_type, json!({}));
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
    fn exchanges_keep_a_policy_and_other_parameters_stay() {
        let policy =
            json!({"vhost": "v", "name": "p", "pattern": "", "apply-to": "all", "definition": {"ha-mode": "all"}});
        let shovel = json!({"vhost": "v", "name": "s", "component": "shovel", "value": 1});
        let mut document = json!({"policies": [policy], "parameters": [shovel]});
        assert_eq!(narrow(&mut document, true), [policy]);
        assert_eq!([0, 1].map(|at| text(&document["policies"][at]["apply-to"])), ["classic_queues", "exchanges"]);
        assert_eq!(document["parameters"], json!([shovel]));
    }
}
