//! Writes metadata as definitions.

use auth::Algorithm;
use broker::{SCRAM_SECRET, passwords};
use metadata::{
    BindingRef, Destination, Exchange, Machine, PasswordHash, Policy, Queue, QueueType, User, UserLimit, Vhost,
};
use serde_json::{Map, Value, json};
use types::ShortStr;

use super::{
    HASH,
    parameters::{self, parsed},
};
use crate::fields;

/// Returns all definitions, or those of one vhost. `default` is the type of queues in vhosts that have no default of
/// their own.
pub(crate) fn export(
    machine: &Machine,
    only: Option<&str>,
    product: (&str, &str),
    default: Option<QueueType>,
) -> Value {
    let vhosts: Vec<&Vhost> = machine.vhosts().filter(|vhost| only.is_none_or(|name| vhost.name == name)).collect();
    let mut document = Map::new();
    let mut put = |key: &str, value: Value| drop(document.insert(key.to_owned(), value));
    // What RabbitMQ's own tools look for.
    put("rabbit_version", json!(product.1));
    put("rabbitmq_version", json!(product.1));
    put("product_name", json!(product.0));
    put("product_version", json!(product.1));
    if only.is_none() {
        put("rabbitmq_definition_format", json!("cluster"));
        put("users", machine.users().map(user).collect());
        put("vhosts", vhosts.iter().map(|one| vhost(one, default)).collect());
        put("permissions", permissions(machine));
        put("topic_permissions", machine.all_topic_permissions().map(|topic| json!({
            "user": topic.user.to_string(), "vhost": topic.vhost.to_string(), "exchange": topic.exchange.to_string(),
            "write": topic.permissions.write, "read": topic.permissions.read,
        })).collect());
        let global = machine
            .global_parameters()
            .filter(|(name, _)| **name != HASH && **name != SCRAM_SECRET && !metadata::senders::is_hidden(name));
        put(
            "global_parameters",
            global.map(|(name, value)| json!({"name": name.to_string(), "value": parsed(value)})).collect(),
        );
    } else {
        put("rabbitmq_definition_format", json!("single_virtual_host"));
        put("original_vhost_name", json!(only));
        for one in &vhosts {
            let shown = vhost(one, default);
            put("metadata", shown["metadata"].clone());
            put("description", shown["description"].clone());
            put("limits", parameters::limits_of(one).into());
        }
    }
    let is_wanted = |name: &ShortStr| vhosts.iter().any(|vhost| vhost.name == *name);
    put("parameters", parameters::list(machine, None, is_wanted).into());
    put("policies", per_vhost(&vhosts, |vhost| machine.policies(vhost.name.as_bytes(), false).map(policy).collect()));
    put(
        "queues",
        per_vhost(&vhosts, |vhost| {
            let queues = machine.queues_in_vhost(vhost.name.as_bytes());
            queues.filter(|queue| queue.owner.is_none()).map(queue_definition).collect()
        }),
    );
    put(
        "exchanges",
        per_vhost(&vhosts, |vhost| {
            let exchanges = machine.exchanges(vhost.name.as_bytes());
            exchanges
                .filter(|exchange| !exchange.name.as_bytes().starts_with(b"amq."))
                .map(exchange_definition)
                .collect()
        }),
    );
    put(
        "bindings",
        per_vhost(&vhosts, |vhost| {
            let bindings = machine.bindings(vhost.name.as_bytes());
            bindings.filter_map(|one| binding_definition(machine, &vhost.name, one)).collect()
        }),
    );
    Value::Object(document)
}

fn permissions(machine: &Machine) -> Value {
    let all = machine.all_permissions().map(|(user, vhost, permissions)| {
        json!({
            "user": user.to_string(), "vhost": vhost.to_string(), "configure": permissions.configure,
            "write": permissions.write, "read": permissions.read,
        })
    });
    all.collect()
}

