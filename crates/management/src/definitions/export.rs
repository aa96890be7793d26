//! Writes metadata as definitions.

use std::collections::BTreeMap;

use auth::Algorithm;
use broker_core::{SCRAM_SECRET, passwords};
use metadata::{
    BindingRef, Destination, Exchange, Machine, PasswordHash, Policy, Queue, QueueType, User, UserLimit, Vhost,
    senders::{REQUIRED, VIEW},
};
use serde::Serializer;
use serde_json::{Map, Value, json};
use types::ShortStr;

use super::{
    HASH,
    parameters::{self, Parameter, parsed},
};
use crate::fields;

/// A document of definitions as JSON text, by key. Items are written one at a time, since the tree of a whole document is
/// many times larger than its text.
#[derive(Debug, Default)]
pub(crate) struct Export(BTreeMap<&'static str, Vec<u8>>);

impl Export {
    /// Sets a field.
    pub(crate) fn put(&mut self, key: &'static str, value: Value) {
        self.0.insert(key, value.to_string().into_bytes());
    }

    fn put_list(&mut self, key: &'static str, items: impl Iterator<Item = Value>) {
        let mut text = Vec::new();
        serde_json::Serializer::new(&mut text).collect_seq(items).expect("values have a JSON form");
        self.0.insert(key, text);
    }

    /// Returns the text of the document.
    pub(crate) fn into_bytes(self) -> Vec<u8> {
        let mut text =
            Vec::with_capacity(self.0.iter().map(|(key, value)| key.len() + value.len() + 4).sum::<usize>() + 1);
        for (key, value) in self.0 {
            text.extend(format!("{}\"{key}\":", if text.is_empty() { '{' } else { ',' }).as_bytes());
            text.extend(value);
        }
        text.push(b'}');
        text
    }
}

/// Returns all definitions, or those of one vhost. `default` is the type of queues in vhosts that have no default of
/// their own.
pub(crate) fn export(
    machine: &Machine,
    only: Option<&str>,
    product: (&str, &str),
    default: Option<QueueType>,
) -> Export {
    let vhosts: Vec<&Vhost> = machine.vhosts().filter(|vhost| only.is_none_or(|name| vhost.name == name)).collect();
    let mut document = Export::default();
    // What RabbitMQ's own tools look for.
    document.put("rabbit_version", json!(product.1));
    document.put("rabbitmq_version", json!(product.1));
    document.put("product_name", json!(product.0));
    document.put("product_version", json!(product.1));
    if only.is_none() {
        document.put("rabbitmq_definition_format", json!("cluster"));
        document.put_list("users", machine.users().map(user));
        document.put_list("vhosts", vhosts.iter().map(|one| vhost(one, default)));
        document.put_list("permissions", permissions(machine));
        document.put_list("topic_permissions", machine.all_topic_permissions().map(|topic| json!({
            "user": topic.user.to_string(), "vhost": topic.vhost.to_string(), "exchange": topic.exchange.to_string(),
            "write": topic.permissions.write, "read": topic.permissions.read,
        })));
        let global = machine
            .global_parameters()
            .filter(|(name, _)| **name != HASH && **name != SCRAM_SECRET && !metadata::senders::is_hidden(name));
        document.put_list(
            "global_parameters",
            global.map(|(name, value)| json!({"name": name.to_string(), "value": parsed(value)})),
        );
    } else {
        document.put("rabbitmq_definition_format", json!("single_virtual_host"));
        document.put("original_vhost_name", json!(only));
        for one in &vhosts {
            let shown = vhost(one, default);
            document.put("metadata", shown["metadata"].clone());
            document.put("description", shown["description"].clone());
            document.put("limits", parameters::limits_of(one).into());
        }
    }
    let parameters = parameters::list(machine, None, |vhost| only.is_none_or(|name| *vhost == name));
    document.put_list("parameters", parameters.iter().map(Parameter::export));
    let names = || vhosts.iter().map(|vhost| &vhost.name);
    document.put_list("policies", names().flat_map(|vhost| machine.policies(vhost.as_bytes(), false)).map(policy));
    let queues = names().flat_map(|vhost| machine.queues_in_vhost(vhost.as_bytes()));
    document
        .put_list("queues", queues.filter(|queue| queue.owner.is_none() && !queue.is_state()).map(queue_definition));
    let exchanges = names().flat_map(|vhost| machine.exchanges(vhost.as_bytes()));
    let exchanges = exchanges.filter(|exchange| !exchange.name.as_bytes().starts_with(b"amq."));
    document.put_list("exchanges", exchanges.map(exchange_definition));
    let bindings = names().flat_map(|vhost| machine.bindings(vhost.as_bytes()).map(move |one| (vhost, one)));
    document.put_list("bindings", bindings.filter_map(|(vhost, one)| binding_definition(machine, vhost, one)));
    document
}

/// Returns the reasons why RabbitMQ would refuse the export of all definitions, or of one vhost.
pub(crate) fn refused_by_rabbitmq(machine: &Machine, only: Option<&str>) -> Vec<String> {
    let mut warnings = Vec::new();
    let is_argon2id = |user: &&User| user.password.as_ref().map(passwords::algorithm) == Some(Algorithm::Argon2id);
    let mut users = machine.users().filter(|_| only.is_none()).filter(is_argon2id);
    if let Some(first) = users.next() {
        warnings.push(format!(
            "RabbitMQ would refuse this whole export: it cannot read argon2id password hashes. For RabbitMQ, set \
             auth.password_hashing = rabbit_password_hashing_sha256 and set the passwords of these users again ({}), \
             such as '{}'",
            users.count() + 1,
            first.name
        ));
    }
    let vhosts = machine.vhosts().filter(|vhost| only.is_none_or(|name| vhost.name == name));
    let mut policies = vhosts.flat_map(|vhost| {
        [false, true].into_iter().flat_map(move |operator| machine.policies(vhost.name.as_bytes(), operator))
    });
    if let Some(policy) =
        policies.find(|policy| [VIEW, REQUIRED].iter().any(|key| policy.definition.get(key).is_some()))
    {
        warnings.push(format!(
            "RabbitMQ would refuse policies with the keys '{VIEW}' and '{REQUIRED}', such as '{}' in vhost '{}'",
            policy.name, policy.vhost
        ));
    }
    warnings
}

fn permissions(machine: &Machine) -> impl Iterator<Item = Value> {
    machine.all_permissions().map(|(user, vhost, permissions)| {
        json!({
            "user": user.to_string(), "vhost": vhost.to_string(), "configure": permissions.configure,
            "write": permissions.write, "read": permissions.read,
        })
    })
}

/// Returns a user, with the hash of its password.
pub(crate) fn user(user: &User) -> Value {
    let mut limits = Map::new();
    for limit in UserLimit::all() {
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

/// Returns the definition of a queue, and those of its bindings.
pub fn queue_definitions(machine: &Machine, queue: &Queue) -> (Value, Vec<Value>) {
    let destination = Destination::Queue(queue.id);
    let bindings = machine.bindings_to(queue.vhost.as_bytes(), &destination);
    (queue_definition(queue), bindings.filter_map(|one| binding_definition(machine, &queue.vhost, one)).collect())
}

fn queue_definition(queue: &Queue) -> Value {
    json!({
        "name": queue.name.to_string(), "vhost": queue.vhost.to_string(), "type": queue.type_name(),
        "durable": queue.durable, "auto_delete": queue.auto_delete, "arguments": fields::to_json(&queue.arguments),
    })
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
