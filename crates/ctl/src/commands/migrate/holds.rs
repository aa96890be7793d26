//! Keeps objects whose consumers have moved from being deleted. Unlike a shovel's keep-alive, policies and bindings work
//! while the clusters cannot reach each other.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use serde_json::{Value, json};

use super::{
    Migration,
    copied::digest,
    definitions::name,
    policies::{Kind, Policies, Policy, patterns_for},
    shovels::Direction,
};
use crate::{
    client::part,
    output::{items, text},
};

/// The start of the names of the policies, and the name of the exchange. No queue's exchange for the way back has it,
/// since a queue named `amq.…` is not moved.
pub(super) const HOLD: &str = "quorate-migrate.amq.hold";
/// Three weeks. RabbitMQ refuses a policy without keys, so `expires` cannot be left out. Unit: milliseconds.
const EXPIRES_MS: u64 = 21 * 24 * 60 * 60 * 1000;

impl Migration<'_> {
    /// Overrides RabbitMQ's policies that let these queues expire, and removes the overrides that are not needed.
    pub(super) fn hold_old_queues(&self, old: &Value, queues: &[Value]) -> Result<()> {
        let policies = Policies::of(old);
        for kind in Kind::ALL {
            let present = kind.items(old).filter(|item| self.includes(&item["vhost"])).map(name);
            let mut stale: BTreeSet<_> = present.filter(|(_, name)| name.starts_with(HOLD)).collect();
            for (vhost, fields) in overrides(kind, &policies, queues) {
                let name = format!("{HOLD}.{}", digest(&fields.to_string()));
                let path = format!("{}/{}/{name}", kind.path(), part(&vhost));
                if !stale.remove(&(vhost, name)) {
                    self.old.put(&path, &fields)?;
                }
            }
            for (vhost, name) in stale {
                self.old.delete(&format!("{}/{}/{}", kind.path(), part(&vhost), part(&name)))?;
            }
        }
        Ok(())
    }

    /// Returns the definitions that give a binding to each auto-delete exchange of the cluster that is being left. It
    /// would otherwise be deleted with the queue of its last consumer, while its publishers are still there.
    pub(super) fn exchange_holds(&self, source: &Value) -> Value {
        let mut exchanges = BTreeMap::new();
        let mut bindings = Vec::new();
        let held = items(&source["exchanges"]).iter().filter(|one| self.includes(&one["vhost"]) && can_be_held(one));
        for (vhost, exchange) in held.map(name) {
            bindings.push(json!({
                "vhost": vhost, "source": exchange, "destination": HOLD, "destination_type": "exchange",
                "routing_key": HOLD, "arguments": {HOLD: true},
            }));
            exchanges.insert(vhost.clone(), fanout(&vhost, HOLD));
        }
        json!({"exchanges": Vec::from_iter(exchanges.into_values()), "bindings": bindings})
    }

    /// Declares the destination's auto-delete exchanges again. After a change of direction they had holds too, and one
    /// without other bindings was deleted with its hold.
    pub(super) fn restore_exchanges(&self, destination: &Value, direction: Direction) -> Result<()> {
        let held =
            items(&destination["exchanges"]).iter().filter(|one| self.includes(&one["vhost"]) && can_be_held(one));
        let document = json!({"exchanges": Vec::from_iter(held)});
        match direction {
            Direction::Forward => self.import_new("definitions", &document),
            Direction::Back => self.import_old(&document),
        }
    }
}

pub(super) fn fanout(vhost: &str, name: &str) -> Value {
    json!({
        "vhost": vhost, "name": name, "type": "fanout", "durable": true, "auto_delete": false, "internal": false,
        "arguments": {},
    })
}

/// Returns whether an exchange is auto-delete, and one more binding would not change where its messages go.
pub(super) fn can_be_held(exchange: &Value) -> bool {
    let is_neutral = match exchange["type"].as_str() {
        Some("direct" | "topic" | "headers") => true,
        Some("fanout") => exchange["arguments"].get("alternate-exchange").is_none(),
        _ => false,
    };
    is_neutral && exchange["auto_delete"] == true
}

/// Returns policies that name the expiring queues, and keep their other keys. Each comes with its virtual host.
fn overrides(kind: Kind, policies: &Policies, queues: &[Value]) -> Vec<(String, Value)> {
    let mut groups: BTreeMap<_, (&Policy, Vec<String>)> = BTreeMap::new();
    for queue in queues {
        let Some(policy) = policies.applied(kind, queue) else { continue };
        if policy.definition["expires"].as_u64().is_some_and(|ms| ms < EXPIRES_MS) {
            let (_, names) =
                groups.entry((text(&queue["vhost"]), &policy.name)).or_insert_with(|| (policy, Vec::new()));
            names.push(text(&queue["name"]));
        }
    }
    let mut overrides = Vec::new();
    for ((vhost, _), (policy, mut names)) in groups {
        let mut definition = policy.definition.clone();
        definition["expires"] = EXPIRES_MS.into();
        let priority = policy.priority.saturating_add(1);
        names.sort();
        for pattern in patterns_for(&names) {
            let fields =
                json!({"pattern": pattern, "apply-to": "queues", "priority": priority, "definition": definition});
            overrides.push((vhost.clone(), fields));
        }
    }
    overrides
}
