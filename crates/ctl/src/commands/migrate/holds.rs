//! Keeps objects whose consumers have moved from being deleted. Unlike a shovel's keep-alive, policies and bindings work
//! while the clusters cannot reach each other.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use api_documents::definitions::{Binding, Exchange, Policy};
use serde_json::{Map, Value, json};

use super::{
    Migration,
    copied::digest,
    definitions::Name,
    documents::{Definitions, Queue},
    policies::{Kind, Policies, patterns_for},
    shovels::Direction,
};
use crate::{
    client::part,
    terminal::{self, visible},
};

/// The start of the names of the policies, and the name of the exchange. No queue's exchange for the way back has it,
/// since a queue named `amq.…` is not moved.
pub(super) const HOLD: &str = "quorate-migrate.amq.hold";
/// Three weeks. RabbitMQ refuses a policy without keys, so `expires` cannot be left out. Unit: milliseconds.
const EXPIRES_MS: u64 = 21 * 24 * 60 * 60 * 1000;

/// A policy that lets queues expire.
struct Expiry<'a> {
    vhost: String,
    policy: &'a Policy,
    expires_ms: u64,
    queues: Vec<String>,
}

impl<'a> Expiry<'a> {
    fn all(kind: Kind, policies: &'a Policies, queues: &[&Queue]) -> Vec<Self> {
        let mut all = BTreeMap::new();
        for queue in queues {
            let Some(policy) = policies.applied(kind, queue) else { continue };
            if let Some(expires_ms) =
                policy.rule.definition.get("expires").and_then(Value::as_u64).filter(|ms| *ms < EXPIRES_MS)
            {
                let (vhost, name) = queue.key();
                let entry = all.entry((vhost.clone(), &policy.name));
                entry.or_insert_with(|| Expiry { vhost, policy, expires_ms, queues: Vec::new() }).queues.push(name);
            }
        }
        all.values_mut().for_each(|expiry| expiry.queues.sort());
        all.into_values().collect()
    }
}

impl Migration<'_> {
    /// Overrides RabbitMQ's policies that let these queues expire, and removes the overrides that are not needed.
    ///
    /// Returns the queues that can still expire there, each with its time in milliseconds.
    pub(super) fn hold_old_queues(&self, old: &Definitions, queues: &[&Queue]) -> Result<BTreeMap<Name, u64>> {
        let policies = Policies::of(old);
        let own_expiry = |queue: &&Queue| Some((queue.key(), queue.arguments.get("x-expires")?.as_u64()?));
        let mut expiries: BTreeMap<_, _> = queues.iter().filter_map(own_expiry).collect();
        for kind in Kind::ALL {
            let present = kind.section(old).iter().map(Policy::key).filter(|(vhost, _)| self.includes(vhost));
            let mut stale: BTreeSet<_> = present.filter(|(_, name)| name.starts_with(HOLD)).collect();
            for Expiry { vhost, policy, expires_ms, queues } in Expiry::all(kind, &policies, queues) {
                let mut refusal = None;
                for fields in overrides(policy, &queues) {
                    let name = format!("{HOLD}.{}", digest(&fields.to_string()));
                    let path = format!("{}/{}/{name}", kind.path(), part(&vhost));
                    if !stale.remove(&(vhost.clone(), name)) {
                        refusal = refusal.or(self.old.put_policy(&path, &fields)?);
                    }
                }
                let Some(reason) = refusal else { continue };
                terminal::complain(&visible(&format!(
                    "Warning: RabbitMQ refused to override policy '{}' in virtual host '{vhost}', so only connected \
                     shovels keep its queues from expiring: {reason}",
                    policy.name
                )));
                for queue in queues {
                    let lowest = expiries.entry((vhost.clone(), queue)).or_insert(expires_ms);
                    *lowest = expires_ms.min(*lowest);
                }
            }
            for (vhost, name) in stale {
                self.old.delete(&format!("{}/{}/{}", kind.path(), part(&vhost), part(&name)))?;
            }
        }
        Ok(expiries)
    }

    /// Returns the definitions that give a binding to each auto-delete exchange of the cluster that is being left. It
    /// would otherwise be deleted with the queue of its last consumer, while its publishers are still there.
    pub(super) fn exchange_holds(&self, source: &Definitions) -> Definitions {
        let mut exchanges = BTreeMap::new();
        let mut bindings = Vec::new();
        for Exchange { vhost, name: exchange, .. } in self.held_exchanges(source) {
            bindings.push(Binding {
                vhost: vhost.clone(),
                source: exchange.clone(),
                destination: HOLD.to_owned(),
                destination_type: "exchange".to_owned(),
                routing_key: HOLD.to_owned(),
                arguments: Map::from_iter([(HOLD.to_owned(), true.into())]),
                ..Binding::default()
            });
            exchanges.insert(vhost.clone(), fanout(vhost, HOLD));
        }
        Definitions { exchanges: exchanges.into_values().collect(), bindings, ..Definitions::default() }
    }

    /// Declares the destination's auto-delete exchanges again. After a change of direction they had holds too, and one
    /// without other bindings was deleted with its hold.
    pub(super) fn restore_exchanges(&self, destination: &Definitions, direction: Direction) -> Result<()> {
        let exchanges = self.held_exchanges(destination).into_iter().cloned().collect();
        let document = Definitions { exchanges, ..Definitions::default() };
        match direction {
            Direction::Forward => self.import_new("definitions", &document),
            Direction::Back => self.import_old(&document),
        }
    }

    fn held_exchanges<'a>(&self, definitions: &'a Definitions) -> Vec<&'a Exchange> {
        let (all, policies) = (definitions.exchanges.iter(), Policies::of(definitions));
        all.filter(|one| self.includes(&one.vhost) && can_be_held(one, &policies)).collect()
    }
}