/// Returns a user, with the hash of its password.
pub(crate) fn user(user: &User) -> Value {
    let mut limits = Map::new();
    for limit in UserLimit::ALL {
        if let Some(value) = user.limits.get(limit) {
            limits.insert(limit.as_str().to_owned(), value.into());
        }
    }
    let (hash, algorithm) = hash(user.password.as_ref());
    let tags: Vec<String> = user.tags.iter().map(ShortStr::to_string).collect();
    json!({"name": user.name.to_string(), "password_hash": hash, "hashing_algorithm": algorithm, "tags": tags, "limits": limits})
}

fn hash(password: Option<&PasswordHash>) -> (String, &'static str) {
    let algorithm = password.map_or(Algorithm::Sha256, passwords::algorithm);
    (password.map(|hash| auth::encode_hash(&hash.salted)).unwrap_or_default(), algorithm.as_str())
}

/// Returns a vhost. As in RabbitMQ it shows the type that its queues get by default, whether that is set for the vhost
/// or for all vhosts.
pub(crate) fn vhost(vhost: &Vhost, default: Option<QueueType>) -> Value {
    let tags: Vec<String> = vhost.tags.iter().map(ShortStr::to_string).collect();
    let mut metadata =
        json!({"description": vhost.description, "tags": tags, "protected_from_deletion": vhost.protected});
    let mut whole = json!({
        "name": vhost.name.to_string(), "description": vhost.description, "tags": tags, "tracing": vhost.tracing,
        "protected_from_deletion": vhost.protected,
    });
    if let Some(default) = vhost.default_queue_type.or(default) {
        metadata["default_queue_type"] = json!(default.as_str());
        whole["default_queue_type"] = json!(default.as_str());
    }
    whole["metadata"] = metadata;
    whole
}

/// Returns a policy or an operator policy.
pub(crate) fn policy(policy: &Policy) -> Value {
    json!({
        "vhost": policy.vhost.to_string(), "name": policy.name.to_string(), "pattern": policy.pattern.text(),
        "apply-to": policy.apply_to.as_str(), "definition": fields::to_json(&policy.definition), "priority": policy.priority,
    })
}

/// Returns a queue as it was declared.
pub(crate) fn queue(queue: &Queue) -> Value {
    let mut value = queue_definition(queue);
    value["exclusive"] = json!(queue.owner.is_some());
    value
}

fn queue_definition(queue: &Queue) -> Value {
    json!({
        "name": queue.name.to_string(), "vhost": queue.vhost.to_string(), "type": queue.type_name(),
        "durable": queue.durable, "auto_delete": queue.auto_delete, "arguments": fields::to_json(&queue.arguments),
    })
}

/// Returns an exchange as it was declared.
pub(crate) fn exchange(exchange: &Exchange) -> Value {
    exchange_definition(exchange)
}

fn exchange_definition(exchange: &Exchange) -> Value {
    json!({
        "name": exchange.name.to_string(), "vhost": exchange.vhost.to_string(), "type": exchange.kind.as_str(),
        "durable": exchange.durable, "auto_delete": exchange.auto_delete, "internal": exchange.internal,
        "arguments": fields::to_json(&exchange.arguments),
    })
}

/// Returns a binding, with the name of the queue that it leads to; `None` when that queue is exclusive or deleted.
fn binding_definition(machine: &Machine, vhost: &ShortStr, one: BindingRef<'_>) -> Option<Value> {
    if let Destination::Queue(queue) = one.destination
        && machine.queue_by_id(*queue)?.owner.is_some()
    {
        return None;
    }
    let (destination, kind) = match one.destination {
        Destination::Queue(queue) => (machine.queue_by_id(*queue)?.name.to_string(), "queue"),
        Destination::Exchange(name) => (name.to_string(), "exchange"),
    };
    Some(json!({
        "source": one.source.to_string(), "vhost": vhost.to_string(), "destination": destination,
        "destination_type": kind, "routing_key": one.routing_key.to_string(), "arguments": fields::to_json(one.arguments),
    }))
}

fn per_vhost(vhosts: &[&Vhost], items: impl Fn(&Vhost) -> Vec<Value>) -> Value {
    vhosts.iter().flat_map(|vhost| items(vhost)).collect()
}