/// Returns an exchange of the migration. It is its own alternate exchange, so that no policy gives it another.
pub(super) fn fanout(vhost: &str, name: &str) -> Exchange {
    Exchange {
        vhost: vhost.to_owned(),
        name: name.to_owned(),
        kind: "fanout".to_owned(),
        durable: Some(true),
        arguments: Map::from_iter([("alternate-exchange".to_owned(), name.into())]),
        ..Exchange::default()
    }
}

/// Returns whether an exchange is auto-delete, and one more binding would not change where its messages go.
pub(super) fn can_be_held(exchange: &Exchange, policies: &Policies) -> bool {
    let has_alternate = |settings: &Map<String, Value>| settings.contains_key("alternate-exchange");
    let is_neutral = match exchange.kind.as_str() {
        "direct" | "topic" | "headers" => true,
        "fanout" => {
            !has_alternate(&exchange.arguments)
                && !policies.of_exchange(exchange).is_some_and(|policy| has_alternate(&policy.rule.definition))
        }
        _ => false,
    };
    is_neutral && exchange.auto_delete
}

/// Returns policies that name these queues, and keep the other keys of their policy.
fn overrides(policy: &Policy, queues: &[String]) -> Vec<Value> {
    let mut definition = policy.rule.definition.clone();
    definition.insert("expires".to_owned(), EXPIRES_MS.into());
    let priority = policy.rule.rank().saturating_add(1);
    let fields =
        |pattern| json!({"pattern": pattern, "apply-to": "queues", "priority": priority, "definition": definition});
    patterns_for(queues).into_iter().map(fields).collect()
}

#[cfg(test)]
mod tests {
    use super::{super::documents::examples::partial, *};

    #[test]
    fn a_fanout_exchange_is_not_held_if_a_policy_gives_it_an_alternate_exchange() {
        let policy = json!({"vhost": "v", "name": "p", "pattern": "^a", "definition": {"alternate-exchange": "x"}});
        let policies = Policies::of(&partial(json!({"policies": [policy]})));
        let exchange = |name| {
            serde_json::from_value(json!({"vhost": "v", "name": name, "type": "fanout", "auto_delete": true})).unwrap()
        };
        assert_eq!(["a", "b"].map(|name| can_be_held(&exchange(name), &policies)), [false, true]);
    }
}
